package dev.metafs.blocks;

import java.io.IOException;
import java.util.List;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.hdfs.protocol.ExtendedBlock;
import org.apache.hadoop.hdfs.server.datanode.DataNode;
import org.apache.hadoop.hdfs.server.datanode.SimulatedFSDataset;
import org.apache.log4j.Level;
import org.apache.log4j.Logger;

/** A DataNode with Hadoop's simulated storage, which keeps only the lengths of its replicas. */
final class SimulatedNode extends EmbeddedNode {
  static {
    // A DataNode logs several lines for each block.
    Logger.getLogger(DataNode.class.getPackageName()).setLevel(Level.WARN);
  }

  SimulatedNode(Processes processes, Configuration common) {
    super(processes, common);
    SimulatedFSDataset.setFactory(conf);
  }

  /** Stores and reports a replica as if a client had written it. */
  void receive(ExtendedBlock block, String storage) throws IOException {
    dataset().injectBlocks(block.getBlockPoolId(), List.of(block.getLocalBlock()));
    datanode.notifyNamenodeReceivedBlock(block, null, storage, false);
  }

  boolean has(ExtendedBlock block) {
    return dataset().isValidBlock(block);
  }

  private SimulatedFSDataset dataset() {
    return (SimulatedFSDataset) datanode.getFSDataset();
  }
}
