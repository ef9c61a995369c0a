package dev.metafs.blocks;

import static dev.metafs.blocks.Client.BLOCK;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertTrue;

import dev.metafs.support.Conditions;
import java.io.File;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FileStatus;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.tools.DistCp;
import org.apache.hadoop.tools.OptionsParser;

/**
 * Keeps two copies current with {@code distcp -update -diff}, while leaders are killed. A tree goes
 * from a NameNode to metafs, and from there back to the NameNode.
 */
final class DistCpDiffCampaign {
  private static final Path ORIGINAL = new Path("/original");
  private static final Path COPY = new Path("/copy");
  private static final Path SECOND_COPY = new Path("/second-copy");

  /** Each round makes each of these changes, in a directory of its own. */
  private enum Change {
    CREATE,
    OVERWRITE,
    APPEND,
    TRUNCATE,
    DELETE,
    RENAME,
    RENAME_AND_APPEND,
    REPLACE_TREE,
    MOVE_OUT_AND_IN
  }

  private final Cluster cluster;
  private final Random random;
  private Client hdfs;
  private int names;

  DistCpDiffCampaign(Cluster cluster, long seed) {
    this.cluster = cluster;
    random = new Random(seed);
  }

  public static void main(String[] arguments) {
    String seed = Integer.toUnsignedString(new Random().nextInt());
    Campaign campaign = new Campaign(arguments, Map.of("--minutes", "10", "--seed", seed));
    campaign.run(
        ClusterTest.QUICK,
        Duration.ofMinutes(10),
        cluster ->
            new DistCpDiffCampaign(cluster, campaign.number("--seed"))
                .run(campaign.seconds(), campaign::log));
  }

  /** Makes a full copy, and at least two rounds of changes. */
  String run(long seconds, Consumer<String> log) throws Exception {
    cluster.addEmbedded(1);
    try (EmbeddedHdfs started = new EmbeddedHdfs(cluster.processes, ClusterTest.QUICK)) {
      hdfs = started.client;
      for (int i = 0; i < Change.values().length; i++) {
        writeTree(new Path(ORIGINAL, newName()));
      }
      List<Path> roots =
          List.of(
              hdfs.fs.makeQualified(ORIGINAL),
              cluster.client.fs.makeQualified(COPY),
              hdfs.fs.makeQualified(SECOND_COPY));
      for (Path root : roots) {
        clientOf(root).fs.mkdirs(root);
        clientOf(root).fs.allowSnapshot(root);
      }
      replicate(roots, 0);
      int round = 0;
      int kills = 0;
      long start = System.nanoTime();
      while (round < 2 || Conditions.secondsSince(start) < seconds) {
        changeOriginal();
        kills += replicateUnderKills(roots, ++round);
        log.accept("round " + round + ": " + kills + " killed leaders");
      }
      cluster.client.fs.deleteSnapshot(COPY, "s" + round);
      cluster.awaitExactReplicas();
      return "both copies were right after each of " + round + " rounds";
    }
  }

  /** Returns the number of killed leaders. */
  private int replicateUnderKills(List<Path> roots, int round) throws Exception {
    AtomicBoolean isOver = new AtomicBoolean();
    Random delays = new Random(random.nextLong());
    Future<Integer> killer =
        Campaign.inBackground(
            () -> {
              int kills = 0;
              do {
                Thread.sleep(delays.nextInt(3000));
                cluster.servers.failOver();
                cluster.awaitReports();
                kills++;
              } while (!isOver.get());
              return kills;
            });
    try {
      replicate(roots, round);
    } finally {
      isOver.set(true);
    }
    int kills = killer.get();
    Map<String, String> expected = Snapshots.describe(hdfs.fs, ORIGINAL);
    for (Path root : roots) {
      var fs = clientOf(root).fs;
      for (Path tree : List.of(root, new Path(root, ".snapshot/s" + round))) {
        Snapshots.assertSame(tree.toString(), expected, Snapshots.describe(fs, tree));
      }
      fs.deleteSnapshot(root, "s" + (round - 1));
    }
    return kills;
  }

  /** Brings each root to the state of the one before it, and takes a snapshot of each. */
  private void replicate(List<Path> roots, int round) throws Exception {
    String diff = round == 0 ? "" : "-diff s%d s%d ".formatted(round - 1, round);
    for (int i = 0; i < roots.size(); i++) {
      Path root = roots.get(i);
      if (i > 0) {
        distcp("-update -prb " + diff + roots.get(i - 1) + " " + root);
      }
      clientOf(root).fs.createSnapshot(root, "s" + round);
    }
  }

  /** Fails if distcp cannot use the diff. */
  private void distcp(String arguments) throws Exception {
    Configuration conf = new Configuration(cluster.conf);
    String directory = new File(cluster.processes.directory, "jobs").getPath();
    conf.set("hadoop.tmp.dir", directory);
    conf.set("mapreduce.jobtracker.staging.root.dir", directory + "/staging");
    conf.setInt("mapreduce.client.completion.pollinterval", 50);
    conf.setInt("mapreduce.client.progressmonitor.pollinterval", 50);
    DistCp distcp = new DistCp(conf, OptionsParser.parse(arguments.split(" ")));
    assertTrue(arguments, distcp.execute().isSuccessful());
  }

  private Client clientOf(Path root) {
    return root.getName().equals(COPY.getName()) ? cluster.client : hdfs;
  }

  private void changeOriginal() throws Exception {
    List<Path> trees = new ArrayList<>(children(ORIGINAL));
    Collections.shuffle(trees, random);
    assertEquals(Change.values().length, trees.size());
    for (Change change : Change.values()) {
      change(change, trees.get(change.ordinal()));
    }
  }

  /** A tree has one directory, with at least one file. */
  private void change(Change change, Path tree) throws Exception {
    Path directory = children(tree).get(0);
    List<Path> files = children(directory);
    Path file = files.get(random.nextInt(files.size()));
    switch (change) {
      case CREATE -> write(new Path(directory, newName()));
      case OVERWRITE -> write(file);
      case APPEND -> hdfs.append(file.toString(), random.nextInt(1, BLOCK));
      case TRUNCATE -> {
        hdfs.fs.truncate(file, hdfs.fs.getFileStatus(file).getLen() / 2);
        hdfs.awaitClosed(file.toString());
      }
      case DELETE -> {
        assertTrue(hdfs.fs.delete(file, false));
        write(new Path(directory, newName()));
      }
      case RENAME -> assertTrue(hdfs.fs.rename(file, new Path(directory, newName())));
      case RENAME_AND_APPEND -> {
        Path renamed = new Path(tree, newName());
        assertTrue(hdfs.fs.rename(directory, renamed));
        hdfs.append(new Path(renamed, file.getName()).toString(), random.nextInt(1, BLOCK));
      }
      case REPLACE_TREE -> {
        assertTrue(hdfs.fs.delete(tree, true));
        writeTree(new Path(ORIGINAL, newName()));
      }
      default -> {
        Path outside = new Path("/" + newName());
        writeTree(outside);
        assertTrue(hdfs.fs.rename(outside, ORIGINAL));
        assertTrue(hdfs.fs.rename(tree, outside));
      }
    }
  }

  private List<Path> children(Path directory) throws IOException {
    return Stream.of(hdfs.fs.listStatus(directory)).map(FileStatus::getPath).toList();
  }

  private void writeTree(Path tree) throws IOException {
    write(new Path(tree, newName() + "/" + newName()));
  }

  private void write(Path file) throws IOException {
    hdfs.write(file.toString(), 1, random.nextInt(1, 2 * BLOCK));
  }

  private String newName() {
    return "n" + names++;
  }
}
