package dev.metafs.blocks;

import static dev.metafs.support.Conditions.eventually;
import static org.junit.Assert.assertTrue;

import dev.metafs.support.Conditions;
import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.Future;
import org.apache.hadoop.hbase.client.Connection;

/**
 * Kills the leader, a DataNode and a standalone HBase under load, and loses all disks at the end.
 * No acknowledged row is lost.
 */
final class HBaseCampaign {
  private final Campaign campaign;
  private final Cluster cluster;
  private final HBaseProcess hbase;
  private final HBaseRows rows = new HBaseRows();

  private HBaseCampaign(Campaign campaign, Cluster cluster) {
    this.campaign = campaign;
    this.cluster = cluster;
    hbase = new HBaseProcess(cluster);
  }

  public static void main(String[] arguments) {
    Campaign campaign = new Campaign(arguments, Map.of("--minutes", "10"));
    campaign.run(
        Map.of(), Duration.ofMinutes(20), cluster -> new HBaseCampaign(campaign, cluster).run());
  }

  private String run() throws Exception {
    cluster.addProcesses(4);
    BlockBackup backup = new BlockBackup(cluster);
    backup.enable();
    hbase.start();
    int rounds = 0;
    try (Connection connection = hbase.connect()) {
      eventually(() -> rows.createTable(connection));
      Future<?> load = Campaign.inBackground(() -> rows.load(connection));
      long start = System.nanoTime();
      do {
        round(rounds++, load);
        verify(connection);
      } while (Conditions.secondsSince(start) < campaign.seconds());
      rows.endLoad();
      load.get();
      verify(connection);
    }
    loseEverything(backup);
    try (Connection connection = hbase.connect()) {
      eventually(() -> assertTrue(connection.getAdmin().isTableAvailable(HBaseRows.TABLE)));
      verify(connection);
    }
    return rounds + " rounds and a restore, " + rows.acknowledged() + " acknowledged rows";
  }

  /** Kills all three at once. In every second round, HBase first has to survive the other two. */
  private void round(int number, Future<?> load) throws Exception {
    rows.awaitMore(load);
    Node node = cluster.nodes.get(number % cluster.nodes.size());
    String leader = cluster.servers.leader();
    campaign.log("killing the leader and " + node);
    cluster.servers.kill(leader);
    node.stop();
    if (number % 2 == 1) rows.awaitMore(load);
    campaign.log("killing HBase");
    hbase.kill();
    hbase.start();
    rows.awaitMore(load);
    cluster.servers.start(leader);
    node.start();
  }

  /** HBase is killed, so its last rows are only in its open log, which the drain must store. */
  private void loseEverything(BlockBackup backup) throws Exception {
    campaign.log("killing HBase, draining, and losing all servers and disks");
    hbase.kill();
    cluster.servers.change("backup drain");
    backup.loseEverything();
    hbase.deleteDisk();
    backup.restore();
    // HBase writes when it starts.
    for (Node node : cluster.nodes) node.start();
    backup.enable();
    cluster.awaitReports();
    hbase.start();
  }

  private void verify(Connection connection) throws IOException {
    campaign.log("all " + rows.verify(connection) + " rows are there");
  }
}
