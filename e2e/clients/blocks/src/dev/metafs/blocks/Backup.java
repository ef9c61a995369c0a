package dev.metafs.blocks;

import static dev.metafs.support.Conditions.eventually;
import static org.junit.Assert.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import dev.metafs.support.Programs;
import dev.metafs.support.Servers;
import java.io.IOException;

/** The backup of a cluster in the Tablestore emulator. */
final class Backup {
  private static final String EMULATOR = "tablestore-emulator";

  private final Cluster cluster;
  private final Servers servers;
  private final String address;

  /** Starts the emulator, and switches the backup on. */
  Backup(Cluster cluster) throws Exception {
    this.cluster = cluster;
    servers = cluster.servers;
    address = servers.hosts.get(0) + ":8087";
    cluster.processes.write("tablestore.yaml", "dataDir: tablestore\nlisten: " + address);
    resume();
    enableWrites();
  }

  /** Waits until the backup has all that is committed now. */
  void awaitSynced() throws Exception {
    long committed = servers.leaderStatus().get("committedIndex").asLong();
    eventually(
        () -> {
          JsonNode upload = servers.leaderStatus().at("/remote/upload");
          Servers.assertField(upload, "synced", true);
          assertTrue(upload.toString(), upload.get("checkpointIndex").asLong() >= committed);
        });
  }

  /** Kills the emulator, so that the backup has all earlier changes and no later ones. */
  void stall() throws Exception {
    awaitSynced();
    cluster.processes.kill(EMULATOR);
  }

  void resume() throws IOException {
    cluster.processes.startDaemon(
        EMULATOR, Programs.metafs(EMULATOR, "--config", "tablestore.yaml"));
  }

  /** Forms a read-only cluster from the backup. The DataNodes find it without a restart. */
  void restore() throws Exception {
    servers.form(settings("Recovery", true));
    eventually(
        () ->
            Servers.assertField(
                servers.leaderStatus().at("/remote/recovery"), "state", "Finished"));
    cluster.awaitReports();
  }

  /** Lets the cluster take writes and back them up. */
  void enableWrites() throws Exception {
    servers.changeSettings(settings("AsyncUpload", false));
    awaitSynced();
  }

  private String settings(String mode, boolean takeover) {
    return """
        tablestore:
          mode: %s
          endpoint: http://%s
          instance: local
          tablePrefix: blocks
          onRecovered: StayReadOnly
          takeover: %s
        """
        .formatted(mode, address, takeover);
  }
}
