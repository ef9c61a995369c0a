package dev.metafs.suite;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;

/** The tests to run, from classes.txt, left-out.txt and the arguments. */
final class Plan {
  private static final Set<String> REASONS = Set.of("difference", "feature", "internals");

  /** A line of classes.txt. If {@code named} is empty, the whole class is wanted. */
  record TestClass(String path, List<String> marks, Set<String> named) {
    String name() {
      return path.substring(path.lastIndexOf('.') + 1);
    }

    boolean includes(String method) {
      return marks.stream()
          .filter(mark -> mark.startsWith("only="))
          .allMatch(("only=" + method)::matches);
    }
  }

  private Plan() {}

  static List<TestClass> classes(List<String> names) throws IOException {
    Map<String, TestClass> all = new LinkedHashMap<>();
    for (String line : lines("classes.txt")) {
      List<String> words = List.of(line.split(" +"));
      var test = new TestClass(words.get(0), words.subList(1, words.size()), new TreeSet<>());
      all.put(test.name(), test);
    }
    if (names.isEmpty()) {
      boolean onlyCi = Boolean.getBoolean("suite.ci");
      return all.values().stream().filter(test -> !onlyCi || test.marks.contains("ci")).toList();
    }
    Map<String, TestClass> chosen = new LinkedHashMap<>();
    for (String name : names) {
      String[] parts = name.split("#");
      TestClass test = chosen.computeIfAbsent(parts[0], all::get);
      if (test == null) {
        throw new IllegalArgumentException("classes.txt lacks " + parts[0]);
      }
      test.named.addAll(List.of(parts).subList(1, parts.length));
    }
    return List.copyOf(chosen.values());
  }

  /** Returns the kind of reason for each test of this class that is left out. */
  static Map<String, String> leftOut(TestClass test) throws IOException {
    Map<String, String> kinds = new TreeMap<>();
    String kind = "";
    for (String line : lines("left-out.txt")) {
      if (!line.startsWith(" ")) {
        kind = line.split(":")[0];
      } else if (!REASONS.contains(kind)) {
        throw new IllegalArgumentException("left-out.txt has no known reason for" + line);
      } else if (line.strip().startsWith(test.name() + "#")) {
        kinds.put(line.split("#")[1], kind);
      }
    }
    return kinds;
  }

  private static List<String> lines(String file) throws IOException {
    return Files.readAllLines(Path.of(System.getProperty("suite.source"), file)).stream()
        .filter(line -> !line.isBlank() && !line.startsWith("#"))
        .toList();
  }
}
