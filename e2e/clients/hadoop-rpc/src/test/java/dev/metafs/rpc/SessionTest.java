package dev.metafs.rpc;

import static dev.metafs.support.Conditions.until;
import static dev.metafs.support.Suite.SERVERS;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import dev.metafs.support.Metrics;
import dev.metafs.support.Proxy;
import java.util.List;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.hdfs.DistributedFileSystem;
import org.junit.AfterClass;
import org.junit.Before;
import org.junit.BeforeClass;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.Timeout;

/**
 * Two clients that know of each other's writes, and an observer that has lost the connection to the
 * leader. The observer still answers, from its last state.
 */
public class SessionTest {
  @Rule public final Timeout timeout = Timeout.seconds(60);

  private static final Path TOP = new Path("/sessions");
  /** An observer without a vote. The other servers reach it only through forwarders. */
  private static final String LAGGING = SERVERS.address(4);
  private static final String LAGGING_TO_OTHERS = SERVERS.address(104);

  private static Proxy raft;
  private static Proxy admin;
  private static String id;

  @BeforeClass
  public static void laggingObserver() throws Exception {
    Roles.awaitHealthy();
    raft = new Proxy(LAGGING_TO_OTHERS, 8030, LAGGING);
    admin = new Proxy(LAGGING_TO_OTHERS, 8031, LAGGING);
    SERVERS.control("start", LAGGING, "--advertise", LAGGING_TO_OTHERS);
    Admin api = new Admin(LAGGING);
    until("the lagging observer", 10, api::answers);
    id = api.status().get("nodeId").asText();
    SERVERS.applySettings(String.format("observers: [\"%s\", \"%s\"]", Roles.observer(), LAGGING));
    new Admin(Roles.active()).addLearner(id, LAGGING, LAGGING_TO_OTHERS);
    until("the lagging observer to follow", 10, SessionTest::hasCaughtUp);
    try (DistributedFileSystem client = Clients.client(Clients.Provider.CONFIGURED)) {
      client.delete(TOP, true);
      client.mkdirs(TOP);
    }
  }

  @AfterClass
  public static void withoutIt() throws Exception {
    raft.close();
    admin.close();
    new Admin(Roles.active()).remove(id);
    SERVERS.applySettings(String.format("observers: [\"%s\"]", Roles.observer()));
    SERVERS.kill(LAGGING);
  }

  private static boolean hasCaughtUp() throws Exception {
    long there = applied(LAGGING);
    return there > 0 && there >= applied(Roles.active());
  }

  private static long applied(String host) throws Exception {
    JsonNode status = new Admin(host).status();
    return status.path("appliedIndex").asLong(0);
  }

  @Before
  public void inTouch() throws Exception {
    raft.release();
    until("the lagging observer to catch up", 20, SessionTest::hasCaughtUp);
  }

  /** Returns a client that knows only the lagging observer. */
  private static DistributedFileSystem reader(String period) throws Exception {
    Configuration conf = Clients.conf(Clients.Provider.OBSERVER);
    String observer = SERVERS.id(Roles.observer());
    conf.set("dfs.namenode.rpc-address." + Clients.NAMESERVICE + "." + observer, LAGGING + ":8020");
    conf.set("dfs.client.failover.observer.auto-msync-period." + Clients.NAMESERVICE, period);
    return Clients.client(conf);
  }

  private static DistributedFileSystem writer() throws Exception {
    return Clients.client(Clients.Provider.CONFIGURED);
  }

  /** Returns an unused name. */
  private static Path fresh() {
    return new Path(TOP, "file-" + System.nanoTime());
  }

  /** Makes a change that the lagging observer does not receive. */
  private static void writeUnseen(DistributedFileSystem writer, Path file) throws Exception {
    raft.hold();
    writer.create(file).close();
  }

  @Test
  public void withoutMsyncStaleIsAllowedAndAfterItNever() throws Exception {
    try (DistributedFileSystem writer = writer();
        DistributedFileSystem reader = reader("-1")) {
      for (int round = 0; round < 3; round++) {
        inTouch();
        Path file = fresh();
        assertFalse(reader.exists(file));
        writeUnseen(writer, file);
        Metrics before = Metrics.of(LAGGING);
        assertFalse("the observer was not cut off", reader.exists(file));
        assertEquals(1, before.since(LAGGING, "getFileInfo"));
        reader.msync();
        long start = System.nanoTime();
        assertTrue("stale after msync", reader.exists(file));
        // The observer gives up after 2 s. Then the client asks the active server.
        assertTrue("waited too long", System.nanoTime() - start < 5_000_000_000L);
        assertEquals(1, before.since(LAGGING, "getFileInfo"));
      }
    }
  }

