package dev.metafs.rpc;

import org.junit.AssumptionViolatedException;
import org.junit.rules.TestRule;
import org.junit.runner.Description;
import org.junit.runners.model.MultipleFailureException;
import org.junit.runners.model.Statement;

/** Without DataNodes, skips a test that writes contents. With DataNodes, skips nothing. */
final class NeedsDataNodes implements TestRule {
  private static final String NO_CONTENTS = "over hdfs:// yet; use webhdfs://";

  @Override
  public Statement apply(Statement test, Description description) {
    return new Statement() {
      @Override
      public void evaluate() throws Throwable {
        try {
          test.evaluate();
        } catch (Throwable failure) {
          if (!DataNodes.areUsed() && needsContents(failure)) {
            throw new AssumptionViolatedException("there are no DataNodes", failure);
          }
          throw failure;
        }
      }
    };
  }

  private static boolean needsContents(Throwable failure) {
    if (failure instanceof MultipleFailureException several) {
      return several.getFailures().stream().allMatch(NeedsDataNodes::needsContents);
    }
    for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
      if (String.valueOf(cause.getMessage()).contains(NO_CONTENTS)) {
        return true;
      }
    }
    return false;
  }
}
