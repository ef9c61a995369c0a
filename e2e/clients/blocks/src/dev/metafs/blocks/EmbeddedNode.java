package dev.metafs.blocks;

import static dev.metafs.support.Conditions.eventually;
import static org.junit.Assert.assertTrue;

import java.io.IOException;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.hdfs.server.datanode.DataNode;
import org.apache.hadoop.hdfs.server.datanode.fsdataset.impl.FsVolumeImpl;
import org.apache.hadoop.metrics2.lib.DefaultMetricsSystem;

/** A DataNode in this JVM. It starts in a fraction of a second. */
class EmbeddedNode extends Node {
  static {
    DefaultMetricsSystem.setMiniClusterMode(true);
  }

  final Configuration conf;
  DataNode datanode;

  EmbeddedNode(Processes processes, Configuration common) {
    super(processes);
    conf = new Configuration(common);
    settings().forEach(conf::set);
  }

  @Override
  void start() throws Exception {
    // Hadoop's metrics are global, and not made for concurrent starts.
    synchronized (EmbeddedNode.class) {
      datanode = DataNode.createDataNode(new String[0], new Configuration(conf));
    }
    eventually(() -> assertTrue(this + " has not started", datanode.isDatanodeFullyStarted()));
  }

  @Override
  void stop() {
    datanode.shutdown();
    datanode = null;
  }

  @Override
  boolean isRunning() {
    return datanode != null;
  }

  /** Sets the size of each volume until the DataNode stops. */
  void setCapacity(long bytes) throws IOException {
    try (var volumes = datanode.getFSDataset().getFsVolumeReferences()) {
      for (var volume : volumes) {
        ((FsVolumeImpl) volume).setCapacityForTesting(bytes);
      }
    }
  }
}
