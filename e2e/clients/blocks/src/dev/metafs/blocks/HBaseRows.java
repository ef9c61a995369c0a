package dev.metafs.blocks;

import static org.junit.Assert.assertArrayEquals;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertNotNull;

import java.io.File;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.NavigableMap;
import java.util.Random;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.Future;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.hbase.TableName;
import org.apache.hadoop.hbase.client.ColumnFamilyDescriptorBuilder;
import org.apache.hadoop.hbase.client.Connection;
import org.apache.hadoop.hbase.client.Put;
import org.apache.hadoop.hbase.client.Scan;
import org.apache.hadoop.hbase.client.Table;
import org.apache.hadoop.hbase.client.TableDescriptorBuilder;
import org.apache.hadoop.hbase.util.Bytes;

/** Writes numbered rows to a standalone HBase, and checks that none is lost. */
public final class HBaseRows {
  /** What HBase's start script opens for Java 17. */
  private static final List<String> JAVA_OPTIONS =
      Stream.of("java.nio", "sun.nio.ch", "java.lang", "java.lang.reflect", "jdk.internal.misc")
          .map(name -> "--add-opens=java.base/" + name + "=ALL-UNNAMED")
          .toList();

  static final TableName TABLE = TableName.valueOf("rows");
  private static final byte[] COLUMN = Bytes.toBytes("c");
  private static final int BATCH = 20;
  private static final int ROWS_BETWEEN_FAULTS = 2000;

  /** The rows below this number are acknowledged. */
  private volatile long acknowledged;

  /** The values of {@link #acknowledged} by their times, in ms since the epoch. */
  private final NavigableMap<Long, Long> history = new ConcurrentSkipListMap<>();

  /** The last time of {@link #history} that {@link #takePauseMillis} has seen. */
  private long measuredUntil;

  private volatile boolean isOver;

  /**
   * Makes a command for Java fit to run HBase. Its log writer works only with the version of
   * Hadoop's client that HBase brings, and that needs an older Java.
   */
  public static void adaptToServer(ProcessBuilder command) {
    String confs =
        Stream.of(System.getProperty("java.class.path").split(":"))
            .filter(entry -> new File(entry).isDirectory())
            .collect(Collectors.joining(":", ".:", ":"));
    command.command().set(0, System.getenv("HBASE_JAVA"));
    command.command().addAll(1, JAVA_OPTIONS);
    command.environment().put("CLASSPATH", confs + System.getenv("HBASE_JARS") + "/*");
  }

  /** Returns the contents of hbase-site.xml. */
  public static Configuration site(String root, File localDirectory) {
    Configuration site = new Configuration(false);
    site.set("hbase.rootdir", root);
    site.set("hbase.tmp.dir", localDirectory.getPath());
    for (String role : List.of("master", "regionserver")) {
      site.set("hbase." + role + ".info.port", "-1");
      site.set("hbase." + role + ".ipc.address", "127.0.0.1");
    }
    site.set("hbase.master.hostname", "localhost");
    site.set("hbase.unsafe.regionserver.hostname", "localhost");
    // The next master waits until the session of the killed one has expired.
    site.set("zookeeper.session.timeout", "20000");
    // Small enough for flushes and compactions in a short run.
    site.setInt("hbase.hregion.memstore.flush.size", 3 << 20);
    site.set("hbase.client.retries.number", "100");
    return site;
  }

  public void createTable(Connection connection) throws IOException {
    var table = TableDescriptorBuilder.newBuilder(TABLE);
    table.setColumnFamily(ColumnFamilyDescriptorBuilder.of(COLUMN));
    connection.getAdmin().createTable(table.build());
  }

  /** Writes rows until {@link #endLoad}. HBase's client retries while HBase is down. */
  public Void load(Connection connection) throws Exception {
    return load(connection, 20);
  }

  /** Rests so long after each batch of rows. */
  public Void load(Connection connection, int restMillis) throws Exception {
    Table table = connection.getTable(TABLE);
    history.putIfAbsent(0L, acknowledged);
    while (!isOver) {
      List<Put> puts = new ArrayList<>();
      for (long row = acknowledged; row < acknowledged + BATCH; row++) {
        puts.add(new Put(Bytes.toBytes(row)).addColumn(COLUMN, COLUMN, value(row)));
      }
      table.put(puts);
      acknowledged += BATCH;
      history.put(System.currentTimeMillis(), acknowledged);
      Thread.sleep(restMillis);
    }
    return null;
  }

  public void endLoad() {
    isOver = true;
  }

  long acknowledged() {
    return acknowledged;
  }

  /** Returns the rows that {@link #load} had got acknowledged before this time, for a new load. */
  HBaseRows before(long timeMs) {
    HBaseRows earlier = new HBaseRows();
    earlier.acknowledged = history.lowerEntry(timeMs).getValue();
    return earlier;
  }

  /** Waits for further rows of a running {@link #load}. */
  public void awaitMore(Future<?> load) throws Exception {
    awaitMore(load, ROWS_BETWEEN_FAULTS);
  }

  /** Waits for two more batches, and returns the longest time between two since the last call. */
  public long takePauseMillis(Future<?> load) throws Exception {
    awaitMore(load, 2 * BATCH);
    long longest = 0;
    for (long time : history.tailMap(measuredUntil, false).keySet()) {
      if (measuredUntil > 0) {
        longest = Math.max(longest, time - measuredUntil);
      }
      measuredUntil = time;
    }
    return longest;
  }

  private void awaitMore(Future<?> load, int rows) throws Exception {
    long goal = acknowledged + rows;
    while (acknowledged < goal) {
      if (load.isDone()) {
        load.get();
      }
      Thread.sleep(100);
    }
  }

  /** Reads all acknowledged rows, and returns their number. */
  public long verify(Connection connection) throws IOException {
    long rows = acknowledged;
    try (var scanner = connection.getTable(TABLE).getScanner(new Scan())) {
      for (long row = 0; row < rows; row++) {
        var found = scanner.next();
        assertNotNull("row " + row + " is lost", found);
        assertEquals("the next row", row, Bytes.toLong(found.getRow()));
        assertArrayEquals("row " + row, value(row), found.value());
      }
    }
    return rows;
  }

  private static byte[] value(long row) {
    byte[] value = new byte[1000];
    new Random(row).nextBytes(value);
    return value;
  }
}
