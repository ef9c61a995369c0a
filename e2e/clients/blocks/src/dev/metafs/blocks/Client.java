package dev.metafs.blocks;

import static dev.metafs.support.Conditions.eventually;
import static org.junit.Assert.assertArrayEquals;
import static org.junit.Assert.assertTrue;

import dev.metafs.support.Tools;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FSDataOutputStream;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.FsShell;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.hdfs.DistributedFileSystem;
import org.apache.hadoop.hdfs.protocol.DatanodeInfo;
import org.apache.hadoop.hdfs.protocol.LocatedBlock;
import org.apache.hadoop.hdfs.tools.DFSAdmin;
import org.apache.hadoop.hdfs.tools.DFSck;
import org.apache.hadoop.util.Tool;

/** Hadoop's client and its command line tools. Spaces separate the arguments of a tool. */
final class Client {
  /** The block size of the files that the tests write. */
  static final int BLOCK = 64 * 1024;

  final DistributedFileSystem fs;

  Client(Configuration conf) throws IOException {
    fs = (DistributedFileSystem) FileSystem.newInstance(conf);
  }

  static byte[] randomBytes(long seed, int length) {
    byte[] bytes = new byte[length];
    new Random(seed).nextBytes(bytes);
    return bytes;
  }

  static byte[] concat(byte[] first, byte[] second) {
    byte[] both = Arrays.copyOf(first, first.length + second.length);
    System.arraycopy(second, 0, both, first.length, second.length);
    return both;
  }

  FSDataOutputStream create(String path, int replication) throws IOException {
    return fs.create(new Path(path), true, 4096, (short) replication, BLOCK);
  }

  /** Creates or overwrites a file, and returns its random content. */
  byte[] write(String path, int replication, int length) throws IOException {
    return fill(create(path, replication), length);
  }

  /** Appends random bytes, and returns them. */
  byte[] append(String path, int length) throws IOException {
    return fill(fs.append(new Path(path)), length);
  }

  /** Writes random bytes, closes the stream, and returns the bytes. */
  static byte[] fill(OutputStream out, int length) throws IOException {
    byte[] bytes = randomBytes(System.nanoTime(), length);
    try (out) {
      out.write(bytes);
    }
    return bytes;
  }

  byte[] read(String path) throws IOException {
    try (InputStream in = fs.open(new Path(path))) {
      return in.readAllBytes();
    }
  }

  void assertContent(String path, byte[] expected) throws IOException {
    assertArrayEquals(path, expected, read(path));
  }

  void awaitClosed(String path) throws Exception {
    eventually(() -> assertTrue(path + " is open", fs.isFileClosed(new Path(path))));
  }

  /** Stops writing without closing the files. */
  void abandonFiles() {
    fs.getClient().closeAllFilesBeingWritten(true);
  }

  List<LocatedBlock> blocks(String path) throws IOException {
    return fs.getClient().getLocatedBlocks(path, 0, Long.MAX_VALUE).getLocatedBlocks();
  }

  static Set<String> addresses(LocatedBlock block) {
    return Stream.of(block.getLocations())
        .map(DatanodeInfo::getXferAddr)
        .collect(Collectors.toSet());
  }

  Tools.Result run(Supplier<Tool> tool, String arguments) throws Exception {
    return Tools.run(fs.getConf(), "", tool, arguments.split(" "));
  }

  void shell(String arguments) throws Exception {
    run(FsShell::new, arguments).succeeds();
  }

  Tools.Result dfsadmin(String arguments) throws Exception {
    return run(DFSAdmin::new, arguments).succeeds();
  }

  Tools.Result fsck(String arguments) throws Exception {
    return run(this::newFsck, arguments);
  }

  /** Checks that the block backup has all finished blocks. */
  void assertStored() throws Exception {
    fsck("/ -openforwrite").mentions("not in the store:\t0");
  }

  void awaitHealthy() throws Exception {
    eventually(() -> fsck("/").mentions("is HEALTHY"));
  }

  private Tool newFsck() {
    try {
      return new DFSck(fs.getConf());
    } catch (IOException error) {
      throw new AssertionError(error);
    }
  }
}
