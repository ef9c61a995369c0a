package dev.metafs.blocks;

import static dev.metafs.support.Conditions.eventually;
import static dev.metafs.support.Servers.assertField;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertTrue;

import java.io.File;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.hadoop.fs.FSDataOutputStream;
import org.apache.hadoop.fs.Options.Rename;
import org.apache.hadoop.fs.Path;
import org.junit.Test;

/** The servers are lost while a file is written, and the same settings are applied again. */
public class AutomaticRestoreTest extends ClusterTest {
  private static final String FILE = "/file";
  private static final Pattern FIRST_STEP = Pattern.compile("metactl (restore open --at \\S+)");

  private BlockBackup backup;
  private Node node;
  private byte[] stored;
  private byte[] replaced;

  @Test
  public void stallsUntilTheDataNodeReturnsAndThenHasTheLatestState() throws Exception {
    loseServers();
    awaitStall(1);
    servers.failOver();
    awaitStall(1);
    node.start();
    awaitOpen(replaced);
  }

  @Test
  public void opensTheCompleteTimeOnceTheDataNodeIsBackWithAnEmptyDisk() throws Exception {
    loseServers();
    node.emptyVolume();
    node.start();
    awaitOpen(stored);
  }

  @Test
  public void theStepThatAStallNamesIsEnoughEvenAfterAWrongTime() throws Exception {
    loseServers();
    awaitStall(1);
    Matcher step = FIRST_STEP.matcher(servers.metactl("recovery"));
    assertTrue(step.find());
    String refusal = servers.metactlOutput("restore --at 2001-01-01T00:00:00Z");
    assertTrue(refusal, refusal.contains("outside the window"));
    assertTrue(isReadOnly());
    servers.metactl(step.group(1));
    awaitOpen(stored);
  }

  @Test
  public void opensAReadableLatestStateAndClosesItsLogOnceTheDiskIsGone() throws Exception {
    startCluster(1L);
    byte[] flushed = Client.randomBytes(1, 3001);
    FSDataOutputStream log = client.create(FILE, 1);
    log.write(flushed);
    log.hflush();
    CompleteTime.await(servers);
    backup.loseEverything();
    client.abandonFiles();
    backup.restoreAutomatically();
    awaitStall(0);
    node.start();
    client.awaitClosed(FILE);
    awaitOpen(flushed);
    assertFalse(backup.recovery().has("targetTimeMs"));
  }

  private void startCluster(Long intervalSeconds) throws Exception {
    node = cluster.addEmbedded(1).get(0);
    backup = new BlockBackup(cluster);
    backup.intervalSeconds = intervalSeconds;
    backup.enable();
  }

  /** Leaves a backup whose latest state has a file that only the stopped DataNode has. */
  private void loseServers() throws Exception {
    startCluster(null);
    stored = client.write(FILE, 1, 30_001);
    backup.awaitStored();
    CompleteTime.await(servers);
    File unreachable = new File(backup.store + "-unreachable");
    assertTrue(backup.store.renameTo(unreachable));
    // A file that is overwritten in place is empty for a moment, which can become a complete time.
    replaced = client.write("/next", 1, 20_001);
    client.fs.rename(new Path("/next"), new Path(FILE), Rename.OVERWRITE);
    backup.awaitNamespace();
    servers.destroy();
    node.stop();
    assertTrue(unreachable.renameTo(backup.store));
    backup.restoreAutomatically();
  }

  private void awaitStall(int unreadable) throws Exception {
    eventually(() -> assertTrue(backup.recovery().at("/choice/stalled").isTextual()));
    assertField(backup.losses(), "filesWithLostBlocks", unreadable);
    assertTrue(isReadOnly());
  }

  private void awaitOpen(byte[] content) throws Exception {
    eventually(() -> assertFalse(isReadOnly()));
    client.assertContent(FILE, content);
    assertEquals(content.length, client.fs.getFileStatus(new Path(FILE)).getLen());
    assertTrue(client.fs.mkdirs(new Path("/new")));
    backup.awaitNamespace();
  }

  private boolean isReadOnly() throws Exception {
    var status = servers.leaderStatus().path("remote");
    return status.path("closed").asBoolean() || status.path("readOnly").asBoolean(true);
  }
}
