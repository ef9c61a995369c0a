package dev.metafs.blocks;

import static dev.metafs.support.Conditions.eventually;
import static org.junit.Assert.assertEquals;

import java.io.File;
import java.util.Map;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.hdfs.HdfsConfiguration;
import org.apache.hadoop.hdfs.server.namenode.NameNode;

/** Hadoop's NameNode and one DataNode in this JVM. */
final class EmbeddedHdfs implements AutoCloseable {
  final Client client;
  private final NameNode namenode;
  private final EmbeddedNode datanode;

  /** Uses the directory and a DataNode's ports of the processes. */
  EmbeddedHdfs(Processes processes, Map<String, String> settings) throws Exception {
    Configuration conf = new HdfsConfiguration();
    settings.forEach(conf::set);
    conf.set("fs.defaultFS", "hdfs://127.0.0.1:0");
    conf.set("dfs.namenode.http-address", "127.0.0.1:0");
    conf.set("dfs.namenode.name.dir", new File(processes.directory, "namenode").toURI().toString());
    conf.set("dfs.namenode.fs-limits.min-block-size", "1024");
    conf.set("dfs.namenode.redundancy.considerLoad", "false");
    conf.set("dfs.datanode.hostname", "127.0.0.1");
    conf.set("dfs.replication", "1");
    datanode = new EmbeddedNode(processes, conf);
    synchronized (EmbeddedNode.class) {
      NameNode.format(conf);
      namenode = new NameNode(conf);
    }
    String address = "hdfs://127.0.0.1:" + namenode.getNameNodeAddress().getPort();
    conf.set("fs.defaultFS", address);
    datanode.conf.set("fs.defaultFS", address);
    datanode.start();
    client = new Client(conf);
    eventually(() -> assertEquals(1, client.fs.getDataNodeStats().length));
  }

  @Override
  public void close() {
    datanode.stop();
    namenode.stop();
  }
}
