package dev.metafs.blocks;

import static dev.metafs.blocks.Client.BLOCK;
import static dev.metafs.support.Conditions.consistently;
import static dev.metafs.support.Conditions.eventually;
import static dev.metafs.support.Servers.assertField;
import static org.junit.Assert.assertArrayEquals;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertNotNull;
import static org.junit.Assert.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.metafs.support.Metrics;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Paths;
import java.util.List;
import java.util.Map;
import org.apache.commons.lang3.reflect.MethodUtils;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.hdfs.client.HdfsDataInputStream;
import org.apache.hadoop.hdfs.server.blockmanagement.SlowDiskTracker.DiskLatency;
import org.apache.hadoop.hdfs.server.protocol.OutlierMetrics;
import org.apache.hadoop.hdfs.server.protocol.SlowDiskReports.DiskOp;
import org.apache.hadoop.net.unix.DomainSocket;
import org.apache.hadoop.security.UserGroupInformation;
import org.junit.Test;

/** The options of DataNodes and clients that large clusters turn on. */
public class OptionsTest extends ClusterTest {
  @Test
  public void lifelinesKeepADataNodeAliveWhoseHeartbeatsAreStuck() throws Exception {
    cluster
        .conf
        .getPropsWithPrefix("dfs.namenode.rpc-address")
        .forEach((id, to) -> cluster.conf.set("dfs.namenode.lifeline.rpc-address" + id, to));
    EmbeddedNode node = addNodes(1).get(0);
    // The threads that send the heartbeats need this lock.
    Object pool = ((List<?>) MethodUtils.invokeMethod(node.datanode, true, "getAllBpOs")).get(0);
    MethodUtils.invokeMethod(pool, true, "writeLock");
    try {
      String leader = servers.leader();
      Metrics before = Metrics.of(leader);
      // They are at least 1.5 seconds apart. On a busy machine, the first one can be far later.
      eventually(() -> assertTrue(before.since(leader, "sendLifeline") >= 8));
      assertTrue(before.since(leader, "sendHeartbeat") <= 1);
      servers.change("datanodes dead-after 10");
      consistently(() -> assertField(servers.datanode(node.address()), "live", true));
    } finally {
      MethodUtils.invokeMethod(pool, true, "writeUnlock");
    }
  }

  @Test
  public void slowPeersAndDisksAreListedAndTheSlowDataNodeIsTold() throws Exception {
    cluster.conf.set("dfs.datanode.peer.stats.enabled", "true");
    cluster.conf.set("dfs.datanode.fileio.profiling.sampling.percentage", "100");
    cluster.conf.set("dfs.datanode.outliers.report.interval", "1s");
    var nodes = addNodes(2);
    EmbeddedNode reporter = nodes.get(0), slow = nodes.get(1);
    String name = slow.settings().get("dfs.datanode.http.address");
    var latency = new OutlierMetrics(2.0, 1.0, 6.0, 900.0);
    reporter.datanode.getPeerMetrics().setTestOutliers(Map.of(name, latency));
    slow.datanode.getDiskMetrics().addSlowDiskForTesting("/disk", Map.of(DiskOp.WRITE, 70.0));

    String listed = "Slow datanodes (1):\n\nName: " + slow.address();
    eventually(() -> client.dfsadmin("-report -slownodes").mentions(listed));
    String peers =
        """
        [{"SlowNode": "%s", "SlowPeerLatencyWithReportingNodes": [{"ReportingNode": "%s",
          "ReportedLatency": 900.0, "MedianLatency": 2.0, "MadLatency": 1.0,
          "UpperLimitLatency": 6.0}]}]""";
    awaitStatus("SlowPeersReport", peers.formatted(name, reporter.rpcAddress()));
    var disk = new DiskLatency(slow.rpcAddress() + ":/disk", Map.of(DiskOp.WRITE, 70.0));
    awaitStatus("SlowDisksReport", new ObjectMapper().writeValueAsString(List.of(disk)));
    eventually(
        () -> assertEquals(true, MethodUtils.invokeMethod(slow.datanode, true, "isSlownode")));
  }

  private void awaitStatus(String attribute, String json) throws Exception {
    var mapper = new ObjectMapper();
    String query = "/jmx?qry=Hadoop:service=NameNode,name=NameNodeStatus";
    var url = URI.create("http://" + servers.leader() + ":9870" + query).toURL();
    eventually(
        () -> {
          JsonNode value = mapper.readTree(url).at("/beans/0/" + attribute);
          assertEquals(mapper.readTree(json), mapper.readTree(value.asText()));
        });
  }

  /** It uses a domain socket if LD_LIBRARY_PATH has libhadoop, and else the older local reader. */
  @Test
  public void shortCircuitReadsContinueAfterAnInlineFile() throws Exception {
    Configuration conf = cluster.conf;
    conf.setBoolean("dfs.client.read.shortcircuit", true);
    conf.set("dfs.client.context", "short-circuit");
    String socket = cluster.processes.directory + "/socket";
    boolean hasSocket = DomainSocket.getLoadingFailureReason() == null;
    if (hasSocket) {
      DomainSocket.disableBindPathValidation();
      conf.set("dfs.domain.socket.path", socket);
      conf.set("dfs.datanode.bp-ready.timeout", "1s");
    } else {
      conf.setBoolean("dfs.client.use.legacy.blockreader.local", true);
      String user = UserGroupInformation.getCurrentUser().getShortUserName();
      conf.set("dfs.block.local-path-access.user", user);
    }
    byte[] inline = putInline("/inline");
    int port = addNodes(1).get(0).datanode.getXferPort();
    byte[] content = client.write("/blocks", 1, BLOCK);
    if (hasSocket) {
      // With the fixed path, the client asks the DataNode first, and then turns to TCP.
      Configuration fixed = new Configuration(conf);
      fixed.set("dfs.client.context", "fixed-socket");
      new Client(fixed).assertContent("/inline", inline);
      Files.createSymbolicLink(Paths.get(socket + "." + port), Paths.get(socket));
      conf.set("dfs.domain.socket.path", socket + "._PORT");
    }

    Client local = new Client(conf);
    local.assertContent("/inline", inline);
    Path path = new Path("/inline");
    try (var in = local.fs.open(local.fs.getPathHandle(local.fs.getFileStatus(path)))) {
      assertArrayEquals(inline, in.readAllBytes());
    }
    assertNotNull(local.fs.getFileChecksum(path));
    // This asks for the same locations as a reader does.
    assertNotNull(local.fs.getFileChecksum(path, 10 * local.fs.getDefaultBlockSize(path)));
    try (var in = (HdfsDataInputStream) local.fs.open(new Path("/blocks"))) {
      assertArrayEquals(content, in.readAllBytes());
      assertEquals(BLOCK, in.getReadStatistics().getTotalShortCircuitBytesRead());
    }
  }
}
