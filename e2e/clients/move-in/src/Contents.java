import java.io.IOException;
import java.security.MessageDigest;
import java.util.HexFormat;
import java.util.Random;
import org.apache.hadoop.fs.FSDataOutputStream;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Path;

/** Writes random files with small blocks, and compares their SHA-256. */
final class Contents {
  static final int BLOCK = 1 << 16;
  private static final short REPLICAS = 2;
  private static final Random RANDOM = new Random();

  private Contents() {}

  static FSDataOutputStream create(FileSystem fs, Path path) throws IOException {
    return fs.create(path, false, 4096, REPLICAS, BLOCK);
  }

  /** Returns the SHA-256 of the new file. */
  static String put(FileSystem fs, Path path, int length) throws Exception {
    byte[] content = bytes(length);
    try (FSDataOutputStream out = create(fs, path)) {
      out.write(content);
    }
    return sha256(content);
  }

  /** Returns the SHA-256 of a file. */
  static String read(FileSystem fs, Path path) throws Exception {
    try (var in = fs.open(path)) {
      return sha256(in.readAllBytes());
    }
  }

  static byte[] bytes(int length) {
    byte[] content = new byte[length];
    RANDOM.nextBytes(content);
    return content;
  }

  static String sha256(byte[] content) throws Exception {
    return HexFormat.of().formatHex(MessageDigest.getInstance("SHA-256").digest(content));
  }

  static void expect(Object subject, Object expected, Object found) {
    if (!expected.equals(found)) {
      throw new AssertionError(subject + ": expected " + expected + "\nbut found " + found);
    }
  }
}
