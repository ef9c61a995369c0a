import java.io.ByteArrayOutputStream;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.hadoop.fs.FSDataOutputStream;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.hdfs.DistributedFileSystem;
import org.apache.hadoop.hdfs.protocol.ErasureCodingPolicy;
import org.apache.hadoop.io.erasurecode.ECSchema;

/** Writes striped files all the time, and keeps one of them open. It needs three DataNodes. */
final class Stripes extends Thread {
  static final int GROUP = 2 * Contents.BLOCK;

  private final DistributedFileSystem fs;
  private final Path directory;
  /** The SHA-256 of each closed file. */
  private final Map<Path, String> closed = new ConcurrentHashMap<>();
  private volatile boolean finishes;

  Stripes(DistributedFileSystem fs, Path directory) {
    this.fs = fs;
    this.directory = directory;
  }

  /** Creates a directory with a policy that the cluster has not had before. */
  static void createDirectory(DistributedFileSystem fs, Path directory) throws Exception {
    long added =
        fs.getAllErasureCodingPolicies().stream()
            .filter(info -> !info.getPolicy().isSystemPolicy())
            .count();
    var schema = new ECSchema(added % 2 == 0 ? "xor" : "rs", 2, 1);
    var policy = new ErasureCodingPolicy(schema, 1024 << (added / 2));
    fs.addErasureCodingPolicies(new ErasureCodingPolicy[] {policy});
    fs.enableErasureCodingPolicy(policy.getName());
    fs.mkdirs(directory);
    fs.setErasureCodingPolicy(directory, policy.getName());
  }

  @Override
  public void run() {
    Path log = new Path(directory, "log");
    var written = new ByteArrayOutputStream();
    try (FSDataOutputStream out = Contents.create(fs, log)) {
      for (int round = 0; !finishes; round++) {
        byte[] more = Contents.bytes(20_000);
        out.write(more);
        written.write(more);
        Path file = new Path(directory, "file-" + round);
        closed.put(file, Contents.put(fs, file, round * 37_001 % (2 * GROUP)));
        Thread.sleep(2000);
      }
      closed.put(log, Contents.sha256(written.toByteArray()));
    } catch (Exception error) {
      throw new IllegalStateException(error);
    }
  }

  void finish() throws InterruptedException {
    finishes = true;
    join();
  }

  /** Reads the closed files, and returns their number. */
  int compare() throws Exception {
    for (Path file : closed.keySet()) {
      Contents.expect(file, true, fs.getFileStatus(file).isErasureCoded());
      Contents.expect(file, closed.get(file), Contents.read(fs, file));
    }
    return closed.size();
  }
}
