package dev.metafs.blocks;

import static dev.metafs.support.Conditions.eventually;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertTrue;

import dev.metafs.support.Conditions;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.TestDFSIO;

/** Measures metafs and Hadoop's NameNode with three JournalNodes, each with equal DataNodes. */
final class Comparison {
  private static final int DATANODES = 3;

  private record Target(String name, String host, Processes processes, Client client) {}

  private interface Measurement {
    /** Returns the figures of one run. */
    String run(int number) throws Exception;
  }

  private interface Benchmark {
    Measurement prepare(Target target) throws Exception;
  }

  private final Campaign campaign;

  private Comparison(Campaign campaign) {
    this.campaign = campaign;
  }

  public static void main(String[] arguments) {
    switch (arguments[0]) {
      case "bench-dfsio" -> {
        var comparison = withOptions(arguments, Map.of("--runs", "10", "--mib", "256"));
        comparison.alternate(comparison::dfsio);
      }
      case "bench-create" -> {
        var comparison = withOptions(arguments, Map.of("--runs", "10", "--files", "20000"));
        comparison.alternate(comparison::create);
      }
      case "bench-pause" -> {
        var comparison = withOptions(arguments, Map.of("--runs", "10", "--blocks", "1000000"));
        comparison.alternate(comparison::pause);
      }
      default -> {
        var comparison = withOptions(arguments, Map.of("--runs", "1", "--blocks", "1000000"));
        comparison.alternate(target -> number -> comparison.blockReport(target));
      }
    }
  }

  private static Comparison withOptions(String[] arguments, Map<String, String> defaults) {
    return new Comparison(new Campaign(arguments, defaults));
  }

  private void alternate(Benchmark benchmark) {
    campaign.run(Map.of(), Duration.ofHours(12), cluster -> alternate(cluster, benchmark));
  }

  private String alternate(Cluster cluster, Benchmark benchmark) throws Exception {
    // NNThroughputBenchmark sends no heartbeats while it writes its blocks. The NameNode's
    // configuration has the same limit.
    cluster.servers.change("datanodes dead-after 86400");
    Processes processes = startNameNode(new File(cluster.processes.directory, "namenode"));
    try {
      List<Target> targets =
          Arrays.asList(
              new Target(
                  "NameNode", processes.servers.hosts.get(0), processes, new Client(processes.conf)),
              new Target("metafs", cluster.servers.leader(), cluster.processes, cluster.client));
      Map<Target, Measurement> measurements = new HashMap<>();
      for (Target target : targets) measurements.put(target, benchmark.prepare(target));
      for (int run = 1; run <= campaign.number("--runs"); run++) {
        for (Target target : targets) {
          String figures = measurements.get(target).run(run);
          campaign.log("run %2d  %-8s  %s".formatted(run, target.name, figures));
        }
        Collections.reverse(targets);
      }
      return "both systems ran the benchmark";
    } finally {
      processes.killAll();
    }
  }

  private static Processes startNameNode(File directory) throws IOException {
    List<String> options = new ArrayList<>(List.of("--namenode"));
    for (String setting : System.getenv().getOrDefault("NAMENODE_SETTINGS", "").split(" ")) {
      if (!setting.isEmpty()) options.add("-D" + setting);
    }
    return new Processes(directory, options);
  }

  private static <N extends Node> List<N> startNodes(Target target, int count, Supplier<N> factory)
      throws Exception {
    List<N> nodes = Stream.generate(factory).limit(count).toList();
    for (Node node : nodes) node.start();
    eventually(
        () -> {
          var known = Stream.of(target.client.fs.getDataNodeStats());
          assertEquals(count, known.filter(node -> node.getCapacity() > 0).count());
        });
    return nodes;
  }

  private Measurement dfsio(Target target) throws Exception {
    startNodes(target, DATANODES, () -> new ProcessNode(target.processes));
    return number -> dfsio(target, "write") + ", " + dfsio(target, "read");
  }

  private String dfsio(Target target, String mode) throws Exception {
    String arguments = "-%s -nrFiles 4 -size %dMB".formatted(mode, campaign.number("--mib"));
    target.processes.run(target.processes.java(TestDFSIO.class, arguments.split(" ")));
    var results = new File(target.processes.directory, "TestDFSIO_results.log").toPath();
    String rate = figure(Files.readString(results), "Throughput mb/sec");
    Files.delete(results);
    return mode + " " + rate + " MB/s";
  }

  private Measurement create(Target target) throws Exception {
    Configuration conf = target.client.fs.getConf();
    var nodes = startNodes(target, DATANODES, () -> new SimulatedNode(target.processes, conf));
    SimulatedFiles writer = new SimulatedFiles(target.client, nodes);
    long files = campaign.number("--files");
    writer.write("/warm-up", files, 1);
    return number -> {
      long start = System.nanoTime();
      writer.write("/run-" + number, files, 1);
      return "%.0f files/s".formatted(files / Conditions.secondsSince(start));
    };
  }

  /** Measures a full report, and how long the calls of another client take meanwhile. */
  private Measurement pause(Target target) throws Exception {
    Configuration conf = new Configuration(target.client.fs.getConf());
    conf.setInt("dfs.blockreport.incremental.intervalMsec", 10);
    var nodes = startNodes(target, 1, () -> new SimulatedNode(target.processes, conf));
    long files = Math.max(1, campaign.number("--blocks") / 100);
    campaign.log("writing " + files + " files of 100 blocks to " + target.name);
    String pool =
        new SimulatedFiles(target.client, nodes).write("/f", files, 100).get(0).getBlockPoolId();
    var report = nodes.get(0).fullReport(target.host, pool);
    var server = target.client.fs.getClient().getNamenode();
    return number -> {
      // A collection in this JVM would look like a pause of the server.
      System.gc();
      long start = System.nanoTime();
      var reporting = Campaign.inBackground(report);
      double longest = 0;
      for (int call = 0; !reporting.isDone(); call++) {
        long sent = System.nanoTime();
        if (call % 2 == 0) server.getBlockLocations("/f/0", 0, 1);
        else server.setTimes("/f/0", call, -1);
        longest = Math.max(longest, Conditions.secondsSince(sent));
      }
      reporting.get();
      return "%.0f ms for a full report, longest other call %.0f ms"
          .formatted(1000 * Conditions.secondsSince(start), 1000 * longest);
    };
  }

  private String blockReport(Target target) throws Exception {
    String hadoop = System.getProperty("blocks.e2e") + "/clients/hadoop";
    var command = new ProcessBuilder(hadoop, "nnthroughput", "-fs", "hdfs://" + target.host);
    command.environment().put("HADOOP_OPTS", "-Xmx4g");
    String arguments = "-op blockReport -datanodes 1 -reports 10 -blocksPerFile 100 -blockSize 16";
    command.command().addAll(List.of(arguments.split(" ")));
    command.command().addAll(List.of("-blocksPerReport", "" + campaign.number("--blocks")));
    return figure(target.processes.run(command), "Average Time") + " ms for a full report";
  }

  private static String figure(String output, String label) {
    Matcher line = Pattern.compile(label + ": (\\S+)").matcher(output);
    assertTrue(output, line.find());
    return line.group(1);
  }
}
