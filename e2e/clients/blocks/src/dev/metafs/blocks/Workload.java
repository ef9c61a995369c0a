package dev.metafs.blocks;

import static dev.metafs.blocks.Client.BLOCK;
import static dev.metafs.support.Conditions.eventually;
import static org.junit.Assert.assertArrayEquals;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.stream.Collectors;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.hdfs.protocol.LocatedBlock;

/** Changes the files of one directory at random, and knows what each of them must contain. */
final class Workload {
  private static final int MAX_FILES = 25;
  private static final int MAX_SNAPSHOTS = 3;
  private static final List<String> POLICIES = List.of("HOT", "WARM", "COLD");
  /** Keeps the load light, and files open for long enough that faults hit them. */
  private static final int PAUSE_MS = 150;

  volatile int changes;
  int interruptedWrites;
  int takenSnapshots;
  /** Null for a directory without snapshots. */
  Snapshots snapshots;

  /** Striped files cannot be flushed or truncated, and each append starts a group. */
  boolean isStriped;

  private final Campaign campaign;
  private final Cluster cluster;
  private final Client client;
  private final Writer writer;
  private final String name;
  private final Random random;
  private final Map<String, byte[]> files = new TreeMap<>();

  Workload(Campaign campaign, Cluster cluster, Writer writer, String name, long seed) {
    this.campaign = campaign;
    this.cluster = cluster;
    this.writer = writer;
    this.name = name;
    client = cluster.client;
    random = new Random(seed);
  }

  /** Makes one change. All files are closed afterwards. */
  void step() throws Exception {
    Thread.sleep(PAUSE_MS);
    changes++;
    if (snapshots != null && !files.isEmpty() && random.nextInt(5) == 0) takeSnapshot();
    int slot = random.nextInt(MAX_FILES);
    // With a single replica, an emptied volume would lose data.
    short replication = (short) random.nextInt(2, 4);
    if (files.isEmpty() || (slot >= files.size() && random.nextBoolean())) {
      String path = "/" + name + "/" + changes;
      write(path, "create " + path + " " + replication);
      return;
    }
    String path = List.copyOf(files.keySet()).get(slot % files.size());
    if (cluster.isTiered && random.nextInt(3) == 0) changePolicy();
    switch (random.nextInt(6)) {
      case 0 -> {
        assertTrue(path, client.fs.delete(new Path(path), false));
        files.remove(path);
      }
      case 1 -> assertEquals(path, !isStriped, client.fs.setReplication(new Path(path), replication));
      case 2 -> {
        if (isStriped) rename(path);
        else truncate(path, random.nextInt(files.get(path).length + 1));
      }
      default -> write(path, (isStriped ? "append-block " : "append ") + path);
    }
  }

  /** Compares the files with what the client reads, and with every replica on the disks. */
  void verify() throws Exception {
    verifyContents();
    // A late copy may still be incomplete.
    eventually(this::verifyReplicas);
  }

  void verifyContents() throws IOException {
    for (var file : files.entrySet()) client.assertContent(file.getKey(), file.getValue());
    if (snapshots != null) snapshots.verify();
  }

  List<String> paths() {
    return List.copyOf(files.keySet());
  }

  /** Deletes any one of the older snapshots if there are too many. */
  private void takeSnapshot() throws IOException {
    List<String> older = snapshots.names();
    snapshots.take("s" + takenSnapshots++, files);
    if (older.size() == MAX_SNAPSHOTS) snapshots.delete(older.get(random.nextInt(older.size())));
  }

  private void verifyReplicas() throws IOException {
    var replicas = cluster.replicas().stream().collect(Collectors.groupingBy(Node.Replica::block));
    for (var file : files.entrySet()) {
      for (LocatedBlock block : client.blocks(file.getKey())) {
        int from = (int) block.getStartOffset();
        byte[] part = Arrays.copyOfRange(file.getValue(), from, from + (int) block.getBlockSize());
        for (var stored : Stripes.stored(block, part).entrySet()) {
          for (var replica : replicas.getOrDefault(stored.getKey(), List.of())) {
            byte[] found = Files.readAllBytes(replica.file().toPath());
            assertArrayEquals(replica.toString(), stored.getValue(), found);
          }
        }
      }
    }
  }

  /** Changes the policy of a file, or that of the directory, which new files inherit. */
  private void changePolicy() throws IOException {
    String file = List.copyOf(files.keySet()).get(random.nextInt(files.size()));
    Path path = new Path(random.nextInt(3) == 0 ? "/" + name : file);
    client.fs.setStoragePolicy(path, POLICIES.get(random.nextInt(POLICIES.size())));
  }

  private void truncate(String path, int length) throws Exception {
    eventually(() -> client.fs.truncate(new Path(path), length));
    client.awaitClosed(path);
    files.put(path, Arrays.copyOf(files.get(path), length));
  }

  private void write(String path, String open) throws Exception {
    byte[] content = files.getOrDefault(path, new byte[0]);
    int flushed = content.length;
    boolean mayOpenLater = true;
    try {
      writer.start();
      writer.call(open);
      mayOpenLater = false;
      for (int parts = random.nextInt(1, 5); parts > 0; parts--) {
        long seed = random.nextLong();
        int length = random.nextInt(1, isStriped ? 2 * BLOCK : BLOCK);
        content = Client.concat(content, Client.randomBytes(seed, length));
        writer.call("write " + seed + " " + length);
        if (!isStriped && random.nextBoolean()) {
          writer.call("hflush");
          flushed = content.length;
        }
        Thread.sleep(PAUSE_MS);
      }
      // Some writers leave their file open.
      if (random.nextInt(20) > 0) {
        writer.call("close");
        files.put(path, content);
        return;
      }
    } catch (IOException error) {
      campaign.log(open + " was interrupted: " + error.getMessage());
    }
    interruptedWrites++;
    writer.kill();
    recover(mayOpenLater ? fence(path) : path, content, flushed);
  }

  /** Makes an unanswered create or append fail if it takes effect later. Returns the file's path. */
  private String fence(String path) throws Exception {
    if (files.containsKey(path)) return rename(path);
    Path file = new Path(path);
    eventually(() -> {
      if (!client.fs.exists(file)) client.fs.create(file, false, 4096, (short) 3, BLOCK).close();
    });
    return path;
  }

  private String rename(String path) throws IOException {
    String next = "/" + name + "/" + changes;
    assertTrue(path, client.fs.rename(new Path(path), new Path(next)));
    files.put(next, files.remove(path));
    return next;
  }

  /** Closes a file. It must have all that was flushed, and may have more of what was written. */
  private void recover(String path, byte[] written, int flushed) throws Exception {
    Path file = new Path(path);
    eventually(() -> assertTrue(path + " is open", client.fs.recoverLease(file)));
    int length = (int) client.fs.getFileStatus(file).getLen();
    boolean isPadded = isStriped && length == flushed + Stripes.padded(written.length - flushed);
    assertTrue(
        "%s has %d bytes, not %d to %d".formatted(path, length, flushed, written.length),
        flushed <= length && (length <= written.length || isPadded));
    files.put(path, Arrays.copyOf(written, length));
  }
}
