package dev.metafs.blocks;

import static org.junit.Assert.assertArrayEquals;

import dev.metafs.support.Conditions;
import dev.metafs.support.Programs;
import java.io.IOException;
import java.io.InputStream;
import java.security.MessageDigest;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.commons.codec.digest.DigestUtils;
import org.apache.hadoop.fs.FsShell;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.hdfs.protocol.LocatedBlock;

/** Kills the leader and a DataNode halfway through hadoop fs -put, with Hadoop's own timeouts. */
final class PutCampaign {
  private static final int MIB = 1 << 20;
  private static final int DEAD_AFTER_SECONDS = 30;

  private PutCampaign() {}

  public static void main(String[] arguments) {
    Campaign campaign = new Campaign(arguments, Map.of("--mib", "2048"));
    campaign.run(Map.of(), Duration.ofHours(1), cluster -> run(campaign, cluster));
  }

  private static String run(Campaign campaign, Cluster cluster) throws Exception {
    cluster.addProcesses(4);
    cluster.servers.change("datanodes dead-after " + DEAD_AFTER_SECONDS);
    Process put =
        cluster.processes.start("put", cluster.processes.java(FsShell.class, "-put", "-", "/file"));
    MessageDigest digest = DigestUtils.getSha256Digest();
    long size = campaign.number("--mib");
    // A little more than half, so that the faults hit the middle of a block.
    long half = size / 2 + size / 50;
    send(put, digest, 0, half);

    String leader = cluster.servers.leader();
    List<LocatedBlock> blocks = cluster.client.blocks("/file._COPYING_");
    Node node = cluster.replicas(blocks.get(blocks.size() - 1)).get(0).node();
    campaign.log("killing the leader and " + node);
    cluster.servers.kill(leader);
    node.stop();
    long killed = System.nanoTime();
    double pause = send(put, digest, half, size);
    put.getOutputStream().close();
    Programs.finish(put);
    campaign.log("the file is closed");

    cluster.awaitExactReplicas();
    double repair = Conditions.secondsSince(killed);
    try (InputStream in = cluster.client.fs.open(new Path("/file"))) {
      assertArrayEquals("SHA-256", digest.digest(), DigestUtils.sha256(in));
    }
    cluster.client.awaitHealthy();
    return "longest pause %.1f s, full replication %.0f s after the kills (dead after %d s)"
        .formatted(pause, repair, DEAD_AFTER_SECONDS);
  }

  /** Sends these MiB to the client. Returns the longest time that it took for one, in seconds. */
  private static double send(Process put, MessageDigest digest, long from, long to)
      throws IOException {
    double longest = 0;
    for (long number = from; number < to; number++) {
      byte[] bytes = Client.randomBytes(number, MIB);
      digest.update(bytes);
      long start = System.nanoTime();
      put.getOutputStream().write(bytes);
      longest = Math.max(longest, Conditions.secondsSince(start));
    }
    return longest;
  }
}
