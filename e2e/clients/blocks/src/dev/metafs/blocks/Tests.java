package dev.metafs.blocks;

import static dev.metafs.blocks.Output.OUT;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.StandardOpenOption;
import java.time.LocalTime;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.Stream;
import org.junit.runner.Description;
import org.junit.runner.JUnitCore;
import org.junit.runner.Request;

/** Runs the tests, several at a time, and counts them as e2e/cluster/checks.sh does. */
final class Tests {
  private static final List<Class<?>> CLASSES =
      List.of(DisasterTest.class, AdminTest.class, ReplicasTest.class, RecoveryTest.class);
  /** The tests wait most of the time. */
  private static final int THREADS = 6;

  private Tests() {}

  public static void main(String[] names) throws Exception {
    List<Callable<Boolean>> tests = new ArrayList<>();
    for (Class<?> type : CLASSES) {
      for (Description test : Request.aClass(type).getRunner().getDescription().getChildren()) {
        String name = type.getSimpleName() + "." + test.getMethodName();
        if (names.length == 0 || Stream.of(names).anyMatch(name::startsWith)) {
          tests.add(() -> run(name, Request.method(type, test.getMethodName())));
        }
      }
    }
    int passed = 0;
    for (Future<Boolean> result : Executors.newFixedThreadPool(THREADS).invokeAll(tests)) {
      if (result.get()) passed++;
    }
    OUT.println(passed + " passed, " + (tests.size() - passed) + " failed");
    System.exit(passed > 0 && passed == tests.size() ? 0 : 1);
  }

  private static boolean run(String name, Request test) throws IOException {
    var result = new JUnitCore().run(test);
    String outcome = result.wasSuccessful() ? "ok" : "FAILED";
    synchronized (OUT) {
      double seconds = result.getRunTime() / 1000.0;
      OUT.printf("%tT   %-6s %s (%.1f s)%n", LocalTime.now(), outcome, name, seconds);
      for (var failure : result.getFailures()) Output.printFailure(failure.getException());
      String results = System.getenv("METAFS_E2E_RESULTS");
      if (results != null) {
        String line = outcome + " blocks " + name + "\n";
        Files.writeString(new File(results).toPath(), line, StandardOpenOption.APPEND);
      }
    }
    return result.wasSuccessful();
  }
}
