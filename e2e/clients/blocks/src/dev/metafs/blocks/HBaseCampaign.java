package dev.metafs.blocks;

import static dev.metafs.blocks.Conditions.eventually;
import static org.junit.Assert.assertArrayEquals;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertNotNull;
import static org.junit.Assert.assertTrue;

import java.io.File;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FileUtil;
import org.apache.hadoop.hbase.HBaseConfiguration;
import org.apache.hadoop.hbase.TableName;
import org.apache.hadoop.hbase.client.ColumnFamilyDescriptorBuilder;
import org.apache.hadoop.hbase.client.Connection;
import org.apache.hadoop.hbase.client.ConnectionFactory;
import org.apache.hadoop.hbase.client.Put;
import org.apache.hadoop.hbase.client.Scan;
import org.apache.hadoop.hbase.client.Table;
import org.apache.hadoop.hbase.client.TableDescriptorBuilder;
import org.apache.hadoop.hbase.master.HMaster;
import org.apache.hadoop.hbase.util.Bytes;

/**
 * Kills the leader, a DataNode and a standalone HBase under load, and loses all disks at the end.
 * No acknowledged row is lost.
 */
final class HBaseCampaign {
  private static final TableName TABLE = TableName.valueOf("rows");
  private static final byte[] COLUMN = Bytes.toBytes("c");
  private static final int BATCH = 20;
  private static final int ROWS_BETWEEN_FAULTS = 2000;
  /** What HBase's start script opens for Java 17. */
  private static final List<String> OPENED_PACKAGES =
      List.of("java.nio", "sun.nio.ch", "java.lang", "java.lang.reflect", "jdk.internal.misc");

  private final Campaign campaign;
  private final Cluster cluster;
  /** The rows below this number are acknowledged. */
  private volatile long acknowledged;

  private volatile boolean isOver;

  private HBaseCampaign(Campaign campaign, Cluster cluster) {
    this.campaign = campaign;
    this.cluster = cluster;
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
    Configuration conf = configure();
    startHBase();
    int rounds = 0;
    try (Connection connection = ConnectionFactory.createConnection(conf)) {
      var table = TableDescriptorBuilder.newBuilder(TABLE);
      table.setColumnFamily(ColumnFamilyDescriptorBuilder.of(COLUMN));
      eventually(() -> connection.getAdmin().createTable(table.build()));
      Future<?> load = Campaign.inBackground(() -> load(connection.getTable(TABLE)));
      long start = System.nanoTime();
      do {
        round(rounds++, load);
        verify(connection.getTable(TABLE));
      } while (Conditions.secondsSince(start) < campaign.seconds());
      isOver = true;
      load.get();
      verify(connection.getTable(TABLE));
    }
    loseEverything(backup);
    try (Connection connection = ConnectionFactory.createConnection(conf)) {
      eventually(() -> assertTrue(connection.getAdmin().isTableAvailable(TABLE)));
      verify(connection.getTable(TABLE));
    }
    return rounds + " rounds and a restore, " + acknowledged + " acknowledged rows";
  }

  /** Kills all three at once. In every second round, HBase first has to survive the other two. */
  private void round(int number, Future<?> load) throws Exception {
    awaitRows(load);
    Node node = cluster.nodes.get(number % cluster.nodes.size());
    String leader = cluster.servers.leader();
    campaign.log("killing the leader and " + node);
    cluster.servers.kill(leader);
    node.stop();
    if (number % 2 == 1) awaitRows(load);
    campaign.log("killing HBase");
    cluster.processes.kill("hbase");
    startHBase();
    awaitRows(load);
    cluster.servers.start(leader);
    node.start();
  }

  /** HBase is killed, so its last rows are only in its open log, which the drain must store. */
  private void loseEverything(BlockBackup backup) throws Exception {
    campaign.log("killing HBase, draining, and losing all servers and disks");
    cluster.processes.kill("hbase");
    cluster.servers.change("backup drain");
    backup.loseEverything();
    assertTrue("ZooKeeper's data", FileUtil.fullyDelete(localDirectory()));
    backup.restore();
    // HBase writes when it starts.
    for (Node node : cluster.nodes) node.start();
    backup.enable();
    cluster.awaitReports();
    startHBase();
  }

  private File localDirectory() {
    return new File(cluster.processes.directory, "hbase");
  }

  private void awaitRows(Future<?> load) throws Exception {
    long goal = acknowledged + ROWS_BETWEEN_FAULTS;
    while (acknowledged < goal) {
      if (load.isDone()) load.get();
      Thread.sleep(100);
    }
  }

  /** Writes rows. HBase's client retries while HBase is down. */
  private Void load(Table table) throws Exception {
    while (!isOver) {
      List<Put> puts = new ArrayList<>();
      for (long row = acknowledged; row < acknowledged + BATCH; row++) {
        puts.add(new Put(Bytes.toBytes(row)).addColumn(COLUMN, COLUMN, value(row)));
      }
      table.put(puts);
      acknowledged += BATCH;
      Thread.sleep(20);
    }
    return null;
  }

  private void verify(Table table) throws IOException {
    long rows = acknowledged;
    try (var scanner = table.getScanner(new Scan())) {
      for (long row = 0; row < rows; row++) {
        var found = scanner.next();
        assertNotNull("row " + row + " is lost", found);
        assertEquals("the next row", row, Bytes.toLong(found.getRow()));
        assertArrayEquals("row " + row, value(row), found.value());
      }
    }
    campaign.log("all " + rows + " rows are there");
  }

  private static byte[] value(long row) {
    return Client.randomBytes(row, 1000);
  }

  private Configuration configure() throws IOException {
    Configuration site = new Configuration(false);
    site.set("hbase.rootdir", cluster.client.fs.getUri() + "/hbase");
    site.set("hbase.tmp.dir", localDirectory().getPath());
    for (String role : List.of("master", "regionserver")) {
      site.set("hbase." + role + ".info.port", "-1");
      site.set("hbase." + role + ".ipc.address", "127.0.0.1");
    }
    site.set("hbase.master.hostname", "localhost");
    site.set("hbase.unsafe.regionserver.hostname", "localhost");
    // The next master waits until the session of the killed one has expired.
    site.set("zookeeper.session.timeout", "20000");
    // Small enough for flushes and compactions in a short run.
    site.setInt("hbase.hregion.memstore.flush.size", 3 << 20);
    site.set("hbase.client.retries.number", "100");
    cluster.processes.write("hbase-site.xml", site);
    return HBaseConfiguration.create(site);
  }

  private void startHBase() throws IOException {
    ProcessBuilder command = cluster.processes.java(HMaster.class, "start");
    // HBase's log writer works only with the version of Hadoop's client that HBase brings.
    String confs = ".:" + System.getProperty("blocks.e2e") + "/clients/conf:";
    command.environment().put("CLASSPATH", confs + System.getProperty("blocks.hbase"));
    for (String name : OPENED_PACKAGES) {
      command.command().add(1, "--add-opens=java.base/" + name + "=ALL-UNNAMED");
    }
    cluster.processes.startDaemon("hbase", command);
  }
}
