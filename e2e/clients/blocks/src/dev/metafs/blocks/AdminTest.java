package dev.metafs.blocks;

import static dev.metafs.blocks.Client.BLOCK;
import static dev.metafs.support.Conditions.consistently;
import static dev.metafs.support.Conditions.eventually;
import static dev.metafs.support.Servers.assertField;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertTrue;

import dev.metafs.support.Tools;
import java.util.List;
import org.apache.hadoop.fs.FsShell;
import org.apache.hadoop.hdfs.protocol.LocatedBlock;
import org.apache.hadoop.hdfs.server.balancer.Balancer;
import org.junit.Test;

/** What administrators do with metactl and with Hadoop's tools. */
public class AdminTest extends ClusterTest {
  @Test
  public void decommissionEndsOnlyWhenAllReplicasAreElsewhere() throws Exception {
    Node leaving = addNodes(1).get(0);
    byte[] content = client.write("/file", 1, 4 * BLOCK);
    servers.change("datanodes decommission " + leaving.address());
    client.dfsadmin("-refreshNodes").mentions("Refresh nodes successful");
    servers.awaitDatanode(leaving.address(), "adminState", "Decommissioning");
    servers.awaitBlocks("paused", false);
    // A standby that does not know the DataNode yet may answer the report.
    eventually(() -> client.dfsadmin("-report").mentions("Decommission in progress"));
    consistently(
        () -> assertField(servers.datanode(leaving.address()), "adminState", "Decommissioning"));

    Node other = addNodes(1).get(0);
    servers.awaitDatanode(leaving.address(), "adminState", "Decommissioned");
    assertEquals(4, other.replicas().size());
    eventually(() -> client.dfsadmin("-report").mentions("Status : Decommissioned"));
    client.write("/later", 1, 8 * BLOCK);
    assertEquals(12, other.replicas().size());
    leaving.stop();
    awaitIntact("/file", content);
  }

  @Test
  public void theWriterThatBlocksADecommissionIsListedWithItsHostAfterAFailover() throws Exception {
    Node leaving = addNodes(1).get(0);
    var blocking = client.create("/blocking", 1);
    blocking.write(1);
    blocking.hflush();
    String list = "-listOpenFiles -blockingDecommission";
    assertFalse(client.dfsadmin(list).mentions("Client Host").out().contains("/blocking"));
    servers.change("datanodes decommission " + leaving.address());
    addNodes(1);
    var elsewhere = client.create("/elsewhere", 1);
    elsewhere.write(1);
    elsewhere.hflush();
    servers.failOver();
    eventually(() -> client.dfsadmin(list).mentions("/blocking"));
    assertFalse(client.dfsadmin(list).mentions("\n127.0.0.1 ").out().contains("/elsewhere"));
  }

  @Test
  public void maintenanceCopiesOnlyBlocksWithoutAnotherReplica() throws Exception {
    Node resting = addNodes(1).get(0);
    byte[] single = client.write("/single", 1, BLOCK);
    addNodes(1);
    byte[] twice = client.write("/twice", 2, BLOCK);
    addNodes(1);
    servers.change("datanodes maintenance " + resting.address());
    servers.awaitDatanode(resting.address(), "adminState", "InMaintenance");
    resting.stop();
    client.assertContent("/single", single);
    servers.change("datanodes dead-after 5");
    servers.awaitDatanode(resting.address(), "live", false);
    LocatedBlock block = client.blocks("/twice").get(0);
    consistently(() -> assertEquals(1, cluster.replicas(block).size()));

    servers.change("datanodes recommission " + resting.address());
    awaitIntact("/twice", twice);
  }

  @Test
  public void oldAndNewBlocksAreSpreadOverRacks() throws Exception {
    for (Node node : addNodes(3)) servers.change("datanodes rack /a " + node.address());
    byte[] content = client.write("/old", 2, 4 * BLOCK);
    Node alone = addNodes(1).get(0);
    servers.change("datanodes rack /b " + alone.address());
    eventually(() -> client.dfsadmin("-printTopology").mentions("Rack: /b\n   " + alone.address()));
    eventually(() -> assertEquals(4, alone.replicas().size()));
    client.write("/new", 2, 8 * BLOCK);
    assertEquals(12, alone.replicas().size());
    awaitIntact("/old", content);
    assertEquals(12, alone.replicas().size());
  }

  @Test
  public void safeModeStopsWritesAndCopies() throws Exception {
    addNodes(1);
    byte[] content = client.write("/file", 2, BLOCK);
    servers.awaitBlocks("paused", false);
    client.dfsadmin("-safemode enter").mentions("Safe mode is ON");
    client.dfsadmin("-safemode get").mentions("Safe mode is ON");
    client.run(FsShell::new, "-mkdir /directory").refuses("safe mode");
    client.assertContent("/file", content);
    Node empty = addNodes(1).get(0);
    consistently(() -> assertEquals(List.of(), empty.replicas()));

    client.dfsadmin("-safemode leave").mentions("Safe mode is OFF");
    client.shell("-mkdir /directory");
    awaitIntact("/file", content);
  }

  @Test
  public void fsckReportsCorruptWhileABlockIsMissing() throws Exception {
    Node node = addNodes(1).get(0);
    client.write("/file", 1, BLOCK);
    client.awaitHealthy();
    client.fsck("/ -files -blocks -locations").mentions(node.address());
    servers.change("datanodes dead-after 5");
    node.stop();
    servers.awaitBlocks("missing", 1);
    Tools.Result result = client.fsck("/");
    assertTrue(result.toString(), result.status() == 1 && result.out().contains("is CORRUPT"));
    eventually(() -> client.dfsadmin("-report").mentions("Missing blocks: 1"));
    node.start();
    client.awaitHealthy();
  }

  @Test
  public void balancerMovesBlocksToAnEmptyDataNode() throws Exception {
    Node full = addNodes(1).get(0);
    int blocks = 64;
    byte[] content = client.write("/file", 1, blocks * BLOCK);
    Node empty = addNodes(1).get(0);
    servers.awaitBlocks("paused", false);
    cluster.processes.run(
        cluster.processes.java(
            Balancer.class, "-Ddfs.balancer.getBlocks.min-block-size=1", "-threshold", "5"));
    awaitIntact("/file", content);
    for (Node node : List.of(full, empty)) {
      assertTrue(node + " has " + node.replicas(), node.replicas().size() >= blocks / 4);
    }
  }
}
