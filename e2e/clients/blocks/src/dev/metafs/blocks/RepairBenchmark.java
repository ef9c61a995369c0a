package dev.metafs.blocks;

import static dev.metafs.support.Conditions.eventually;
import static dev.metafs.support.Conditions.secondsSince;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.stream.Stream;
import org.apache.hadoop.hdfs.protocol.HdfsConstants.DatanodeReportType;
import org.apache.hadoop.hdfs.protocol.LocatedBlock;

/** Measures how long metafs and Hadoop's NameNode take to repair the groups of a dead DataNode. */
final class RepairBenchmark {
  private static final String FILE = "/striped/file";
  private static final int RUNS = 3;
  private static final int POLL_MS = 100;
  private static final int DEAD_AFTER_SECONDS = 11;

  /** The limits and intervals of metafs. */
  private static final Map<String, String> NAMENODE_SETTINGS =
      Map.of(
          // A DataNode is dead after twice this time and ten heartbeats.
          "dfs.namenode.heartbeat.recheck-interval", "500",
          "dfs.namenode.redundancy.interval.seconds", "1",
          "dfs.namenode.reconstruction.pending.timeout-sec", "20",
          "dfs.namenode.replication.max-streams", "256",
          "dfs.namenode.replication.max-streams-hard-limit", "256",
          "dfs.namenode.replication.work.multiplier.per.iteration", "256");

  private final String name;
  private final Cluster cluster;
  private final Client client;
  private final int groups;
  private final byte[] content;
  /** The running DataNodes that the benchmark has started, oldest first. */
  private final Queue<Node> nodes = new ArrayDeque<>();

  public static void main(String[] arguments) {
    Campaign campaign = new Campaign(arguments, Map.of("--groups", "300"));
    int groups = (int) campaign.positive("--groups");
    Map<String, String> settings = new HashMap<>(NAMENODE_SETTINGS);
    settings.put("dfs.heartbeat.interval", "1");
    campaign.run(
        settings,
        Duration.ofMinutes(15),
        cluster -> {
          cluster.servers.change("datanodes dead-after " + DEAD_AFTER_SECONDS);
          try (var hdfs = new EmbeddedHdfs(cluster.processes, settings)) {
            return compare(
                campaign,
                new RepairBenchmark("NameNode", cluster, hdfs.client, groups),
                new RepairBenchmark("metafs", cluster, cluster.client, groups));
          }
        });
  }

  private static String compare(Campaign campaign, RepairBenchmark first, RepairBenchmark second)
      throws Exception {
    campaign.log("warming up");
    var warmUp = Campaign.inBackground(first::loseNode);
    second.loseNode();
    warmUp.get();
    List<RepairBenchmark> systems = Arrays.asList(first, second);
    for (int run = 1; run <= RUNS; run++) {
      for (var system : systems) {
        campaign.log("run %d  %-8s  %s".formatted(run, system.name, system.loseNode()));
      }
      Collections.reverse(systems);
    }
    for (var system : systems) {
      system.client.assertContent(FILE, system.content);
      for (Node node : system.nodes) {
        node.stop();
      }
    }
    return "both systems repaired %d groups in each run".formatted(first.groups);
  }

  /** Writes to as few DataNodes as possible, so that each loss costs every group one block. */
  private RepairBenchmark(String name, Cluster cluster, Client client, int groups)
      throws Exception {
    this.name = name;
    this.cluster = cluster;
    this.client = client;
    this.groups = groups;
    growTo(Stripes.WIDTH);
    Stripes.mkdir(client, "/striped");
    content = client.write(FILE, 1, Math.multiplyExact(groups, Stripes.DATA * Client.BLOCK));
    eventually(this::fullGroups);
  }

  private void growTo(int count) throws Exception {
    for (int live = client.fs.getDataNodeStats(DatanodeReportType.LIVE).length;
        live < count;
        live++) {
      Node node = new EmbeddedNode(cluster.processes, client.fs.getConf());
      cluster.nodes.add(node);
      nodes.add(node);
      node.start();
    }
    eventually(
        () -> {
          var live = Stream.of(client.fs.getDataNodeStats(DatanodeReportType.LIVE));
          assertEquals(count, live.filter(node -> node.getCapacity() > 0).count());
        });
  }

  private String loseNode() throws Exception {
    growTo(Stripes.WIDTH + 2);
    Node lost = nodes.remove();
    assertEquals(groups, fullGroups().stream().filter(on -> on.contains(lost.address())).count());
    long start = System.nanoTime();
    lost.stop();
    eventually(
        POLL_MS,
        () -> {
          LocatedBlock group = client.fs.getClient().getLocatedBlocks(FILE, 0, 1).get(0);
          assertFalse(Client.addresses(group).contains(lost.address()));
        });
    double dead = secondsSince(start);
    eventually(
        POLL_MS,
        () -> assertFalse(fullGroups().stream().anyMatch(on -> on.contains(lost.address()))));
    double full = secondsSince(start);
    return "dead after %.1f s, repaired in %.1f s, together %.1f s"
        .formatted(dead, full - dead, full);
  }

  /** Returns the DataNodes of each group. Fails unless each index has a DataNode of its own. */
  private List<Set<String>> fullGroups() throws IOException {
    List<LocatedBlock> all = client.blocks(FILE);
    assertEquals(groups, all.size());
    for (LocatedBlock group : all) {
      assertEquals(Stripes.WIDTH, Client.addresses(group).size());
    }
    for (LocatedBlock group : all) {
      assertEquals(Stripes.WIDTH, Stripes.parts(group).size());
    }
    return all.stream().map(Client::addresses).toList();
  }
}
