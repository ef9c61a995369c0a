package dev.metafs.blocks;

import static dev.metafs.blocks.Conditions.eventually;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.File;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.UUID;
import org.apache.commons.codec.digest.DigestUtils;
import org.apache.hadoop.fs.FileUtil;
import org.apache.hadoop.fs.permission.FsPermission;

/** Three metadata servers with the default timeouts, and metactl. */
final class Servers {
  private static final ObjectMapper JSON = new ObjectMapper();

  final List<String> hosts;
  private final Processes processes;
  private final String nameservice;

  Servers(Processes processes, String nameservice, String network) throws IOException {
    this.processes = processes;
    this.nameservice = nameservice;
    hosts = List.of(network + ".1", network + ".2", network + ".3");
    processes.write("key", DigestUtils.sha256Hex(UUID.randomUUID().toString()));
    FileUtil.setPermission(new File(processes.directory, "key"), new FsPermission("600"));
    processes.write(
        "server.yaml",
        """
        dataDir: data/{name}
        keyFile: key
        advertise: "{name}"
        listen: {host: "{name}"}
        log: {filter: "info,audit=off"}
        tablestoreCredentials: credentials
        """);
  }

  /** Starts servers with empty volumes, and forms a cluster with these settings in YAML. */
  void form(String settings) throws Exception {
    processes.write("settings.yaml", "nameservice: " + nameservice + "\n" + settings);
    for (String host : hosts) start(host);
    String init = "init --timeout 60 --settings settings.yaml " + String.join(" ", hosts);
    eventually(() -> metactl(init));
    leader();
  }

  void changeSettings(String settings) throws Exception {
    processes.write("settings.yaml", settings);
    change("settings --set settings.yaml");
  }

  void start(String host) throws IOException {
    processes.startDaemon(
        host, Processes.program("metaserver", "--config", "server.yaml", "--name", host));
  }

  void kill(String host) throws InterruptedException {
    processes.kill(host);
  }

  /** Kills the leader, and starts it again when another server leads. */
  void failOver() throws Exception {
    String former = leader();
    kill(former);
    leader();
    start(former);
  }

  /** Kills all servers, and deletes their volumes. */
  void destroy() throws InterruptedException {
    for (String host : hosts) kill(host);
    assertTrue(FileUtil.fullyDelete(new File(processes.directory, "data")));
  }

  /** Waits for a leader, and returns its host. */
  String leader() throws Exception {
    return leaderStatus().at("/own/name").asText();
  }

  /** Waits for a leader, and returns its status. */
  JsonNode leaderStatus() throws Exception {
    List<JsonNode> active = new ArrayList<>();
    eventually(
        () -> {
          active.clear();
          for (JsonNode member : JSON.readTree(metactl("status -o json")).get("members")) {
            if (member.at("/status/role").asText().equals("Active")) active.add(member);
          }
          assertEquals("active servers", 1, active.size());
        });
    return active.get(0).get("status");
  }

  /** Returns what the leader knows about DataNodes and blocks. */
  JsonNode datanodes() throws Exception {
    return JSON.readTree(metactl("datanodes list --json"));
  }

  /** Waits until a field of the leader's status of blocks has this value. */
  void awaitBlocks(String field, Object value) throws Exception {
    eventually(() -> assertField(datanodes().path("blocks"), field, value));
  }

  /** Waits until a field of the leader's status of a DataNode has this value. */
  void awaitDatanode(Node node, String field, Object value) throws Exception {
    eventually(() -> assertField(status(node), field, value));
  }

  /** After the loss of a volume, the former DataNode may still be listed with the same address. */
  JsonNode status(Node node) throws Exception {
    return datanodes().findParents("address").stream()
        .filter(status -> status.get("address").asText().equals(node.address()))
        .min(Comparator.comparingLong(status -> status.get("lastContactMs").asLong()))
        .orElseThrow(() -> new AssertionError(node + " has not registered"));
  }

  static void assertField(JsonNode status, String field, Object value) {
    assertEquals(field + " of " + status, value.toString(), status.path(field).asText());
  }

  /** Runs an idempotent command of metactl. Retries it, as the leader may change at any time. */
  void change(String arguments) throws Exception {
    eventually(() -> metactl(arguments));
  }

  /** Runs metactl. Spaces separate its arguments. */
  String metactl(String arguments) throws Exception {
    ProcessBuilder command = Processes.program("metactl", arguments.split(" "));
    command.environment().put("METACTL_KEY_FILE", "key");
    command.environment().put("METACTL_SERVERS", String.join(":8031,", hosts) + ":8031");
    return processes.run(command);
  }
}
