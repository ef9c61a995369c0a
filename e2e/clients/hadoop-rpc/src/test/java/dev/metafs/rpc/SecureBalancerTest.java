package dev.metafs.rpc;

import static dev.metafs.support.Conditions.until;
import static dev.metafs.support.Suite.SERVERS;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.Assert.assertEquals;

import dev.metafs.support.Tools;
import java.io.IOException;
import java.io.OutputStream;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.util.Arrays;
import java.util.List;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FileStatus;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.hdfs.DFSTestUtil;
import org.apache.hadoop.hdfs.DistributedFileSystem;
import org.apache.hadoop.hdfs.protocol.DatanodeInfo;
import org.apache.hadoop.hdfs.server.balancer.Balancer;
import org.apache.hadoop.hdfs.server.datanode.DataNode;
import org.apache.hadoop.hdfs.server.datanode.fsdataset.impl.FsVolumeImpl;
import org.apache.hadoop.metrics2.lib.DefaultMetricsSystem;
import org.apache.hadoop.security.UserGroupInformation;
import org.apache.hadoop.util.ReflectionUtils;
import org.apache.hadoop.util.Tool;
import org.junit.Test;

/** The Balancer makes block tokens itself, with the keys that it gets from the leader. */
public class SecureBalancerTest extends SecureCase {
  private static final int MIB = 1 << 20;

  @Test
  public void movesABlockOffAFullDataNode() throws Exception {
    DistributedFileSystem hdfs = (DistributedFileSystem) superuser;
    // The files of other tests want more replicas, and would fill the new DataNode.
    for (FileStatus status : hdfs.listStatus(new Path("/"))) {
      hdfs.delete(status.getPath(), true);
    }
    DataNode small = startSmallDataNode();
    try {
      until("the small DataNode", 60, () -> usedPercent(hdfs) >= 0);
      InetSocketAddress[] favoured = {small.getXferAddress()};
      var builder = hdfs.createFile(file).recursive().replication((short) 1).blockSize(MIB);
      try (OutputStream out = builder.favoredNodes(favoured).build()) {
        out.write(content.repeat(100).getBytes(UTF_8));
      }
      assertEquals(4, blocksOn(small));
      until("its report of the space", 60, () -> usedPercent(hdfs) > 10);

      conf.setInt("dfs.balancer.getBlocks.min-block-size", 1);
      Class<?> command = Class.forName(Balancer.class.getName() + "$Cli");
      Tool balancer = (Tool) ReflectionUtils.newInstance(command, conf);
      // The default policy would also count the other files on this machine.
      Tools.run(conf, "", () -> balancer, "-policy", "blockpool").succeeds();
      until("a moved block", 60, () -> blocksOn(small) < 4);
      assertEquals(content.repeat(100), DFSTestUtil.readFile(hdfs, file));
      hdfs.delete(top, true);
    } finally {
      small.shutdown();
      // After a restart, the servers no longer count on it.
      SERVERS.control("configure", "{}");
    }
  }

  /** Only a DataNode in this process can be given a capacity. */
  private DataNode startSmallDataNode() throws Exception {
    DefaultMetricsSystem.setMiniClusterMode(true);
    conf.set("dfs.datanode.data.dir", Files.createTempDirectory("datanode").toString());
    conf.setInt("dfs.blocksize", MIB);
    conf.setInt("dfs.datanode.round-robin-volume-choosing-policy.additional-available-space", 0);
    for (String name : List.of("address", "https.address", "ipc.address")) {
      conf.set("dfs.datanode." + name, "127.0.0.1:0");
    }
    UserGroupInformation login = UserGroupInformation.getLoginUser();
    DataNode node = Clients.as("dn", () -> DataNode.createDataNode(null, new Configuration(conf)));
    UserGroupInformation.setLoginUser(login);
    until("its volume", 60, node::isDatanodeFullyStarted);
    try (var volumes = node.getFSDataset().getFsVolumeReferences()) {
      ((FsVolumeImpl) volumes.get(0)).setCapacityForTesting(28 * MIB);
    }
    return node;
  }

  /** Returns -1 until the leader knows the small capacity. */
  private static double usedPercent(DistributedFileSystem hdfs) throws IOException {
    return Arrays.stream(hdfs.getDataNodeStats())
        .filter(node -> node.getCapacity() == 28 * MIB)
        .mapToDouble(DatanodeInfo::getDfsUsedPercent)
        .findAny()
        .orElse(-1);
  }

  private long blocksOn(DataNode node) throws IOException {
    return DFSTestUtil.getAllBlocks(superuser, file).stream()
        .flatMap(block -> Arrays.stream(block.getLocations()))
        .filter(location -> location.getXferPort() == node.getXferPort())
        .count();
  }
}
