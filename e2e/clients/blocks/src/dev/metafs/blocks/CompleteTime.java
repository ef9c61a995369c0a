package dev.metafs.blocks;

import static dev.metafs.support.Conditions.eventually;
import static dev.metafs.support.Servers.assertField;
import static org.junit.Assert.assertTrue;

import dev.metafs.support.Servers;
import java.time.Instant;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** What an administrator copies from {@code metactl status} to restore all files. */
record CompleteTime(String url, String time) {
  private static final Pattern URL = Pattern.compile("(?m)^URL: (\\S+)");
  private static final Pattern SENTENCE =
      Pattern.compile("[Aa]ll files can be restored as of (\\S+Z)");

  /** Fails if the status has no complete time, or only one for closed files. */
  static CompleteTime shown(Servers servers) throws Exception {
    String url = find(URL, servers.metactl("status --detail"));
    return new CompleteTime(url, find(SENTENCE, servers.metactl("status")));
  }

  /** Waits for a complete time that includes all that was flushed before this call. */
  static CompleteTime await(Servers servers) throws Exception {
    long now = System.currentTimeMillis();
    eventually(
        () -> {
          var status = servers.leaderStatus().at("/remote/blocks/complete");
          assertTrue(now + ": " + status, status.at("/latest/timeMs").asLong() > now);
        });
    return shown(servers);
  }

  long millis() {
    return Instant.parse(time).toEpochMilli();
  }

  /** Forms a read-only cluster from destroyed servers. It must report no loss. */
  void restore(Servers servers) throws Exception {
    for (String host : servers.hosts) {
      servers.start(host);
    }
    servers.metactl("restore " + url + " --at " + time);
    eventually(
        () -> {
          var counts = servers.leaderStatus().at("/remote/recovery/blocks");
          assertField(counts, "filesWithLostBlocks", 0);
        });
  }

  private static String find(Pattern pattern, String status) {
    Matcher matcher = pattern.matcher(status);
    assertTrue("the status lacks " + pattern + ":\n" + status, matcher.find());
    return matcher.group(1);
  }
}
