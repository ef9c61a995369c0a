package dev.metafs.rpc;

import static dev.metafs.support.Suite.SERVERS;
import static java.nio.charset.StandardCharsets.UTF_8;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.HttpURLConnection;
import java.net.URL;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.util.HexFormat;
import java.util.UUID;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;

/** A client of the admin API. It can add a member without a vote, unlike metactl. */
final class Admin {
  private static final ObjectMapper JSON = new ObjectMapper();

  private final String host;

  Admin(String host) {
    this.host = host;
  }

  boolean answers() {
    try {
      return status() != null;
    } catch (Exception e) {
      return false;
    }
  }

  JsonNode status() throws Exception {
    return call("GET", "/v1/status", null);
  }

  /** Adds the server with this node id, name and host. */
  void addLearner(String id, String name, String address) throws Exception {
    ObjectNode request = JSON.createObjectNode().put("nodeId", id);
    request
        .putObject("member")
        .put("name", name)
        .put("raft", address + ":8030")
        .put("admin", address + ":8031")
        .put("web", address + ":9870");
    call("POST", "/v1/learners", request);
  }

  void remove(String id) throws Exception {
    call("DELETE", "/v1/members/" + id, null);
  }

  private JsonNode call(String method, String path, JsonNode body) throws Exception {
    String challenge = open("GET", "/v1/status").getHeaderField("x-metafs-challenge");
    String nonce = UUID.randomUUID().toString().replace("-", "");
    Path file = SERVERS.directory.toPath().resolve("key");
    byte[] secret = mac(bytes(Files.readString(file).strip()), bytes("metafs admin"));
    byte[] code =
        mac(secret, bytes("request"), bytes(method), bytes(path), bytes(challenge), bytes(nonce));
    String signature = HexFormat.of().formatHex(code);

    HttpURLConnection connection = open(method, path);
    connection.setRequestProperty(
        "Authorization", "Metafs " + challenge + ":" + nonce + ":" + signature);
    connection.setRequestProperty("x-metafs-admin-version", "1");
    if (body != null) {
      connection.setRequestProperty("Content-Type", "application/json");
      connection.setDoOutput(true);
      try (DataOutputStream out = new DataOutputStream(connection.getOutputStream())) {
        byte[] last = bytes(signature);
        for (byte[] part : new byte[][] {bytes(body.toString()), {}}) {
          last = mac(secret, bytes("part"), last, part);
          out.writeInt(part.length);
          out.write(last);
          out.write(part);
        }
      }
    }
    boolean done = connection.getResponseCode() == 200;
    InputStream stream = done ? connection.getInputStream() : connection.getErrorStream();
    boolean signed = "metafs-signed".equals(connection.getContentEncoding());
    try (DataInputStream answer = new DataInputStream(stream)) {
      byte[] text = signed ? content(answer) : answer.readAllBytes();
      if (!done) throw new IOException(method + " " + path + ": " + new String(text, UTF_8));
      return JSON.readTree(text);
    }
  }

  private HttpURLConnection open(String method, String path) throws IOException {
    URL url = new URL("http://" + host + ":8031" + path);
    HttpURLConnection connection = (HttpURLConnection) url.openConnection();
    connection.setConnectTimeout(2000);
    connection.setReadTimeout(10_000);
    connection.setRequestMethod(method);
    return connection;
  }

  /** Returns the content of a signed response. Other tests check the signatures. */
  private static byte[] content(DataInputStream answer) throws IOException {
    ByteArrayOutputStream content = new ByteArrayOutputStream();
    for (int length = answer.readInt(); length > 0; length = answer.readInt()) {
      answer.skipNBytes(32);
      content.write(answer.readNBytes(length));
    }
    return content.toByteArray();
  }

  private static byte[] bytes(String text) {
    return text.getBytes(UTF_8);
  }

  private static byte[] mac(byte[] secret, byte[]... parts) throws GeneralSecurityException {
    Mac mac = Mac.getInstance("HmacSHA256");
    mac.init(new SecretKeySpec(secret, "HmacSHA256"));
    for (byte[] part : parts) {
      mac.update(ByteBuffer.allocate(8).putLong(part.length).array());
      mac.update(part);
    }
    return mac.doFinal();
  }
}
