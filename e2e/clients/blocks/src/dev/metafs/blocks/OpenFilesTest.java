package dev.metafs.blocks;

import static dev.metafs.blocks.Client.BLOCK;
import static dev.metafs.support.Conditions.eventually;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertTrue;

import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FSDataOutputStream;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Path;
import org.junit.Test;

/** Open files survive the loss of all disks without a drain. No length is a multiple of 512. */
public class OpenFilesTest extends ClusterTest {
  private static final String LOG = "/log";
  private static final String CUT = "/cut";
  private static final String SHARED = "/tree/file";

  /** What the files must contain. */
  private final Map<String, byte[]> files = new TreeMap<>();

  @Test
  public void restoreToTheCompleteTimeHasFlushedBytesAndTheirChecksums() throws Exception {
    Node failing = cluster.addEmbedded(3).get(0);
    BlockBackup backup = new BlockBackup(cluster);
    backup.historyHours = 0;
    backup.intervalSeconds = 1L;
    backup.enable();
    FSDataOutputStream log = client.create(LOG, 3);
    flush(LOG, log, BLOCK + 30_001);
    for (String path : List.of(CUT, SHARED)) {
      files.put(path, client.write(path, 3, 30_001));
    }
    CompleteTime.await(servers);

    long stamp = lastStamp();
    failing.stop();
    failing.emptyVolume();
    flush(LOG, log, 3001);
    assertTrue("the pipeline was not recovered", lastStamp() > stamp);
    failing.start();
    cluster.awaitReports();
    files.merge(SHARED, client.append(SHARED, 701), Client::concat);
    CompleteTime.await(servers);

    client.fs.allowSnapshot(new Path("/tree"));
    client.fs.createSnapshot(new Path("/tree"), "s");
    files.put("/tree/.snapshot/s/file", files.get(SHARED));
    rewriteEnds();
    flush(LOG, log, 101);
    Map<String, List<String>> checksums = checksumsOfCopies();
    CompleteTime shown = CompleteTime.await(servers);
    // The restored log must not be ahead of the restored namespace.
    log.write(new byte[100]);
    log.hflush();
    backup.loseEverything();
    client.abandonFiles();

    shown.restore(servers);
    assertContents();
    servers.metactl("restore open --takeover");
    for (String path : List.of(LOG, CUT, SHARED)) {
      eventually(() -> assertTrue(path + " is open", client.fs.recoverLease(new Path(path))));
    }
    assertClosedFiles(checksums);
    for (Node node : cluster.nodes) {
      node.start();
    }
    cluster.awaitExactReplicas();
    assertClosedFiles(checksums);
  }

  private void flush(String path, FSDataOutputStream out, int length) throws IOException {
    byte[] bytes = Client.randomBytes(System.nanoTime(), length);
    out.write(bytes);
    out.hflush();
    files.merge(path, bytes, Client::concat);
  }

  private long lastStamp() throws IOException {
    var blocks = client.fs.getClient().getLocatedBlocks(LOG, 0);
    return blocks.getLastLocatedBlock().getBlock().getGenerationStamp();
  }

  /** Leaves two files open with their former lengths, and with other bytes than the store has. */
  private void rewriteEnds() throws Exception {
    int kept = 20_001;
    for (String path : List.of(CUT, SHARED)) {
      client.fs.truncate(new Path(path), kept);
    }
    for (String path : List.of(CUT, SHARED)) {
      client.awaitClosed(path);
      byte[] former = files.put(path, Arrays.copyOf(files.get(path), kept));
      flush(path, client.fs.append(new Path(path)), former.length - kept);
    }
  }

  /** Hadoop has no checksum of an open file, so the DataNodes compute those of closed copies. */
  private Map<String, List<String>> checksumsOfCopies() throws IOException {
    Map<String, List<String>> all = new TreeMap<>();
    for (var file : files.entrySet()) {
      String copy = "/copy" + all.size();
      try (var out = client.create(copy, 1)) {
        out.write(file.getValue());
      }
      all.put(file.getKey(), checksums(copy));
    }
    return all;
  }

  /** Both kinds of checksums, of the whole file and without its last bytes. */
  private List<String> checksums(String name) throws IOException {
    List<String> all = new ArrayList<>();
    Path path = new Path(name);
    for (String mode : List.of("MD5MD5CRC", "COMPOSITE_CRC")) {
      Configuration conf = new Configuration(cluster.conf);
      conf.set("dfs.checksum.combine.mode", mode);
      try (FileSystem fs = FileSystem.newInstance(conf)) {
        all.add(fs.getFileChecksum(path).toString());
        all.add(fs.getFileChecksum(path, fs.getFileStatus(path).getLen() - 50).toString());
      }
    }
    return all;
  }

  private void assertContents() throws IOException {
    for (var file : files.entrySet()) {
      client.assertContent(file.getKey(), file.getValue());
    }
  }

  private void assertClosedFiles(Map<String, List<String>> checksums) throws IOException {
    assertContents();
    for (String path : files.keySet()) {
      assertEquals(path, checksums.get(path), checksums(path));
    }
  }
}
