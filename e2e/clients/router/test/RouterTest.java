package dev.metafs.router;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.metafs.support.Proxy;
import java.io.FileReader;
import java.io.IOException;
import java.net.URI;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.Callable;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.hdfs.HdfsConfiguration;
import org.apache.hadoop.hdfs.server.federation.router.Router;
import org.apache.hadoop.hdfs.tools.federation.RouterAdmin;
import org.apache.hadoop.ipc.CallerContext;
import org.apache.hadoop.metrics2.lib.DefaultMetricsSystem;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Two Routers that are no superusers, with /data in the cluster "one" and /logs in "two". */
class RouterTest {
  private static final String KEY = "dfs.federation.router.";
  private static final List<Router> ROUTERS = new ArrayList<>();
  private static FileSystem one;
  private static FileSystem two;
  private static FileSystem federated;

  @BeforeAll
  static void startRouters() throws Exception {
    DefaultMetricsSystem.setMiniClusterMode(true);
    Configuration conf = configuration();
    one = FileSystem.newInstance(URI.create("hdfs://one"), conf, "hdfs");
    two = FileSystem.newInstance(URI.create("hdfs://two"), conf, "hdfs");
    give(one, "/router-state", "router");
    give(one, "/data", "joe");
    give(two, "/logs", "joe");
    for (int i = 0; i < 2; i++) {
      Router router = new Router();
      router.init(new Configuration(conf));
      router.start();
      ROUTERS.add(router);
      await(() -> router.getStateStore().isDriverReady());
    }
    conf.setSocketAddr(KEY + "admin-address", ROUTERS.get(0).getAdminServerAddress());
    assertEquals(0, new RouterAdmin(conf).run("-add /logs two /logs".split(" ")));
    for (Router router : ROUTERS) {
      await(() -> router.getSubclusterResolver().getMountPoints("/").contains("logs"));
      await(() -> router.getMetrics().getNumNamenodes() == 6);
    }
    federated = client(ROUTERS.get(0).getRpcServerAddress().getPort());
  }

  private static Configuration configuration() throws IOException {
    Configuration conf = new HdfsConfiguration();
    conf.addResource(new Path("two/hdfs-site.xml"));
    conf.addResource(new Path("hdfs-site.xml"));
    conf.set("dfs.nameservices", "one,two");
    List<String> servers = new ArrayList<>();
    for (String name : List.of("one", "two")) {
      conf.getStringCollection("dfs.ha.namenodes." + name)
          .forEach(id -> servers.add(name + "." + id));
    }
    Properties documented = new Properties();
    try (FileReader file = new FileReader("router.properties")) {
      documented.load(file);
    }
    for (String key : documented.stringPropertyNames()) {
      conf.set(key, documented.getProperty(key).replace("SERVERS", String.join(",", servers)));
    }
    for (String port : List.of("rpc", "admin")) {
      conf.set(KEY + port + "-address", "127.0.0.1:0");
      conf.set(KEY + port + "-bind-host", "127.0.0.1");
    }
    conf.setBoolean(KEY + "http.enable", false);
    conf.setBoolean(KEY + "safemode.enable", false);
    conf.set(KEY + "cache.ttl", "1s");
    return conf;
  }

  private static void give(FileSystem fs, String directory, String user) throws IOException {
    fs.mkdirs(new Path(directory));
    fs.setOwner(new Path(directory), user, null);
  }

  private static void await(Callable<Boolean> condition) throws Exception {
    long deadline = System.nanoTime() + 90_000_000_000L;
    while (true) {
      try {
        assertTrue(condition.call());
        return;
      } catch (Exception | AssertionError e) {
        if (System.nanoTime() > deadline) {
          throw e;
        }
      }
      Thread.sleep(100);
    }
  }

  /** A client that starts at this port, and fails over to the second Router. */
  private static FileSystem client(int port) throws Exception {
    Configuration conf = new HdfsConfiguration();
    conf.set("dfs.nameservices", "all");
    conf.set("dfs.ha.namenodes.all", "first,second");
    conf.set("dfs.namenode.rpc-address.all.first", "127.0.0.1:" + port);
    conf.setSocketAddr("dfs.namenode.rpc-address.all.second", ROUTERS.get(1).getRpcServerAddress());
    String provider = "dfs.client.failover.proxy.provider.";
    conf.set(provider + "all", one.getConf().get(provider + "one"));
    conf.setBoolean("dfs.client.failover.random.order", false);
    conf.setInt("dfs.replication", 1);
    return FileSystem.newInstance(URI.create("hdfs://all"), conf, "joe");
  }

  @ParameterizedTest
  @CsvSource({
    "/data,create", "/data,append", "/data,rename", "/data,delete",
    "/logs,create", "/logs,append", "/logs,rename", "/logs,delete"
  })
  void aCallWhoseAnswerIsLostSucceedsAtTheOtherRouter(String mount, String method)
      throws Exception {
    Path file = new Path(mount, method);
    federated.create(file).close();
    try (Proxy link = new Proxy(ROUTERS.get(0).getRpcServerAddress());
        FileSystem fs = client(link.port())) {
      link.closeAtAnswerTo(method);
      switch (method) {
        case "create" -> fs.create(file.suffix(".new"), false).close();
        case "append" -> fs.append(file).close();
        case "rename" -> assertTrue(fs.rename(file, file.suffix(".new")));
        default -> assertTrue(fs.delete(file, false));
      }
      assertTrue(link.isClosed());
    }
  }

  @Test
  void eachMountIsInItsCluster() throws Exception {
    Path job = new Path("/logs/job");
    CallerContext.setCurrent(new CallerContext.Builder("job-17").build());
    federated.mkdirs(job);
    assertEquals("joe", two.getFileStatus(job).getOwner());
    assertFalse(one.exists(job));
    var error = assertThrows(IOException.class, () -> federated.rename(job, new Path("/data/job")));
    assertTrue(error.getMessage().contains("is not allowed"), error.getMessage());
  }

  @Test
  void filesOnDataNodesAndInlineFilesAreRead() throws Exception {
    FileSystem web = FileSystem.newInstance(URI.create("webhdfs://two"), two.getConf(), "joe");
    for (FileSystem writer : List.of(federated, web)) {
      Path file = new Path(writer == web ? "/logs/inline" : "/data/blocks");
      byte[] content = {1, 2, 3};
      try (var out = writer.create(file)) {
        out.write(content);
      }
      try (var in = federated.open(file)) {
        assertArrayEquals(content, in.readAllBytes());
      }
    }
  }

  @Test
  void theRouterShowsCapacityFilesAndDataNodes() throws Exception {
    var metrics = ROUTERS.get(0).getMetrics();
    await(() -> metrics.getNumLiveNodes() == 1);
    await(() -> metrics.getTotalCapacity() > 0 && metrics.getNumFiles() > 0);
  }
}
