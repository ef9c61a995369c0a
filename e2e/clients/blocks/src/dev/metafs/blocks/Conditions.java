package dev.metafs.blocks;

import java.io.IOException;
import java.time.Duration;

/** Repeats assertions over time. */
final class Conditions {
  private static final Duration TIMEOUT = Duration.ofMinutes(3);
  /** Several times as long as the leader and the DataNodes need to copy or delete a replica. */
  private static final Duration OBSERVATION = Duration.ofSeconds(5);

  private static final int INTERVAL_MS = 250;

  private Conditions() {}

  interface Assertion {
    void check() throws Exception;
  }

  /** Returns when the assertion holds. Throws its last error after the timeout. */
  static void eventually(Assertion assertion) throws Exception {
    eventually(INTERVAL_MS, assertion);
  }

  static void eventually(int intervalMs, Assertion assertion) throws Exception {
    long start = System.nanoTime();
    while (true) {
      try {
        assertion.check();
        return;
      } catch (AssertionError | IOException error) {
        if (secondsSince(start) > TIMEOUT.toSeconds()) throw error;
      }
      Thread.sleep(intervalMs);
    }
  }

  /** Checks that the assertion keeps holding. A slow machine cannot make this fail. */
  static void consistently(Assertion assertion) throws Exception {
    long start = System.nanoTime();
    while (secondsSince(start) < OBSERVATION.toSeconds()) {
      Thread.sleep(INTERVAL_MS);
      assertion.check();
    }
  }

  static double secondsSince(long nanoTime) {
    return (System.nanoTime() - nanoTime) / 1e9;
  }
}
