package dev.metafs.suite;

import java.io.File;
import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.LongSummaryStatistics;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.Stream;
import org.apache.commons.lang3.reflect.FieldUtils;
import org.apache.commons.lang3.reflect.MethodUtils;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.FileUtil;
import org.apache.hadoop.hdfs.DFSClientFaultInjector;
import org.apache.hadoop.hdfs.MiniDFSCluster;
import org.apache.hadoop.hdfs.protocol.DatanodeInfo;
import org.apache.hadoop.hdfs.protocol.HdfsConstants.DatanodeReportType;
import org.apache.hadoop.hdfs.server.datanode.DataNode;
import org.apache.hadoop.hdfs.server.datanode.DataNodeFaultInjector;
import org.apache.hadoop.hdfs.server.datanode.DataNodeTestUtils;
import org.apache.hadoop.net.StaticMapping;
import org.apache.hadoop.security.Groups;
import org.apache.hadoop.security.UserGroupInformation;
import org.apache.hadoop.util.ExitUtil;

/** Tells the servers what a NameNode would learn from the memory that it shares with a test. */
public final class Hooks {
  static final Map<String, List<String>> GROUPS = new ConcurrentHashMap<>();
  /** The name of the test that runs. */
  static volatile String method = "";

  private static final int SETTLING_MS = 11_000;
  private static final int HOLD_MS = 3000;
  /** A server derives the time of a contact from its age, so two answers can differ a little. */
  private static final int JITTER_MS = 100;
  private static final List<MiniDFSCluster> CLUSTERS = new CopyOnWriteArrayList<>();
  /** The users that a class has made in its static initializer, which runs once in a JVM. */
  private static final Map<Class<?>, Map<String, String[]>> STATIC_USERS = new HashMap<>();
  private static final Properties PROPERTIES = (Properties) System.getProperties().clone();
  /** What classes.txt says about the class that runs. */
  private static volatile List<String> marks = List.of();
  private static volatile long repairsFrom;

  private Hooks() {}

  public static void user(String name, String[] groups) throws Exception {
    users(Map.of(name, groups));
  }

  public static synchronized void users(Map<String, String[]> users) throws Exception {
    var before = Map.copyOf(GROUPS);
    if (users != null) {
      users.forEach((name, groups) ->
          GROUPS.put(name, Stream.of(groups).filter(group -> !group.isEmpty()).toList()));
      StackWalker.getInstance(StackWalker.Option.RETAIN_CLASS_REFERENCE).forEach(frame -> {
        if (frame.getMethodName().equals("<clinit>")) {
          STATIC_USERS.computeIfAbsent(frame.getDeclaringClass(), type -> new HashMap<>())
              .putAll(users);
        }
      });
    }
    if (!before.equals(GROUPS)) {
      for (Nameservice service : Nameservice.running()) {
        service.set(Map.of("groups", GROUPS));
      }
    }
  }

  public static void rack(String host, String rack) throws Exception {
    for (Nameservice service : Nameservice.running()) {
      service.metactl("datanodes", "rack", rack, host);
    }
  }

  public static void refreshedProxyUsers() throws Exception {
    for (Nameservice service : Nameservice.running()) {
      service.set(Map.of("proxyUsers", Settings.proxyUsers(new Configuration())));
    }
  }

  /**
   * The DataNodes of a JVM share their connection to a server. If they retried a dead one under its
   * lock, one of them could wait for minutes to stop. They call again each second anyway.
   */
  public static Configuration forHeartbeats(Configuration conf) {
    Configuration copy = new Configuration(conf);
    if (marks.contains("leaks") || Nameservice.running().stream().anyMatch(Nameservice::isHa)) {
      copy.setInt("ipc.client.connect.max.retries", 0);
    }
    return copy;
  }

  public static void started(MiniDFSCluster cluster) throws Exception {
    CLUSTERS.removeIf(former -> former.getDataNodes().isEmpty());
    CLUSTERS.add(cluster);
    endLeakedThreads();
    if (marks.contains("settled") && !cluster.getDataNodes().isEmpty() || isMarked("settled")) {
      Thread.sleep(SETTLING_MS);
    }
    if (isMarked("aligned")) {
      List<Server> servers = Nameservice.running().get(0).live();
      for (DataNode node : cluster.getDataNodes()) {
        servers.get(0).await("reports to all servers in the same second", () -> {
          DataNodeTestUtils.triggerBlockReport(node);
          return haveHeardInOneSecond(servers, node);
        });
      }
    }
  }

