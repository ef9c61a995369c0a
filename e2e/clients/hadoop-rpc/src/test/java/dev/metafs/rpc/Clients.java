package dev.metafs.rpc;

import static dev.metafs.support.Suite.SERVERS;

import java.io.IOException;
import java.net.URI;
import java.security.PrivilegedExceptionAction;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.hdfs.DistributedFileSystem;
import org.apache.hadoop.security.UserGroupInformation;

/** Clients of the servers under test. */
final class Clients {
  static final String NAMESERVICE = "proof";
  static final URI NAMESPACE = URI.create("hdfs://" + NAMESERVICE);
  private static final String PROVIDERS = "org.apache.hadoop.hdfs.server.namenode.ha.";
  private static final Configuration DEFAULTS = new Configuration();

  private Clients() {}

  /** The class with which a client selects a server. */
  enum Provider {
    /** Everything goes to the active server. */
    CONFIGURED("ConfiguredFailoverProxyProvider"),
    /** Reads go to an observer. */
    OBSERVER("ObserverReadProxyProvider"),
    /** Reads go to an observer, and one address leads to the active server. */
    OBSERVER_WITH_ADDRESS("ObserverReadProxyProviderWithIPFailover");

    private final String simpleName;

    Provider(String simpleName) {
      this.simpleName = simpleName;
    }
  }

  /** Returns the settings of an hdfs-site.xml, with timeouts of seconds instead of minutes. */
  static Configuration conf(Provider provider) {
    // A copy does not parse Hadoop's files of defaults again, once this call has loaded them.
    DEFAULTS.size();
    Configuration conf = new Configuration(DEFAULTS);
    conf.set("fs.defaultFS", NAMESPACE.toString());
    SERVERS.configure(conf, NAMESERVICE);
    conf.set(
        "dfs.client.failover.proxy.provider." + NAMESERVICE, PROVIDERS + provider.simpleName);
    // Raft needs no fencing, but haadmin requires a method.
    conf.set("dfs.ha.fencing.methods", "shell(/bin/true)");
    // Longer than the observer's limit of 2 s: after a timeout, a client asks the observer again.
    conf.setInt("ipc.client.rpc-timeout.ms", 3000);
    conf.setInt("ipc.client.connect.timeout", 1000);
    conf.setInt("dfs.client.failover.namenode.ha-state.probe.timeout", 1000);
    conf.setInt("dfs.client.failover.observer.probe.retry.period", 200);
    conf.setInt("dfs.client.failover.sleep.base.millis", 50);
    conf.setInt("dfs.client.failover.sleep.max.millis", 400);
    conf.setInt("dfs.client.failover.max.attempts", 60);
    // A client waits 400 ms otherwise if it closes a file before the DataNode has reported.
    conf.setInt("dfs.client.block.write.locateFollowingBlock.initial.delay.ms", 5);
    conf.setInt("dfs.client.block.write.locateFollowingBlock.retries", 12);
    // An append wants three DataNodes otherwise. The tests have one.
    conf.set("dfs.client.block.write.replace-datanode-on-failure.policy", "NEVER");
    return conf;
  }

  /** Returns a new client. */
  static DistributedFileSystem client(Configuration conf) throws IOException {
    return (DistributedFileSystem) FileSystem.newInstance(NAMESPACE, conf);
  }

  static DistributedFileSystem client(Provider provider) throws IOException {
    return client(conf(provider));
  }

  /** Runs an action as {@code user}. */
  static <T> T as(String user, PrivilegedExceptionAction<T> action) throws Exception {
    if (Kerberos.isUsed()) {
      return Kerberos.user(user).doAs(action);
    }
    return UserGroupInformation.createRemoteUser(user).doAs(action);
  }
}
