package dev.metafs.support;

import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertNotEquals;
import static org.junit.Assert.assertTrue;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.InputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.function.Supplier;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.util.Tool;
import org.apache.hadoop.util.ToolRunner;

/** Runs Hadoop's command line tools in this process, and captures their output. */
public final class Tools {
  private Tools() {}

  /** The exit status and the output of one run. */
  public record Result(int status, String out, String err) {
    public Result succeeds() {
      assertEquals(toString(), 0, status);
      return this;
    }

    /** Asserts that the run failed and printed {@code text}. */
    public Result refuses(String text) {
      assertNotEquals(toString(), 0, status);
      assertTrue("expected '" + text + "' of " + this, err.contains(text));
      return this;
    }

    /** Asserts that the run succeeded and printed {@code text}. */
    public Result mentions(String text) {
      succeeds();
      assertTrue("expected '" + text + "' of " + this, out.contains(text));
      return this;
    }

    /** Asserts that the run succeeded and printed only {@code text}. */
    public void prints(String text) {
      succeeds();
      assertEquals(text, out.strip());
    }
  }

  /** Creates and runs a tool while the standard streams are captured. */
  public static synchronized Result run(
      Configuration conf, String input, Supplier<Tool> tool, String... arguments)
      throws Exception {
    PrintStream out = System.out;
    PrintStream err = System.err;
    InputStream in = System.in;
    ByteArrayOutputStream caughtOut = new ByteArrayOutputStream();
    ByteArrayOutputStream caughtErr = new ByteArrayOutputStream();
    int status;
    try {
      System.setOut(new PrintStream(caughtOut, true, StandardCharsets.UTF_8));
      System.setErr(new PrintStream(caughtErr, true, StandardCharsets.UTF_8));
      System.setIn(new ByteArrayInputStream(input.getBytes(StandardCharsets.UTF_8)));
      status = ToolRunner.run(new Configuration(conf), tool.get(), arguments);
    } finally {
      System.setOut(out);
      System.setErr(err);
      System.setIn(in);
    }
    return new Result(
        status,
        caughtOut.toString(StandardCharsets.UTF_8),
        caughtErr.toString(StandardCharsets.UTF_8));
  }
}
