package dev.metafs.blocks;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.concurrent.Callable;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.hdfs.protocol.ExtendedBlock;
import org.apache.hadoop.hdfs.protocolPB.DatanodeProtocolClientSideTranslatorPB;
import org.apache.hadoop.hdfs.server.datanode.DataNode;
import org.apache.hadoop.hdfs.server.datanode.SimulatedFSDataset;
import org.apache.hadoop.hdfs.server.protocol.BlockReportContext;
import org.apache.hadoop.hdfs.server.protocol.StorageBlockReport;
import org.apache.log4j.Level;
import org.apache.log4j.Logger;

/** A DataNode with Hadoop's simulated storage, which keeps only the lengths of its replicas. */
final class SimulatedNode extends EmbeddedNode {
  static {
    // A DataNode logs several lines for each block, and with this storage an error after each copy.
    Logger.getLogger(DataNode.class.getPackageName()).setLevel(Level.FATAL);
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

  /** Lists all replicas. The result sends them to a server as a full report. */
  Callable<?> fullReport(String host, String pool) throws IOException {
    var server =
        new DatanodeProtocolClientSideTranslatorPB(new InetSocketAddress(host, 8020), conf);
    var registration = datanode.getDNRegistrationForBP(pool);
    var storages =
        dataset().getBlockReports(pool).entrySet().stream()
            .map(storage -> new StorageBlockReport(storage.getKey(), storage.getValue()))
            .toArray(StorageBlockReport[]::new);
    return () ->
        server.blockReport(
            registration, pool, storages, new BlockReportContext(1, 0, System.nanoTime(), 0));
  }

  boolean has(ExtendedBlock block) {
    // For a missing block, isValidBlock takes long: it catches an exception.
    return dataset().contains(block) && dataset().isValidBlock(block);
  }

  private SimulatedFSDataset dataset() {
    return (SimulatedFSDataset) datanode.getFSDataset();
  }
}
