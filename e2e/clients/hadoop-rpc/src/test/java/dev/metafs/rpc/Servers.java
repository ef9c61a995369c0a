package dev.metafs.rpc;

import static org.junit.Assert.assertEquals;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.File;
import java.io.IOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.PrivilegedExceptionAction;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.LongStream;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.ha.HAServiceProtocol;
import org.apache.hadoop.ha.HAServiceProtocol.HAServiceState;
import org.apache.hadoop.hdfs.DistributedFileSystem;
import org.apache.hadoop.hdfs.tools.NNHAServiceTarget;
import org.apache.hadoop.ipc.RPC;
import org.apache.hadoop.security.UserGroupInformation;

/** The servers under test, and their clients' configuration. */
final class Servers {
  static final String NAMESERVICE = "proof";
  static final URI NAMESPACE = URI.create("hdfs://" + NAMESERVICE);
  private static final String PROVIDERS = "org.apache.hadoop.hdfs.server.namenode.ha.";
  private static final List<String> HOSTS = List.of(property("rpc.servers").split(","));
  private static final ObjectMapper JSON = new ObjectMapper();
  private static final Configuration DEFAULTS = new Configuration();

  private Servers() {}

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

  static String property(String name) {
    return java.util.Objects.requireNonNull(System.getProperty(name), name);
  }

  static List<String> hosts() {
    return HOSTS;
  }

  /** Returns an address in the servers' network. They have the numbers 1 to 3, and a spare 4. */
  static String address(int number) {
    return HOSTS.get(0).replaceFirst("\\d+$", String.valueOf(number));
  }

  /** The server that is declared an observer. */
  static String observer() {
    return HOSTS.get(HOSTS.size() - 1);
  }

  /** Returns a host's name in dfs.ha.namenodes. */
  static String id(String host) {
    return "s" + HOSTS.indexOf(host);
  }

  /** Returns the settings of an hdfs-site.xml, with timeouts of seconds instead of minutes. */
  static Configuration conf(Provider provider) {
    // A copy does not parse Hadoop's files of defaults again, once this call has loaded them.
    DEFAULTS.size();
    Configuration conf = new Configuration(DEFAULTS);
    conf.set("fs.defaultFS", NAMESPACE.toString());
    conf.set("dfs.nameservices", NAMESERVICE);
    List<String> ids = new ArrayList<>();
    for (String host : HOSTS) {
      ids.add(id(host));
      conf.set("dfs.namenode.rpc-address." + NAMESERVICE + "." + id(host), host + ":8020");
      conf.set("dfs.namenode.http-address." + NAMESERVICE + "." + id(host), host + ":9870");
      conf.set("dfs.namenode.https-address." + NAMESERVICE + "." + id(host), host + ":9871");
    }
    conf.set("dfs.ha.namenodes." + NAMESERVICE, String.join(",", ids));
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

  static void start(String host) throws Exception {
    run(property("rpc.starter"), "start", host);
  }

  /** Starts a server that the others reach at another address than its own. */
  static void startAs(String host, String advertised) throws Exception {
    run(property("rpc.starter"), "start", host, "--advertise", advertised);
  }

  /** Sends SIGKILL, and waits until the server has ended. */
  static void kill(String host) throws Exception {
    run(property("rpc.starter"), "kill", host);
  }

  /** Sends SIGSTOP. */
  static void pause(String host) throws Exception {
    run(property("rpc.starter"), "pause", host);
  }

  /** Sends SIGCONT. */
  static void resume(String host) throws Exception {
    run(property("rpc.starter"), "resume", host);
  }

  static String metactl(String... arguments) throws Exception {
    List<String> command = new ArrayList<>(List.of(property("rpc.metactl")));
    command.addAll(List.of(arguments));
    return run(command.toArray(new String[0]));
  }

  /** Returns the members that metactl shows. */
  static JsonNode status() throws Exception {
    return JSON.readTree(metactl("status", "-o", "json"));
  }

  /** Changes replicated settings, which are lines of YAML. */
  static void set(String... lines) throws Exception {
    Path file = Files.createTempFile(Path.of(property("rpc.work")), "settings", ".yaml");
    Files.write(file, List.of(lines));
    metactl("settings", "--set", file.toString());
    Files.delete(file);
    long index = appliedIndexes().max().orElseThrow();
    Await.until("all servers to apply them", 20, () -> appliedIndexes().allMatch(i -> i >= index));
  }

  /** Of the servers that answer. */
  private static LongStream appliedIndexes() throws Exception {
    return status().path("members").findValues("appliedIndex").stream().mapToLong(JsonNode::asLong);
  }

  /** Runs a program, and returns its output. */
  static String run(String... command) throws Exception {
    File output = File.createTempFile("output", ".txt", new File(property("rpc.work")));
    try {
      ProcessBuilder builder = new ProcessBuilder(command);
      Process process = builder.redirectErrorStream(true).redirectOutput(output).start();
      if (!process.waitFor(200, TimeUnit.SECONDS)) {
        process.destroyForcibly();
        throw new IOException("took too long: " + String.join(" ", command));
      }
      String text = Files.readString(output.toPath(), StandardCharsets.UTF_8);
      assertEquals(String.join(" ", command) + ": " + text, 0, process.exitValue());
      return text;
    } finally {
      Files.delete(output.toPath());
    }
  }

  /** Returns a server's state, as haadmin does. Null if the server does not respond. */
  static HAServiceState state(String host) {
    NNHAServiceTarget target =
        new NNHAServiceTarget(conf(Provider.CONFIGURED), NAMESERVICE, id(host));
    Configuration conf = conf(Provider.CONFIGURED);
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
    Await.until(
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
    Await.until("the declared observer", 20, () -> state(observer()) == HAServiceState.OBSERVER);
    for (String host : HOSTS) {
      Await.until(host + " to answer", 20, () -> state(host) != null);
    }
    // On a busy machine, an election or a late answer can hide the active server for a moment.
    Await.until("one active server", 20, Servers::hasOneActive);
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