  @Test
  public void ownWritesAreSeenThoughTheObserverLags() throws Exception {
    try (DistributedFileSystem client = reader("-1")) {
      Path file = fresh();
      assertFalse(client.exists(file));
      writeUnseen(client, file);
      assertTrue(client.exists(file));
    }
  }

  @Test
  public void aFreshClientSeesWhatWasWrittenBefore() throws Exception {
    try (DistributedFileSystem writer = writer()) {
      Path file = fresh();
      writeUnseen(writer, file);
      try (DistributedFileSystem reader = reader("-1")) {
        assertTrue(reader.exists(file));
      }
    }
  }

  @Test
  public void aPeriodOfZeroIsNeverStale() throws Exception {
    try (DistributedFileSystem writer = writer();
        DistributedFileSystem reader = reader("0")) {
      Path file = fresh();
      assertFalse(reader.exists(file));
      writeUnseen(writer, file);
      assertTrue(reader.exists(file));
      raft.release();
      // While the observer is connected, many times.
      for (int i = 0; i < 200; i++) {
        Path next = fresh();
        writer.mkdirs(next);
        assertTrue("round " + i, reader.exists(next));
      }
    }
  }

  @Test
  public void aPeriodBoundsHowStaleReadsAre() throws Exception {
    long period = 1500;
    try (DistributedFileSystem writer = writer();
        DistributedFileSystem reader = reader(period + "ms")) {
      Path file = fresh();
      assertFalse(reader.exists(file));
      // Right after an msync, so that the state can get stale before the next one.
      Thread.sleep(period + 50);
      assertFalse(reader.exists(file));
      writeUnseen(writer, file);
      long written = System.nanoTime();
      int stale = 0;
      long asked;
      while (true) {
        asked = (System.nanoTime() - written) / 1_000_000;
        if (reader.exists(file)) {
          break;
        }
        stale++;
        // The client checks for more than the period, in whole milliseconds.
        assertTrue("stale after " + asked + " ms", asked <= period + 1);
      }
      assertTrue("never stale: the observer was not cut off", stale > 0);
    }
  }

  @Test
  public void readsComeBackToTheObserver() throws Exception {
    try (DistributedFileSystem writer = writer();
        DistributedFileSystem reader = reader("0")) {
      Path file = fresh();
      writeUnseen(writer, file);
      assertTrue(reader.exists(file));
      raft.release();
      until("the lagging observer to catch up", 20, SessionTest::hasCaughtUp);
      Metrics before = Metrics.of(LAGGING);
      until(
          "reads on the observer",
          5,
          () -> reader.exists(file) && before.since(LAGGING, "getFileInfo") > 0);
    }
  }

  @Test
  public void aDisconnectedObserverDelaysNoClient() throws Exception {
    try (DistributedFileSystem client = reader("-1")) {
      Path file = fresh();
      assertFalse(client.exists(file));
      writeUnseen(client, file);
      // Once the observer has noticed the loss of the leader, it rejects calls without a wait.
      until(
          "a read that is not held up",
          15,
          () -> {
            long start = System.nanoTime();
            assertTrue(client.exists(file));
            return System.nanoTime() - start < 1_000_000_000L;
          });
      long start = System.nanoTime();
      for (int i = 0; i < 20; i++) {
        assertTrue(client.exists(file));
      }
      assertTrue("held up", System.nanoTime() - start < 10_000_000_000L);
    }
  }

  @Test
  public void othersAreNotHeldUp() throws Exception {
    try (DistributedFileSystem writer = writer()) {
      writeUnseen(writer, fresh());
      for (String host : List.of(Roles.active(), Roles.standby())) {
        assertTrue(applied(host) > 0);
      }
      long start = System.nanoTime();
      for (int i = 0; i < 50; i++) {
        writer.mkdirs(fresh());
      }
      assertTrue("slow", System.nanoTime() - start < 10_000_000_000L);
    }
  }
}
