package dev.metafs.blocktokens;

import static org.junit.Assert.assertArrayEquals;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertTrue;

import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Paths;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.concurrent.Callable;
import org.apache.hadoop.fs.FSDataInputStream;
import org.apache.hadoop.fs.FSDataOutputStream;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.hdfs.DFSOutputStream;
import org.apache.hadoop.hdfs.DistributedFileSystem;
import org.apache.hadoop.hdfs.HdfsConfiguration;
import org.apache.hadoop.hdfs.client.HdfsDataInputStream;
import org.apache.hadoop.hdfs.protocol.DatanodeInfo;
import org.apache.hadoop.hdfs.protocol.LocatedBlock;
import org.apache.hadoop.hdfs.protocol.LocatedBlocks;
import org.apache.hadoop.security.UserGroupInformation;
import org.junit.BeforeClass;
import org.junit.FixMethodOrder;
import org.junit.Test;
import org.junit.runners.MethodSorters;

/** Hadoop's client on three secure DataNodes. The last test kills one of them. */
@FixMethodOrder(MethodSorters.NAME_ASCENDING)
public class BlockTokensTest {
  /** More than one block. */
  private static final byte[] DATA = new byte[1_300_000];

  private static DistributedFileSystem fs;
  private static byte[] inline;

  @BeforeClass
  public static void connect() throws IOException {
    new Random(1).nextBytes(DATA);
    inline = Files.readAllBytes(Paths.get("inline"));
    fs = (DistributedFileSystem) FileSystem.get(URI.create("hdfs://test"), new HdfsConfiguration());
  }

  private static Path write(String name, byte[] content) throws IOException {
    try (FSDataOutputStream out = fs.create(new Path(name))) {
      out.write(content);
    }
    return new Path(name);
  }

  private static byte[] read(Path path) throws IOException {
    try (FSDataInputStream in = fs.open(path)) {
      return in.readAllBytes();
    }
  }

  private static LocatedBlocks locate(Path path) throws IOException {
    return fs.getClient().getLocatedBlocks(path.toString(), 0);
  }

  private static int keyOf(LocatedBlock block) throws IOException {
    return block.getBlockToken().decodeIdentifier().getKeyId();
  }

  private static void await(Callable<Boolean> condition) throws Exception {
    long end = System.nanoTime() + 120_000_000_000L;
    while (!condition.call()) {
      assertTrue("timed out", System.nanoTime() < end);
      Thread.sleep(250);
    }
  }

  @Test
  public void aFileIsTruncatedAndAppendedTo() throws Exception {
    Path path = write("/truncated", DATA);
    assertFalse(fs.truncate(path, 1000));
    await(() -> fs.isFileClosed(path));
    try (FSDataOutputStream out = fs.append(path)) {
      out.write(DATA, 1000, DATA.length - 1000);
    }
    assertArrayEquals(DATA, read(path));
  }

  @Test
  public void aReaderSeesWhatIsFlushed() throws IOException {
    Path path = new Path("/flushed");
    try (FSDataOutputStream out = fs.create(path)) {
      for (int length : new int[] {700, 701, DATA.length}) {
        out.write(DATA, out.size(), length - out.size());
        out.hflush();
        assertArrayEquals(Arrays.copyOf(DATA, length), read(path));
        // Without Kerberos, the reader must not need the RPC port of a DataNode.
        assertEquals(!UserGroupInformation.isSecurityEnabled(), locate(path).isLastBlockComplete());
      }
    }
  }

  @Test
  public void anInlineFileHasTheContentAndChecksumOfItsCopy() throws IOException {
    Path path = new Path("/inline");
    assertEquals(8020, locate(path).get(0).getLocations()[0].getXferPort());
    assertArrayEquals(inline, read(path));
    assertEquals(fs.getFileChecksum(write("/copy", inline)), fs.getFileChecksum(path));
  }

  @Test
  public void anInlineFileMovesToDataNodesForAnAppend() throws IOException {
    Path path = new Path("/moved");
    try (FSDataOutputStream out = fs.append(path)) {
      out.write(0);
    }
    assertArrayEquals(Arrays.copyOf(inline, inline.length + 1), read(path));
  }

  @Test
  public void readersAndDataNodesOutliveTheirTokensAndKeys() throws Exception {
    Path path = write("/old", DATA);
    try (FSDataInputStream large = fs.open(path);
        FSDataInputStream small = fs.open(new Path("/inline"))) {
      int first = keyOf(locate(path).get(0));
      await(() -> keyOf(locate(path).get(0)) - first > 6);
      assertArrayEquals(DATA, large.readAllBytes());
      assertArrayEquals(inline, small.readAllBytes());
      // The client replaces a token only after it was refused.
      for (FSDataInputStream in : List.of(large, small)) {
        assertTrue(keyOf(((HdfsDataInputStream) in).getAllBlocks().get(0)) - first > 6);
      }
    }
    // For this copy a DataNode makes a token itself.
    fs.setReplication(path, (short) 3);
    await(() -> locate(path).get(0).getLocations().length == 3);
  }

  @Test
  public void writerReplacesAKilledDataNode() throws Exception {
    Path path = new Path("/recovered");
    List<Integer> ports =
        Arrays.stream(fs.getDataNodeStats()).map(DatanodeInfo::getXferPort).sorted().toList();
    try (FSDataOutputStream out = fs.create(path)) {
      DFSOutputStream stream = (DFSOutputStream) out.getWrappedStream();
      out.write(DATA, 0, 1000);
      out.hflush();
      DatanodeInfo killed = stream.getPipeline()[0];
      String number = String.valueOf(ports.indexOf(killed.getXferPort()) + 1);
      String starter = System.getProperty("blocks.starter");
      assertEquals(0, new ProcessBuilder(starter, "kill-datanode", number).start().waitFor());
      out.write(DATA, 1000, 1000);
      out.hflush();
      assertEquals(2, stream.getPipeline().length);
      assertFalse(Arrays.asList(stream.getPipeline()).contains(killed));
    }
    assertArrayEquals(Arrays.copyOf(DATA, 2000), read(path));
  }
}
