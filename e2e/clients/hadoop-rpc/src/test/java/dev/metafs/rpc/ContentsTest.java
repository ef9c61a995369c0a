package dev.metafs.rpc;

import static org.junit.Assert.assertArrayEquals;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertTrue;
import static org.junit.Assume.assumeTrue;

import java.io.IOException;
import java.util.Arrays;
import java.util.Random;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FSDataInputStream;
import org.apache.hadoop.fs.FSDataOutputStream;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Options.HandleOpt;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.contract.AbstractContractCopyFromLocalTest;
import org.apache.hadoop.fs.contract.AbstractContractMultipartUploaderTest;
import org.apache.hadoop.fs.contract.AbstractContractPathHandleTest;
import org.apache.hadoop.fs.contract.AbstractContractSeekTest;
import org.apache.hadoop.fs.contract.AbstractContractUnbufferTest;
import org.apache.hadoop.fs.contract.AbstractContractVectoredReadTest;
import org.apache.hadoop.fs.contract.AbstractFSContract;
import org.apache.hadoop.hdfs.DistributedFileSystem;
import org.junit.After;
import org.junit.Before;
import org.junit.BeforeClass;
import org.junit.Test;
import org.junit.experimental.runners.Enclosed;
import org.junit.runner.RunWith;

/** Reads and writes contents over hdfs://. Needs a DataNode: {@code run --datanodes}. */
@RunWith(Enclosed.class)
public class ContentsTest {
  @BeforeClass
  public static void servers() throws Exception {
    assumeTrue("there are no DataNodes", DataNodes.areUsed());
    FileSystem.closeAll();
    Servers.awaitHealthy();
  }

  public static class CopyFromLocal extends AbstractContractCopyFromLocalTest {
    @Override
    protected AbstractFSContract createContract(Configuration conf) {
      return new HdfsContract(conf);
    }
  }

  public static class MultipartUploader extends AbstractContractMultipartUploaderTest {
    @Override
    protected AbstractFSContract createContract(Configuration conf) {
      return new HdfsContract(conf);
    }

    @Override
    protected int partSizeInBytes() {
      return 1024;
    }

    @Override
    protected boolean finalizeConsumesUploadIdImmediately() {
      return true;
    }

    @Override
    protected boolean supportsConcurrentUploadsToSamePath() {
      return true;
    }
  }

  public static class PathHandle extends AbstractContractPathHandleTest {
    public PathHandle(String name, HandleOpt[] options, boolean serialized) {
      super(name, options, serialized);
    }

    @Override
    protected AbstractFSContract createContract(Configuration conf) {
      return new HdfsContract(conf);
    }
  }

  public static class Seek extends AbstractContractSeekTest {
    @Override
    protected AbstractFSContract createContract(Configuration conf) {
      return new HdfsContract(conf);
    }
  }

  public static class Unbuffer extends AbstractContractUnbufferTest {
    @Override
    protected AbstractFSContract createContract(Configuration conf) {
      return new HdfsContract(conf);
    }
  }

  public static class VectoredRead extends AbstractContractVectoredReadTest {
    public VectoredRead(String bufferType) {
      super(bufferType);
    }

    @Override
    protected AbstractFSContract createContract(Configuration conf) {
      return new HdfsContract(conf);
    }
  }

  /** What Hadoop's contract tests leave out. */
  public static class Blocks {
    private static final int BLOCK = 1024 * 1024;

    private final byte[] contents = new byte[5 * BLOCK / 2];
    private DistributedFileSystem client;
    private Path file;

    @Before
    public void makeFile() throws Exception {
      new Random(1).nextBytes(contents);
      client = Servers.client(Servers.Provider.CONFIGURED);
      file = new Path("/blocks/" + System.nanoTime());
      try (FSDataOutputStream out = create(client)) {
        out.write(contents);
      }
    }

    @After
    public void close() throws Exception {
      client.close();
    }

    private FSDataOutputStream create(DistributedFileSystem fileSystem) throws IOException {
      return fileSystem.create(file, true, 4096, (short) 1, BLOCK);
    }

    private void hasFirst(int length) throws IOException {
      assertEquals(length, client.getFileStatus(file).getLen());
      try (FSDataInputStream in = client.open(file)) {
        assertArrayEquals(Arrays.copyOf(contents, length), in.readAllBytes());
      }
    }

    @Test(timeout = 90_000)
    public void survivesARestartOfItsDataNode() throws Exception {
      DataNodes.kill(1);
      DataNodes.start(1);
      hasFirst(contents.length);
    }

    @Test(timeout = 60_000)
    public void truncatesAtTheEndOfABlock() throws Exception {
      assertTrue(client.truncate(file, 2 * BLOCK));
      hasFirst(2 * BLOCK);
    }

    @Test(timeout = 60_000)
    public void truncatesInsideABlock() throws Exception {
      assertFalse(client.truncate(file, BLOCK / 2));
      Await.until("the shorter block", 30, () -> client.isFileClosed(file));
      hasFirst(BLOCK / 2);
    }

    @Test(timeout = 60_000)
    public void recoversTheLeaseOfAnOpenFile() throws Exception {
      try (DistributedFileSystem lost = Servers.client(Servers.Provider.CONFIGURED)) {
        FSDataOutputStream out = create(lost);
        out.write(contents, 0, BLOCK / 2);
        out.hflush();
        Await.until("the recovery of the lease", 30, () -> client.recoverLease(file));
        hasFirst(BLOCK / 2);
      }
    }
  }
}
