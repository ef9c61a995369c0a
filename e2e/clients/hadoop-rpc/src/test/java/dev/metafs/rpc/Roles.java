package dev.metafs.rpc;

import static dev.metafs.support.Conditions.until;
import static dev.metafs.support.Suite.SERVERS;
import static org.junit.Assert.assertEquals;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.ha.HAServiceProtocol;
import org.apache.hadoop.ha.HAServiceProtocol.HAServiceState;
import org.apache.hadoop.hdfs.tools.NNHAServiceTarget;
import org.apache.hadoop.ipc.RPC;

/** The roles of the servers, as Hadoop's clients see them. */
final class Roles {
  private static final List<String> HOSTS = SERVERS.hosts;

  private Roles() {}

  /** The server that is declared an observer. */
  static String observer() {
    return HOSTS.get(HOSTS.size() - 1);
  }

  /** Returns a server's state, as haadmin does. Null if the server does not respond. */
  static HAServiceState state(String host) {
    Configuration conf = Clients.conf(Clients.Provider.CONFIGURED);
    NNHAServiceTarget target = new NNHAServiceTarget(conf, Clients.NAMESERVICE, SERVERS.id(host));
    conf.setInt("ipc.client.connect.max.retries", 0);
    HAServiceProtocol proxy = null;
    try {
      proxy = target.getProxy(conf, 1000);
      return proxy.getServiceStatus().getState();
    } catch (IOException e) {
      return null;
    } finally {
      if (proxy != null) {
        RPC.stopProxy(proxy);
      }
    }
  }

  /** Waits for an active server, and returns it. */
  static String active() throws Exception {
    return any(HAServiceState.ACTIVE);
  }

  /** Waits for a standby, and returns it. */
  static String standby() throws Exception {
    return any(HAServiceState.STANDBY);
  }

  private static String any(HAServiceState state) throws Exception {
    List<String> found = new ArrayList<>();
    until(
        "a server that is " + state,
        20,
        () -> HOSTS.stream().filter(host -> state(host) == state).limit(1).anyMatch(found::add));
    return found.get(0);
  }

  /**
   * Waits until one server is active, the last one an observer, and the others are standbys. If
   * there are DataNodes, the active server knows them.
   */
  static void awaitHealthy() throws Exception {
    active();
    until("the declared observer", 20, () -> state(observer()) == HAServiceState.OBSERVER);
    for (String host : HOSTS) {
      until(host + " to answer", 20, () -> state(host) != null);
    }
    // On a busy machine, an election or a late answer can hide the active server for a moment.
    until("one active server", 20, Roles::hasOneActive);
    if (DataNodes.areUsed()) {
      DataNodes.awaitRegistered();
    }
  }

  /** Fails if there are several. */
  private static boolean hasOneActive() {
    long active = HOSTS.stream().filter(host -> state(host) == HAServiceState.ACTIVE).count();
    if (active == 0) {
      return false;
    }
    assertEquals("active servers", 1, active);
    return true;
  }
}
