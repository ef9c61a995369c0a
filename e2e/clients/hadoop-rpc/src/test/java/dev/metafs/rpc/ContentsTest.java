package dev.metafs.rpc;

import static dev.metafs.support.Conditions.until;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.util.Arrays;
import java.util.Random;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FSDataInputStream;
import org.apache.hadoop.fs.FSDataOutputStream;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.contract.AbstractContractCopyFromLocalTest;
import org.apache.hadoop.fs.contract.AbstractContractMultipartUploaderTest;
import org.apache.hadoop.fs.contract.AbstractContractPathHandleTest;
import org.apache.hadoop.fs.contract.AbstractContractSeekTest;
import org.apache.hadoop.fs.contract.AbstractContractUnbufferTest;
import org.apache.hadoop.fs.contract.AbstractContractVectoredReadTest;
import org.apache.hadoop.fs.contract.AbstractFSContract;
import org.apache.hadoop.hdfs.DistributedFileSystem;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Reads and writes contents over hdfs://. Needs a DataNode: {@code run --datanodes}. */
public class ContentsTest {
  @BeforeAll
  public static void servers() throws Exception {
    assumeTrue(DataNodes.areUsed(), "there are no DataNodes");
    FileSystem.closeAll();
    Roles.awaitHealthy();
  }

  @Nested
  public class CopyFromLocal extends AbstractContractCopyFromLocalTest {
    @Override
    protected AbstractFSContract createContract(Configuration conf) {
      return new HdfsContract(conf);
    }
  }

  @Nested
  public class MultipartUploader extends AbstractContractMultipartUploaderTest {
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

  @Nested
  public class PathHandle extends AbstractContractPathHandleTest {
    @Override
    protected AbstractFSContract createContract(Configuration conf) {
      return new HdfsContract(conf);
    }
  }

  @Nested
  public class Seek extends AbstractContractSeekTest {
    @Override
    protected AbstractFSContract createContract(Configuration conf) {
      return new HdfsContract(conf);
    }
  }

  @Nested
  public class Unbuffer extends AbstractContractUnbufferTest {
    @Override
    protected AbstractFSContract createContract(Configuration conf) {
      return new HdfsContract(conf);
    }
  }

  @Nested
  public class VectoredRead extends AbstractContractVectoredReadTest {
    public VectoredRead(String bufferType) {
      super(bufferType);
    }

    @Override
    protected AbstractFSContract createContract(Configuration conf) {
      return new HdfsContract(conf);
    }
  }

  /** What Hadoop's contract tests leave out. */
  @Nested
  public class Blocks {
    private static final int BLOCK = 1024 * 1024;

    private final byte[] contents = new byte[5 * BLOCK / 2];
    private DistributedFileSystem client;
    private Path file;

    @BeforeEach
    public void makeFile() throws Exception {
      new Random(1).nextBytes(contents);
      client = Clients.client(Clients.Provider.CONFIGURED);
      file = new Path("/blocks/" + System.nanoTime());
      try (FSDataOutputStream out = create(client)) {
        out.write(contents);
      }
    }

    @AfterEach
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

    @Test
    @Timeout(240)
    public void survivesARestartOfItsDataNode() throws Exception {
      DataNodes.kill(1);
      DataNodes.start(1);
      hasFirst(contents.length);
    }

    @Test
    @Timeout(60)
    public void truncatesAtTheEndOfABlock() throws Exception {
      assertTrue(client.truncate(file, 2 * BLOCK));
      hasFirst(2 * BLOCK);
    }

    @Test
    @Timeout(60)
    public void truncatesInsideABlock() throws Exception {
      assertFalse(client.truncate(file, BLOCK / 2));
      until("the shorter block", 30, () -> client.isFileClosed(file));
      hasFirst(BLOCK / 2);
    }

    @Test
    @Timeout(60)
    public void recoversTheLeaseOfAnOpenFile() throws Exception {
      try (DistributedFileSystem lost = Clients.client(Clients.Provider.CONFIGURED)) {
        FSDataOutputStream out = create(lost);
        out.write(contents, 0, BLOCK / 2);
        out.hflush();
        until("the recovery of the lease", 30, () -> client.recoverLease(file));
        hasFirst(BLOCK / 2);
      }
    }
  }
}
