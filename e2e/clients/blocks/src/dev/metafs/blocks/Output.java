package dev.metafs.blocks;

import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.PrintStream;
import java.util.concurrent.ExecutionException;

/** Prints results. Hadoop's logs go to standard error instead. */
final class Output {
  /** Not System.out, which is replaced while a tool runs. */
  static final PrintStream OUT = new PrintStream(new FileOutputStream(FileDescriptor.out));

  private Output() {}

  /** Prints an error and its causes, with only the tests' own stack frames. */
  static void printFailure(Throwable error) {
    for (Throwable cause = error; cause != null; cause = cause.getCause()) {
      if (cause instanceof ExecutionException) continue;
      OUT.printf("           | %.2000s%n", cause);
      for (StackTraceElement frame : cause.getStackTrace()) {
        if (frame.getClassName().startsWith("dev.metafs.")) OUT.println("           |   " + frame);
      }
    }
  }
}
