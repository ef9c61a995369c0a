package dev.metafs.suite;

import java.io.IOException;
import java.io.PrintStream;
import java.lang.management.ManagementFactory;
import java.lang.management.MemoryMXBean;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.LocalTime;
import java.util.List;
import java.util.concurrent.TimeoutException;

/**
 * Runs the classes that no other worker has claimed: Worker NUMBER [CLASS[#TEST]...]
 *
 * <p>Classes share a JVM, because its start takes more CPU time than most classes do.
 */
public final class Worker {
  static final Path WORK = Path.of(System.getProperty("suite.work"));
  static final PrintStream CONSOLE = System.out;

  /** The worker that starts when all others have ended. */
  private static final Path LAST = Path.of("0");
  /** The exit status that asks for a new JVM, which continues with the next test. */
  private static final int AGAIN = 3;
  /** Tests leak threads. */
  private static final int MAX_THREADS = 300;

  private Worker() {}

  public static void main(String[] args) {
    int status = 1;
    try {
      ShellCases.write();
      status = run(Path.of(args[0]), Plan.classes(List.of(args).subList(1, args.length)));
    } catch (TimeoutException stuck) {
      status = AGAIN;
    } catch (Throwable error) {
      error.printStackTrace(CONSOLE);
    }
    Runtime.getRuntime().halt(status);
  }

  private static int run(Path worker, List<Plan.TestClass> classes) throws Exception {
    for (Plan.TestClass test : classes) {
      if (test.marks().contains("alone") && !worker.equals(LAST)) {
        continue;
      }
      Path done = WORK.resolve("claims/" + test.name() + ".done");
      if (Files.exists(done) || !claim(WORK.resolve("claims/" + test.name()), worker)) {
        continue;
      }
      long start = System.nanoTime();
      Results results = new Results(test.name());
      new ClassRun(test, results).run();
      Files.createFile(done);
      int count = done.getParent().toFile().list((dir, name) -> name.endsWith(".done")).length;
      CONSOLE.println("%tT   %d/%d %s: %s (%.0f s)".formatted(LocalTime.now(), count,
          classes.size(), test.name(), results.summary(), (System.nanoTime() - start) / 1e9));
      if (Thread.activeCount() > MAX_THREADS || isHeapCrowded()) {
        return AGAIN;
      }
    }
    return 0;
  }

  /** Stopped DataNodes stay in the heap, and a class that starts hundreds needs most of it. */
  private static boolean isHeapCrowded() {
    MemoryMXBean memory = ManagementFactory.getMemoryMXBean();
    long limit = Runtime.getRuntime().maxMemory() / 4;
    if (memory.getHeapMemoryUsage().getUsed() > limit) {
      memory.gc();
    }
    return memory.getHeapMemoryUsage().getUsed() > limit;
  }

  private static boolean claim(Path link, Path worker) throws IOException {
    try {
      Files.createSymbolicLink(link, worker);
      return true;
    } catch (FileAlreadyExistsException claimed) {
      return Files.readSymbolicLink(link).equals(worker);
    }
  }
}
