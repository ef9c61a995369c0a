package dev.metafs.contract;

import static dev.metafs.support.Suite.SERVERS;

import java.io.IOException;
import java.net.URI;
import java.security.PrivilegedExceptionAction;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.permission.FsPermission;
import org.apache.hadoop.security.UserGroupInformation;

/** Configures clients for the servers under test, which have one nameservice. */
final class Clients {
  static final URI NAMESPACE = URI.create("webhdfs://contract");
  private static final FsPermission ANYBODY = new FsPermission((short) 0777);

  private Clients() {}

  /** Adds the settings of an hdfs-site.xml to {@code conf}. */
  static Configuration configure(Configuration conf) {
    return SERVERS.configure(conf, NAMESPACE.getHost());
  }

  /** Returns a client of an ordinary user, who may write to the root directory. */
  static FileSystem asPlainUser(Configuration conf) throws IOException, InterruptedException {
    FileSystem.get(NAMESPACE, configure(conf)).setPermission(new Path("/"), ANYBODY);
    return as(UserGroupInformation.createUserForTesting("plain", new String[] {"user"}), conf);
  }

  /** Returns a new client of {@code user}. */
  static FileSystem as(UserGroupInformation user, Configuration conf)
      throws IOException, InterruptedException {
    PrivilegedExceptionAction<FileSystem> open = () -> FileSystem.newInstance(NAMESPACE, conf);
    return user.doAs(open);
  }
}
