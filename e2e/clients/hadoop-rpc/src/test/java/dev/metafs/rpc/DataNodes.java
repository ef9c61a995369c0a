package dev.metafs.rpc;

import static dev.metafs.support.Conditions.until;
import static dev.metafs.support.Suite.SERVERS;

import java.io.IOException;
import java.util.Arrays;
import org.apache.hadoop.hdfs.DistributedFileSystem;
import org.apache.hadoop.hdfs.protocol.DatanodeInfo;
import org.apache.hadoop.hdfs.protocol.HdfsConstants.DatanodeReportType;

/** The DataNodes beside the servers. There are none without {@code run --datanodes}. */
final class DataNodes {
  private static final int COUNT = Integer.getInteger("rpc.datanodes", 0);

  private DataNodes() {}

  static boolean areUsed() {
    return COUNT > 0;
  }

  /** Waits until the active server can place blocks on all of them. */
  static void awaitRegistered() throws Exception {
    try (DistributedFileSystem client = Clients.client(Clients.Provider.CONFIGURED)) {
      until(COUNT + " DataNodes", 60, () -> usable(client) == COUNT);
    }
  }

  private static long usable(DistributedFileSystem client) throws IOException {
    DatanodeInfo[] live = client.getDataNodeStats(DatanodeReportType.LIVE);
    // The capacity arrives with the first heartbeat.
    return Arrays.stream(live).filter(node -> node.getCapacity() > 0).count();
  }

  /** Starts a DataNode, and waits until it is registered. The first one has the number 1. */
  static void start(int number) throws Exception {
    SERVERS.control("start-datanode", String.valueOf(number));
    SERVERS.control("await-datanodes");
  }

  /** Sends SIGKILL, and waits until the DataNode has ended. */
  static void kill(int number) throws Exception {
    SERVERS.control("kill-datanode", String.valueOf(number));
  }
}
