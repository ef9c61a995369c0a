package dev.metafs.blocks;

import static dev.metafs.blocks.Client.BLOCK;
import static dev.metafs.support.Conditions.eventually;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import dev.metafs.support.Servers;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.util.Arrays;
import java.util.List;
import org.apache.hadoop.fs.FileUtil;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.hdfs.protocol.LocatedBlock;
import org.junit.Before;
import org.junit.Test;

/** Objects take the place of replicas, and are deleted when nothing needs them. */
public class TieringTest extends ClusterTest {
  private static final String TIERING = "tiering: true, evictionDelaySeconds: 0";

  private BlockBackup backup;

  @Before
  public void prepareBackup() {
    backup = new BlockBackup(cluster);
  }

  @Test
  public void policiesFreeTheDisksAndBringTheDataBack() throws Exception {
    cluster.addEmbedded(2);
    backup.enable();
    byte[] cold = client.write("/cold/deep/file", 2, BLOCK + 700);
    byte[] warm = client.write("/warm", 2, 700);
    client.fs.setStoragePolicy(new Path("/cold"), "COLD");
    client.fs.setStoragePolicy(new Path("/warm"), "WARM");
    var hot = client.fs.createFile(new Path("/cold/hot")).replication((short) 2);
    Client.fill(hot.storagePolicyName("HOT").build(), 700);
    backup.awaitStored();
    assertTrue(servers.metactl("status --detail").contains("\"/cold\" COLD, \"/warm\" WARM"));
    assertEquals(8, cluster.replicas().size());

    backup.options = TIERING;
    backup.enable();
    awaitReplicas("/cold/deep/file", 0);
    awaitReplicas("/warm", 1);
    awaitReplicas("/cold/hot", 2);
    backup.await("onlyInStore", 2);
    client.assertContent("/cold/deep/file", cold);
    client.assertContent("/warm", warm);
    client.fsck("/").mentions("Under-replicated blocks:\t0");
    servers.awaitBlocks("underReplicated", 0);
    Throwable refusal = assertThrows(Throwable.class, () -> servers.metactl(withoutBackup()));
    assertTrue(refusal.toString(), refusal.toString().contains("leaveStore"));

    client.fs.rename(new Path("/cold/deep"), new Path("/deep"));
    awaitReplicas("/deep/file", 2);
    backup.options = "";
    backup.enable();
    cluster.awaitExactReplicas();
    client.assertContent("/deep/file", cold);
  }

  @Test
  public void coldFilesAreAppendedTruncatedAndRestored() throws Exception {
    var nodes = cluster.addEmbedded(2);
    backup.options = "tiering: true";
    backup.enable();
    client.fs.setStoragePolicy(new Path("/"), "COLD");
    backup.await("synced", true);
    byte[] appended = client.write("/appended", 2, 700);
    byte[] truncated = Arrays.copyOf(client.write("/truncated", 2, 700), 333);
    awaitReplicas("/appended", 0);
    awaitReplicas("/truncated", 0);
    client.fs.truncate(new Path("/truncated"), truncated.length);
    appended = Client.concat(appended, client.append("/appended", 900));
    client.awaitClosed("/truncated");
    backup.awaitStored();

    backup.loseEverything();
    backup.restore();
    nodes.get(0).start();
    backup.enable();
    backup.awaitStored();
    backup.await("loadingBlocks", 0);
    client.assertContent("/appended", appended);
    client.assertContent("/truncated", truncated);
    assertEquals(List.of(), cluster.replicas());
  }

  @Test
  public void damagedObjectIsReplacedBeforeItsReplicasGo() throws Exception {
    cluster.addEmbedded(1);
    backup.options = TIERING;
    backup.enable();
    byte[] content = client.write("/file", 1, 5000);
    backup.awaitStored();
    var object = backup.objects(client.blocks("/file").get(0)).get(0);
    byte[] bytes = Files.readAllBytes(object);
    bytes[2500] ^= 1;
    Files.write(object, bytes);
    client.fs.setStoragePolicy(new Path("/file"), "COLD");
    awaitReplicas("/file", 0);
    client.assertContent("/file", content);
  }

  @Test
  public void drillNoticesAnEmptiedStore() throws Exception {
    cluster.addEmbedded(1);
    backup.enable();
    client.write("/file", 1, 700);
    backup.awaitStored();
    String id = servers.leaderStatus().get("clusterId").asText();
    backup.loseEverything();
    backup.restore();
    Servers.assertField(backup.losses(), "filesWithLostBlocks", 0);
    String delete = "backup delete --with-blocks " + id;
    Throwable refusal = assertThrows(Throwable.class, () -> servers.metactl(delete));
    assertTrue(refusal.toString(), refusal.toString().contains("only in the store"));
    assertTrue(FileUtil.fullyDeleteContents(backup.store));
    servers.awaitBlocks("missing", 1);
  }

  @Test
  public void objectsAreDeletedAfterTheRetentionOrWithTheirBackup() throws Exception {
    cluster.addEmbedded(1);
    backup.options = "retentionHours: 0";
    backup.enable();
    client.write("/deleted", 1, 700);
    client.write("/stays", 1, 800);
    backup.awaitStored();
    LocatedBlock deleted = client.blocks("/deleted").get(0);
    client.shell("-rm -skipTrash /deleted");
    servers.change("backup verify --on-leader");
    backup.await("garbageBytes", 700);
    servers.failOver();
    backup.await("garbageBytes", 700);
    assertEquals(1, backup.objects(deleted).size());

    backup.historyHours = 0;
    backup.enable();
    backup.await("garbageObjects", 0);
    eventually(() -> assertEquals(List.of(), backup.objects(deleted)));
    LocatedBlock stays = client.blocks("/stays").get(0);
    assertEquals(1, backup.objects(stays).size());

    var status = servers.leaderStatus();
    String delete =
        "backup delete %s --owner-is-alive --store %s"
            .formatted(status.get("clusterId").asText(), status.at("/remote/location").asText());
    servers.change(withoutBackup(), "these settings end the block backup");
    Throwable refusal = assertThrows(Throwable.class, () -> servers.metactl(delete));
    assertTrue(refusal.toString(), refusal.toString().contains("Pass --with-blocks"));
    servers.metactl(delete + " --with-blocks");
    assertEquals(List.of(), backup.objects(stays));
  }

  /** Returns the command for settings that omit the backup. */
  private String withoutBackup() throws IOException {
    File file = new File(cluster.processes.directory, "without-backup.yaml");
    Files.writeString(file.toPath(), "backup: null\n");
    return "settings --set " + file;
  }

  private void awaitReplicas(String path, int count) throws Exception {
    for (LocatedBlock block : client.blocks(path)) {
      eventually(() -> assertEquals(path, count, cluster.replicas(block).size()));
    }
  }
}
