package dev.metafs.suite;

import org.junit.jupiter.api.extension.ConditionEvaluationResult;
import org.junit.jupiter.api.extension.ExecutionCondition;
import org.junit.jupiter.api.extension.ExtensionContext;

/** A failed test can leave a broken cluster, so the rest of its class waits for a new set-up. */
public final class StopAtFailure implements ExecutionCondition {
  static volatile boolean hasFailed;

  @Override
  public ConditionEvaluationResult evaluateExecutionCondition(ExtensionContext context) {
    return hasFailed
        ? ConditionEvaluationResult.disabled("postponed")
        : ConditionEvaluationResult.enabled("no failure");
  }
}
