package dev.metafs.rpc;

import static org.junit.Assert.assertTrue;

import dev.metafs.support.Metrics;
import java.util.ArrayList;
import java.util.List;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.hdfs.DistributedFileSystem;
import org.apache.hadoop.hdfs.server.namenode.NNThroughputBenchmark;
import org.junit.Before;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.Timeout;

/** Runs a small NNThroughputBenchmark of Hadoop with the active server. */
public class BenchmarkTest {
  private static final Path TOP = new Path("/nnThroughputBenchmark");
  private static final int FILES = 300;

  @Rule public final Timeout timeout = Timeout.seconds(60);

  private String active;

  @Before
  public void empty() throws Exception {
    Roles.awaitHealthy();
    active = Roles.active();
    try (DistributedFileSystem client = Clients.client(Clients.Provider.CONFIGURED)) {
      client.delete(TOP, true);
    }
  }

  /** Runs an operation, and asserts how often the server has answered {@code method}. */
  private void run(String operation, String method, String... options) throws Exception {
    Metrics before = Metrics.of(active);
    List<String> command = new ArrayList<>();
    command.addAll(List.of("-fs", "hdfs://" + active + ":8020", "-op", operation));
    command.addAll(List.of("-threads", "8"));
    command.addAll(List.of(operation.equals("mkdirs") ? "-dirs" : "-files", "" + FILES));
    command.addAll(List.of(options));
    // The benchmark needs the address of a server, not a nameservice.
    NNThroughputBenchmark.runBenchmark(new Configuration(), command.toArray(new String[0]));
    long answered = before.since(active, method);
    assertTrue(operation + ": " + answered + " of " + method, answered >= FILES);
  }

  @Test
  public void create() throws Exception {
    // With -keepResults, the benchmark would enter safe mode and save the namespace.
    run("create", "create", "-close");
  }

  @Test
  public void mkdirs() throws Exception {
    run("mkdirs", "mkdirs");
  }

  @Test
  public void open() throws Exception {
    run("open", "getBlockLocations");
  }

  @Test
  public void fileStatus() throws Exception {
    run("fileStatus", "getFileInfo");
  }

  @Test
  public void rename() throws Exception {
    run("rename", "rename");
  }

  @Test
  public void delete() throws Exception {
    run("delete", "delete");
  }
}
