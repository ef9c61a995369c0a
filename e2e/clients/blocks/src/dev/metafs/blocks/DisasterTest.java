package dev.metafs.blocks;

import static dev.metafs.blocks.Client.BLOCK;
import static dev.metafs.support.Conditions.consistently;
import static dev.metafs.support.Conditions.eventually;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertTrue;

import java.util.Arrays;
import java.util.List;
import java.util.Set;
import org.apache.hadoop.fs.Options.Rename;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.hdfs.protocol.ExtendedBlock;
import org.apache.hadoop.hdfs.protocol.LocatedBlock;
import org.junit.Test;

/** All servers are lost with their volumes, and restored from the backup. The DataNodes survive. */
public class DisasterTest extends ClusterTest {
  @Test
  public void replicasAreDeletedOnlyAfterTheRemovalIsBackedUp() throws Exception {
    Backup backup = new Backup(cluster);
    addNodes(1);
    client.write("/file", 1, 2 * BLOCK);
    List<Node.Replica> replicas = cluster.replicas();
    backup.stall();
    client.shell("-rm -skipTrash /file");
    servers.awaitBlocks("waitingForBackup", 2);
    // Neither a new leader nor a full report ends the wait.
    servers.failOver();
    reportAgain();
    assertKept(replicas);
    backup.resume();
    cluster.awaitExactReplicas();
  }

  @Test
  public void fullDisksDoNotWaitForAStalledBackup() throws Exception {
    Backup backup = new Backup(cluster);
    EmbeddedNode node = addNodes(1).get(0);
    client.write("/file", 1, 2 * BLOCK);
    backup.stall();
    client.shell("-rm -skipTrash /file");
    servers.awaitBlocks("waitingForBackup", 2);
    node.setCapacity(2 * BLOCK);
    cluster.awaitExactReplicas();
    servers.awaitBlocks("deletingAheadOfBackup", true);
    backup.resume();
    servers.awaitBlocks("deletingAheadOfBackup", false);
  }

  @Test
  public void blocksThatTheBackupLacksAreKeptUntilACommandDeletesThem() throws Exception {
    Backup backup = new Backup(cluster);
    addNodes(2);
    byte[] content = client.write("/file", 2, BLOCK);
    backup.stall();
    client.write("/file", 2, BLOCK);
    LocatedBlock lost = client.blocks("/file").get(0);
    List<Node.Replica> orphans = cluster.replicas(lost);
    restoreStalled(backup);
    client.assertContent("/file", content);

    backup.enableWrites();
    client.write("/new", 2, BLOCK);
    ExtendedBlock next = client.blocks("/new").get(0).getBlock();
    assertTrue(next.getBlockId() > lost.getBlock().getBlockId() + 1_000_000);
    assertTrue(next.getGenerationStamp() > lost.getBlock().getGenerationStamp() + 1_000_000);
    reportAgain();
    servers.awaitBlocks("orphaned", 1);
    String listed = servers.metactl("datanodes orphans");
    assertTrue(listed, listed.contains(lost.getBlock().getBlockName()));
    assertKept(orphans);
    servers.change("datanodes orphans --delete");
    awaitIntact("/file", content);
    servers.awaitBlocks("orphaned", 0);
  }

  @Test
  public void blockThatGrewAfterTheBackupIsGoodUpToItsFormerLength() throws Exception {
    Backup backup = new Backup(cluster);
    List<EmbeddedNode> former = addNodes(2);
    byte[] content = client.write("/file", 2, BLOCK + 1000);
    backup.stall();
    client.append("/file", 2000);
    restoreStalled(backup);
    client.assertContent("/file", content);

    backup.enableWrites();
    Node added = addNodes(1).get(0);
    client.shell("-setrep 3 /file");
    servers.awaitDatanode(added.address(), "replicas", 2);
    servers.awaitBlocks("corrupt", 0);
    for (Node node : former) node.stop();
    client.assertContent("/file", content);
  }

  @Test
  public void readOnlyClusterCopiesRecoversAndDeletesNothing() throws Exception {
    Backup backup = new Backup(cluster);
    addNodes(2);
    client.write("/too-few", 1, BLOCK);
    client.write("/too-many", 2, BLOCK);
    client.write("/deleted", 2, BLOCK);
    byte[] content = client.write("/truncated", 2, BLOCK);
    cluster.awaitExactReplicas();
    Set<Node.Replica> before = Set.copyOf(cluster.replicas());
    // Without DataNodes, all this work is left for the restored cluster.
    for (Node node : cluster.nodes) node.stop();
    client.shell("-setrep 2 /too-few");
    client.shell("-setrep 1 /too-many");
    client.shell("-rm -skipTrash /deleted");
    client.shell("-truncate 1000 /truncated");
    backup.awaitSynced();
    servers.destroy();
    backup.restore();
    for (Node node : cluster.nodes) node.start();
    cluster.awaitReports();
    // In its first ten seconds, even a server that takes writes only waits for DataNodes.
    eventually(() -> assertTrue(servers.leaderStatus().get("uptimeSeconds").asInt() > 10));
    consistently(() -> assertEquals(before, Set.copyOf(cluster.replicas())));

    backup.enableWrites();
    client.awaitClosed("/truncated");
    awaitIntact("/truncated", Arrays.copyOf(content, 1000));
  }

  @Test
  public void filesOverwrittenJustBeforeTheLossHaveTheirOldOrNewContent() throws Exception {
    // A file that is overwritten in place is empty for a moment. On a slow machine, the backup may
    // end there.
    OverwriteCampaign.run(
        cluster,
        path -> {
          byte[] content = client.write("/next", 1, 2000);
          client.fs.rename(new Path("/next"), new Path(path), Rename.OVERWRITE);
          return content;
        });
  }

  private void restoreStalled(Backup backup) throws Exception {
    servers.destroy();
    backup.resume();
    backup.restore();
  }
}
