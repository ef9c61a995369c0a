package dev.metafs.blocks;

import static dev.metafs.blocks.Conditions.eventually;
import static org.junit.Assert.assertEquals;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.InputStream;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;

/** Three metadata servers with the default timeouts, and metactl. */
final class Servers {
  private static final ObjectMapper JSON = new ObjectMapper();

  final List<String> hosts;
  private final Processes processes;

  Servers(Processes processes) {
    this.processes = processes;
    hosts = processes.hosts;
  }

  /** Starts servers with empty volumes, and forms a cluster with these settings in YAML. */
  void form(String settings) throws Exception {
    processes.control("form", settings);
    leader();
  }

  void changeSettings(String settings) throws Exception {
    processes.write("settings.yaml", settings);
    change("settings --set settings.yaml");
  }

  void start(String host) throws Exception {
    processes.control("start", host);
  }

  void kill(String host) throws Exception {
    processes.control("kill", host);
  }

  /** Kills the leader, and starts it again when another server leads. */
  void failOver() throws Exception {
    String former = leader();
    kill(former);
    leader();
    start(former);
  }

  /** Kills all servers, and deletes their volumes. */
  void destroy() throws Exception {
    processes.control("destroy");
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

  /** Returns how many calls of an RPC method a server has answered. */
  long calls(String host, String method) throws IOException {
    try (InputStream in = URI.create("http://" + host + ":9872/metrics").toURL().openStream()) {
      return new String(in.readAllBytes(), StandardCharsets.UTF_8)
          .lines()
          .filter(line -> line.startsWith("metafs_rpc_calls_total{method=\"" + method + '"'))
          .mapToLong(line -> Long.parseLong(line.substring(line.lastIndexOf(' ') + 1)))
          .sum();
    }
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
