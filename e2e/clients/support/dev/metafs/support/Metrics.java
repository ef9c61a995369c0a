package dev.metafs.support;

import java.io.InputStream;
import java.net.URL;
import java.net.URLConnection;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** The number of calls that a server has answered, from its metrics. */
public final class Metrics {
  private static final Pattern CALLS =
      Pattern.compile(
          "^metafs_rpc_calls_total\\{method=\"(\\w+)\",result=\"([^\"]+)\"\\} (\\d+)$",
          Pattern.MULTILINE);

  private final Map<String, Long> calls = new HashMap<>();
  private final Map<String, Long> successes = new HashMap<>();

  private Metrics() {}

  public static Metrics of(String host) throws Exception {
    URLConnection connection = new URL("http://" + host + ":9872/metrics").openConnection();
    connection.setConnectTimeout(2000);
    connection.setReadTimeout(5000);
    Metrics metrics = new Metrics();
    String text;
    try (InputStream in = connection.getInputStream()) {
      text = new String(in.readAllBytes(), StandardCharsets.UTF_8);
    }
    for (Matcher found = CALLS.matcher(text); found.find(); ) {
      long count = Long.parseLong(found.group(3));
      metrics.calls.merge(found.group(1), count, Long::sum);
      if (found.group(2).equals("ok")) {
        metrics.successes.put(found.group(1), count);
      }
    }
    return metrics;
  }

  /** Returns how many calls of a method the server has answered, with any result. */
  public long calls(String method) {
    return calls.getOrDefault(method, 0L);
  }

  /** Returns how many calls of these methods have succeeded since the server's start. */
  public long count(String... methods) {
    return Arrays.stream(methods).mapToLong(method -> successes.getOrDefault(method, 0L)).sum();
  }

  /** Returns how many of them have succeeded on {@code host} since these metrics were read. */
  public long since(String host, String... methods) throws Exception {
    return of(host).count(methods) - count(methods);
  }
}
