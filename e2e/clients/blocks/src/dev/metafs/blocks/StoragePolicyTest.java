package dev.metafs.blocks;

import static dev.metafs.blocks.Client.BLOCK;
import static dev.metafs.support.Conditions.eventually;
import static java.util.stream.Collectors.joining;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import java.io.IOException;
import java.net.HttpURLConnection;
import java.net.URL;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.StorageType;
import org.apache.hadoop.hdfs.protocol.LocatedBlock;
import org.apache.hadoop.hdfs.server.balancer.Balancer;
import org.apache.hadoop.hdfs.server.mover.Mover;
import org.junit.Test;
import org.junit.function.ThrowingRunnable;

/** DataNodes whose directories have different storage types. */
public class StoragePolicyTest extends ClusterTest {
  @Test
  public void moverBringsReplicasToTheTypesOfANewPolicy() throws Exception {
    addTyped("DISK SSD", "DISK SSD", "ARCHIVE", "ARCHIVE");
    byte[] cold = client.write("/cold/file", 2, BLOCK + 700);
    byte[] fast = client.write("/fast", 2, 700);
    writeInline("/cold/inline");
    awaitTypes("/cold/file", "DISK DISK");
    setPolicy("/cold", "COLD");
    setPolicy("/fast", "ONE_SSD");
    client.fsck("/ -storagepolicies").mentions("Blocks NOT satisfying").mentions("DISK:2(HOT)");
    assertRefused("hdfs mover", () -> client.fs.satisfyStoragePolicy(new Path("/cold")));

    servers.awaitBlocks("paused", false);
    try {
      runTool(Mover.class, "-p", "/");
    } catch (AssertionError error) {
      // Each round moves one replica of a block, and a second round fails (HDFS-16867).
      if (!error.getMessage().contains("MoverMetrics.create")) {
        throw error;
      }
      awaitTypes("/cold/file", "ARCHIVE DISK");
      runTool(Mover.class, "-p", "/");
    }
    awaitTypes("/cold/file", "ARCHIVE ARCHIVE");
    awaitTypes("/fast", "DISK SSD");
    client.assertContent("/cold/file", cold);
    client.assertContent("/fast", fast);
    client.fsck("/ -storagepolicies").mentions("All blocks satisfy");
    client.fsck("/fast -files -blocks -locations").mentions(",SSD]");
  }

  @Test
  public void writesPipelinesAndDecommissionsKeepTheTypesOrNameThem() throws Exception {
    var nodes = addTyped("ARCHIVE", "ARCHIVE", "ARCHIVE", "ARCHIVE", "NVDIMM");
    assertRefused("HOT needs the storage type DISK", () -> client.write("/hot", 1, 700));
    var builder = client.fs.createFile(new Path("/own")).replication((short) 1);
    Client.fill(builder.storagePolicyName("ALL_NVDIMM").build(), 700);
    awaitTypes("/own", "NVDIMM");
    servers.change("datanodes decommission " + nodes.get(4).address());

    setPolicy("/", "COLD");
    byte[] content = Client.concat(writeInline("/inline"), client.append("/inline", 700));
    awaitTypes("/inline", "ARCHIVE ARCHIVE");
    client.assertContent("/inline", content);
    Path web = new Path("webhdfs://" + client.fs.getUri().getAuthority() + "/web");
    try (var fs = FileSystem.newInstance(web.toUri(), cluster.conf)) {
      Client.fill(fs.create(web, true, 4096, (short) 1, 4 << 20), 2 << 20);
      var location = fs.getFileBlockLocations(web, 0, 1)[0];
      assertEquals(StorageType.ARCHIVE, location.getStorageTypes()[0]);
    }

    try (var out = client.create("/open", 3)) {
      out.write(content);
      out.hflush();
      cluster.replicas(client.blocks("/open").get(0)).get(0).node().stop();
      out.write(content);
      out.hflush();
      awaitTypes("/open", "ARCHIVE ARCHIVE ARCHIVE");
    }
    eventually(() -> assertTrue(servers.metactl("datanodes list").contains("storage type NVDIMM")));
  }

