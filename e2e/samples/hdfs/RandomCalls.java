import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import org.apache.hadoop.fs.FileStatus;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.permission.FsPermission;
import org.apache.hadoop.hdfs.DistributedFileSystem;

/** Random calls in two directories with snapshots, and in one without. */
final class RandomCalls {
  private static final List<String> TOPS = List.of("/random/a", "/random/b", "/random/plain");

  private final DistributedFileSystem fs;
  private final Workload calls;
  private final Random random;
  private int snapshots;

  RandomCalls(DistributedFileSystem fs, long seed) {
    this.fs = fs;
    calls = new Workload(fs);
    random = new Random(seed);
  }

  void run(int steps) throws Exception {
    for (String top : TOPS) {
      fs.mkdirs(new Path(top));
    }
    fs.allowSnapshot(new Path(TOPS.get(0)));
    fs.allowSnapshot(new Path(TOPS.get(1)));
    for (int i = 0; i < steps; i++) {
      step();
    }
  }

  private void step() throws Exception {
    List<String> directories = new ArrayList<>(TOPS);
    List<String> files = new ArrayList<>();
    List<String> entries = new ArrayList<>();
    for (int i = 0; i < directories.size(); i++) {
      for (FileStatus status : fs.listStatus(new Path(directories.get(i)))) {
        String path = status.getPath().toUri().getPath();
        (status.isDirectory() ? directories : files).add(path);
        entries.add(path);
      }
    }
    String place = pick(directories) + "/" + (char) ('c' + random.nextInt(4));
    Path root = new Path(TOPS.get(random.nextInt(2)));
    int choice = random.nextInt(files.isEmpty() ? 6 : 24);
    if (choice < 3) {
      if (!entries.contains(place)) {
        fs.mkdirs(new Path(place));
      }
    } else if (choice < 6) {
      if (!directories.contains(place)) {
        calls.write(place, random.nextInt(5) * 400);
      }
    } else if (choice < 11) {
      fs.rename(new Path(pick(entries)), new Path(place));
    } else if (choice < 14) {
      fs.createSnapshot(root, "s" + snapshots++);
    } else if (choice < 15) {
      FileStatus[] list = fs.listStatus(new Path(root, ".snapshot"));
      if (list.length > 0) {
        fs.deleteSnapshot(root, pick(List.of(list)).getPath().getName());
      }
    } else if (choice < 17) {
      fs.delete(new Path(pick(entries)), true);
    } else if (choice < 19) {
      calls.append(pick(files), 700);
    } else if (choice < 20) {
      String file = pick(files);
      calls.truncate(file, fs.getFileStatus(new Path(file)).getLen() / 2);
    } else if (choice < 21) {
      fs.setReplication(new Path(pick(files)), (short) (1 + random.nextInt(3)));
    } else {
      setAttribute(pick(entries));
    }
  }

  private void setAttribute(String path) throws IOException {
    switch (random.nextInt(3)) {
      case 0 -> fs.setPermission(new Path(path), new FsPermission((short) random.nextInt(01000)));
      case 1 ->
          fs.setXAttr(new Path(path), "user." + random.nextInt(2), new byte[] {(byte) snapshots});
      default -> calls.acl(path, "user:u" + random.nextInt(3) + ":rw-");
    }
  }

  private <T> T pick(List<T> list) {
    return list.get(random.nextInt(list.size()));
  }
}
