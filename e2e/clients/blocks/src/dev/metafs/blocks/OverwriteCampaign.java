package dev.metafs.blocks;

import static org.junit.Assert.assertArrayEquals;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;

/** Overwrites files, loses all servers, and restores them. Each file is then old or new. */
final class OverwriteCampaign {
  private static final int FILES = 100;
  private static final int TIME_UNTIL_LOSS_MS = 500;

  private OverwriteCampaign() {}

  interface Overwrite {
    /** Returns the new content. */
    byte[] apply(String path) throws IOException;
  }

  public static void main(String[] arguments) {
    new Campaign(arguments, Map.of())
        .run(
            ClusterTest.QUICK,
            Duration.ofMinutes(10),
            cluster -> run(cluster, path -> cluster.client.write(path, 1, 2000)));
  }

  static String run(Cluster cluster, Overwrite overwrite) throws Exception {
    Backup backup = new Backup(cluster);
    cluster.addEmbedded(2);
    List<byte[]> before = new ArrayList<>();
    List<byte[]> after = new ArrayList<>();
    for (int file = 0; file < FILES; file++) before.add(cluster.client.write("/" + file, 1, 1000));
    backup.awaitSynced();
    cluster.servers.awaitBlocks("paused", false);
    for (int file = 0; file < FILES; file++) after.add(overwrite.apply("/" + file));
    Thread.sleep(TIME_UNTIL_LOSS_MS);
    cluster.servers.destroy();
    backup.restore();
    int old = 0;
    for (int file = 0; file < FILES; file++) {
      byte[] found = cluster.client.read("/" + file);
      if (Arrays.equals(before.get(file), found)) old++;
      else assertArrayEquals("/" + file, after.get(file), found);
    }
    return old + " files have their old content, and " + (FILES - old) + " their new one";
  }
}
