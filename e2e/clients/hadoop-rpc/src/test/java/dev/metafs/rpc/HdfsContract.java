package dev.metafs.rpc;

import java.io.IOException;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.contract.AbstractFSContract;

/** The file system over hdfs:// with reads from observers, and the options in contract/hdfs.xml. */
final class HdfsContract extends AbstractFSContract {
  HdfsContract(Configuration conf) {
    super(conf);
    addConfResource("contract/hdfs.xml");
    Clients.conf(Clients.Provider.OBSERVER)
        .forEach(entry -> getConf().set(entry.getKey(), entry.getValue()));
  }

  @Override
  public FileSystem getTestFileSystem() throws IOException {
    return FileSystem.get(Clients.NAMESPACE, getConf());
  }

  @Override
  public String getScheme() {
    return "hdfs";
  }

  @Override
  public Path getTestPath() {
    return new Path("/test");
  }
}
