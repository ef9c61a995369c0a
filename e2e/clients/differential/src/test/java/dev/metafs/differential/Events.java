package dev.metafs.differential;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import org.apache.hadoop.hdfs.inotify.Event;
import org.apache.hadoop.hdfs.inotify.EventBatch;
import org.apache.hadoop.hdfs.inotify.EventBatchList;
import org.apache.hadoop.hdfs.protocol.ClientProtocol;
import org.apache.hadoop.test.LambdaTestUtils;

/** Reads the inotify events of a cluster, and checks what Hadoop's client assumes about txids. */
final class Events {
  private final ClientProtocol server;
  private long last;

  /** Starts after all that has happened. */
  Events(ClientProtocol server) throws IOException {
    this.server = server;
    last = server.getCurrentEditLogTxid();
  }

  /** Returns the events since the last call. Each cluster has its own txids and batches. */
  List<Event> next() throws Exception {
    long end = server.getCurrentEditLogTxid();
    List<Event> events = new ArrayList<>();
    // A NameNode serves an edit only when it is synced.
    LambdaTestUtils.await(120_000, 1, () -> last >= end || read(events) >= end);
    return events;
  }

  /** Returns the txid up to which no event is left. */
  private long read(List<Event> events) throws Exception {
    EventBatchList answer = server.getEditsFromTxid(last + 1);
    if (answer.getLastTxid() == -1) {
      return answer.getSyncTxid();
    }
    assertEquals(last + 1, answer.getFirstTxid(), "firstTxid");
    for (EventBatch batch : answer.getBatches()) {
      assertTrue(last < batch.getTxid(), "the txids of batches must rise");
      last = batch.getTxid();
      events.addAll(List.of(batch.getEvents()));
    }
    assertTrue(last <= answer.getLastTxid(), "a batch lies after lastTxid");
    last = answer.getLastTxid();
    return last;
  }
}
