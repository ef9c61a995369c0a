package dev.metafs.differential;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.DynamicTest.dynamicTest;

import java.io.File;
import java.lang.reflect.Method;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.apache.hadoop.hdfs.protocol.ClientProtocol;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.TestInstance;

/** Sends the same calls to metafs and to a NameNode, and compares answers, trees and events. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class DifferentialTest {
  private final Path source = Path.of(System.getProperty("differential.source"));
  private final Side metafs = new Side(new File("").getAbsoluteFile(), false);
  private final Side hdfs = new Side(new File("namenode").getAbsoluteFile(), true);
  private final Witness witness = new Witness(hdfs);
  private final Cases cases = new Cases(source);
  private final List<Pattern> accepted =
      Cases.lines(source.resolve("differences.txt")).stream()
          .filter(line -> line.startsWith("  = "))
          .map(line -> Pattern.compile(line.substring(4)))
          .toList();

  private final List<String> transcript = new ArrayList<>();
  private final List<String> faults = new ArrayList<>();

  DifferentialTest() throws Exception {}

  @Test
  void everyMethodAndOperationHasACase() {
    Set<String> missing = new TreeSet<>(WebClient.METHODS.keySet());
    Stream.of(ClientProtocol.class.getMethods()).map(Method::getName).forEach(missing::add);
    cases.templates.forEach(template -> missing.remove(template.split(" ")[0]));
    cases.written.values().forEach(calls -> calls.forEach(call -> missing.remove(call.name())));
    assertEquals(Set.of(), missing);
  }

  @TestFactory
  Stream<DynamicTest> written() {
    return cases.written.entrySet().stream()
        .map(entry -> test(entry.getKey(), List.of(), entry.getValue()));
  }

  @TestFactory
  Stream<DynamicTest> everywhere() {
    return cases.templates.stream().map(line -> test(line, cases.tree(), Cases.everywhere(line)));
  }

  @TestFactory
  DynamicTest belowSnapshot() {
    return test("each call below .snapshot", cases.treeInSnapshot(), cases.inSnapshot());
  }

  @TestFactory
  Stream<DynamicTest> random() {
    return seeds().map(seed -> test("seed " + seed, cases.tree(), cases.random(seed)));
  }

  @TestFactory
  Stream<DynamicTest> snapshotsAtRandom() {
    List<Call> setup = cases.treeInSnapshot();
    return seeds()
        .map(seed -> test("snapshots, seed " + seed, setup, cases.randomWithSnapshots(seed)));
  }

  @Test
  void aDiffOfSeveralPagesHasAllEntries() throws Exception {
    List<Set<String>> expected = Diffs.ofSeveralPages(hdfs);
    assertTrue(expected.get(0).size() > 1000);
    assertEquals(expected, Diffs.ofSeveralPages(metafs));
  }

  private static Stream<Long> seeds() {
    long first = Long.getLong("differential.seed");
    return LongStream.range(first, first + Long.getLong("differential.sequences")).boxed();
  }

  private DynamicTest test(String name, List<Call> setup, List<Call> calls) {
    return dynamicTest(
        name,
        () -> {
          faults.clear();
          transcript.clear();
          transcript.add("== " + name);
          try {
            run(setup, calls);
          } finally {
            Path log = Path.of("calls.log");
            Files.write(log, transcript, StandardOpenOption.CREATE, StandardOpenOption.APPEND);
          }
          assertTrue(faults.isEmpty(), () -> name + ": " + faults.get(0) + "; see calls.log");
        });
  }

  private boolean compareTreesOverQuota(Call call) throws Exception {
    Answer expected = hdfs.tree(false);
    Answer actual = metafs.tree(false);
    String field = call.arguments().get(0) + ".access_time";
    String kept = actual.has(field) && !expected.has(field) ? " (only metafs has the file)" : "";
    return compare(call.line() + kept + " (over quota)", expected, actual);
  }

  private void run(List<Call> setup, List<Call> calls) throws Exception {
    String treeNote = "";
    begin(setup);
    for (Call call : calls) {
      transcript.add(call.line());
      Answer expected = witness.send(call);
      Answer actual = metafs.send(call);
      compareAnswers(call, expected, actual);
      if (setup == cases.treeInSnapshot() && !actual.hasFailed()) {
        if (call.changesSpaceOfSnapshots()) {
          treeNote = " (in a random tree with snapshots)";
        } else if (call.changesStoragePolicy() && treeNote.isEmpty()) {
          treeNote = " (after a new storage policy)";
        }
      }
      if (call.deletesSnapshot() && !actual.hasFailed()) {
        metafs.awaitMerges();
      }
      boolean equal;
      if (call.onlyReads()) {
        // If such a call changes something, a later comparison shows it.
        equal = true;
      } else if (expected.hasFailed() != actual.hasFailed() && !setup.isEmpty()) {
        equal = false;
      } else if (expected.hasExceededQuota()) {
        equal = compareTreesOverQuota(call);
      } else {
        boolean harmless = expected.hasFailed() && actual.hasFailed();
        equal = harmless || compareTrees(call.line() + treeNote, false);
      }
      if (!call.onlyReads()) {
        Answer expectedEvents = hdfs.events();
        Answer actualEvents = metafs.events();
        // Where the calls had other effects, their events differ too.
        if (equal && expected.hasFailed() == actual.hasFailed()) {
          String note = expected.hasExceededQuota() ? " (over quota)" : "";
          compare(call.line() + note, expectedEvents, actualEvents);
        }
      }
      if (!equal && !setup.isEmpty()) {
        // All later answers could differ for the same reason.
        transcript.add("# from the start");
        treeNote = "";
        begin(setup);
      }
    }
    compareTrees("after " + calls.get(calls.size() - 1).line(), true);
  }

  private void compareAnswers(Call call, Answer expected, Answer actual) throws Exception {
    if (actual.isDenied() && !expected.isDenied() && witness.confirmsDenial(call, actual)) {
      actual.note("outcome", "closed in HDFS too");
    }
    if (call.name().matches("rename2|RENAME")
        && actual.hasExceededQuota()
        && !expected.hasFailed()
        && hdfs.tree(false).hasGrownPastQuota(metafs.tree(false))) {
      actual.note("outcome", "HDFS grows past a quota");
    }
    boolean renamesBesideSnapshot = call.name().matches("(?i)rename2?") && !hdfs.versions.isEmpty();
    if ((call.name().matches("APPEND|CREATE") || renamesBesideSnapshot)
        && expected.hasExceededQuota()
        && !actual.hasFailed()
        && !metafs.tree(false).hasGrownPastQuota(hdfs.tree(false))) {
      actual.note("outcome", "no count grows past a quota");
    }
    if (call.isDiff() && expected.isDenied() && !actual.isDenied()) {
      compare(call.line() + " (asked again as the superuser)", expected, actual);
      expected = hdfs.ask(call.asSuperuser());
    }
    if (call.isDiff() && !expected.hasFailed() && !actual.hasFailed()) {
      witness.examineDiff(call, expected, actual);
    }
    compare(call.line(), expected, actual);
  }

  private boolean compareTrees(String when, boolean withContents) throws Exception {
    Answer expected = hdfs.tree(withContents);
    Answer actual = metafs.tree(withContents);
    if (!hdfs.versions.isEmpty() && !Answer.differences(expected, actual).isEmpty()) {
      witness.examineCounts(actual);
    }
    return compare(when, expected, actual);
  }

  private void begin(List<Call> setup) throws Exception {
    for (Side side : List.of(hdfs, metafs)) {
      side.clear();
      for (Call call : setup) {
        assertTrue(!side.send(call).hasFailed(), call + " has failed");
        if (call.name().equals("createSnapshot")) {
          // Records what the new snapshot shows.
          side.tree(false);
        }
      }
      side.skipEvents();
    }
  }

  /** Records the differences, and returns whether there are none. */
  private boolean compare(String when, Answer expected, Answer actual) {
    List<String> differences = Answer.differences(expected, actual);
    for (String difference : differences) {
      String line = when + " -> " + difference;
      boolean known = accepted.stream().anyMatch(pattern -> pattern.matcher(line).find());
      transcript.add((known ? "# accepted: " : "# WRONG: ") + line);
      if (!known) {
        faults.add(line);
      }
    }
    return differences.isEmpty();
  }
}
