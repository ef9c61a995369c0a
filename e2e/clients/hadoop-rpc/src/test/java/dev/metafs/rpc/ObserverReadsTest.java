package dev.metafs.rpc;

import static dev.metafs.rpc.Clients.Provider.OBSERVER;
import static dev.metafs.rpc.Clients.Provider.OBSERVER_WITH_ADDRESS;
import static dev.metafs.support.Conditions.until;
import static dev.metafs.support.Suite.SERVERS;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertTrue;

import dev.metafs.support.Metrics;
import dev.metafs.support.Proxy;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.permission.FsAction;
import org.apache.hadoop.hdfs.DistributedFileSystem;
import org.junit.After;
import org.junit.Before;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.Timeout;

/** Observers answer reads, the active server answers writes, and clients read their own writes. */
public class ObserverReadsTest {
  @Rule public final Timeout timeout = Timeout.seconds(90);

  private static final Path TOP = new Path("/observer-reads");
  private static final String[] READS = {
    "getFileInfo", "getListing", "getBlockLocations", "getContentSummary", "getAclStatus",
    "getXAttrs", "listXAttrs", "checkAccess", "isFileClosed"
  };
  private static final String[] WRITES = {
    "create", "complete", "mkdirs", "rename2", "rename", "delete", "setTimes", "setPermission"
  };

  @Before
  public void servers() throws Exception {
    Roles.awaitHealthy();
    try (DistributedFileSystem client = Clients.client(Clients.Provider.CONFIGURED)) {
      client.delete(TOP, true);
      client.mkdirs(TOP);
    }
  }

  @After
  public void serversAgain() throws Exception {
    Roles.awaitHealthy();
  }

  @Test
  public void readsLandOnTheObserverAndWritesOnTheActive() throws Exception {
    try (DistributedFileSystem client = Clients.client(OBSERVER)) {
      landWhereTheyShould(client);
    }
  }

  private static void landWhereTheyShould(DistributedFileSystem client) throws Exception {
    String active = Roles.active();
    client.getFileStatus(TOP);
    Metrics onActive = Metrics.of(active);
    Metrics onObserver = Metrics.of(Roles.observer());
    int rounds = 25;
    for (int i = 0; i < rounds; i++) {
      Path file = new Path(TOP, "file-" + System.nanoTime());
      client.create(file).close();
      client.setTimes(file, i, -1);
      assertEquals(i, client.getFileStatus(file).getModificationTime());
      assertTrue(client.listStatus(TOP).length > 0);
      client.getFileBlockLocations(file, 0, 1);
      client.getContentSummary(TOP);
      client.getAclStatus(file);
      client.getXAttrs(file);
      client.access(file, FsAction.READ);
      assertTrue(client.isFileClosed(file));
      client.open(file).close();
    }
    assertEquals(3 * rounds, onActive.since(active, WRITES));
    assertEquals(0, onActive.since(active, READS));
    assertEquals(9 * rounds, onObserver.since(Roles.observer(), READS));
    assertEquals(0, onObserver.since(Roles.observer(), WRITES));
  }

  @Test
  public void oneAddressForWhicheverServerIsActive() throws Exception {
    Configuration conf = Clients.conf(OBSERVER_WITH_ADDRESS);
    String address = SERVERS.address(109);
    conf.set(
        "dfs.client.failover.ipfailover.virtual-address." + Clients.NAMESERVICE,
        "hdfs://" + address + ":8020");
    try (Proxy forwarder = new Proxy(address, 8020, Roles.active());
        DistributedFileSystem client = Clients.client(conf)) {
      landWhereTheyShould(client);
      String before = Roles.active();
      SERVERS.metactl("transfer-leader --to " + Roles.standby());
      until("another active server", 10, () -> !Roles.active().equals(before));
      forwarder.retarget(Roles.active());
      landWhereTheyShould(client);
    }
  }

  @Test
  public void aFreshClientReadsAtOnce() throws Exception {
    long start = System.nanoTime();
    try (DistributedFileSystem client = Clients.client(OBSERVER)) {
      client.getFileStatus(TOP);
    }
    long millis = (System.nanoTime() - start) / 1_000_000;
    assertTrue("took " + millis + " ms", millis < 3000);
  }

  @Test
  public void everyClientReadsWhatItWrote() throws Exception {
    int clients = 6;
    List<Session> sessions = new ArrayList<>();
    List<Future<?>> running = new ArrayList<>();
    ExecutorService pool = Executors.newFixedThreadPool(clients);
    try {
      for (int i = 0; i < clients; i++) {
        Session session = new Session(new Path(TOP, "client-" + i), i);
        sessions.add(session);
        running.add(pool.submit(session));
      }
      breakThings();
      backOnTheObserver(sessions);
      until(
          "thousands of pairs",
          40,
          () -> pairs(sessions) >= 2000 || running.stream().anyMatch(Future::isDone));
      for (Session session : sessions) {
        session.stop();
      }
      for (Future<?> each : running) {
        each.get();
      }
    } finally {
      sessions.forEach(Session::stop);
      pool.shutdownNow();
    }
    long pairs = pairs(sessions);
    long longest = sessions.stream().mapToLong(Session::longestMillis).max().orElse(0);
    System.out.println(pairs + " pairs of write and read; the longest call took " + longest + " ms");
    // The pause of 2 s, and the client's timeout of 3 s.
    assertTrue("a call took " + longest + " ms", longest < 12_000);
  }

  private static long pairs(List<Session> sessions) {
    return sessions.stream().mapToLong(Session::pairs).sum();
  }

  private static void breakThings() throws Exception {
    String observer = Roles.observer();
    Thread.sleep(1000);
    SERVERS.control("pause", observer);
    Thread.sleep(2000);
    SERVERS.control("resume", observer);
    Thread.sleep(500);

    String leader = Roles.active();
    SERVERS.kill(leader);
    Roles.active();
    SERVERS.start(leader);
    Roles.awaitHealthy();

    SERVERS.kill(observer);
    Thread.sleep(1500);
    SERVERS.start(observer);
    Roles.awaitHealthy();

    // The old leader does not know yet that it is no longer the leader.
    String silent = Roles.active();
    SERVERS.control("pause", silent);
    until("another active server", 10, () -> !Roles.active().equals(silent));
    SERVERS.control("resume", silent);
    Roles.awaitHealthy();
  }

  /** Waits until every client's reads reach the observer again. */
  private static void backOnTheObserver(List<Session> sessions) throws Exception {
    Metrics before = Metrics.of(Roles.observer());
    long pairs = pairs(sessions);
    until(
        "reads on the observer",
        15,
        () -> {
          long since = pairs(sessions) - pairs;
          long there = before.since(Roles.observer(), READS);
          // Each pair reads at least once. Some calls may have started earlier.
          return since > 300 && there >= since / 2;
        });
  }
}
