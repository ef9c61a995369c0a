package dev.metafs.rpc;

import static dev.metafs.support.Conditions.until;
import static org.junit.Assert.assertArrayEquals;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertNull;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;
import static org.junit.Assume.assumeTrue;

import dev.metafs.support.Tools;
import java.io.IOException;
import java.io.OutputStream;
import java.net.URI;
import java.nio.file.Files;
import java.util.Arrays;
import java.util.EnumSet;
import java.util.List;
import java.util.Random;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.CreateFlag;
import org.apache.hadoop.fs.FSDataInputStream;
import org.apache.hadoop.fs.FileContext;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.FsShell;
import org.apache.hadoop.fs.Options;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.permission.FsPermission;
import org.apache.hadoop.hdfs.DistributedFileSystem;
import org.apache.hadoop.hdfs.protocol.SystemErasureCodingPolicies;
import org.apache.hadoop.hdfs.web.WebHdfsFileSystem;
import org.junit.After;
import org.junit.Before;
import org.junit.BeforeClass;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.TemporaryFolder;
import org.junit.rules.Timeout;
import org.junit.runner.RunWith;
import org.junit.runners.Parameterized;

/** Uses inline files and files on DataNodes over both protocols. Needs a DataNode. */
@RunWith(Parameterized.class)
public class ProtocolsTest {
  private static final int BLOCK = 1024 * 1024;
  private static final int SMALL = 50_001;

  @Parameterized.Parameters(name = "{0}")
  public static List<String> schemes() {
    return List.of("hdfs", Kerberos.isUsed() ? "swebhdfs" : "webhdfs");
  }

  @Parameterized.Parameter public String scheme;
  @Rule public final Timeout timeout = Timeout.seconds(120);
  @Rule public final TemporaryFolder local = new TemporaryFolder();

  private final Configuration conf = Clients.conf(Clients.Provider.CONFIGURED);
  private final byte[] contents = new byte[5 * BLOCK / 2];
  private final Path top = new Path("/protocols/" + System.nanoTime());
  private FileSystem client;

  @BeforeClass
  public static void servers() throws Exception {
    assumeTrue("there are no DataNodes", DataNodes.areUsed());
    Roles.awaitHealthy();
  }

  @Before
  public void connect() throws Exception {
    new Random(1).nextBytes(contents);
    FileSystem.setDefaultUri(conf, URI.create(scheme + "://" + Clients.NAMESERVICE));
    client = FileSystem.newInstance(conf);
    client.mkdirs(top);
  }

  @After
  public void close() throws Exception {
    client.close();
  }

  private Path inline(String name, int from, int to, int blockSize) throws Exception {
    Path path = new Path(top, name);
    InlineFiles.write(path.toString(), Arrays.copyOfRange(contents, from, to), blockSize);
    return path;
  }

  private Path onDataNodes(String name, int from, int to, int blockSize) throws IOException {
    Path path = new Path(top, name);
    try (OutputStream out = client.create(path, true, 4096, (short) 1, blockSize)) {
      out.write(contents, from, to - from);
    }
    return path;
  }

  private void hasFirst(int length, Path path) throws IOException {
    try (FSDataInputStream in = client.open(path)) {
      assertArrayEquals(Arrays.copyOf(contents, length), in.readAllBytes());
    }
  }

  @Test
  public void fileContextWritesRenamesListsAndReads() throws Exception {
    FileContext context = FileContext.getFileContext(conf);
    Path draft = new Path(top, "draft");
    Path target = inline("target", 0, 1, BLOCK);
    try (OutputStream out = context.create(draft, EnumSet.of(CreateFlag.CREATE))) {
      out.write(contents);
    }
    context.rename(draft, target, Options.Rename.OVERWRITE);
    assertEquals(1, context.util().listStatus(top).length);
    assertEquals(context.getUgi().getShortUserName(), context.getFileStatus(target).getOwner());
    try (FSDataInputStream in = context.open(target)) {
      assertArrayEquals(contents, in.readAllBytes());
    }
  }

  @Test
  public void writesLocatesAndTruncatesALargeFile() throws Exception {
    Path path = onDataNodes("a+b %41;c=&?", 0, contents.length, BLOCK);
    hasFirst(contents.length, path);
    assertEquals(3, client.getFileBlockLocations(path, 0, contents.length).length);
    assertFalse(client.truncate(path, BLOCK + 7));
    try (DistributedFileSystem hdfs = Clients.client(conf)) {
      until("the shorter block", 60, () -> hdfs.isFileClosed(path));
    }
    hasFirst(BLOCK + 7, path);
  }

  @Test
  public void theShellCopiesAndAppendsLargeFiles() throws Exception {
    java.nio.file.Path file = local.newFile().toPath();
    Files.write(file, Arrays.copyOf(contents, BLOCK + 1));
    shell("-put", file.toString(), top + "/put");
    Files.write(file, Arrays.copyOfRange(contents, BLOCK + 1, contents.length));
    shell("-appendToFile", file.toString(), top + "/put");
    shell("-cp", top + "/put", top + "/copy");
    shell("-get", "-f", top + "/copy", file.toString());
    assertArrayEquals(contents, Files.readAllBytes(file));
  }