  /**
   * A stopped DataNode sometimes leaves its thread for commands behind. That keeps the DataNode in
   * the heap, which a class with a hundred clusters would fill.
   */
  private static void endLeakedThreads() throws ReflectiveOperationException {
    for (Thread thread : Thread.getAllStackTraces().keySet()) {
      if (thread.getName().equals("Command processor")) {
        Object actor = FieldUtils.readField(thread, "actor", true);
        if (!(boolean) MethodUtils.invokeMethod(actor, true, "shouldRun")) {
          thread.interrupt();
        }
      }
    }
  }

  public static void active(MiniDFSCluster cluster) throws Exception {
    if (isMarked("listed")) {
      Server server = Nameservice.running().get(0).live().get(0);
      for (DataNode node : cluster.getDataNodes()) {
        server.await("has a full report", () -> hasReportedSinceStart(server, node));
      }
    }
    // A triggered heartbeat also moves the later ones, here behind those of the newest DataNode.
    if (isMarked("ordered")) {
      List<DataNode> nodes = cluster.getDataNodes();
      for (int at = nodes.size() - 1; at >= 0; at--) {
        DataNodeTestUtils.triggerHeartbeat(nodes.get(at));
      }
    }
  }

  private static boolean hasReportedSinceStart(Server server, DataNode node) throws IOException {
    long started = node.getDNStartedTimeInMillis() - JITTER_MS;
    return Stream.of(server.client().getDatanodeReport(DatanodeReportType.LIVE))
        .filter(info -> info.getDatanodeUuid().equals(node.getDatanodeUuid()))
        .anyMatch(info -> info.getLastBlockReportTime() >= started);
  }

  private static boolean haveHeardInOneSecond(List<Server> servers, DataNode node)
      throws IOException {
    var times = new LongSummaryStatistics();
    for (Server server : servers) {
      for (DatanodeInfo info : server.client().getDatanodeReport(DatanodeReportType.LIVE)) {
        if (info.getDatanodeUuid().equals(node.getDatanodeUuid())) {
          times.accept(info.getLastUpdate());
          times.accept(info.getLastBlockReportTime());
        }
      }
    }
    return (times.getMin() - JITTER_MS) / 1000 == (times.getMax() + JITTER_MS) / 1000;
  }

  /** A DataNode sends the reports that it has queued between two heartbeats. */
  public static void closedFile() throws IOException {
    if (isMarked("reported")) {
      for (MiniDFSCluster cluster : CLUSTERS) {
        cluster.triggerHeartbeats();
        cluster.triggerHeartbeats();
      }
    }
  }

  /** Tests count the blocks that several deaths have left, and each death takes seconds here. */
  static void holdRepairs() {
    repairsFrom = System.currentTimeMillis() + HOLD_MS;
  }

  public static void beforeRepair() throws InterruptedException {
    while (System.currentTimeMillis() < repairsFrom) {
      Thread.sleep(100);
    }
  }

  public static boolean isMarked(String name) {
    return marks.stream().anyMatch((name + "=" + method)::matches);
  }

  static synchronized void prepare(Plan.TestClass test) throws ClassNotFoundException {
    marks = test.marks();
    Class<?> type = ClassLoader.getSystemClassLoader().loadClass(Patch.HADOOP + test.path());
    for (; type != null; type = type.getSuperclass()) {
      STATIC_USERS.getOrDefault(type, Map.of()).forEach(UserGroupInformation::createUserForTesting);
    }
  }

  /** Removes what a class has left in the JVM. */
  static void reset() {
    Thread.interrupted();
    DFSClientFaultInjector.set(new DFSClientFaultInjector());
    DataNodeFaultInjector.set(new DataNodeFaultInjector());
    CLUSTERS.forEach(MiniDFSCluster::shutdownDataNodes);
    CLUSTERS.clear();
    Nameservice.removeAll();
    Zones.stopKms();
    // Clients with open files would keep trying to renew their leases.
    Thread.getAllStackTraces().keySet().stream()
        .filter(thread -> thread.getName().startsWith("LeaseRenewer"))
        .forEach(Thread::interrupt);
    GROUPS.clear();
    UserGroupInformation.reset();
    UserGroupInformation.setShouldRenewImmediatelyForTests(false);
    Groups.reset();
    FileSystem.clearStatistics();
    StaticMapping.resetMap();
    ExitUtil.resetFirstExitException();
    System.setProperties((Properties) PROPERTIES.clone());
    FileUtil.fullyDeleteContents(new File(System.getProperty("test.build.data")));
  }
}
