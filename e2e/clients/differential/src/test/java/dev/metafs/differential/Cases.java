package dev.metafs.differential;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.stream.Stream;

/** Makes sequences of calls from calls.txt and cases.txt. */
final class Cases {
  /** A stranger, a member of the owner's group, the owner, and the superuser. */
  private static final List<String> USERS = List.of("carol", "bob", "alice", "hdfs");

  /** One path of each kind in the case "the tree". */
  private static final List<String> PATHS =
      Stream.of("blocks/x", "none/x", "none", "private/f", "blocks", "inline", "open", "d/f", "d")
          .map(path -> "/t/" + path)
          .toList();

  /** One path of each kind in the case "the tree in a snapshot". */
  private static final List<String> IN_SNAPSHOT =
      Stream.of(",/no,/a,/a/none,/a/private/f,/a/blocks,/a/inline,/a/open,/a/d".split(","))
          .map(path -> "/t/.snapshot" + path)
          .toList();

  private static final List<String> SNAPSHOTS = List.of("a", "b", "c");

  /** The cases of cases.txt, by their names. */
  final Map<String, List<Call>> written = new LinkedHashMap<>();

  final List<String> templates;
  private final List<String> snapshotTemplates;

  Cases(Path directory) throws IOException {
    templates = lines(directory.resolve("calls.txt"));
    snapshotTemplates = lines(directory.resolve("snapshot-calls.txt"));
    List<Call> current = new ArrayList<>();
    for (String line : lines(directory.resolve("cases.txt"))) {
      if (line.startsWith("== ")) {
        current = new ArrayList<>();
        written.put(line.substring(3), current);
      } else if (line.startsWith("+ ")) {
        current.addAll(written.get(line.substring(2)));
      } else {
        current.add(new Call(line));
      }
    }
  }

  static List<String> lines(Path file) throws IOException {
    return Files.readAllLines(file).stream().filter(line -> !line.matches("(#.*)?")).toList();
  }

  List<Call> tree() {
    return written.get("the tree");
  }

  List<Call> treeInSnapshot() {
    return written.get("the tree in a snapshot");
  }

  /** Returns each call on each kind of path in a snapshot. The users take turns. */
  List<Call> inSnapshot() {
    List<Call> calls = new ArrayList<>();
    int step = Boolean.getBoolean("differential.short") ? 2 : 1;
    for (String template : templates) {
      // An inode id names the live file, which the call would change.
      for (int i = 0; i < IN_SNAPSHOT.size() && !template.contains("id("); i++) {
        int turn = Math.floorMod(template.hashCode() + i, step * USERS.size());
        if (turn % step == 0) {
          calls.add(fill(template, USERS.get(turn / step), IN_SNAPSHOT.get(i), "/t/moved"));
        }
      }
    }
    return calls;
  }

  /** Returns the call by each user on each kind of path; in the short form, on every other kind. */
  static List<Call> everywhere(String template) {
    int step = Boolean.getBoolean("differential.short") ? 2 : 1;
    List<Call> calls = new ArrayList<>();
    for (String user : USERS) {
      int first = Math.floorMod(template.hashCode() + USERS.indexOf(user), step);
      for (int i = first; i < PATHS.size(); i += step) {
        calls.add(fill(template, user, PATHS.get(i), PATHS.get(i) + "2"));
      }
    }
    return calls.stream().distinct().toList();
  }

  List<Call> random(long seed) {
    Random random = new Random(seed);
    List<String> onPaths = templates.stream().filter(line -> line.contains("$P")).toList();
    List<Call> calls = new ArrayList<>();
    while (calls.size() < 100) {
      calls.add(fill(pick(random, onPaths), pick(random, USERS), path(random), path(random)));
    }
    return calls;
  }

  /** Most calls are changes by users who may make them, so that the snapshots differ. */
  List<Call> randomWithSnapshots(long seed) {
    Random random = new Random(seed);
    List<String> changes =
        templates.stream()
            .filter(line -> line.contains("$P") && !new Call("hdfs " + line).onlyReads())
            .toList();
    List<Call> calls = new ArrayList<>();
    while (calls.size() < 100) {
      String inSnapshot = path(random).replaceFirst("/t", "/t/.snapshot/\\$S");
      String template =
          pick(random, random.nextInt(3) == 0 ? snapshotTemplates : changes)
              .replace("$V", inSnapshot)
              .replace("$S", pick(random, SNAPSHOTS))
              .replace("$T", pick(random, SNAPSHOTS));
      String user = pick(random, random.nextInt(4) == 0 ? USERS : List.of("alice", "hdfs"));
      calls.add(fill(template, user, path(random), path(random)));
    }
    return calls;
  }

  private static String path(Random random) {
    String parent = pick(random, List.of("/t", "/t", "/t/d", "/t/private", "/t/d/d"));
    String near = parent + pick(random, List.of("", "/d", "/f", "/g"));
    return random.nextBoolean() ? near : pick(random, PATHS);
  }

  private static String pick(Random random, List<String> all) {
    return all.get(random.nextInt(all.size()));
  }

  private static Call fill(String template, String user, String path, String other) {
    return new Call(user + " " + template.replace("$P", path).replace("$Q", other));
  }
}
