package dev.metafs.blocks;

import static dev.metafs.support.Conditions.eventually;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertTrue;

import dev.metafs.support.Servers;
import java.io.File;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FileStatus;
import org.apache.hadoop.fs.FileUtil;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.hdfs.protocol.LocatedBlock;

/** Servers, DataNodes and a client, with addresses and a directory of their own. */
final class Cluster {
  private static final AtomicInteger COUNT = new AtomicInteger();

  final Processes processes;
  final Servers servers;
  final Configuration conf;
  final Client client;
  final List<Node> nodes = new ArrayList<>();
  /** Whether WARM files need only one replica, and COLD files none. */
  boolean isTiered;

  interface Scenario {
    void run(Cluster cluster) throws Throwable;
  }

  /** Runs a scenario on new servers. Keeps logs and data only if it fails. */
  static void with(Map<String, String> hadoopSettings, Scenario scenario) throws Exception {
    Cluster cluster = new Cluster(COUNT.incrementAndGet(), hadoopSettings);
    try {
      scenario.run(cluster);
    } catch (Throwable error) {
      throw new AssertionError("logs and data are in " + cluster.processes.directory, error);
    } finally {
      cluster.stop();
    }
    FileUtil.fullyDelete(cluster.processes.directory);
  }

  private Cluster(int number, Map<String, String> hadoopSettings) throws IOException {
    String name = "cluster" + number;
    List<String> options = new ArrayList<>(List.of("--nameservice", name, "--block-pool"));
    hadoopSettings.forEach((key, value) -> options.add("-D" + key + "=" + value));
    processes = new Processes(new File(System.getProperty("blocks.work"), name), options);
    servers = processes.servers;
    conf = processes.conf;
    client = new Client(conf);
  }

  /** Starts more DataNodes, and waits until the leader can use them. */
  <N extends Node> List<N> add(int count, Supplier<N> factory) throws Exception {
    List<N> added = Stream.generate(factory).limit(count).toList();
    nodes.addAll(added);
    for (Node node : added) node.start();
    awaitReports();
    return added;
  }

  List<EmbeddedNode> addEmbedded(int count) throws Exception {
    return add(count, () -> new EmbeddedNode(processes, conf));
  }

  void addProcesses(int count) throws Exception {
    add(count, () -> new ProcessNode(processes));
  }

  List<Node> running() {
    return nodes.stream().filter(Node::isRunning).toList();
  }

  /** Stops the running DataNodes, and deletes their disks. */
  void destroyNodes() throws Exception {
    for (Node node : running()) {
      node.stop();
      node.emptyVolume();
    }
  }

  void awaitReports() throws Exception {
    for (Node node : running()) servers.awaitDatanode(node.address(), "reported", true);
  }

  /** Lists the replicas on the disks of the running DataNodes. */
  List<Node.Replica> replicas() {
    return running().stream().flatMap(node -> node.replicas().stream()).toList();
  }

  /** Lists the replicas of a block, whatever their stamps are. */
  List<Node.Replica> replicas(LocatedBlock block) {
    String name = block.getBlock().getBlockName();
    return replicas().stream().filter(replica -> replica.block().equals(name)).toList();
  }

  /** Waits until the disks have exactly the replicas that files and snapshots need. */
  void awaitExactReplicas() throws Exception {
    eventually(this::assertExactReplicas);
  }

  /** A block as a live file or a file in a snapshot has it. */
  private record Use(FileStatus file, LocatedBlock block, boolean isLive) {}

  private void assertExactReplicas() throws IOException {
    Map<String, List<Node.Replica>> stored =
        replicas().stream().collect(Collectors.groupingBy(Node.Replica::block));
    Map<String, List<Use>> uses = new HashMap<>();
    addUses(uses, new Path("/"), true);
    var roots = client.fs.getSnapshottableDirListing();
    for (int i = 0; roots != null && i < roots.length; i++) {
      for (var snapshot : client.fs.listStatus(new Path(roots[i].getFullPath(), ".snapshot"))) {
        addUses(uses, snapshot.getPath(), false);
      }
    }
    for (var block : uses.entrySet()) {
      List<Node.Replica> found = stored.remove(block.getKey());
      assertReplicas(block.getValue(), found == null ? List.of() : found);
    }
    assertEquals("replicas that no file needs", Map.of(), stored);
  }

  private void addUses(Map<String, List<Use>> uses, Path top, boolean isLive) throws IOException {
    for (var files = client.fs.listFiles(top, true); files.hasNext(); ) {
      FileStatus file = files.next();
      for (LocatedBlock block : client.blocks(file.getPath().toUri().getPath())) {
        // The blocks of an inline file have no generation stamp, and no replicas.
        if (block.getBlock().getGenerationStamp() == 0) continue;
        for (LocatedBlock part : Stripes.parts(block)) {
          uses.computeIfAbsent(part.getBlock().getBlockName(), name -> new ArrayList<>())
              .add(new Use(file, part, isLive));
        }
      }
    }
  }

  private int neededReplicas(FileStatus file) throws IOException {
    return switch (isTiered ? client.fs.getStoragePolicy(file.getPath()).getName() : "HOT") {
      case "COLD" -> 0;
      case "WARM" -> 1;
      default -> file.getReplication();
    };
  }

  /** The live file comes first, if there is one. */
  private void assertReplicas(List<Use> uses, List<Node.Replica> all) throws IOException {
    Use first = uses.get(0);
    String message = first.file.getPath() + " has " + first.block + ", and the disks have " + all;
    if (first.file.isErasureCoded()) {
      assertEquals(message, 1, all.size());
    } else if (first.isLive && uses.size() == 1) {
      assertEquals(message, neededReplicas(first.file), all.size());
    } else if (!isTiered) {
      int largest = uses.stream().mapToInt(use -> use.file.getReplication()).max().getAsInt();
      assertEquals(message, largest, all.size());
    }
    for (Node.Replica replica : all) {
      for (Use use : uses) {
        assertEquals(message, use.block.getBlock().getGenerationStamp(), replica.stamp());
        // A block may have grown after a snapshot.
        long excess = replica.file().length() - use.block.getBlockSize();
        assertTrue(message, use.isLive ? excess == 0 : excess >= 0);
        assertTrue(message, Client.addresses(use.block).contains(replica.node().address()));
      }
    }
  }

  private void stop() throws Exception {
    client.abandonFiles();
    try {
      for (Node node : running()) node.stop();
    } finally {
      processes.killAll();
    }
  }
}
