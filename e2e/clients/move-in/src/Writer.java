import java.net.URI;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import org.apache.hadoop.fs.CreateFlag;
import org.apache.hadoop.fs.FSDataOutputStream;
import org.apache.hadoop.fs.FileStatus;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.SafeModeAction;
import org.apache.hadoop.fs.StorageType;
import org.apache.hadoop.fs.permission.AclEntry;
import org.apache.hadoop.fs.permission.FsPermission;
import org.apache.hadoop.hdfs.DistributedFileSystem;
import org.apache.hadoop.hdfs.HdfsConfiguration;
import org.apache.hadoop.hdfs.protocol.HdfsFileStatus;

/**
 * The superuser's clients, which exit at their first failed call.
 *
 * <p>"prepare" writes some trees and saves an image. "write MILLIS" runs two writers that rest so
 * long after each round, and answers requests.
 */
public final class Writer {
  private static final Path DOOMED = new Path("/doomed");

  private final DistributedFileSystem fs = connect();
  private final List<Rounds> writers = new ArrayList<>();
  private final List<Stripes> stripes = new ArrayList<>();
  /** The description of each file and directory, by the tree that has it. */
  private final Map<Path, Map<Path, String>> remembered = new TreeMap<>();
  /** The SHA-256 of what was flushed to each. */
  private final Map<Path, String> abandoned = new TreeMap<>();
  /** What each will write at the next comparison. */
  private final Map<FSDataOutputStream, byte[]> idleAppends = new HashMap<>();

  private Writer() throws Exception {}

  public static void main(String[] arguments) throws Exception {
    Requests.exitOnFailure();
    if (arguments[0].equals("prepare")) {
      new Writer().prepare();
    } else {
      new Writer().write(Integer.parseInt(arguments[1]));
    }
  }

  private static DistributedFileSystem connect() throws Exception {
    return (DistributedFileSystem) FileSystem.newInstance(new HdfsConfiguration());
  }

  private void prepare() throws Exception {
    tree(new Path("/image"));
    Contents.put(fs, DOOMED, 3 * Contents.BLOCK);
    Path versions = new Path("/versions");
    Contents.put(fs, new Path(versions, "deleted"), 100);
    fs.allowSnapshot(versions);
    fs.createSnapshot(versions, "first");
    fs.delete(new Path(versions, "deleted"), false);
    fs.mkdirs(new Path("/jobs"));
    fs.setPermission(new Path("/jobs"), new FsPermission((short) 01777));
    fs.setSafeMode(SafeModeAction.ENTER);
    fs.saveNamespace();
    fs.setSafeMode(SafeModeAction.LEAVE);
  }

  private void write(int restMillis) throws Exception {
    for (String directory : List.of("/first", "/second")) {
      writers.add(new Rounds(connect(), new Path(directory), restMillis));
    }
    Requests.serve("writer", this::answer);
  }

  private Object answer(String[] words) throws Exception {
    Path path = words.length > 1 ? new Path(words[1]) : null;
    switch (words[0]) {
      case "continue" -> Rounds.awaitMore(writers);
      case "hurry" -> {
        writers.forEach(writer -> writer.hurries = true);
        Rounds.awaitMore(writers);
      }
      case "relax" -> writers.forEach(writer -> writer.hurries = false);
      case "add" -> {
        tree(path);
        abandon(path.suffix("-abandoned"));
        remember(path);
      }
      case "add-striped" -> addStriped(path);
      case "write-striped" -> {
        Stripes.createDirectory(fs, path);
        Stripes writer = new Stripes(connect(), path);
        stripes.add(writer);
        writer.start();
      }
      case "remember" -> remember(path);
      case "forget" -> remembered.remove(path);
      case "delete" -> delete();
      case "close" -> {
        for (Rounds writer : writers) {
          writer.finish();
        }
        for (Stripes writer : stripes) {
          writer.finish();
        }
      }
      case "web" -> compareOverHttp(path.toUri());
      case "compare" -> {
        return compare();
      }
      case "pause" -> {
        double seconds = writers.stream().mapToDouble(Rounds::takePause).max().orElseThrow();
        return String.format(Locale.ROOT, "%.1f", seconds);
      }
      default -> throw new IllegalArgumentException(words[0]);
    }
    return "done";
  }

  private void remember(Path root) throws Exception {
    remembered.put(root, describe(root));
  }

  /** Adds a tree of striped files, and leaves others open: in a group, and between groups. */
  private void addStriped(Path root) throws Exception {
    Stripes.createDirectory(fs, root);
    for (int length : new int[] {0, 1, 5000, Stripes.GROUP, 2 * Stripes.GROUP + 7}) {
      Contents.put(fs, new Path(root, "file-" + length), length);
    }
    // A client cannot flush a group, but it sends each packet that is full.
    HdfsConfiguration conf = new HdfsConfiguration();
    conf.setInt("dfs.client-write-packet-size", 600);
    Path file = new Path(root, "abandoned");
    byte[] sent = Contents.bytes(9 * 8192);
    Contents.create(FileSystem.newInstance(conf), file).write(sent);
    fs.rename(file, root.suffix("-abandoned"));
    abandoned.put(root.suffix("-abandoned"), Contents.sha256(sent));
    byte[] content = Contents.bytes(50_001);
    byte[] first = Arrays.copyOf(content, 25_001);
    reopen(root, root.suffix("-reopened"), first);
    abandoned.put(root.suffix("-reopened"), Contents.sha256(first));
    FSDataOutputStream idle = reopen(root, root.suffix("-continued"), first);
    abandoned.put(root.suffix("-continued"), Contents.sha256(content));
    idleAppends.put(idle, Arrays.copyOfRange(content, first.length, content.length));
    remember(root);
  }

