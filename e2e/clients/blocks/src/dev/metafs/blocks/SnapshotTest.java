package dev.metafs.blocks;

import static dev.metafs.blocks.Client.BLOCK;
import static dev.metafs.support.Conditions.consistently;
import static dev.metafs.support.Conditions.eventually;
import static dev.metafs.support.Servers.assertField;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertNotEquals;
import static org.junit.Assert.assertTrue;

import dev.metafs.support.Metrics;
import java.io.IOException;
import java.net.URI;
import java.time.Instant;
import java.util.Arrays;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FSDataOutputStream;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Options.Rename;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.hdfs.client.HdfsDataOutputStream;
import org.apache.hadoop.hdfs.client.HdfsDataOutputStream.SyncFlag;
import org.apache.hadoop.hdfs.server.namenode.ha.ObserverReadProxyProvider;
import org.junit.Before;
import org.junit.Test;

/** A snapshot keeps its bytes whatever happens to the live files, and frees them when it goes. */
public class SnapshotTest extends ClusterTest {
  private static final String VERIFY = "backup verify --on-leader";

  /** What the live files below /data must contain. */
  private final Map<String, byte[]> files = new TreeMap<>();

  private Snapshots snapshots;

  @Before
  public void allowSnapshots() throws IOException {
    snapshots = new Snapshots(client, "/data");
  }

  @Test
  public void bytesSurviveEveryChangeOfTheLiveFiles() throws Exception {
    addNodes(2);
    for (String name : "deleted overwritten replaced appended cut halved fewer".split(" ")) {
      write("/data/" + name, 2 * BLOCK + 700);
    }
    for (String name : "tree/deep/file trashed/file moved/file".split(" ")) {
      write("/data/" + name, 700);
    }
    writeInline("/data/inline");
    writeInline("/data/inline-deleted");
    writeWithShortFirstBlock("/data/joined", 700);
    snapshots.take("first", files);

    delete("/data/deleted");
    delete("/data/inline-deleted");
    delete("/data/tree");
    write("/data/overwritten", 900);
    files.put("/data/replaced", client.write("/next", 2, 800));
    client.fs.rename(new Path("/next"), new Path("/data/replaced"), Rename.OVERWRITE);
    append("/data/appended", BLOCK);
    append("/data/inline", 2 * BLOCK);
    truncate("/data/cut", BLOCK + 333);
    assertNotEquals(blockId("/data/.snapshot/first/cut", 1), blockId("/data/cut", 1));
    append("/data/cut", 1000);
    truncate("/data/halved", BLOCK);
    truncate("/data/joined", 700);
    append("/data/joined", 300);
    client.shell("-setrep 1 /data/fewer");
    client.shell("-D fs.trash.interval=60 -rm -r /data/trashed");
    client.shell("-mv /data/moved /moved");
    files.keySet().removeAll(List.of("/data/trashed/file", "/data/moved/file"));
    snapshots.take("second", files);

    client.shell("-D fs.trash.interval=60 -expunge -immediate");
    client.fs.truncate(new Path("/moved/file"), 100);
    client.awaitClosed("/moved/file");
    truncate("/data/appended", 2 * BLOCK + 100);
    delete("/data/cut");
    servers.failOver();
    reportAgain();
    assertIntact();
    assertKept(cluster.replicas());
    assertReadableEverywhere();
    client.fsck("/ -includeSnapshots -files").mentions("/data/.snapshot/first/deleted ");
    client.fsck("/data/.snapshot/first").mentions("is HEALTHY");

    // What only the snapshots have is copied again too.
    cluster.nodes.get(0).stop();
    cluster.nodes.get(0).emptyVolume();
    cluster.nodes.get(0).start();
    assertIntact();
    snapshots.delete("second");
    assertIntact();
    snapshots.delete("first");
    assertIntact();
    awaitMerges();
  }

  @Test
  public void openFilesAreCapturedAtTheirRecordedLength() throws Exception {
    addNodes(2);
    FSDataOutputStream growing = open("/data/growing", BLOCK + 500);
    open("/data/deleted", BLOCK + 600);
    open("/data/recovered", 700);
    client.create("/data/empty", 2);
    files.put("/data/empty", new byte[0]);
    snapshots.take("open", files);
    snapshots.verify();

    files.merge("/data/growing", Client.fill(growing, BLOCK), Client::concat);
    delete("/data/deleted");
    snapshots.verify();
    client.abandonFiles();
    for (String path : List.of("/data/recovered", "/data/empty")) {
      eventually(() -> assertTrue(path + " is open", client.fs.recoverLease(new Path(path))));
    }
    servers.failOver();
    assertIntact();
    for (Node node : cluster.nodes) {
      node.stop();
      node.start();
    }
    reportAgain();
    assertIntact();
    client.fsck("/ -includeSnapshots").mentions("is HEALTHY");
    snapshots.deleteAll();
    assertIntact();
  }

