package dev.metafs.blocks;

import static dev.metafs.support.Conditions.eventually;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertTrue;

import dev.metafs.support.Conditions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicIntegerArray;
import org.apache.hadoop.fs.Options.Rename;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.hdfs.inotify.Event;
import org.apache.hadoop.hdfs.inotify.EventBatch;

/** Hadoop's inotify client must get each event once and in order, while leaders are killed. */
final class EventsCampaign {
  private static final int WRITERS = 3;
  /** The events of one cycle of a writer, with its directory in place of %s. */
  private static final List<String> CYCLE =
      List.of("CREATE %s", "CREATE %s/a", "CLOSE %s/a", "RENAME %s/a %<s/b", "UNLINK %s");

  private static final int EVENTS_BETWEEN_KILLS = 150;
  private static final int BATCHES_BETWEEN_RESUMES = 37;
  private static final int PAUSE_MS = 20;

  private final Cluster cluster;
  /** For each writer, the events that it has caused, and those that the reader has got. */
  private final AtomicIntegerArray caused = new AtomicIntegerArray(WRITERS);

  private final int[] received = new int[WRITERS];
  private final AtomicInteger total = new AtomicInteger();
  private volatile boolean isWriting = true;
  private volatile boolean isReading = true;

  EventsCampaign(Cluster cluster) {
    this.cluster = cluster;
  }

  public static void main(String[] arguments) {
    Campaign campaign = new Campaign(arguments, Map.of("--minutes", "10"));
    campaign.run(
        ClusterTest.QUICK,
        Duration.ofMinutes(10),
        cluster -> new EventsCampaign(cluster).run(campaign.seconds()));
  }

  /** Kills at least two leaders. */
  String run(long seconds) throws Exception {
    cluster.servers.changeSettings("events: {maxBytes: 67108864}");
    long first = cluster.client.fs.getClient().getNamenode().getCurrentEditLogTxid();
    List<Future<?>> tasks = new ArrayList<>(List.of(Campaign.inBackground(() -> read(first))));
    int kills = 0;
    try {
      for (int i = 0; i < WRITERS; i++) {
        int writer = i;
        tasks.add(Campaign.inBackground(() -> write(writer)));
      }
      for (long start = System.nanoTime(); ; kills++) {
        int goal = total.get() + EVENTS_BETWEEN_KILLS;
        eventually(() -> assertTrue("no events arrive", total.get() >= goal || hasEnded(tasks)));
        if (hasEnded(tasks) || (kills >= 2 && Conditions.secondsSince(start) >= seconds)) {
          break;
        }
        cluster.servers.failOver();
      }
      isWriting = false;
      for (Future<?> writer : tasks.subList(1, tasks.size())) {
        writer.get();
      }
    } finally {
      isWriting = false;
      isReading = false;
    }
    tasks.get(0).get();
    for (int writer = 0; writer < WRITERS; writer++) {
      assertEquals("events of writer " + writer, caused.get(writer), received[writer]);
    }
    return total + " events came once and in order, with " + kills + " killed leaders";
  }

  private static boolean hasEnded(List<Future<?>> tasks) {
    return tasks.stream().anyMatch(Future::isDone);
  }

  /** Makes only calls that give no second event when the client repeats them after a failover. */
  private Void write(int writer) throws Exception {
    try (var fs = new Client(cluster.conf).fs) {
      for (int cycle = 0; isWriting; cycle++) {
        Path directory = new Path(directory(writer, cycle));
        fs.mkdirs(directory);
        fs.create(new Path(directory, "a"), false).close();
        fs.rename(new Path(directory, "a"), new Path(directory, "b"), Rename.NONE);
        assertTrue(fs.delete(directory, true));
        caused.addAndGet(writer, CYCLE.size());
        Thread.sleep(PAUSE_MS);
      }
    }
    return null;
  }

  private static String directory(int writer, int cycle) {
    return "/" + writer + "-" + cycle;
  }

  /** Now and then opens a new stream at the last txid, as a program does after its restart. */
  private Void read(long first) throws Exception {
    try (var fs = new Client(cluster.conf).fs) {
      long last = first;
      var stream = fs.getInotifyEventStream(last);
      for (int batches = 1; ; batches++) {
        boolean isLastRound = !isReading;
        EventBatch batch = stream.poll();
        if (batch == null && isLastRound) {
          return null;
        } else if (batch == null) {
          Thread.sleep(PAUSE_MS);
          continue;
        }
        assertTrue(batch.getTxid() + " follows " + last, batch.getTxid() > last);
        last = batch.getTxid();
        for (Event event : batch.getEvents()) {
          check(describe(event));
        }
        if (batches % BATCHES_BETWEEN_RESUMES == 0) {
          stream = fs.getInotifyEventStream(last);
        }
      }
    }
  }

  private void check(String event) {
    int writer = Integer.parseInt(event.split("[/-]")[1]);
    int number = received[writer]++;
    String directory = directory(writer, number / CYCLE.size());
    assertEquals(CYCLE.get(number % CYCLE.size()).formatted(directory), event);
    total.incrementAndGet();
  }

  static String describe(Event event) {
    String paths =
        switch (event.getEventType()) {
          case CREATE -> ((Event.CreateEvent) event).getPath();
          case CLOSE -> ((Event.CloseEvent) event).getPath();
          case UNLINK -> ((Event.UnlinkEvent) event).getPath();
          case RENAME -> {
            var rename = (Event.RenameEvent) event;
            yield rename.getSrcPath() + " " + rename.getDstPath();
          }
          default -> throw new AssertionError("no writer has caused " + event);
        };
    return event.getEventType() + " " + paths;
  }
}
