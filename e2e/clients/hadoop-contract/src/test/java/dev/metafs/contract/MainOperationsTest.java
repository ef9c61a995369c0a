package dev.metafs.contract;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FSMainOperationsBaseTest;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.ParentNotDirectoryException;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.security.AccessControlException;
import org.junit.jupiter.api.Test;

/** Runs as an ordinary user, like HDFS's TestFSMainOperationsWebHdfs. */
public class MainOperationsTest extends FSMainOperationsBaseTest {
  public MainOperationsTest() {
    super("/tmp/MainOperationsTest");
  }

  @Override
  protected FileSystem createFileSystem() throws Exception {
    return Clients.asPlainUser(new Configuration());
  }

  @Override
  protected Path getDefaultWorkingDirectory() throws IOException {
    return fSys.getHomeDirectory();
  }

  /** HDFS's subclass replaces it, too: a path below a file causes an AccessControlException. */
  @Test
  @Override
  public void testMkdirsFailsForSubdirectoryOfExistingFile() throws Exception {
    createFile(getTestRootPath(fSys, "dir/file"));
    for (String name : new String[] {"dir/file/sub", "dir/file/deep/sub/dir"}) {
      Path below = getTestRootPath(fSys, name);
      assertThrows(ParentNotDirectoryException.class, () -> fSys.mkdirs(below));
      try {
        assertFalse(exists(fSys, below));
      } catch (AccessControlException expected) {
        assertTrue(expected.getMessage().contains("is not a directory"), expected.getMessage());
      }
    }
  }
}
