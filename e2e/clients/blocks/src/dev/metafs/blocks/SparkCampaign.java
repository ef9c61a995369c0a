package dev.metafs.blocks;

import dev.metafs.support.Programs;
import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/** Kills the leader every 20 seconds while Spark runs parquet.py. Then loses all disks. */
final class SparkCampaign {
  private SparkCampaign() {}

  public static void main(String[] arguments) {
    Campaign campaign = new Campaign(arguments, Map.of("--minutes", "10"));
    campaign.run(Map.of(), Duration.ofMinutes(20), cluster -> run(campaign, cluster));
  }

  private static String run(Campaign campaign, Cluster cluster) throws Exception {
    cluster.addEmbedded(3);
    BlockBackup backup = new BlockBackup(cluster);
    backup.enable();
    Process spark = start(cluster, String.valueOf(campaign.seconds()));
    int kills = 0;
    for (; !spark.waitFor(20, TimeUnit.SECONDS); kills++) {
      campaign.log("killing the leader");
      cluster.servers.failOver();
    }
    String summary = Programs.finish(spark);
    cluster.awaitExactReplicas();

    campaign.log("losing all servers and disks");
    backup.awaitStored();
    backup.loseEverything();
    backup.restore();
    Programs.finish(start(cluster, "--check=" + summary.split(" ")[0]));
    return summary + ", " + kills + " leaders killed, read without DataNodes after a restore";
  }

  private static Process start(Cluster cluster, String argument) throws IOException {
    ProcessBuilder command =
        new ProcessBuilder(
            System.getProperty("blocks.python"),
            System.getProperty("blocks.e2e") + "/clients/blocks/parquet.py",
            cluster.client.fs.getUri() + "/table",
            argument);
    command.environment().put("HADOOP_CONF_DIR", cluster.processes.directory.getPath());
    command.environment().put("SPARK_LOCAL_IP", "127.0.0.1");
    command.environment().put("SPARK_SUBMIT_OPTS", "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC");
    return cluster.processes.start("spark", command);
  }
}
