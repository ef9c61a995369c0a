package dev.metafs.blocks;

import static dev.metafs.blocks.Client.BLOCK;
import static dev.metafs.support.Conditions.eventually;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.List;
import org.apache.hadoop.fs.Path;
import org.junit.Test;

/** The cluster's side of the way back. e2e/clients/move-in/run starts NameNodes on the image. */
public class MoveOutTest extends ClusterTest {
  private static final String WRITE = "move-out write name --hadoop 3.5";

  @Test
  public void allBytesReachDataNodesAndOnlyTheHandOverIsFinal() throws Exception {
    cluster.addEmbedded(2);
    var backup = new BlockBackup(cluster);
    backup.options = "tiering: true, evictionDelaySeconds: 0";
    backup.enable();
    byte[] cold = client.write("/cold", 2, BLOCK + 700);
    client.fs.setStoragePolicy(new Path("/cold"), "COLD");
    byte[] inline = Client.randomBytes(1, 900);
    assertEquals(201, put("/inline", inline));
    backup.await("onlyInStore", 2);
    String status = servers.metactl("move-out status");
    assertTrue(status, status.contains("inline files: 1\n    /inline\n"));
    assertTrue(status, status.contains("object store: 2\n    /cold\n"));
    assertRefused(WRITE + " --yes", "not prepared");

    List<Long> before = identity("/inline");
    servers.metactl("move-out prepare");
    for (String path : List.of("/cold", "/inline")) {
      for (var block : client.blocks(path)) {
        assertTrue(path, cluster.replicas(block).size() > 0);
      }
    }
    assertEquals(before, identity("/inline"));
    assertEquals(307, put("/later", inline));
    assertRefused(WRITE, "nothing has stopped yet");
    client.fs.setStoragePolicy(new Path("/inline"), "ALL_NVDIMM");
    assertRefused("move-out write name --hadoop 3.3 --yes", "lacks the storage type NVDIMM");
    var open = client.create("/open", 2);
    open.write(inline);
    open.hflush();

    servers.metactl(WRITE + " --yes");
    status = servers.metactl("status");
    assertTrue(status, status.contains("has stopped for the way back"));
    assertTrue(status, status.contains("a standby to clients"));
    assertEquals(403, put("/later", inline));
    assertRefused("move-out write older --hadoop 3.3", "To change the files, run");
    servers.metactl("move-out cancel");
    client.fs.unsetStoragePolicy(new Path("/inline"));
    assertRefused("move-out hand-over name", "not of the present stop");
    byte[] written = Client.concat(inline, Client.fill(open, 50));
    client.assertContent("/open", written);
    client.assertContent("/inline", inline);
    // The DataNodes obey again.
    backup.await("onlyInStore", 2);
    client.assertContent("/cold", cold);

    servers.metactl("move-out prepare");
    servers.metactl(WRITE + " --yes");
    servers.failOver();
    for (int time = 0; time < 2; time++) {
      String answer = servers.metactl("move-out hand-over name --json");
      assertTrue(answer, answer.contains("\"backedUp\": true"));
    }
    assertRefused("move-out cancel", "never serve again");
    String second = "move-out write second --hadoop 3.5 --yes";
    assertRefused(second, "handed over already");
    servers.metactl(second + " --replace-lost-image");
    assertRefused("move-out hand-over second", "with another directory");
    servers.metactl("move-out hand-over second --replace-lost-image");
    servers.destroy();
    backup.restore();
    backup.enable();
    eventually(() -> assertRefused("move-out cancel --never-handed-over", "never serve again"));
    assertEquals(403, put("/later", inline));
    assertTrue(servers.metactl("status").contains("has handed over to HDFS"));
  }

  private List<Long> identity(String path) throws Exception {
    var status = client.fs.getClient().getFileInfo(path);
    long root = client.fs.getFileStatus(new Path("/")).getModificationTime();
    return List.of(status.getFileId(), status.getModificationTime(), root);
  }

  private void assertRefused(String command, String cause) {
    Throwable refusal = assertThrows(Throwable.class, () -> servers.metactl(command));
    assertTrue(refusal.toString(), refusal.toString().contains(cause));
  }

  /** Sends the content to the leader, and returns the status of HTTP. */
  private int put(String path, byte[] content) throws Exception {
    String url = "http://%s:9870/webhdfs/v1%s?op=CREATE&user.name=hdfs&replication=2&data=true";
    var request =
        HttpRequest.newBuilder(URI.create(url.formatted(servers.leader(), path)))
            .version(HttpClient.Version.HTTP_1_1)
            .PUT(HttpRequest.BodyPublishers.ofByteArray(content));
    var discard = HttpResponse.BodyHandlers.discarding();
    return HttpClient.newHttpClient().send(request.build(), discard).statusCode();
  }
}
