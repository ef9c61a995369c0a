package dev.metafs.support;

import static org.junit.Assert.assertEquals;

import java.io.File;
import java.util.List;

/** Runs programs. Those of metafs are in the directory of the property metafs.programs. */
public final class Programs {
  private Programs() {}

  /** Returns the command for a program of metafs. */
  public static ProcessBuilder metafs(String name, String... arguments) {
    File program = new File(System.getProperty("metafs.programs"), name);
    ProcessBuilder command = new ProcessBuilder(program.getAbsolutePath());
    command.command().addAll(List.of(arguments));
    return command;
  }

  /** Returns the command for metafs-cluster, with the cluster in this directory. */
  public static ProcessBuilder starter(File directory, String... arguments) {
    ProcessBuilder command = metafs("metafs-cluster", arguments);
    command.environment().put("METAFS_CLUSTER", directory.getAbsolutePath());
    return command;
  }

  /** Runs a command that must succeed, and returns all that it prints. */
  public static String run(ProcessBuilder command) throws Exception {
    return finish(command.redirectErrorStream(true).start());
  }

  /** Waits for a process that must succeed, and returns its output. */
  public static String finish(Process process) throws Exception {
    String output = new String(process.getInputStream().readAllBytes()).strip();
    assertEquals(output + "\nexit status", 0, process.waitFor());
    return output;
  }
}
