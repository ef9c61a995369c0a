package dev.metafs.blocks;

import static dev.metafs.blocks.Client.BLOCK;
import static dev.metafs.support.Conditions.eventually;
import static org.junit.Assert.assertArrayEquals;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertTrue;

import java.net.HttpURLConnection;
import java.net.Proxy;
import java.net.URI;
import java.util.List;
import java.util.Set;
import java.util.concurrent.atomic.LongAccumulator;
import java.util.stream.Collectors;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.hdfs.ClientGSIContext;
import org.apache.hadoop.hdfs.NameNodeProxiesClient;
import org.apache.hadoop.hdfs.protocol.ClientProtocol;
import org.apache.hadoop.net.NetUtils;
import org.apache.hadoop.security.UserGroupInformation;
import org.junit.Test;

/** Separate workers take the work of the block backup from the servers. */
public class WorkersTest extends ClusterTest {
  private static final Path FILE = new Path("/file");

  @Test
  public void workersUploadServeAndLoadUntilTheFollowersTakeOver() throws Exception {
    BlockBackup backup = new BlockBackup(cluster);
    Worker one = new Worker(cluster, 1);
    Worker two = new Worker(cluster, 2);
    one.start(servers.leader());
    two.start(followers().get(0));
    Node node = cluster.addEmbedded(1).get(0);
    backup.enable();
    backup.await("workers", 2);
    byte[] content = client.write("/file", 1, 3 * BLOCK + 1);
    var checksum = client.fs.getFileChecksum(FILE);
    // On a busy machine, the followers may take a job while the workers answer late.
    eventually(
        () -> {
          client.write("/other", 1, 1);
          backup.awaitStored();
          assertTrue("uploads of workers", bytes(one, "upload") + bytes(two, "upload") > 0);
        });

    // The same processes then work for the restored cluster.
    backup.loseEverything();
    backup.restore();
    awaitLocations(Set.of(one.address(), two.address()));
    client.assertContent("/file", content);
    assertEquals(checksum, client.fs.getFileChecksum(FILE));
    eventually(() -> assertTrue(followers().contains(webRedirect().getHost())));
    try (var in = webRedirect().toURL().openConnection(Proxy.NO_PROXY).getInputStream()) {
      assertArrayEquals(content, in.readAllBytes());
    }

    Configuration impatient = new Configuration(cluster.conf);
    impatient.setInt("dfs.client.max.block.acquire.failures", 0);
    impatient.setInt("dfs.client.read.prefetch.size", content.length);
    try (var in = new Client(impatient).fs.open(FILE)) {
      String former = servers.leader();
      servers.kill(former);
      assertArrayEquals(content, in.readAllBytes());
      servers.start(former);
    }

    one.kill();
    client.assertContent("/file", content);
    awaitLocations(Set.of(two.address()));
    backup.await("workers", 1);
    String observer = followers().get(0);
    servers.changeSettings("observers: [" + observer + "]");
    eventually(() -> assertEquals(Set.of(two.address()), locationsAt(observer)));

    Process stopping = two.terminate();
    eventually(
        () -> {
          var expected = followers().stream().map(host -> host + ":8020");
          assertEquals(expected.collect(Collectors.toSet()), locations());
        });
    client.assertContent("/file", content);
    assertEquals(0, stopping.waitFor());
    backup.await("workers", 0);

    one.start(observer);
    backup.await("workers", 1);
    node.start();
    backup.enable();
    eventually(
        () -> {
          awaitIntact("/file", content);
          if (bytes(one, "load") > 0) {
            return;
          }
          node.stop();
          node.emptyVolume();
          node.start();
          throw new AssertionError("the worker has loaded no replica");
        });
  }

  private static long bytes(Worker worker, String task) throws Exception {
    return Worker.metric(worker.host, "metafs_worker_job_bytes_total{task=\"" + task);
  }

  private List<String> followers() throws Exception {
    String leader = servers.leader();
    return servers.hosts.stream().filter(host -> !host.equals(leader)).toList();
  }

  private Set<String> locations() throws Exception {
    return Client.addresses(client.blocks("/file").get(0));
  }

  private void awaitLocations(Set<String> expected) throws Exception {
    eventually(() -> assertEquals(expected, locations()));
  }

  /** An observer answers only a client that sends state ids. */
  private Set<String> locationsAt(String host) throws Exception {
    ClientProtocol server =
        NameNodeProxiesClient.createProxyWithAlignmentContext(
            NetUtils.createSocketAddr(host, 8020),
            cluster.conf,
            UserGroupInformation.createRemoteUser("reader"),
            false,
            null,
            new ClientGSIContext(new LongAccumulator(Math::max, 1)));
    return Client.addresses(server.getBlockLocations("/file", 0, 1).get(0));
  }

  private URI webRedirect() throws Exception {
    URI open = URI.create("http://" + servers.leader() + ":9870/webhdfs/v1/file?op=OPEN");
    var request = (HttpURLConnection) open.toURL().openConnection(Proxy.NO_PROXY);
    request.setInstanceFollowRedirects(false);
    assertEquals(307, request.getResponseCode());
    return URI.create(request.getHeaderField("Location"));
  }
}
