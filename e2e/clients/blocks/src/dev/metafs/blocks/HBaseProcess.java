package dev.metafs.blocks;

import static dev.metafs.support.Conditions.eventually;
import static org.junit.Assert.assertArrayEquals;
import static org.junit.Assert.assertTrue;

import java.io.File;
import java.io.IOException;
import java.util.Map;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.FileUtil;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.hbase.HBaseConfiguration;
import org.apache.hadoop.hbase.client.Connection;
import org.apache.hadoop.hbase.client.ConnectionFactory;
import org.apache.hadoop.hbase.master.HMaster;

/** A standalone HBase below /hbase: a master, a region server and ZooKeeper in one process. */
final class HBaseProcess {
  /** HBase replaces and deletes its files within seconds, so its archive cannot hide a loss. */
  private static final Map<String, String> SHORT_LIVED_FILES =
      Map.of(
          "hbase.hregion.memstore.flush.size", String.valueOf(1 << 20),
          "hbase.hfile.compaction.discharger.interval", "500",
          "hbase.master.cleaner.interval", "1000",
          "hbase.master.hfilecleaner.ttl", "1000",
          "hbase.master.logcleaner.ttl", "1000");

  private static final Map<String, String> QUICK_START =
      Map.of(
          "hbase.write.hbck1.lock.file", "false",
          "hbase.master.wait.on.regionservers.maxtostart", "1",
          "hbase.lease.recovery.first.pause", "1000");

  /**
   * A writer never returns to a DataNode that has failed it. So an idle log must roll before all
   * DataNodes have restarted, which takes only seconds here.
   */
  private static final Map<String, String> QUICK_ROLLS =
      Map.of(
          "hbase.regionserver.hlog.check.lowreplication.interval", "500",
          "hbase.server.thread.wakefrequency", "500");

  /** The next start gets these settings. */
  final Configuration site;

  private final Processes processes;
  private final FileSystem fs;
  private final File disk;

  HBaseProcess(Cluster cluster) {
    processes = cluster.processes;
    fs = cluster.client.fs;
    disk = new File(processes.directory, "hbase");
    site = HBaseRows.site(fs.getUri() + "/hbase", disk);
    site.setInt("hbase.zookeeper.property.clientPort", processes.basePort + 2);
  }

  /** For campaigns in which each start follows the loss of all disks. */
  void configureForLosses() {
    SHORT_LIVED_FILES.forEach(site::set);
    QUICK_START.forEach(site::set);
    QUICK_ROLLS.forEach(site::set);
    // Free ports, so that several campaigns can run at once.
    site.setInt("hbase.master.port", 0);
    site.setInt("hbase.regionserver.port", 0);
    // No master waits for a former session here, and a busy machine must not end the present one.
    site.setInt("zookeeper.session.timeout.localHBaseCluster", 60_000);
  }

  void start() throws IOException {
    processes.write("hbase-site.xml", site);
    ProcessBuilder command = processes.java(HMaster.class, "start");
    HBaseRows.adaptToServer(command);
    processes.startDaemon("hbase", command);
  }

  Connection connect() throws IOException {
    return ConnectionFactory.createConnection(HBaseConfiguration.create(site));
  }

  /** Reads the rows after a start, which must have needed no repair. Returns their number. */
  long verify(HBaseRows rows) throws Exception {
    try (Connection connection = connect()) {
      eventually(() -> assertTrue(connection.getAdmin().isTableAvailable(HBaseRows.TABLE)));
      long count = rows.verify(connection);
      var setAside = fs.globStatus(new Path("/hbase/corrupt/*"));
      assertArrayEquals("logs that HBase could not read", new Object[0], setAside);
      return count;
    }
  }

  void kill() throws InterruptedException {
    processes.kill("hbase");
  }

  /** The next master finds the dead region server in /hbase/MasterData and /hbase/WALs. */
  void deleteDisk() {
    assertTrue("ZooKeeper's data", new File(disk, "zookeeper").isDirectory());
    assertTrue(disk + " remains", FileUtil.fullyDelete(disk));
  }
}