  private void shell(String... arguments) throws Exception {
    Tools.run(conf, "", FsShell::new, arguments).succeeds();
  }

  @Test
  public void anInlineFileHasTheChecksumThatADataNodeComputes() throws Exception {
    conf.set("dfs.checksum.combine.mode", "COMPOSITE_CRC");
    for (int blockSize : new int[] {BLOCK, 16_384}) {
      Path inline = inline("inline" + blockSize, 0, SMALL, blockSize);
      Path stored = onDataNodes("stored" + blockSize, 0, SMALL, blockSize);
      hasFirst(SMALL, inline);
      assertEquals(client.getFileChecksum(stored), client.getFileChecksum(inline));
      assertEquals(client.getFileChecksum(stored, 20_000), client.getFileChecksum(inline, 20_000));
      try (FileSystem composite = Clients.client(conf)) {
        assertEquals(composite.getFileChecksum(stored), composite.getFileChecksum(inline));
      }
    }
  }

  @Test
  public void anAppendMovesAnInlineFileWhileItIsRead() throws Exception {
    Path path = inline("file", 0, SMALL, 32_768);
    try (FSDataInputStream before = client.open(path)) {
      try (OutputStream out = client.append(path)) {
        out.write(contents, SMALL, SMALL);
      }
      assertArrayEquals(Arrays.copyOf(contents, SMALL), before.readNBytes(SMALL));
    }
    hasFirst(2 * SMALL, path);
    assertEquals(0, client.globStatus(new Path("/.metafs-*")).length);
  }

  @Test
  public void aReaderStaysWithItsFileWhenAnotherOneTakesThePath() throws Exception {
    Path moved = inline("moved", 0, SMALL, BLOCK);
    for (Path path :
        List.of(moved, inline("inline", 0, SMALL, BLOCK), onDataNodes("stored", 0, SMALL, BLOCK))) {
      try (FSDataInputStream in = client.open(path)) {
        assertArrayEquals(Arrays.copyOf(contents, 10), in.readNBytes(10));
        if (path == moved) {
          try (OutputStream out = client.append(path)) {
            out.write(0);
          }
        }
        assertTrue(client.rename(path, path.suffix(".old")));
        inline(path.getName(), SMALL, 2 * SMALL, BLOCK);
        for (int offset : new int[] {5, 0}) {
          in.seek(offset);
          byte[] expected = Arrays.copyOfRange(contents, offset, SMALL);
          assertArrayEquals(path.getName(), expected, in.readNBytes(expected.length));
        }
      }
    }
  }

  @Test
  public void concatenatesInlineFilesWithOthersAndBeyondTheLimit() throws Exception {
    Path target = inline("target", 0, SMALL, BLOCK);
    client.concat(target, new Path[] {inline("a", SMALL, 2 * SMALL, BLOCK)});
    Path stored = onDataNodes("b", 2 * SMALL, BLOCK, BLOCK);
    client.concat(target, new Path[] {stored, inline("c", BLOCK, BLOCK + 9, BLOCK)});
    hasFirst(BLOCK + 9, target);
  }

  /** Makes the calls of MapReduce's JobResourceUploader. */
  @Test
  public void stagesAJobWithoutErasureCoding() throws Exception {
    Path staging = new Path(top, "job");
    Path jar = new Path(staging, "job.jar");
    String policy = SystemErasureCodingPolicies.getReplicationPolicy().getName();
    FileSystem.mkdirs(client, staging, new FsPermission("700"));
    if (client instanceof DistributedFileSystem) {
      DistributedFileSystem hdfs = (DistributedFileSystem) client;
      hdfs.setErasureCodingPolicy(staging, policy);
      assertNull(hdfs.getErasureCodingPolicy(staging));
      hdfs.createFile(jar).ecPolicyName(policy).build().close();
      hdfs.unsetErasureCodingPolicy(staging);
    } else {
      WebHdfsFileSystem web = (WebHdfsFileSystem) client;
      web.setErasureCodingPolicy(staging, policy);
      web.create(jar).close();
      web.unsetErasureCodingPolicy(staging);
    }
    assertTrue(client.setReplication(jar, (short) 10));
    client.setPermission(jar, new FsPermission("644"));
    assertFalse(client.getFileStatus(jar).isErasureCoded());
  }

  @Test
  public void acceptsTheStoragePolicyHotButNotProvided() throws Exception {
    client.setStoragePolicy(top, "HOT");
    assertEquals("HOT", client.getStoragePolicy(top).getName());
    client.unsetStoragePolicy(top);
    Exception error = assertThrows(Exception.class, () -> client.setStoragePolicy(top, "PROVIDED"));
    assertTrue(error.toString(), error.getMessage().contains("PROVIDED is not supported"));
  }
}