  @Test
  public void undeleteExportAndImportKeepTheBlocksOfSnapshots() throws Exception {
    addNodes(2);
    servers.changeSettings("undelete: {retentionHours: 24}");
    write("/data/released/file", BLOCK + 700);
    write("/data/undeleted/file", BLOCK + 700);
    write("/data/outlives/file", BLOCK + 700);
    writeInline("/data/released/inline");
    snapshots.take("first", files);
    Map<String, byte[]> before = Map.copyOf(files);
    for (String name : List.of("released", "undeleted", "outlives")) {
      delete("/data/" + name);
    }
    snapshots.take("second", files);
    servers.metactl("undelete release --all --path /data/released");
    servers.metactl("undelete restore /data/undeleted");
    files.put("/data/undeleted/file", before.get("/data/undeleted/file"));
    truncate("/data/undeleted/file", 100);
    snapshots.take("third", files);
    snapshots.verify();

    servers.metactl("export namespace.export");
    for (Node node : cluster.nodes) {
      node.stop();
    }
    servers.destroy();
    servers.form("undelete: {retentionHours: 24}");
    servers.metactl("import namespace.export");
    for (Node node : cluster.nodes) {
      node.start();
    }
    cluster.awaitReports();
    reportAgain();
    snapshots.verify();
    // New inodes must not appear in the imported snapshots.
    write("/data/new", 700);
    assertKept(cluster.replicas());
    snapshots.verify();

    snapshots.deleteAll();
    awaitMerges();
    servers.metactl("undelete restore /data/outlives");
    files.put("/data/outlives/file", before.get("/data/outlives/file"));
    assertIntact();
  }

  @Test
  public void snapshotsComeBackAfterTheLossOfAllDisksAndAtAnEarlierTime() throws Exception {
    addNodes(2);
    BlockBackup backup = new BlockBackup(cluster);
    backup.enable();
    for (String name : List.of("deleted", "appended", "cut")) {
      write("/data/" + name, BLOCK + 700);
    }
    writeInline("/data/inline");
    snapshots.take("first", files);
    Map<String, byte[]> first = Map.copyOf(files);
    delete("/data/deleted");
    append("/data/appended", 900);
    append("/data/inline", 2 * BLOCK);
    truncate("/data/cut", BLOCK + 100);
    servers.metactl("backup drain");

    backup.loseEverything();
    backup.restore();
    snapshots.verify();
    assertField(backup.losses(), "filesWithLostBlocks", 0);
    for (Node node : cluster.nodes) {
      node.start();
    }
    backup.enable();
    assertIntact();

    backup.awaitStored();
    Instant time = Instant.now().plusSeconds(2);
    eventually(() -> assertTrue(Instant.now().isAfter(time.plusSeconds(1))));
    snapshots.delete("first");
    snapshots.take("later", files);
    assertIntact();
    backup.awaitStored();
    servers.destroy();
    backup.targetTime = time.toString();
    backup.restore();
    snapshots.forget("later");
    snapshots.expect("first", first);
    cluster.awaitReports();
    snapshots.verify();
    backup.enable();
    assertIntact();
  }

  @Test
  public void lostAppendsDamageOnlyTheSnapshotsThatHaveThem() throws Exception {
    addNodes(2);
    BlockBackup backup = new BlockBackup(cluster);
    backup.enable();
    write("/data/live", 700);
    write("/data/deleted", 700);
    snapshots.take("stored", files);
    final Map<String, byte[]> stored = Map.copyOf(files);
    backup.awaitStored();
    backup.uploadsBlocks = false;
    backup.enable();
    append("/data/live", 300);
    append("/data/deleted", 300);
    snapshots.take("lost", files);
    delete("/data/deleted");
    backup.awaitNamespace();

    backup.loseEverything();
    backup.uploadsBlocks = true;
    backup.restore();
    assertField(backup.losses(), "filesWithLostBlocks", 2);
    for (var file : stored.entrySet()) {
      String path = file.getKey().replace("/data", "/data/.snapshot/stored");
      client.assertContent(path, file.getValue());
    }
    for (Node node : cluster.nodes) {
      node.start();
    }
    backup.enable();
    servers.change("recovery cut-lost --yes", "the cluster is read-only");
    files.put("/data/live", stored.get("/data/live"));
    eventually(
        () -> {
          String listed = client.fsck("/ -list-corruptfileblocks").out();
          assertTrue(listed, listed.contains("/lost/live") && listed.contains("/lost/deleted"));
          assertFalse(listed, listed.contains("/stored/"));
        });
    snapshots.delete("lost");
    // The older snapshot still keeps the deleted file.
    assertEquals(1, client.fs.getContentSummary(new Path("/")).getSnapshotFileCount());
    eventually(() -> assertTrue(servers.metactl("recovery cut-lost").contains("/stored/deleted")));
    servers.change("recovery cut-lost --yes");
    assertIntact();
  }

