import java.io.File;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.TreeMap;
import java.util.zip.GZIPOutputStream;
import org.apache.hadoop.fs.ContentSummary;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.StorageType;
import org.apache.hadoop.hdfs.DFSClient;
import org.apache.hadoop.hdfs.DistributedFileSystem;
import org.apache.hadoop.hdfs.protocol.HdfsFileStatus;
import org.apache.hadoop.hdfs.protocol.LocatedBlock;
import org.apache.hadoop.hdfs.protocol.LocatedBlocks;
import org.apache.hadoop.hdfs.protocol.SnapshottableDirectoryStatus;

/** Writes a line for each path, also in snapshots: the path, and KEY=VALUE after each tab. */
final class Answers {
  private final DFSClient client;
  private final PrintStream out;

  private Answers(DFSClient client, PrintStream out) {
    this.client = client;
    this.out = out;
  }

  static void write(DistributedFileSystem fs, File file) throws IOException {
    var compressed = new GZIPOutputStream(new FileOutputStream(file));
    try (var out = new PrintStream(compressed, false, "UTF-8")) {
      Answers answers = new Answers(fs.getClient(), out);
      answers.tree("/", fs.getClient().getFileInfo("/"));
      SnapshottableDirectoryStatus[] roots = fs.getSnapshottableDirListing();
      for (int i = 0; roots != null && i < roots.length; i++) {
        answers.entries(new Path(roots[i].getFullPath(), ".snapshot").toString());
      }
    }
  }

  private void entries(String directory) throws IOException {
    var listing = client.listPaths(directory, HdfsFileStatus.EMPTY_NAME);
    if (listing.hasMore()) {
      throw new IllegalStateException(directory + " needs several pages");
    }
    for (HdfsFileStatus entry : listing.getPartialListing()) {
      String path = entry.getFullName(directory);
      tree(path, client.getFileLinkInfo(path));
    }
  }

  private void tree(String path, HdfsFileStatus status) throws IOException {
    if (status.isSymlink()) {
      return;
    }
    var xattrs = new TreeMap<String, String>();
    client.getXAttrs("/.reserved/raw" + path.replaceAll("/$", ""))
        .forEach((name, value) ->
            xattrs.put(name, value == null ? "" : HexFormat.of().formatHex(value)));
    out.printf("%s\tid=%d\towner=%s\tgroup=%s\tmode=%o\tmtime=%d\tpolicy=%d\tacl=%s\txattrs=%s",
        path, status.getFileId(), status.getOwner(), status.getGroup(),
        status.getPermission().toShort(), status.getModificationTime(), status.getStoragePolicy(),
        client.getAclStatus(path).getEntries(), xattrs);
    if (status.isDir()) {
      summary(client.getNamenode().getContentSummary(path));
      entries(path);
    } else {
      file(status, client.getNamenode().getBlockLocations(path, 0, Long.MAX_VALUE));
    }
  }

  private void summary(ContentSummary summary) {
    out.printf("\tdirectories=%d\tfiles=%d\tlength=%d\tspace=%d\tquota=%d\tspaceQuota=%d",
        summary.getDirectoryCount(), summary.getFileCount(), summary.getLength(),
        summary.getSpaceConsumed(), summary.getQuota(), summary.getSpaceQuota());
    for (StorageType type : List.of(StorageType.SSD, StorageType.DISK, StorageType.ARCHIVE)) {
      out.printf("\t%s=%d\t%sQuota=%d",
          type, summary.getTypeConsumed(type), type, summary.getTypeQuota(type));
    }
    out.println();
  }

  private void file(HdfsFileStatus status, LocatedBlocks located) {
    List<String> blocks = new ArrayList<>();
    for (LocatedBlock block : located.getLocatedBlocks()) {
      blocks.add(block.getBlock().getLocalBlock() + ":" + block.getBlockSize());
    }
    out.printf("\tatime=%d\tlength=%d\treplication=%d\tblockSize=%d\topen=%b\tblocks=%s%n",
        status.getAccessTime(), status.getLen(), status.getReplication(), status.getBlockSize(),
        located.isUnderConstruction(), blocks);
  }
}