  @Test
  public void blocksAreLoadedFromTheBackupAndBalancedWithinTheirType() throws Exception {
    var first = addTyped("ARCHIVE SSD DISK").get(0);
    var backup = new BlockBackup(cluster);
    backup.enable();
    byte[] hot = client.write("/hot", 1, 700);
    setPolicy("/hot", "HOT");
    setPolicy("/", "COLD");
    byte[] cold = client.write("/cold", 1, 16 * BLOCK);
    backup.awaitStored();

    backup.loseEverything();
    backup.restore();
    setTypes(first, "ARCHIVE SSD").start();
    backup.enable();
    awaitTypes("/cold", "ARCHIVE");
    awaitTypes("/hot", "ARCHIVE");
    client.assertContent("/hot", hot);

    var second = addTyped("ARCHIVE SSD").get(0);
    for (var node : List.of(first, second)) {
      node.setCapacity(CAPACITY / 4);
      servers.awaitDatanode(node.address(), "capacityBytes", CAPACITY / 2);
    }
    runTool(Balancer.class, "-Ddfs.balancer.getBlocks.min-block-size=1", "-threshold", "5");
    awaitTypes("/cold", "ARCHIVE");
    assertTrue(second.replicas().toString(), second.replicas().size() >= 4);
    client.assertContent("/cold", cold);
  }

  private void runTool(Class<?> tool, String... arguments) throws Exception {
    cluster.processes.run(cluster.processes.java(tool, arguments));
  }

  /** Starts a DataNode for each list of types. */
  private List<EmbeddedNode> addTyped(String... lists) throws Exception {
    var rest = new ArrayList<>(List.of(lists));
    return cluster.add(
        lists.length,
        () -> setTypes(new EmbeddedNode(cluster.processes, cluster.conf), rest.remove(0)));
  }

  private static EmbeddedNode setTypes(EmbeddedNode node, String types) {
    String key = "dfs.datanode.data.dir";
    String pattern = "[%s]" + node.settings().get(key) + "/%<s";
    node.conf.set(key, Stream.of(types.split(" ")).map(pattern::formatted).collect(joining(",")));
    return node;
  }

  private void setPolicy(String path, String policy) throws IOException {
    client.fs.setStoragePolicy(new Path(path), policy);
  }

  private byte[] writeInline(String path) throws Exception {
    String query = "?op=CREATE&data=true&replication=2&user.name=hdfs";
    URL url = new URL("http://" + servers.leader() + ":9870/webhdfs/v1" + path + query);
    var request = (HttpURLConnection) url.openConnection();
    request.setRequestMethod("PUT");
    request.setRequestProperty("Content-Type", "application/octet-stream");
    request.setDoOutput(true);
    byte[] content = Client.fill(request.getOutputStream(), 50);
    assertEquals(201, request.getResponseCode());
    client.fsck(path + " -files").mentions("inline: ");
    return content;
  }

  /** Waits until the leader and the directories show these types for each block, in their order. */
  private void awaitTypes(String path, String expected) throws Exception {
    eventually(
        () -> {
          for (LocatedBlock block : client.blocks(path)) {
            var known = Stream.of(block.getStorageTypes()).map(StorageType::name);
            assertEquals(path, expected, known.sorted().collect(joining(" ")));
            var files = cluster.replicas(block).stream().map(one -> one.file().getPath());
            var stored = files.map(file -> file.replaceAll(".*/([A-Z]+)/current/.*", "$1"));
            assertEquals(path, expected, stored.sorted().collect(joining(" ")));
          }
        });
  }

  private static void assertRefused(String reason, ThrowingRunnable call) {
    Exception error = assertThrows(Exception.class, call);
    assertTrue(error.toString(), error.toString().contains(reason));
  }
}
