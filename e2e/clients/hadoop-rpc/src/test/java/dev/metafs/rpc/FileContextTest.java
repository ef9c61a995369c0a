package dev.metafs.rpc;

import java.io.IOException;
import org.apache.hadoop.fs.FileContext;
import org.apache.hadoop.fs.FileContextCreateMkdirBaseTest;
import org.apache.hadoop.fs.FileContextMainOperationsBaseTest;
import org.apache.hadoop.fs.FileContextPermissionBase;
import org.apache.hadoop.fs.FileContextTestHelper;
import org.apache.hadoop.fs.Path;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.extension.ExtendWith;

/** Runs Hadoop's tests of FileContext over hdfs://. */
@ExtendWith(NeedsDataNodes.class)
public class FileContextTest {
  private static FileContext context() throws IOException {
    return FileContext.getFileContext(
        Clients.NAMESPACE, Clients.conf(Clients.Provider.OBSERVER));
  }

  @Nested
  public class MainOperations extends FileContextMainOperationsBaseTest {
    private Path home;

    @BeforeAll
    public static void servers() throws Exception {
      Roles.awaitHealthy();
    }

    @Override
    @BeforeEach
    public void setUp() throws Exception {
      fc = context();
      home = fc.makeQualified(new Path("/user/hdfs"));
      fc.mkdir(home, FileContext.DEFAULT_PERM, true);
      super.setUp();
    }

    @Override
    protected FileContextTestHelper createFileContextHelper() {
      return new FileContextTestHelper("/tmp/file-context");
    }

    @Override
    protected Path getDefaultWorkingDirectory() {
      return home;
    }

    @Override
    protected boolean listCorruptedBlocksSupported() {
      return true;
    }
  }

  @Nested
  public class CreateMkdir extends FileContextCreateMkdirBaseTest {
    @Override
    @BeforeEach
    public void setUp() throws Exception {
      fc = context();
      super.setUp();
    }
  }

  @Nested
  public class Permission extends FileContextPermissionBase {
    @Override
    protected FileContext getFileContext() throws IOException {
      return context();
    }
  }
}
