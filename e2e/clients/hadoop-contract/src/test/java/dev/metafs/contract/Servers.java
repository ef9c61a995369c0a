package dev.metafs.contract;

import java.io.IOException;
import java.net.URI;
import java.security.PrivilegedExceptionAction;
import java.util.ArrayList;
import java.util.List;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.permission.FsPermission;
import org.apache.hadoop.security.UserGroupInformation;

/** Configures clients for the servers under test, which have one nameservice. */
final class Servers {
  static final URI NAMESPACE = URI.create("webhdfs://contract");
  private static final FsPermission ANYBODY = new FsPermission((short) 0777);

  private Servers() {}

  /** Adds the settings of an hdfs-site.xml to {@code conf}. */
  static Configuration configure(Configuration conf) {
    List<String> names = new ArrayList<>();
    for (String address : System.getProperty("contract.servers").split(",")) {
      String name = "s" + names.size();
      names.add(name);
      conf.set("dfs.namenode.http-address.contract." + name, address);
      conf.set("dfs.namenode.rpc-address.contract." + name, address.replace(":9870", ":8020"));
    }
    conf.set("dfs.nameservices", "contract");
    conf.set("dfs.ha.namenodes.contract", String.join(",", names));
    conf.set(
        "dfs.client.failover.proxy.provider.contract",
        "org.apache.hadoop.hdfs.server.namenode.ha.ConfiguredFailoverProxyProvider");
    return conf;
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
