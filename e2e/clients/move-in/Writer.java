import java.nio.file.Files;
import java.security.MessageDigest;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import org.apache.hadoop.fs.FSDataOutputStream;
import org.apache.hadoop.fs.FileStatus;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.SafeModeAction;
import org.apache.hadoop.fs.permission.AclEntry;
import org.apache.hadoop.fs.permission.FsPermission;
import org.apache.hadoop.hdfs.DistributedFileSystem;
import org.apache.hadoop.hdfs.HdfsConfiguration;
import org.apache.hadoop.hdfs.protocol.HdfsFileStatus;

/**
 * The clients of the test, each of which ends at its first failed call.
 *
 * <p>"prepare" writes a tree and saves an image. "write STOP" writes until the local file STOP
 * exists, prints a line for each round, and then compares what it reads with what it knows.
 */
public final class Writer {
  private static final short REPLICAS = 2;
  private static final int BLOCK = 1 << 16;
  private static final Random RANDOM = new Random(1);

  private static DistributedFileSystem fs;

  private Writer() {}

  public static void main(String[] arguments) throws Exception {
    fs = (DistributedFileSystem) FileSystem.get(new HdfsConfiguration());
    if (arguments[0].equals("prepare")) {
      tree(new Path("/image"));
      put(new Path("/doomed"), 3 * BLOCK);
      fs.setSafeMode(SafeModeAction.ENTER);
      fs.saveNamespace();
      fs.setSafeMode(SafeModeAction.LEAVE);
    } else {
      write(java.nio.file.Path.of(arguments[1]));
    }
  }

  private static void write(java.nio.file.Path stop) throws Exception {
    tree(new Path("/edits"));
    List<String> before = describe(new Path("/image"), new Path("/edits"));

    // Its writer has flushed without recording a length, as HBase does, and never closes it.
    Path abandoned = new Path("/abandoned");
    byte[] flushed = bytes(1000);
    FSDataOutputStream other =
        FileSystem.newInstance(fs.getConf()).create(abandoned, false, 4096, REPLICAS, BLOCK);
    other.write(flushed);
    other.hflush();

    Map<Path, String> written = new TreeMap<>(Map.of(abandoned, sha256(flushed)));
    MessageDigest logged = MessageDigest.getInstance("SHA-256");
    try (FSDataOutputStream log = fs.create(new Path("/log"), false, 4096, REPLICAS, BLOCK)) {
      for (int round = 1; !Files.exists(stop); round++) {
        byte[] record = bytes(BLOCK / 3);
        log.write(record);
        log.hflush();
        logged.update(record);
        Path file = new Path("/file-" + round);
        String digest = put(file.suffix(".new"), 100);
        expect(true, fs.rename(file.suffix(".new"), file));
        written.put(file, digest);
        System.out.println("round " + round);
        Thread.sleep(100);
      }
    }
    written.put(new Path("/log"), HexFormat.of().formatHex(logged.digest()));
    while (!fs.isFileClosed(abandoned) && !fs.recoverLease(abandoned)) {
      Thread.sleep(200);
    }
    for (Map.Entry<Path, String> file : written.entrySet()) {
      expect(file.getKey() + " " + file.getValue(), file.getKey() + " " + read(file.getKey()));
    }
    expect(before, describe(new Path("/image"), new Path("/edits")));
    expect(true, fs.delete(new Path("/doomed"), false));
    expect(true, fs.delete(new Path("/log"), false));
    System.out.println("all is equal");
    // The shutdown hook would close the abandoned file.
    Runtime.getRuntime().halt(0);
  }

  private static void tree(Path root) throws Exception {
    Path shared = new Path(root, "shared/größer 😀");
    fs.mkdirs(shared, new FsPermission((short) 01750));
    String acl = "default:group:staff:r-x,user:bob:rwx";
    fs.modifyAclEntries(shared, AclEntry.parseAclSpec(acl, true));
    fs.setQuota(root, 1000, 1L << 30);
    fs.setStoragePolicy(shared, "HOT");
    Path file = new Path(shared, "blocks");
    put(file, 2 * BLOCK + 7);
    try (FSDataOutputStream out = fs.append(file)) {
      out.write(bytes(100));
    }
    fs.setOwner(file, "alice", "staff");
    fs.setXAttr(file, "user.origin", bytes(8));
    fs.setTimes(file, 1_000_000, 2_000_000);
    put(new Path(root, "empty"), 0);
  }

  private static List<String> describe(Path... paths) throws Exception {
    List<String> lines = new ArrayList<>();
    for (Path path : paths) {
      FileStatus status = fs.getFileStatus(path);
      Map<String, String> xattrs = new TreeMap<>();
      fs.getXAttrs(path).forEach((name, value) -> xattrs.put(name, Arrays.toString(value)));
      lines.add(
          List.of(
                  status,
                  ((HdfsFileStatus) status).getFileId(),
                  fs.getAclStatus(path),
                  xattrs,
                  fs.getStoragePolicy(path).getName(),
                  fs.getContentSummary(path),
                  status.isFile() ? read(path) : "")
              .toString());
      if (status.isDirectory()) {
        for (FileStatus child : fs.listStatus(path)) {
          lines.addAll(describe(child.getPath()));
        }
      }
    }
    return lines;
  }

  private static String put(Path path, int length) throws Exception {
    byte[] content = bytes(length);
    try (FSDataOutputStream out = fs.create(path, false, 4096, REPLICAS, BLOCK)) {
      out.write(content);
    }
    return sha256(content);
  }

  private static String read(Path path) throws Exception {
    try (var in = fs.open(path)) {
      return sha256(in.readAllBytes());
    }
  }

  private static byte[] bytes(int length) {
    byte[] content = new byte[length];
    RANDOM.nextBytes(content);
    return content;
  }

  private static String sha256(byte[] content) throws Exception {
    return HexFormat.of().formatHex(MessageDigest.getInstance("SHA-256").digest(content));
  }

  private static void expect(Object expected, Object found) {
    if (!expected.equals(found)) {
      throw new AssertionError("expected " + expected + "\nbut found " + found);
    }
  }
}
