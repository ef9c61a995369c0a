package dev.metafs.contract;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FileSystemContractBaseTest;
import org.apache.hadoop.fs.ParentNotDirectoryException;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.security.AccessControlException;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Runs as an ordinary user, like HDFS's TestWebHdfsFileSystemContract. */
@Timeout(60)
public class FileSystemContractTest extends FileSystemContractBaseTest {
  private String workingDirectory;

  @BeforeEach
  public void setUp() throws Exception {
    Configuration conf = new Configuration();
    conf.set("fs.permissions.umask-mode", TEST_UMASK);
    fs = Clients.asPlainUser(conf);
    workingDirectory = fs.getWorkingDirectory().toUri().getPath();
  }

  @Override
  protected String getDefaultWorkingDirectory() {
    return workingDirectory;
  }

  /** HDFS's subclass replaces it, too: a path below a file causes an AccessControlException. */
  @Test
  @Override
  public void testMkdirsFailsForSubdirectoryOfExistingFile() throws Exception {
    createFile(path("dir/file"));
    for (String name : new String[] {"dir/file/sub", "dir/file/deep/sub/dir"}) {
      Path below = path(name);
      assertThrows(ParentNotDirectoryException.class, () -> fs.mkdirs(below));
      try {
        assertFalse(fs.exists(below));
      } catch (AccessControlException expected) {
        assertTrue(expected.getMessage().contains("is not a directory"), expected.getMessage());
      }
    }
  }
}
