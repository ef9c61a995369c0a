package dev.metafs.blocks;

import static org.junit.Assert.assertNotNull;

import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.hdfs.protocol.ErasureCodingPolicy;
import org.apache.hadoop.hdfs.protocol.LocatedBlock;
import org.apache.hadoop.hdfs.protocol.LocatedStripedBlock;
import org.apache.hadoop.hdfs.util.StripedBlockUtil;
import org.apache.hadoop.io.erasurecode.ECSchema;
import org.apache.hadoop.io.erasurecode.ErasureCoderOptions;
import org.apache.hadoop.io.erasurecode.rawcoder.RSRawEncoder;

/** RS-3-2 with small cells, so that small files have several stripes and groups. */
final class Stripes {
  static final int DATA = 3;
  static final int PARITY = 2;
  static final int WIDTH = DATA + PARITY;
  private static final int CELL = 8192;

  static final Map<String, String> SETTINGS =
      Map.of(
          // The DataNodes of a JVM share a connection. While one retries, no other can shut down.
          "ipc.client.connect.max.retries", "0",
          // A packet holds exactly one cell, so that a killed writer leaves stripes to recover.
          "dfs.client-write-packet-size", String.valueOf(CELL + 256),
          "dfs.datanode.ec.reconstruction.validation", "true");

  private Stripes() {}

  /** Creates a directory whose files are striped. */
  static void mkdir(Client client, String path) throws IOException {
    var policy = new ErasureCodingPolicy(new ECSchema("rs", DATA, PARITY), CELL);
    client.fs.addErasureCodingPolicies(new ErasureCodingPolicy[] {policy});
    client.fs.enableErasureCodingPolicy(policy.getName());
    client.fs.mkdirs(new Path(path));
    client.fs.setErasureCodingPolicy(new Path(path), policy.getName());
  }

  /** Returns the internal blocks of a group that have bytes, or else the block itself. */
  static List<LocatedBlock> parts(LocatedBlock block) {
    if (!(block instanceof LocatedStripedBlock group)) {
      return List.of(block);
    }
    LocatedBlock[] all = StripedBlockUtil.parseStripedBlockGroup(group, CELL, DATA, PARITY);
    List<LocatedBlock> parts = new ArrayList<>();
    for (int index = 0; index < WIDTH; index++) {
      if (length(group, index) == 0) {
        continue;
      }
      assertNotNull("index " + index + " of " + group, all[index]);
      parts.add(all[index]);
    }
    return parts;
  }

  /** Computes the bytes that the disks must have of a block or a group, by the names of files. */
  static Map<String, byte[]> stored(LocatedBlock block, byte[] content) throws IOException {
    if (!block.isStriped()) {
      return Map.of(block.getBlock().getBlockName(), content);
    }
    byte[][] parts = new byte[WIDTH][length(block, 0)];
    for (int cell = 0; cell * CELL < content.length; cell++) {
      int length = Math.min(CELL, content.length - cell * CELL);
      System.arraycopy(content, cell * CELL, parts[cell % DATA], cell / DATA * CELL, length);
    }
    new RSRawEncoder(new ErasureCoderOptions(DATA, PARITY))
        .encode(Arrays.copyOf(parts, DATA), Arrays.copyOfRange(parts, DATA, WIDTH));
    Map<String, byte[]> stored = new HashMap<>();
    for (int index = 0; index < WIDTH; index++) {
      String name = "blk_" + (block.getBlock().getBlockId() + index);
      stored.put(name, Arrays.copyOf(parts[index], length(block, index)));
    }
    return stored;
  }

  /**
   * The length that DataNodes can recover if a writer dies while it closes. They count a stripe
   * with any DATA full cells as complete (StripedBlockUtil.getSafeLength). Its rest is zeros.
   */
  static int padded(int written) {
    int rest = written % (DATA * CELL);
    return rest / CELL + PARITY >= DATA ? written - rest + DATA * CELL : written;
  }

  private static int length(LocatedBlock group, int index) {
    return (int) StripedBlockUtil.getInternalBlockLength(group.getBlockSize(), CELL, DATA, index);
  }
}
