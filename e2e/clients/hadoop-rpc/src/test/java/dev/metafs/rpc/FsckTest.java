package dev.metafs.rpc;

import static dev.metafs.support.Conditions.until;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertTrue;
import static org.junit.Assume.assumeTrue;

import dev.metafs.support.Tools;
import java.io.IOException;
import java.io.UncheckedIOException;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.RemoteIterator;
import org.apache.hadoop.hdfs.DFSTestUtil;
import org.apache.hadoop.hdfs.DistributedFileSystem;
import org.apache.hadoop.hdfs.protocol.LocatedBlock;
import org.apache.hadoop.hdfs.tools.DFSck;
import org.junit.BeforeClass;
import org.junit.Test;

/** Runs {@code hdfs fsck}. Needs a DataNode. */
public class FsckTest {
  private final Configuration conf = Clients.conf(Clients.Provider.CONFIGURED);

  @BeforeClass
  public static void servers() throws Exception {
    assumeTrue("there are no DataNodes", DataNodes.areUsed());
    Roles.awaitHealthy();
  }

  private DFSck tool() {
    try {
      return new DFSck(conf);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private Tools.Result fsck(String... arguments) throws Exception {
    return Tools.run(conf, "", this::tool, arguments);
  }

  @Test(timeout = 180_000)
  public void findsAndDeletesAFileWithoutAGoodReplica() throws Exception {
    try (DistributedFileSystem client = Clients.client(conf)) {
      Path good = new Path("/fsck/good");
      Path bad = new Path("/fsck/bad");
      DFSTestUtil.createFile(client, good, 1000, (short) 1, 1);
      DFSTestUtil.createFile(client, bad, 1000, (short) 1, 1);
      LocatedBlock block = client.getClient().getLocatedBlocks(bad.toString(), 0).get(0);
      String name = block.getBlock().getBlockName();
      fsck("/fsck", "-files", "-blocks", "-locations").mentions(name).mentions("is HEALTHY");
      fsck("-blockId", name).mentions("Block belongs to: " + bad);
      fsck("/fsck", "-list-corruptfileblocks").mentions("has 0 CORRUPT");
      assertEquals(-1, fsck("/fsck", "-move").status());

      client.getClient().reportBadBlocks(new LocatedBlock[] {block});
      until("the status CORRUPT", 30, () -> fsck("/fsck").status() == 1);
      String list = fsck("/fsck", "-list-corruptfileblocks").out();
      assertTrue(list, list.contains(name + "\t" + bad) && list.contains("has 1 CORRUPT"));
      RemoteIterator<Path> corrupt = client.listCorruptFileBlocks(new Path("/fsck"));
      assertEquals(bad, corrupt.next());
      assertFalse(corrupt.hasNext());

      // A new leader deletes nothing while it waits for reports.
      until("the deletion", 90, () -> fsck("/fsck", "-delete").status() == 1);
      assertFalse(client.exists(bad));
      fsck("/fsck", "-files").mentions(good.toString());
    }
  }
}
