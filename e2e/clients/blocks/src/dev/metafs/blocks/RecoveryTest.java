package dev.metafs.blocks;

import static dev.metafs.blocks.Client.BLOCK;
import static dev.metafs.support.Conditions.eventually;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertTrue;

import dev.metafs.support.Tools;
import java.net.InetSocketAddress;
import java.util.Arrays;
import java.util.EnumSet;
import org.apache.hadoop.fs.CreateFlag;
import org.apache.hadoop.fs.FSDataOutputStream;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.hdfs.DFSClient;
import org.apache.hadoop.hdfs.tools.DebugAdmin;
import org.junit.Test;

/** The last block of a file changes: lease recovery, truncation and append. */
public class RecoveryTest extends ClusterTest {
  @Test
  public void recoverLeaseKeepsWhatAKilledWriterHasFlushed() throws Exception {
    addNodes(3);
    Writer writer = new ProcessWriter(cluster.processes, "writer");
    writer.start();
    writer.call("create /log 3");
    writer.call("write 1 " + (BLOCK + 1000));
    writer.call("hflush");
    // Only the DataNodes learn about the second hflush in a block.
    writer.call("write 2 777");
    writer.call("hflush");
    writer.kill();
    byte[] flushed = Client.concat(Client.randomBytes(1, BLOCK + 1000), Client.randomBytes(2, 777));
    client.assertContent("/log", flushed);
    servers.failOver();

    assertFalse(client.fs.isFileClosed(new Path("/log")));
    recoverLease();
    client.awaitClosed("/log");
    recoverLease().mentions("recoverLease SUCCEEDED");
    awaitIntact("/log", flushed);
    awaitIntact("/log", Client.concat(flushed, client.append("/log", 100)));
  }

  @Test
  public void filesWhoseOpenBlocksAreLostCanBeClosedAfterARestart() throws Exception {
    addNodes(1);
    byte[] kept = client.write("/log", 1, BLOCK);
    EmbeddedNode lost = addNodes(1).get(0);
    InetSocketAddress[] favoured = {new InetSocketAddress("localhost", lost.port)};
    FSDataOutputStream out =
        client.fs.append(new Path("/log"), EnumSet.of(CreateFlag.APPEND), 4096, null, favoured);
    out.write(kept, 0, 1000);
    out.hflush();
    client.create("/empty", 1);
    DFSClient writer = client.fs.getClient();
    String[] names = {lost.address()};
    writer.getNamenode().addBlock("/empty", writer.getClientName(), null, null, 0, names, null);
    client.abandonFiles();
    lost.stop();
    for (String host : servers.hosts) servers.kill(host);
    for (String host : servers.hosts) servers.start(host);
    servers.change("datanodes dead-after 9");

    assertFalse(client.fs.recoverLease(new Path("/log")));
    eventually(() -> assertTrue(client.fs.recoverLease(new Path("/empty"))));
    servers.awaitBlocks("missing", 1);
    eventually(() -> assertTrue(client.fsck("/").out().contains("give-up-block")));
    servers.change("datanodes give-up-block /log", "a DataNode may still bring it");
    client.awaitHealthy();
    client.assertContent("/log", kept);
  }

  @Test
  public void truncationInsideABlockShortensAllReplicas() throws Exception {
    addNodes(3);
    byte[] kept = Arrays.copyOf(client.write("/file", 3, 3 * BLOCK), BLOCK + 1234);
    cluster.awaitExactReplicas();
    client.shell("-truncate " + kept.length + " /file");
    client.awaitClosed("/file");
    awaitIntact("/file", kept);
    awaitIntact("/file", Client.concat(kept, client.append("/file", BLOCK)));
  }

  @Test
  public void replicaThatMissedAnAppendIsReplaced() throws Exception {
    Node node = addNodes(3).get(0);
    byte[] first = client.write("/file", 3, 1000);
    cluster.awaitExactReplicas();
    node.stop();
    byte[] second = client.append("/file", 1000);
    node.start();
    awaitIntact("/file", Client.concat(first, second));
  }

  private Tools.Result recoverLease() throws Exception {
    return client.run(() -> new DebugAdmin(cluster.conf), "recoverLease -path /log");
  }
}
