package dev.metafs.blocks;

import static dev.metafs.support.Conditions.eventually;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertNull;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.hdfs.DFSInotifyEventInputStream;
import org.apache.hadoop.hdfs.inotify.Event;
import org.apache.hadoop.hdfs.inotify.EventBatch;
import org.apache.hadoop.hdfs.inotify.MissingEventsException;
import org.junit.Test;

/** Hadoop's inotify client gets each event once and in order, or an error. */
public class EventsTest extends ClusterTest {
  private static final String SMALLEST = "events: {maxBytes: 65536}\n";

  @Test
  public void eachEventComesOnceWhileLeadersAreKilled() throws Exception {
    new EventsCampaign(cluster).run(0);
  }

  @Test
  public void trimmingAndARestoreAreReportedAsMissingEvents() throws Exception {
    IOException off = assertThrows(IOException.class, client.fs::getInotifyEventStream);
    assertTrue(off.getMessage(), off.getMessage().contains("events"));
    BlockBackup backup = new BlockBackup(cluster);
    backup.enable();
    servers.changeSettings(SMALLEST);
    long start = client.fs.getClient().getNamenode().getCurrentEditLogTxid();
    DFSInotifyEventInputStream prompt = client.fs.getInotifyEventStream();

    // Together their names have three times the bytes that the servers keep.
    String parent = ("/" + "x".repeat(250)).repeat(8);
    client.fs.mkdirs(new Path(parent));
    assertEquals(8, drain(prompt).size());
    List<String> all = IntStream.range(0, 100).mapToObj(i -> parent + "/" + i).toList();
    for (String path : all) {
      client.fs.mkdirs(new Path(path));
      assertEquals(List.of(path), drain(prompt));
    }
    var server = client.fs.getClient().getNamenode();
    eventually(() -> assertTrue(server.getEditsFromTxid(start + 1).getFirstTxid() > start + 1));
    DFSInotifyEventInputStream late = client.fs.getInotifyEventStream(start);
    assertThrows(MissingEventsException.class, late::poll);
    List<String> rest = drain(late);
    assertTrue(rest.size() + " events are left", !rest.isEmpty() && rest.size() < all.size());
    assertEquals(all.subList(all.size() - rest.size(), all.size()), rest);

    // The backup has no events. A reader that was up to date cannot know what the restore undid.
    backup.awaitNamespace();
    servers.destroy();
    backup.restore();
    backup.enable();
    servers.changeSettings(SMALLEST);
    client.fs.mkdirs(new Path("/after"));
    assertThrows(MissingEventsException.class, prompt::poll);
    assertEquals(List.of("/after"), drain(prompt));
    assertNull(prompt.poll());
  }

  /** Returns the paths of the directories that were created. */
  private static List<String> drain(DFSInotifyEventInputStream stream) throws Exception {
    List<String> paths = new ArrayList<>();
    for (EventBatch batch = stream.poll(); batch != null; batch = stream.poll()) {
      for (Event event : batch.getEvents()) {
        paths.add(((Event.CreateEvent) event).getPath());
      }
    }
    return paths;
  }
}