  @Test
  public void objectsWithoutReplicasStayUntilTheLastSnapshotIsDeleted() throws Exception {
    addNodes(2);
    BlockBackup backup = new BlockBackup(cluster);
    backup.historyHours = 0;
    backup.options = "retentionHours: 0, tiering: true, evictionDelaySeconds: 0";
    backup.enable();
    client.fs.setStoragePolicy(new Path("/data"), "COLD");
    cluster.isTiered = true;
    for (String name : List.of("deleted", "appended", "cut")) {
      write("/data/" + name, BLOCK + 700);
    }
    backup.awaitStored();
    cluster.awaitExactReplicas();
    assertEquals(List.of(), cluster.replicas());
    snapshots.take("first", files);
    delete("/data/deleted");
    append("/data/appended", 900);
    truncate("/data/cut", BLOCK + 100);
    snapshots.take("second", files);
    assertIntact();
    delete("/data/appended");
    delete("/data/cut");

    // Each verification lets the leader delete the objects that nothing needs.
    servers.failOver();
    consistently(() -> servers.change(VERIFY));
    snapshots.verify();
    snapshots.delete("second");
    consistently(() -> servers.change(VERIFY));
    snapshots.verify();
    snapshots.delete("first");
    cluster.awaitExactReplicas();
    eventually(
        () -> {
          servers.metactl(VERIFY);
          assertEquals("objects", List.of(), new StoreDirectory(backup.store).objects());
        });
  }

  /** Waits for exactly the needed replicas, and reads all files and snapshots. */
  private void assertIntact() throws Exception {
    cluster.awaitExactReplicas();
    for (var file : files.entrySet()) {
      client.assertContent(file.getKey(), file.getValue());
    }
    snapshots.verify();
  }

  /** Reads the snapshots over WebHDFS, and from an observer alone. */
  private void assertReadableEverywhere() throws Exception {
    String leader = servers.leader();
    snapshots.verify(FileSystem.get(URI.create("webhdfs://" + leader + ":9870"), cluster.conf));
    String observer = servers.hosts.stream().filter(host -> !host.equals(leader)).findAny().get();
    servers.changeSettings("observers: [" + observer + "]");
    Configuration conf = new Configuration(cluster.conf);
    String provider = "dfs.client.failover.proxy.provider." + conf.get("dfs.nameservices");
    conf.set(provider, ObserverReadProxyProvider.class.getName());
    eventually(
        () -> {
          long before = Metrics.of(leader).calls("getBlockLocations");
          try (FileSystem fs = new Client(conf).fs) {
            snapshots.verify(fs);
          }
          assertEquals(
              "reads at the leader", before, Metrics.of(leader).calls("getBlockLocations"));
        });
    assertTrue(Metrics.of(observer).calls("getBlockLocations") > 0);
  }

  /** Waits until the counts have nothing that only snapshots keep. */
  private void awaitMerges() throws Exception {
    eventually(
        () -> {
          var summary = client.fs.getContentSummary(new Path("/"));
          assertEquals(0, summary.getSnapshotFileCount());
          assertEquals(0, summary.getSnapshotSpaceConsumed());
        });
  }

  private void write(String path, int length) throws IOException {
    files.put(path, client.write(path, 2, length));
  }

  private void writeWithShortFirstBlock(String path, int length) throws IOException {
    byte[] first = client.write(path, 2, length);
    byte[] second = client.write(path + "+", 2, 900);
    client.fs.concat(new Path(path), new Path[] {new Path(path + "+")});
    files.put(path, Client.concat(first, second));
  }

  /** A small body in the first request of WebHDFS stays on the servers. */
  private void writeInline(String path) throws Exception {
    files.put(path, putInline(path));
  }

  /** Leaves a file open, with this length recorded by the servers. */
  private FSDataOutputStream open(String path, int length) throws IOException {
    var out = (HdfsDataOutputStream) client.create(path, 2);
    files.put(path, Client.randomBytes(path.hashCode(), length));
    out.write(files.get(path));
    out.hsync(EnumSet.of(SyncFlag.UPDATE_LENGTH));
    return out;
  }

  private void append(String path, int length) throws IOException {
    files.merge(path, client.append(path, length), Client::concat);
  }

  private void truncate(String path, int length) throws Exception {
    client.fs.truncate(new Path(path), length);
    client.awaitClosed(path);
    files.put(path, Arrays.copyOf(files.get(path), length));
  }

  private void delete(String path) throws IOException {
    assertTrue(path, client.fs.delete(new Path(path), true));
    files.keySet().removeIf(file -> (file + "/").startsWith(path + "/"));
  }

  private long blockId(String path, int index) throws IOException {
    return client.blocks(path).get(index).getBlock().getBlockId();
  }
}
