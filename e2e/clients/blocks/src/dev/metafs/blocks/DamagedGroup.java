package dev.metafs.blocks;

import static dev.metafs.support.Conditions.eventually;
import static org.junit.Assert.assertArrayEquals;
import static org.junit.Assert.assertFalse;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.StandardOpenOption;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import org.apache.hadoop.hdfs.protocol.LocatedBlock;
import org.apache.hadoop.hdfs.util.StripedBlockUtil;

/** A striped file with one group, of which one internal block gets a wrong byte. */
final class DamagedGroup {
  static final String DIRECTORY = "/damaged";
  private static final String PATH = DIRECTORY + "/file";

  private final Cluster cluster;
  private final Client client;
  private final byte[] content;
  private final LocatedBlock part;
  private final Node.Replica replica;
  private final byte[] damaged;

  /** Writes the file, and chooses a block on one of these DataNodes. They must keep their disks. */
  DamagedGroup(Cluster cluster, List<Node> nodes, Random random) throws Exception {
    this.cluster = cluster;
    client = cluster.client;
    content = client.write(PATH, 1, random.nextInt(Client.BLOCK, Stripes.DATA * Client.BLOCK));
    cluster.awaitExactReplicas();
    List<LocatedBlock> parts = Stripes.parts(client.blocks(PATH).get(0));
    parts.removeIf(own -> !nodes.contains(cluster.replicas(own).get(0).node()));
    part = parts.get(random.nextInt(parts.size()));
    replica = cluster.replicas(part).get(0);
    damaged = bytes(replica);
    damaged[random.nextInt(damaged.length)] ^= 1;
  }

  int index() {
    return StripedBlockUtil.getBlockIndex(part.getBlock().getLocalBlock());
  }

  /** Damages the block, and waits until it is deleted or replaced. */
  Void damage() throws Exception {
    Files.write(replica.file().toPath(), damaged, StandardOpenOption.WRITE);
    eventually(
        1000,
        () -> {
          if (isDamaged()) {
            discover();
          }
          assertFalse(replica + " is still damaged", isDamaged());
        });
    return null;
  }

  /** Compares all internal blocks with the file's content. */
  void verify() throws IOException {
    LocatedBlock group = client.blocks(PATH).get(0);
    var stored = Stripes.stored(group, content);
    for (LocatedBlock own : Stripes.parts(group)) {
      for (Node.Replica found : cluster.replicas(own)) {
        assertArrayEquals(found.toString(), stored.get(found.block()), bytes(found));
      }
    }
  }

  /** A reader reports a data block. For parity, this stands in for the DataNode's slow scanner. */
  private void discover() throws IOException {
    if (index() >= Stripes.DATA) {
      client.fs.getClient().reportBadBlocks(new LocatedBlock[] {part});
    }
    // An assertion would be repeated.
    if (!Arrays.equals(content, client.read(PATH))) {
      throw new IllegalStateException(PATH + " was read with wrong bytes");
    }
  }

  private boolean isDamaged() throws IOException {
    return replica.file().exists() && Arrays.equals(damaged, bytes(replica));
  }

  private static byte[] bytes(Node.Replica replica) throws IOException {
    return Files.readAllBytes(replica.file().toPath());
  }
}
