package dev.metafs.suite;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** The outcomes of the tests of one class, in a file that outlasts the JVM. */
final class Results {
  static final String FAILED = "FAILED";

  private final String prefix;
  private final Path file;
  private final Map<String, String> outcomes = new ConcurrentHashMap<>();

  Results(String className) throws IOException {
    prefix = className + "#";
    file = Worker.WORK.resolve("results/" + className);
    if (Files.exists(file)) {
      Files.readAllLines(file).forEach(line -> {
        String[] fields = line.split("\t");
        outcomes.put(fields[0], fields[1]);
      });
    }
  }

  boolean has(String method) {
    return outcomes.containsKey(prefix + method);
  }

  /** Only the first outcome of a test counts. */
  void add(String method, String outcome, long millis, String detail) {
    if (outcomes.putIfAbsent(prefix + method, outcome) != null) {
      return;
    }
    String line = String.join("\t", prefix + method, outcome, Long.toString(millis), detail);
    try {
      Files.write(file, List.of(line), StandardOpenOption.CREATE, StandardOpenOption.APPEND);
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
    if (outcome.equals(FAILED)) {
      Worker.CONSOLE.println("           FAILED " + prefix + method + ": " + detail);
    }
  }

  String summary() {
    return new TreeSet<>(outcomes.values()).stream()
        .map(outcome -> Collections.frequency(outcomes.values(), outcome) + " " + outcome)
        .collect(Collectors.joining(", "));
  }

  /** Returns one line with the error, and its place in the test. */
  static String describe(Throwable error) {
    String text = error.toString().replaceAll("\\b(org|java)\\.[a-z0-9.]+", "")
        .replaceAll("[^!-~]+", " ");
    List<String> places = Stream.of(error.getStackTrace())
        .filter(frame -> frame.getClassName().matches("org.apache.hadoop.*Test.*"))
        .map(frame -> frame.getFileName() + ":" + frame.getLineNumber())
        .limit(3)
        .toList();
    return text.substring(0, Math.min(400, text.length())) + " " + places;
  }
}
