package dev.metafs.blocks;

import static dev.metafs.blocks.Client.BLOCK;
import static org.junit.Assert.assertEquals;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.hdfs.DistributedFileSystem;
import org.apache.hadoop.tools.DistCp;

/** Copies a tree to another cluster with distcp, and updates the copy after some changes. */
final class DistCpCampaign {
  private DistCpCampaign() {}

  public static void main(String[] arguments) {
    new Campaign(arguments, Map.of())
        .run(
            ClusterTest.QUICK,
            Duration.ofMinutes(15),
            source -> {
              Cluster.with(ClusterTest.QUICK, target -> run(source, target));
              return "the copy has the same contents and checksums";
            });
  }

  private static void run(Cluster source, Cluster target) throws Exception {
    for (Cluster cluster : List.of(source, target)) {
      cluster.addEmbedded(2);
    }
    List<String> paths = new ArrayList<>();
    for (int number = 0; number < 20; number++) {
      paths.add("/tree/" + number % 3 + "/" + number);
      source.client.write(paths.get(number), 2, number * BLOCK / 3);
    }
    // Large files are copied in parts, which distcp joins with concat.
    copy(source, target, "-blocksperchunk 2", paths);

    source.client.append(paths.get(1), BLOCK);
    source.client.write(paths.get(3), 2, BLOCK);
    source.client.shell("-rm -skipTrash " + paths.remove(5));
    copy(source, target, "-update -append -delete", paths);
  }

  private static void copy(Cluster source, Cluster target, String options, List<String> paths)
      throws Exception {
    String arguments =
        "-prb %s /tree hdfs://%s:8020/tree".formatted(options, target.servers.leader());
    source.processes.run(source.processes.java(DistCp.class, arguments.split(" ")));
    DistributedFileSystem copy = target.client.fs;
    assertEquals(paths.size(), copy.getContentSummary(new Path("/tree")).getFileCount());
    for (String path : paths) {
      target.client.assertContent(path, source.client.read(path));
      Path file = new Path(path);
      assertEquals(path, source.client.fs.getFileChecksum(file), copy.getFileChecksum(file));
    }
    target.awaitExactReplicas();
  }
}
