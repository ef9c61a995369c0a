package dev.metafs.blocks;

import static org.junit.Assert.assertTrue;

import java.io.File;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.hadoop.fs.FileUtil;

/** An unmodified DataNode and its volume. It keeps its ports when it starts again. */
abstract class Node {
  private static final Pattern CHECKSUM_FILE = Pattern.compile("(blk_-?\\d+)_(\\d+)\\.meta");

  final int number;
  final int port;
  private final File volume;

  /** The ports and the volume are those that metafs-cluster has for the next DataNode. */
  Node(Processes processes) {
    number = processes.datanodeCount.incrementAndGet();
    port = processes.basePort + 3 * number;
    volume = new File(processes.directory, toString());
  }

  /** A replica as it is on the disk. */
  record Replica(Node node, String block, long stamp, File file) {
    @Override
    public String toString() {
      return "%s_%d with %d bytes on %s".formatted(block, stamp, file.length(), node);
    }
  }

  abstract void start() throws Exception;

  abstract void stop() throws Exception;

  abstract boolean isRunning();

  String address() {
    return "127.0.0.1:" + port;
  }

  String rpcAddress() {
    return "127.0.0.1:" + (port + 2);
  }

  Map<String, String> settings() {
    return Map.of(
        "dfs.datanode.address", address(),
        "dfs.datanode.http.address", "127.0.0.1:" + (port + 1),
        "dfs.datanode.ipc.address", rpcAddress(),
        "dfs.datanode.data.dir", volume.getPath());
  }

  void emptyVolume() {
    // A DataNode in this process may still save its usage after it has shut down.
    File removed = new File(volume + "-removed");
    assertTrue(!volume.exists() || volume.renameTo(removed));
    assertTrue(!removed.exists() || FileUtil.fullyDelete(removed));
  }

  /** Lists all replicas, also those that are being written. */
  List<Replica> replicas() {
    List<Replica> replicas = new ArrayList<>();
    collect(volume, replicas);
    return replicas;
  }

  /** Unlike Files.walk, this tolerates files that the DataNode deletes meanwhile. */
  private void collect(File file, List<Replica> replicas) {
    Matcher name = CHECKSUM_FILE.matcher(file.getName());
    if (name.matches()) {
      File data = new File(file.getParent(), name.group(1));
      replicas.add(new Replica(this, name.group(1), Long.parseLong(name.group(2)), data));
    }
    File[] children = file.listFiles();
    if (children == null) return;
    for (File child : children) collect(child, replicas);
  }

  @Override
  public final String toString() {
    return "datanode" + number;
  }
}
