package dev.metafs.rpc;

import static dev.metafs.support.Conditions.until;
import static dev.metafs.support.Suite.SERVERS;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.util.Arrays;
import java.util.List;

/** What the servers log from now on, with their audit logs. */
final class Logs {
  private final List<File> files =
      SERVERS.hosts.stream()
          .map(host -> new File(SERVERS.directory, host + ".log"))
          .toList();
  private final List<Long> starts = files.stream().map(File::length).toList();

  String text() throws IOException {
    StringBuilder text = new StringBuilder();
    for (int i = 0; i < files.size(); i++) {
      try (InputStream in = Files.newInputStream(files.get(i).toPath())) {
        in.skipNBytes(starts.get(i));
        text.append(new String(in.readAllBytes(), UTF_8));
      }
    }
    return text.toString();
  }

  /** Waits for a line with all these parts. */
  void await(String... parts) throws Exception {
    until(
        "a line of the log with " + List.of(parts),
        10,
        () -> text().lines().anyMatch(line -> Arrays.stream(parts).allMatch(line::contains)));
  }
}
