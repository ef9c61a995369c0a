package dev.metafs.blocks;

import java.time.Duration;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/** Kills the leader every 20 seconds while Spark runs parquet.py. */
final class SparkCampaign {
  private SparkCampaign() {}

  public static void main(String[] arguments) {
    Campaign campaign = new Campaign(arguments, Map.of("--minutes", "10"));
    campaign.run(Map.of(), Duration.ofMinutes(20), cluster -> run(campaign, cluster));
  }

  private static String run(Campaign campaign, Cluster cluster) throws Exception {
    cluster.addEmbedded(3);
    ProcessBuilder command =
        new ProcessBuilder(
            System.getProperty("blocks.python"),
            System.getProperty("blocks.e2e") + "/clients/blocks/parquet.py",
            cluster.client.fs.getUri() + "/table",
            String.valueOf(campaign.seconds()));
    command.environment().put("HADOOP_CONF_DIR", cluster.processes.directory.getPath());
    command.environment().put("SPARK_LOCAL_IP", "127.0.0.1");
    command.environment().put("SPARK_SUBMIT_OPTS", "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC");
    Process spark = cluster.processes.start("spark", command);
    int kills = 0;
    for (; !spark.waitFor(20, TimeUnit.SECONDS); kills++) {
      campaign.log("killing the leader");
      cluster.servers.failOver();
    }
    String summary = Processes.finish(spark);
    cluster.awaitExactReplicas();
    return summary + ", " + kills + " leaders killed";
  }
}
