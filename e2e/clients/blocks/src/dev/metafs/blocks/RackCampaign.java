package dev.metafs.blocks;

import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;

import dev.metafs.support.Conditions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.apache.hadoop.hdfs.protocol.ExtendedBlock;

/** Loses a rack of simulated DataNodes. Each block must get three replicas in two racks again. */
final class RackCampaign {
  private static final int RACKS = 4;
  private static final int NODES_PER_RACK = 3;
  private static final int BLOCKS_PER_FILE = 100;

  private RackCampaign() {}

  public static void main(String[] arguments) {
    Campaign campaign = new Campaign(arguments, Map.of("--blocks", "1000000"));
    campaign.run(
        Map.of("dfs.heartbeat.interval", "1", "dfs.blockreport.incremental.intervalMsec", "50"),
        Duration.ofHours(6),
        cluster -> run(campaign, cluster));
  }

  private static String run(Campaign campaign, Cluster cluster) throws Exception {
    List<List<SimulatedNode>> racks = new ArrayList<>();
    for (int rack = 0; rack < RACKS; rack++) {
      racks.add(
          cluster.add(NODES_PER_RACK, () -> new SimulatedNode(cluster.processes, cluster.conf)));
      for (Node node : racks.get(rack)) {
        cluster.servers.change("datanodes rack /rack-" + rack + " " + node.address());
      }
    }
    long files = Math.max(1, campaign.number("--blocks") / BLOCKS_PER_FILE);
    campaign.log("writing " + files + " files");
    List<ExtendedBlock> blocks =
        new SimulatedFiles(cluster.client, racks.stream().flatMap(List::stream).toList())
            .write("/files", files, BLOCKS_PER_FILE);

    cluster.servers.change("datanodes dead-after 30");
    for (Node node : racks.remove(0)) node.stop();
    long lost = System.nanoTime();
    List<ExtendedBlock> affected = needingCopies(blocks, racks);
    assertFalse("the rack had no replicas", affected.isEmpty());
    for (var left = affected; !left.isEmpty(); left = needingCopies(left, racks)) {
      campaign.log(left.size() + " blocks need copies");
      TimeUnit.SECONDS.sleep(10);
    }
    double seconds = Conditions.secondsSince(lost);
    cluster.servers.awaitBlocks("underReplicated", 0);
    cluster.servers.awaitBlocks("missing", 0);
    assertEquals("blocks that need copies", 0, needingCopies(blocks, racks).size());
    return "%d of %d blocks were replicated again %.0f s after the loss"
        .formatted(affected.size(), blocks.size(), seconds);
  }

  private static List<ExtendedBlock> needingCopies(
      List<ExtendedBlock> blocks, List<List<SimulatedNode>> racks) {
    return blocks.stream().filter(block -> needsCopies(block, racks)).toList();
  }

  private static boolean needsCopies(ExtendedBlock block, List<List<SimulatedNode>> racks) {
    var used =
        racks.stream()
            .mapToLong(rack -> rack.stream().filter(node -> node.has(block)).count())
            .filter(replicas -> replicas > 0)
            .summaryStatistics();
    return used.getSum() < 3 || used.getCount() < 2;
  }
}
