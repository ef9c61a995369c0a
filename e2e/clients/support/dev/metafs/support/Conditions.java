package dev.metafs.support;

import static org.junit.Assert.fail;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.function.Predicate;

/** Repeats assertions over time. */
public final class Conditions {
  private static final Duration TIMEOUT = Duration.ofMinutes(3);
  /** Several times as long as the leader and the DataNodes need to copy or delete a replica. */
  private static final Duration OBSERVATION = Duration.ofSeconds(5);

  private static final int INTERVAL_MS = 250;

  private Conditions() {}

  public interface Assertion {
    void check() throws Exception;
  }

  /** Returns when the assertion holds. Throws its last error after the timeout. */
  public static void eventually(Assertion assertion) throws Exception {
    eventually(INTERVAL_MS, assertion);
  }

  public static void eventually(int intervalMs, Assertion assertion) throws Exception {
    repeat(intervalMs, error -> true, assertion);
  }

  /** Repeats a change while it fails with one of these texts. Throws any other error at once. */
  public static void retryAfter(List<String> texts, Assertion change) throws Exception {
    repeat(INTERVAL_MS, error -> texts.stream().anyMatch(error.toString()::contains), change);
  }

  private static void repeat(int intervalMs, Predicate<Throwable> isTemporary, Assertion assertion)
      throws Exception {
    long start = System.nanoTime();
    while (true) {
      try {
        assertion.check();
        return;
      } catch (AssertionError | IOException error) {
        if (!isTemporary.test(error) || secondsSince(start) > TIMEOUT.toSeconds()) {
          throw error;
        }
      }
      Thread.sleep(intervalMs);
    }
  }

  /** Returns when the condition holds, and fails after {@code seconds}. */
  public static void until(String what, int seconds, Callable<Boolean> condition) throws Exception {
    long start = System.nanoTime();
    while (!condition.call()) {
      if (secondsSince(start) > seconds) {
        fail("gave up waiting " + seconds + " s for " + what);
      }
      Thread.sleep(20);
    }
  }

  /** Checks that the assertion keeps holding. A slow machine cannot make this fail. */
  public static void consistently(Assertion assertion) throws Exception {
    long start = System.nanoTime();
    while (secondsSince(start) < OBSERVATION.toSeconds()) {
      Thread.sleep(INTERVAL_MS);
      assertion.check();
    }
  }

  public static double secondsSince(long nanoTime) {
    return (System.nanoTime() - nanoTime) / 1e9;
  }
}
