package dev.metafs.blocks;

import static org.junit.Assert.assertTrue;

import java.io.File;
import java.io.IOException;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FileUtil;
import org.apache.hadoop.hbase.HBaseConfiguration;
import org.apache.hadoop.hbase.client.Connection;
import org.apache.hadoop.hbase.client.ConnectionFactory;
import org.apache.hadoop.hbase.master.HMaster;

/** A standalone HBase below /hbase: a master, a region server and ZooKeeper in one process. */
final class HBaseProcess {
  /** The next start gets these settings. */
  final Configuration site;

  private final Processes processes;
  private final File disk;

  HBaseProcess(Cluster cluster) {
    processes = cluster.processes;
    disk = new File(processes.directory, "hbase");
    site = HBaseRows.site(cluster.client.fs.getUri() + "/hbase", disk);
    site.setInt("hbase.zookeeper.property.clientPort", processes.basePort + 2);
  }

  void start() throws IOException {
    processes.write("hbase-site.xml", site);
    ProcessBuilder command = processes.java(HMaster.class, "start");
    // HBase's log writer works only with the version of Hadoop's client that HBase brings.
    String confs = ".:" + System.getProperty("blocks.e2e") + "/clients/conf:";
    command.environment().put("CLASSPATH", confs + System.getProperty("blocks.hbase"));
    command.command().addAll(1, HBaseRows.JAVA_OPTIONS);
    processes.startDaemon("hbase", command);
  }

  Connection connect() throws IOException {
    return ConnectionFactory.createConnection(HBaseConfiguration.create(site));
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
