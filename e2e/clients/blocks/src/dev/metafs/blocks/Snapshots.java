package dev.metafs.blocks;

import static org.junit.Assert.assertEquals;

import java.io.IOException;
import java.io.InputStream;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.apache.hadoop.fs.FileStatus;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Path;

/** Takes the snapshots of one directory, and knows what each of them must contain. */
final class Snapshots {
  private final Client client;
  private final String root;
  /** For each snapshot, the length and the SHA-256 of its files, by their relative paths. */
  private final Map<String, Map<String, String>> expected = new LinkedHashMap<>();

  Snapshots(Client client, String root) throws IOException {
    this.client = client;
    this.root = root;
    client.fs.mkdirs(new Path(root));
    client.fs.allowSnapshot(new Path(root));
  }

  /** Takes a snapshot, which must have exactly these files. Their paths are absolute. */
  void take(String name, Map<String, byte[]> files) throws IOException {
    client.fs.createSnapshot(new Path(root), name);
    expect(name, files);
  }

  /** Expects a snapshot that exists, for example after a restore. */
  void expect(String name, Map<String, byte[]> files) {
    Map<String, String> digests = new TreeMap<>();
    files.forEach((path, bytes) -> digests.put(path.substring(root.length()), digest(bytes)));
    expected.put(name, digests);
  }

  void delete(String name) throws IOException {
    client.fs.deleteSnapshot(new Path(root), name);
    forget(name);
  }

  /** Expects that a snapshot no longer exists. */
  void forget(String name) {
    expected.remove(name);
  }

  void deleteAll() throws IOException {
    for (String name : names()) {
      delete(name);
    }
  }

  /** Lists them from the oldest to the newest. */
  List<String> names() {
    return List.copyOf(expected.keySet());
  }

  void verify() throws IOException {
    verify(client.fs);
  }

  /** Reads every file of every snapshot. */
  void verify(FileSystem fs) throws IOException {
    Map<String, Map<String, String>> found = new TreeMap<>();
    for (FileStatus snapshot : fs.listStatus(new Path(root, ".snapshot"))) {
      found.put(snapshot.getPath().getName(), describe(fs, snapshot.getPath()));
    }
    assertEquals("the snapshots of " + root, expected.keySet(), found.keySet());
    for (String name : names()) {
      assertSame(root + "/.snapshot/" + name, expected.get(name), found.get(name));
    }
  }

  /** Fails with the first path that differs. */
  static void assertSame(String top, Map<String, String> expected, Map<String, String> found) {
    assertEquals("the files of " + top, expected.keySet(), found.keySet());
    expected.forEach((path, digest) -> assertEquals(top + path, digest, found.get(path)));
  }

  /** Returns the length and the SHA-256 of each file below a directory. */
  static Map<String, String> describe(FileSystem fs, Path directory) throws IOException {
    Map<String, String> digests = new TreeMap<>();
    int start = directory.toUri().getPath().length();
    for (var files = fs.listFiles(directory, true); files.hasNext(); ) {
      FileStatus file = files.next();
      try (InputStream in = fs.open(file.getPath())) {
        byte[] bytes = in.readAllBytes();
        assertEquals("the length of " + file.getPath(), file.getLen(), bytes.length);
        digests.put(file.getPath().toUri().getPath().substring(start), digest(bytes));
      }
    }
    return digests;
  }

  private static String digest(byte[] bytes) {
    try {
      byte[] hash = MessageDigest.getInstance("SHA-256").digest(bytes);
      return bytes.length + " bytes, " + HexFormat.of().formatHex(hash);
    } catch (NoSuchAlgorithmException error) {
      throw new AssertionError(error);
    }
  }
}