  /** Writes a file with the policy of a directory, and opens it for an append. */
  private FSDataOutputStream reopen(Path directory, Path file, byte[] content) throws Exception {
    Path inside = new Path(directory, file.getName());
    try (FSDataOutputStream out = Contents.create(fs, inside)) {
      out.write(content);
    }
    fs.rename(inside, file);
    return connect().append(file, EnumSet.of(CreateFlag.APPEND, CreateFlag.NEW_BLOCK), 4096, null);
  }

  /** Flushes without recording a length, as HBase does, and never closes the file. */
  private void abandon(Path file) throws Exception {
    byte[] flushed = Contents.bytes(1000);
    FSDataOutputStream out = Contents.create(connect(), file);
    out.write(flushed);
    out.hflush();
    abandoned.put(file, Contents.sha256(flushed));
  }

  /** Recovers the abandoned files, reads everything, and returns the number of paths. */
  private int compare() throws Exception {
    for (FSDataOutputStream out : idleAppends.keySet()) {
      out.write(idleAppends.get(out));
      out.close();
    }
    idleAppends.clear();
    int count = abandoned.size();
    for (Path file : abandoned.keySet()) {
      // Each call of recoverLease starts the recovery again.
      for (int polls = 0; !fs.isFileClosed(file); polls++) {
        if (polls % 100 == 0) {
          fs.recoverLease(file);
        }
        Thread.sleep(100);
      }
      Contents.expect(file, abandoned.get(file), Contents.read(fs, file));
    }
    for (Path root : remembered.keySet()) {
      Map<Path, String> found = describe(root);
      Contents.expect(root, remembered.get(root).keySet(), found.keySet());
      remembered.get(root).forEach((path, text) -> Contents.expect(path, text, found.get(path)));
      count += found.size();
    }
    for (Rounds writer : writers) {
      count += writer.compare();
    }
    for (Stripes writer : stripes) {
      count += writer.compare();
    }
    return count;
  }

  /** A DataNode that serves WebHDFS has a list of NameNodes of its own. */
  private void compareOverHttp(URI uri) throws Exception {
    try (FileSystem web = FileSystem.newInstance(uri, fs.getConf())) {
      Path file = new Path("/web-" + System.nanoTime());
      Contents.expect(file, Contents.put(web, file, 2 * Contents.BLOCK), Contents.read(web, file));
    }
  }

  /** Deletes a file of the image, and the log of one writer. */
  private void delete() throws Exception {
    Rounds writer = writers.remove(1);
    writer.finish();
    for (Path file : List.of(DOOMED, writer.log)) {
      Contents.expect(file, true, fs.delete(file, false));
    }
  }

  private void tree(Path root) throws Exception {
    Path shared = new Path(root, "shared/größer 😀");
    fs.mkdirs(shared, new FsPermission((short) 01750));
    String acl = "default:group:staff:r-x,user:bob:rwx";
    fs.modifyAclEntries(shared, AclEntry.parseAclSpec(acl, true));
    fs.setQuota(root, 1000, 1L << 30);
    fs.setQuotaByStorageType(root, StorageType.DISK, 1L << 29);
    fs.setStoragePolicy(shared, "HOT");
    Path file = new Path(shared, "blocks");
    Contents.put(fs, file, 2 * Contents.BLOCK + 7);
    try (FSDataOutputStream out = fs.append(file)) {
      out.write(Contents.bytes(100));
    }
    fs.setOwner(file, "alice", "staff");
    fs.setXAttr(file, "user.origin", Contents.bytes(8));
    fs.setTimes(file, 1_000_000, 2_000_000);
    Contents.put(fs, new Path(root, "empty"), 0);
  }

  private Map<Path, String> describe(Path path) throws Exception {
    FileStatus status = fs.getFileStatus(path);
    Map<String, String> xattrs = new TreeMap<>();
    fs.getXAttrs(path).forEach((name, value) -> xattrs.put(name, Arrays.toString(value)));
    List<Object> attributes =
        List.of(
            status,
            ((HdfsFileStatus) status).getFileId(),
            fs.getAclStatus(path),
            xattrs,
            String.valueOf(fs.getErasureCodingPolicy(path)).replaceAll(",.*", ""),
            fs.getStoragePolicy(path).getName(),
            fs.getContentSummary(path),
            fs.getQuotaUsage(path).getTypeQuota(StorageType.DISK),
            status.isFile() ? Contents.read(fs, path) : "");
    Map<Path, String> all = new TreeMap<>(Map.of(path, attributes.toString()));
    if (status.isDirectory()) {
      for (FileStatus child : fs.listStatus(path)) {
        all.putAll(describe(child.getPath()));
      }
    }
    return all;
  }
}
