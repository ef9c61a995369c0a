package dev.metafs.blocks;

import static dev.metafs.blocks.Client.BLOCK;
import static dev.metafs.support.Conditions.consistently;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertTrue;

import dev.metafs.support.Servers;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.List;
import java.util.Map;
import org.junit.Rule;
import org.junit.rules.TestRule;
import org.junit.rules.Timeout;
import org.junit.runners.model.Statement;

/** Gives each test new servers. */
public abstract class ClusterTest {
  /** Small sizes and short intervals make the tests quick. The retries are for slow machines. */
  static final Map<String, String> QUICK =
      Map.of(
          "dfs.blocksize", String.valueOf(BLOCK),
          "dfs.datanode.round-robin-volume-choosing-policy.additional-available-space", "0",
          "dfs.heartbeat.interval", "500ms",
          "dfs.client.retry.window.base", "200",
          "dfs.client.failover.sleep.base.millis", "100",
          "dfs.client.failover.sleep.max.millis", "1000",
          "dfs.client.failover.max.attempts", "100",
          "dfs.client.block.write.locateFollowingBlock.retries", "8",
          "dfs.client.write.exclude.nodes.cache.expiry.interval.millis", "5000",
          "dfs.client.block.write.replace-datanode-on-failure.best-effort", "true");

  /** The size of each volume. It is fixed, so that the machine's free space does not matter. */
  static final int CAPACITY = 16 << 20;

  Cluster cluster;
  Servers servers;
  Client client;

  @Rule
  public final TestRule withCluster =
      (test, description) ->
          new Statement() {
            @Override
            public void evaluate() throws Exception {
              Cluster.with(
                  QUICK,
                  started -> {
                    cluster = started;
                    servers = started.servers;
                    client = started.client;
                    Timeout.seconds(900).apply(test, description).evaluate();
                  });
            }
          };

  List<EmbeddedNode> addNodes(int count) throws Exception {
    var added = cluster.addEmbedded(count);
    for (EmbeddedNode node : added) node.setCapacity(CAPACITY);
    for (EmbeddedNode node : added) {
      servers.awaitDatanode(node.address(), "capacityBytes", CAPACITY);
    }
    return added;
  }

  /** Creates an inline file, and returns its content. */
  byte[] putInline(String path) throws Exception {
    byte[] bytes = Client.randomBytes(path.hashCode(), 300);
    String query = "?op=CREATE&user.name=hdfs&data=true&replication=2&blocksize=" + BLOCK;
    URI uri = URI.create("http://" + servers.leader() + ":9870/webhdfs/v1" + path + query);
    var request = HttpRequest.newBuilder(uri).PUT(HttpRequest.BodyPublishers.ofByteArray(bytes));
    var http = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    var response = http.send(request.build(), HttpResponse.BodyHandlers.ofString());
    assertEquals(response.body(), 201, response.statusCode());
    assertEquals(List.of(), cluster.replicas(client.blocks(path).get(0)));
    return bytes;
  }

  /** Waits for exactly the needed replicas, and checks the content of a file. */
  void awaitIntact(String path, byte[] content) throws Exception {
    cluster.awaitExactReplicas();
    client.assertContent(path, content);
  }

  /** Lets all DataNodes send a full report to a leader that is ready to delete replicas. */
  void reportAgain() throws Exception {
    servers.awaitBlocks("paused", false);
    for (Node node : cluster.nodes) client.dfsadmin("-triggerBlockReport " + node.rpcAddress());
  }

  /** Checks that the DataNodes keep these replicas. */
  void assertKept(List<Node.Replica> replicas) throws Exception {
    assertFalse(replicas.isEmpty());
    consistently(() -> replicas.forEach(one -> assertTrue(one + " is gone", one.file().exists())));
  }
}
