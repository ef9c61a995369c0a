package dev.metafs.blocks;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import org.apache.hadoop.hdfs.HdfsConfiguration;

/** A writer in a process of its own. Another thread can send it SIGKILL at any time. */
final class ProcessWriter implements Writer {
  private final Processes processes;
  private final String name;
  private volatile Process process;

  ProcessWriter(Processes processes, String name) {
    this.processes = processes;
    this.name = name;
  }

  @Override
  public void start() throws IOException {
    if (process == null || !process.isAlive()) {
      process = processes.start(name, processes.java(ProcessWriter.class));
    }
  }

  @Override
  public void call(String command) throws IOException {
    process.outputWriter().write(command + "\n");
    process.outputWriter().flush();
    String answer = process.inputReader().readLine();
    if (!"ok".equals(answer)) throw new IOException(answer == null ? "killed" : answer);
  }

  @Override
  public void kill() throws InterruptedException {
    process.destroyForcibly().waitFor();
  }

  /** Runs the commands of standard input, and answers each with a line. */
  public static void main(String[] arguments) throws IOException {
    Writer writer = new EmbeddedWriter(new HdfsConfiguration());
    writer.start();
    BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
    for (String command = in.readLine(); command != null; command = in.readLine()) {
      try {
        writer.call(command);
        System.out.println("ok");
      } catch (IOException error) {
        error.printStackTrace();
        System.out.println(error.toString().lines().findFirst().orElseThrow());
      }
    }
  }
}
