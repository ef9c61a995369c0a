package dev.metafs.differential;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.URI;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.hdfs.DistributedFileSystem;
import org.apache.hadoop.hdfs.client.impl.SnapshotDiffReportGenerator;
import org.apache.hadoop.hdfs.protocol.SnapshotDiffReport;
import org.apache.hadoop.hdfs.protocol.SnapshotDiffReportListing;
import org.apache.hadoop.hdfs.web.JsonUtilClient;
import org.apache.hadoop.hdfs.web.WebHdfsFileSystem;

/** Reads all forms of a snapshot diff as Hadoop's client does. */
final class Diffs {
  private Diffs() {}

  /** Returns the report if the result is a diff, and otherwise the result. */
  static Object asReport(Object result) {
    if (result instanceof SnapshotDiffReportListing page) {
      return report(page);
    }
    if (result instanceof Map<?, ?> response && response.get("body") instanceof Map<?, ?> json) {
      if (json.containsKey("SnapshotDiffReportListing")) {
        return report(JsonUtilClient.toSnapshotDiffReportListing(json));
      }
      if (json.containsKey("SnapshotDiffReport")) {
        return JsonUtilClient.toSnapshotDiffReport(json);
      }
    }
    return result;
  }

  /** Makes more changes than fit on a page. Returns the diff from RPC, and that from WebHDFS. */
  static List<Set<String>> ofSeveralPages(Side side) throws Exception {
    side.clear();
    DistributedFileSystem fs = side.client("hdfs");
    Path root = new Path("/t");
    for (int i = 0; i < 60; i++) {
      fs.mkdirs(new Path(root, "old/" + i));
    }
    fs.allowSnapshot(root);
    fs.createSnapshot(root, "a");
    for (int i = 0; i < 60; i++) {
      Path directory = new Path(root, "old/" + i);
      for (int j = 0; j < 25; j++) {
        fs.mkdirs(new Path(directory, "ä" + j));
      }
      if (i % 3 == 0) {
        fs.delete(directory, true);
      } else if (i % 3 == 1) {
        fs.rename(directory, new Path(root, "moved" + i));
      }
    }
    fs.createSnapshot(root, "b");
    URI uri = URI.create("webhdfs://" + fs.getUri().getAuthority());
    try (var web = (WebHdfsFileSystem) FileSystem.newInstance(uri, side.conf, "hdfs")) {
      return List.of(
          entries(fs.getSnapshotDiffReport(root, "a", "b")),
          entries(web.getSnapshotDiffReport(root, "a", "b")));
    }
  }

  private static Set<String> entries(SnapshotDiffReport report) {
    Set<String> entries = new TreeSet<>();
    report.getDiffList().forEach(one -> assertTrue(entries.add(one.toString()), one + " twice"));
    return entries;
  }

  /** A page has inode ids, and entries that clients drop. So only its meaning can be compared. */
  private static SnapshotDiffReport report(SnapshotDiffReportListing page) {
    if (page.getLastIndex() != -1 || page.getLastPath().length > 0) {
      throw new AssertionError("a small diff has more than one page");
    }
    var generator =
        new SnapshotDiffReportGenerator(
            "",
            "",
            "",
            page.getIsFromEarlier(),
            // The generator sorts it, which the list from RPC does not support.
            new ArrayList<>(page.getModifyList()),
            page.getCreateList(),
            page.getDeleteList());
    return generator.generateReport();
  }
}
