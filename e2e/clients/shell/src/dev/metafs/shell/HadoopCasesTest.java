package dev.metafs.shell;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.apache.hadoop.cli.CLITestHelperDFS;
import org.apache.hadoop.cli.util.CLICommand;
import org.apache.hadoop.cli.util.CLITestData;
import org.apache.hadoop.cli.util.CommandExecutor;
import org.apache.hadoop.cli.util.ComparatorData;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.TestFactory;

/** Runs each case of testHDFSConf.xml with Hadoop's parser and comparators. */
public class HadoopCasesTest extends CLITestHelperDFS {
  private static final String LEADER = "hdfs://leader:8020";

  /** The commands that need the eight DataNodes and four racks of Hadoop's test. */
  private static final Pattern LEFT_OUT = Pattern.compile("-printTopology");

  @TestFactory
  Stream<DynamicTest> cases() throws Exception {
    setUp();
    username = "hdfs";
    conf.set("fs.defaultFS", LEADER);
    conf.setInt("dfs.replication", 1);
    Pattern only = Pattern.compile(System.getProperty("shell.only"));
    return testsFromConfigFile.stream()
        .filter(test -> only.matcher(test.getTestDesc()).find())
        .filter(test -> test.getTestCommands().stream().noneMatch(HadoopCasesTest::isLeftOut))
        .map(test -> DynamicTest.dynamicTest(test.getTestDesc(), () -> run(test)));
  }

  private static boolean isLeftOut(CLICommand command) {
    return LEFT_OUT.matcher(command.getCmd()).find();
  }

  private void run(CLITestData test) {
    testsFromConfigFile = new ArrayList<>(List.of(test));
    testAll();
    for (ComparatorData check : test.getComparatorData()) {
      assertTrue(
          test.getTestResult() || check.getTestResult(),
          "%s: expected [%s] in [%s]"
              .formatted(test.getTestDesc(), check.getExpectedOutput(), check.getActualOutput()));
    }
    assertTrue(test.getTestResult(), test.getTestDesc() + ": wrong exit status");
  }

  @Override
  protected String getTestFile() {
    return "testHDFSConf.xml";
  }

  @Override
  protected String expandCommand(String command) {
    return super.expandCommand(command.replace("NAMENODE", LEADER));
  }

  @Override
  protected CommandExecutor.Result execute(CLICommand command) throws Exception {
    return command.getExecutor(LEADER, conf).executeCommand(command.getCmd());
  }
}
