package dev.metafs.suite;

import java.io.FileOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.TimeoutException;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.apache.hadoop.util.ReflectionUtils;
import org.apache.log4j.FileAppender;
import org.apache.log4j.Level;
import org.apache.log4j.LogManager;
import org.apache.log4j.PatternLayout;
import org.junit.platform.engine.FilterResult;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.EngineFilter;
import org.junit.platform.launcher.Launcher;
import org.junit.platform.launcher.LauncherDiscoveryRequest;
import org.junit.platform.launcher.PostDiscoveryFilter;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.TestPlan;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/** Runs each test of a class once. A test with parameters counts as one. */
final class ClassRun implements TestExecutionListener {
  private static final long LIMIT_MS = 1000 * Long.getLong("suite.seconds", 300);
  private static final Launcher LAUNCHER = LauncherFactory.create();

  private final Plan.TestClass test;
  private final Results results;
  private final Set<String> wanted = new TreeSet<>();
  private final PrintStream log;
  private volatile long since;
  private volatile String current;
  private String failure;
  /** Of a test with parameters, Hadoop may skip some cases and run others. */
  private boolean hasPassedCase;

  ClassRun(Plan.TestClass test, Results results) throws IOException {
    this.test = test;
    this.results = results;
    Server.log = Worker.WORK.resolve(test.name() + ".log").toFile();
    log = new PrintStream(new FileOutputStream(Server.log, true), true);
  }

  /** Throws a TimeoutException if a test is stuck. The JVM is of no more use then. */
  void run() throws Exception {
    redirectOutput();
    choose();
    while (!wanted.stream().allMatch(results::has)) {
      wanted.removeIf(results::has);
      Hooks.prepare(test);
      execute();
    }
  }

  private void choose() throws IOException {
    TestPlan plan = LAUNCHER.discover(request(method -> true));
    plan.getRoots().forEach(root ->
        plan.getDescendants(root).forEach(id -> method(id).ifPresent(wanted::add)));
    if (wanted.isEmpty()) {
      results.add("", Results.FAILED, 0, "JUnit finds no test");
    }
    Map<String, String> leftOut = Plan.leftOut(test);
    Stream.concat(leftOut.keySet().stream(), test.named().stream())
        .filter(method -> !wanted.contains(method))
        .forEach(method -> results.add(method, Results.FAILED, 0, "no such test"));
    if (!test.named().isEmpty()) {
      wanted.retainAll(test.named());
    } else if (!Boolean.getBoolean("suite.left-out")) {
      wanted.removeIf(method -> !test.includes(method));
      leftOut.forEach((method, kind) -> results.add(method, "left out (" + kind + ")", 0, ""));
    }
  }

  private LauncherDiscoveryRequest request(Predicate<String> isWanted) {
    PostDiscoveryFilter filter = descriptor -> FilterResult.includedIf(
        !(descriptor.getSource().orElse(null) instanceof MethodSource source)
            || isWanted.test(source.getMethodName()));
    return LauncherDiscoveryRequestBuilder.request()
        .selectors(DiscoverySelectors.selectClass(Patch.HADOOP + test.path()))
        .filters(filter, EngineFilter.includeEngines("junit-jupiter"))
        .build();
  }

  /** Sets the class up, and runs its tests until one fails. */
  private void execute() throws Exception {
    StopAtFailure.hasFailed = false;
    StandIn.refused = null;
    failure = null;
    since = System.currentTimeMillis();
    Thread thread = new Thread(() -> {
      LAUNCHER.execute(request(wanted::contains), this);
      Hooks.reset();
    }, "main");
    thread.start();
    while (thread.isAlive() && elapsed() < LIMIT_MS) {
      thread.join(500);
    }
    var timeout = new TimeoutException("no end after " + LIMIT_MS / 1000 + " s");
    boolean isStuck = thread.isAlive();
    if (isStuck) {
      timeout.setStackTrace(thread.getStackTrace());
      fail(timeout);
      ReflectionUtils.printThreadInfo(log, "all threads");
    }
    if (current != null) {
      finish(current);
    } else if (wanted.stream().noneMatch(results::has)) {
      String cause = "the class did not start: " + failure;
      wanted.forEach(method -> results.add(method, Results.FAILED, 0, cause));
    } else if (failure != null && !StopAtFailure.hasFailed) {
      finish("afterAll");
    }
    if (isStuck) {
      throw timeout;
    }
  }

  @Override
  public void executionStarted(TestIdentifier id) {
    since = System.currentTimeMillis();
    method(id).ifPresent(method -> {
      current = method;
      Hooks.method = method;
      hasPassedCase = false;
      Nameservice.wasUsed = !Nameservice.running().isEmpty();
      log.println("=== " + method);
    });
  }

  @Override
  public void executionSkipped(TestIdentifier id, String reason) {
    if (!StopAtFailure.hasFailed) {
      method(id).ifPresent(method -> results.add(method, "skipped by Hadoop", 0, ""));
    }
  }

  @Override
  public void executionFinished(TestIdentifier id, TestExecutionResult result) {
    if (result.getStatus() == TestExecutionResult.Status.SUCCESSFUL) {
      hasPassedCase |= id.isTest();
    } else if (result.getStatus() == TestExecutionResult.Status.FAILED) {
      result.getThrowable().ifPresent(this::fail);
    }
    method(id).ifPresent(this::finish);
  }

  private void fail(Throwable error) {
    error.printStackTrace(log.append("=== failed: "));
    if (failure == null) {
      failure = Results.describe(error);
    }
  }

  private void finish(String method) {
    // A test that catches the stand-in's error has not tested what it was written for.
    if (StandIn.refused != null) {
      failure = StandIn.refused;
    }
    if (failure != null) {
      StopAtFailure.hasFailed = true;
      results.add(method, Results.FAILED, elapsed(), failure);
    } else if (!hasPassedCase) {
      results.add(method, "skipped by Hadoop", elapsed(), "");
    } else {
      boolean counts = Nameservice.wasUsed || Boolean.getBoolean("suite.namenode");
      results.add(method, counts ? "ok" : "without a server", elapsed(), "");
    }
    current = null;
  }

  private long elapsed() {
    return System.currentTimeMillis() - since;
  }

  private static Optional<String> method(TestIdentifier id) {
    return id.getSource()
        .filter(source -> !id.getUniqueId().contains("test-template-invocation"))
        .map(source -> source instanceof MethodSource method ? method.getMethodName() : null);
  }

  private void redirectOutput() throws IOException {
    System.setOut(log);
    System.setErr(log);
    LogManager.resetConfiguration();
    var appender = new FileAppender(new PatternLayout("%d %p %c{1}: %m%n"), Server.log.getPath());
    appender.setThreshold(Level.toLevel(System.getProperty("suite.log"), Level.WARN));
    // Tests read the log of DataNodes and clients.
    LogManager.getRootLogger().setLevel(Level.INFO);
    LogManager.getRootLogger().addAppender(appender);
  }
}
