package dev.metafs.zones;

import static dev.metafs.support.Conditions.eventually;
import static dev.metafs.support.Suite.SERVERS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;

import com.fasterxml.jackson.databind.node.TextNode;
import java.io.File;
import java.net.URI;
import java.nio.file.Files;
import java.util.List;
import java.util.Set;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.FileUtil;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.hdfs.protocol.ErasureCodingPolicy;
import org.apache.hadoop.io.erasurecode.ECSchema;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.TestMethodOrder;

/** Writes into zones in each way. The last tests search the disks for all that, and restore it. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
class ZonesTest {
  private static final String RAW = "/.reserved/raw";
  private static final String REFUSAL = "cannot encrypt or decrypt";
  private static final String WEB_UI = "/ui/api/content?path=";
  private static final File DATANODE = new File(SERVERS.directory, "datanode1");
  private static final File STORE = new File(SERVERS.directory, "store");

  private final Markers markers = new Markers();
  private final KmsHosts kms = new KmsHosts();
  private Client client;

  @BeforeAll
  void createZoneAndControls() throws Exception {
    kms.restart();
    kms.key("create one");
    kms.key("create two -size 256");
    String authority = Web.IS_SECURE ? Files.readString(Web.AUTHORITY.toPath()) : "";
    SERVERS.applySettings(
        "keyProvider: %s\ntrustedCertificates: %s".formatted(kms.uri, new TextNode(authority)));
    client = new Client();
    // The controls come first. If they are still found, so would any later leak be.
    write("/plain/block");
    Web.hdfs("PUT", "/plain/inline", "CREATE&data=true", markers.make("/plain/inline")).succeeds();
    client.createZone("/zone", "one");
    writeAndRead("/zone/first");
  }

  private String write(String path) throws Exception {
    return client.write(path, markers.make(path));
  }

  private static String logOfLeader() throws Exception {
    return Files.readString(new File(SERVERS.directory, SERVERS.leader() + ".log").toPath());
  }

  private void writeAndRead(String path) throws Exception {
    client.expect(path, write(path));
  }

  @Test
  @Order(1)
  void theNearestZoneGivesTheKey() throws Exception {
    client.createZone("/zone/nested", "two");
    writeAndRead("/zone/nested/a/file");
    client.crypto("-listZones").mentions("/zone/nested ");
    client.crypto("-getFileEncryptionInfo -path /zone/nested/a/file").mentions("two@0");
    client.crypto("-getFileEncryptionInfo -path /zone/first").mentions("one@0");
    client.shell("-mv /zone/first /zone/nested").refuses("can't be moved");
    client.shell("-mv /plain/inline /zone").refuses("can't be moved");
  }

  @Test
  @Order(1)
  void overwritesAppendsAndTruncationsDecrypt() throws Exception {
    Path path = new Path("/zone/changed");
    write("/zone/changed");
    String blocks = client.write("/zone/changed", markers.make("overwrite").repeat(3));
    client.shell("-truncate -w 8192 /zone/changed").succeeds();
    String more = Client.send(client.fs.append(path), markers.make("append"));
    more += Client.send(client.fs.append(path), markers.make("append within a block"));
    client.expect("/zone/changed", blocks.substring(0, 8192) + more);
  }

  @Test
  @Order(1)
  void aStripedFileIsEncryptedToo() throws Exception {
    // The one DataNode suffices only for one data block.
    ErasureCodingPolicy policy = new ErasureCodingPolicy(new ECSchema("rs", 1, 1), 1024);
    client.fs.addErasureCodingPolicies(new ErasureCodingPolicy[] {policy});
    client.fs.enableErasureCodingPolicy(policy.getName());
    client.createZone("/striped", "two");
    client.fs.setErasureCodingPolicy(new Path("/striped"), policy.getName());
    writeAndRead("/striped/file");
    assertNotEquals(client.read("/striped/file"), client.read(RAW + "/striped/file"));
    assertThat(Web.call("GET", "/ui/api/entry?path=/striped/file", null).succeeds())
        .contains("\"erasureCoding\":\"RS-1-1-1k\"");
  }

  @Test
  @Order(1)
  void theTrashIsInTheZone() throws Exception {
    String content = write("/zone/trashed");
    client.shell("-rm /zone/trashed").succeeds();
    client.expect("/zone/.Trash/hdfs/Current/zone/trashed", content);
    assertThat(Web.hdfs("GET", "/zone/first", "GETTRASHROOT", null).succeeds())
        .contains("/zone/.Trash/hdfs");
  }

  @Test
  @Order(1)
  void snapshotsKeepTheKeysOfTheirMoment() throws Exception {
    client.createZone("/above/zone", "two");
    String deleted = write("/above/zone/file");
    String replaced = write("/zone/below/file");
    for (String root : List.of("/above", "/zone/below")) {
      client.fs.allowSnapshot(new Path(root));
      client.fs.createSnapshot(new Path(root), "s");
    }
    client.shell("-rm -r -skipTrash /above/zone").succeeds();
    writeAndRead("/zone/below/file");
    client.expect("/above/.snapshot/s/zone/file", deleted);
    client.expect("/zone/below/.snapshot/s/file", replaced);
  }

  @Test
  @Order(1)
  void undeletedFilesAndZonesDecrypt() throws Exception {
    client.createZone("/kept", "two");
    String content = write("/kept/file");
    for (String path : List.of("/kept/file", "/kept")) {
      client.shell("-rm -r -skipTrash " + path).succeeds();
      assertThatThrownBy(() -> SERVERS.metactl("undelete restore /kept/file --to /plain/file"))
          .hasMessageContaining("zone");
      SERVERS.metactl("undelete restore " + path);
      client.expect("/kept/file", content);
    }
    client.shell("-rm -r -skipTrash /kept").succeeds();
    SERVERS.metactl("undelete restore /kept/file --parents");
    client.expect("/kept/file", content);
    writeAndRead("/kept/later");
  }

  @Test
  @Order(1)
  void aRawCopyByDistCpIsAZone() throws Exception {
    client.createZone("/source", "two");
    String content = write("/source/a/file");
    client.write("/source/a/_SUCCESS", "");
    client.distcp("-px " + RAW + "/source " + RAW + "/copy");
    client.expect("/copy/a/file", content);
    assertNotEquals(content, client.read(RAW + "/copy/a/file"));
    assertEquals(client.read(RAW + "/source/a/file"), client.read(RAW + "/copy/a/file"));
    client.crypto("-listZones").mentions("/copy ");
    writeAndRead("/copy/later");

    content = client.write("/source/a/file", markers.make("updated").repeat(2));
    // It gets a new key. DistCp skips the empty file, and still sets that key on the copy.
    client.write("/source/a/_SUCCESS", "");
    client.distcp("-px -update " + RAW + "/source " + RAW + "/copy");
    client.expect("/copy/a/file", content);
  }

  @Test
  @Order(1)
  void smallFilesOfWebHdfsGoThroughADataNode() throws Exception {
    for (String data : List.of("false", "true")) {
      String path = "/zone/data-" + data;
      String first = markers.make("CREATE " + path);
      String second = markers.make("APPEND " + path);
      Web.hdfs("PUT", path, "CREATE&data=" + data, first).succeeds();
      Web.hdfs("POST", path, "APPEND&data=" + data, second).succeeds();
      client.expect(path, first + second);
      assertEquals(first + second, Web.hdfs("GET", path, "OPEN", null).succeeds());
      Web.hdfs("PUT", path, "CREATE&data=" + data, markers.make("rejected " + path))
          .refuses("exists");

      String only = markers.make("APPEND to the empty " + path);
      Web.hdfs("PUT", path + "-empty", "CREATE&data=" + data, "").succeeds();
      Web.hdfs("POST", path + "-empty", "APPEND&data=" + data, only).succeeds();
      client.expect(path + "-empty", only);
    }
  }

  @Test
  @Order(1)
  void aPathByInodeIdIsInTheZoneToo() throws Exception {
    String zone = "/.reserved/.inodes/" + client.fs.getClient().getFileInfo("/zone").getFileId();
    client.expect("/zone/by-id", write(zone + "/by-id"));
    String content = markers.make("WebHDFS by id");
    Web.hdfs("PUT", zone + "/new/by-id", "CREATE&data=true", content).succeeds();
    client.expect("/zone/new/by-id", content);
  }

  @Test
  @Order(1)
  void hadoopsClientOfWebHdfsWritesAndReads() throws Exception {
    URI uri = URI.create(Web.IS_SECURE ? "swebhdfs://test" : "webhdfs://test");
    try (FileSystem web = FileSystem.newInstance(uri, client.conf)) {
      Path path = new Path("/zone/webhdfs");
      String content = Client.send(web.create(path), markers.make("webhdfs://"));
      client.expect("/zone/webhdfs", content);
      assertEquals(content, Client.receive(web.open(path)));
    }
  }

  @Test
  @Order(1)
  void theWebUiUsesADataNodeUnlessTheClusterIsSecure() throws Exception {
    if (Web.IS_SECURE) {
      assertThatTheWebUiRefuses();
    } else {
      String content = markers.make("web UI");
      Web.call("POST", WEB_UI + "/zone/upload", content).succeeds();
      client.expect("/zone/upload", content);
      assertEquals(content, Web.call("GET", WEB_UI + "/zone/upload", null).succeeds());
    }
  }

  private void assertThatTheWebUiRefuses() throws Exception {
    Web.call("GET", WEB_UI + "/zone/first", null).refuses(REFUSAL);
    Web.call("POST", WEB_UI + "/zone/refused", markers.make("relayed web UI")).refuses(REFUSAL);
    assertFalse(client.fs.exists(new Path("/zone/refused")));
  }

  @Test
  @Order(1)
  void aMissingRightInTheKmsFailsWithItsReason() throws Exception {
    kms.key("create denied");
    client.shell("-mkdir /denied").succeeds();
    client
        .crypto("-createZone -keyName denied -path /denied")
        .refuses("The KMS refuses this server")
        .refuses("not authorized to perform [GENERATE_EEK]");
  }

  @Test
  @Order(2)
  void eitherHostOfTheKmsSuffices() throws Exception {
    for (int dead = 0; dead < 2; dead++) {
      // The leader has no stock for a new key.
      kms.key("create without" + dead);
      kms.hosts.get(dead).close();
      client.createZone("/without" + dead, "without" + dead);
      writeAndRead("/without" + dead + "/file");
      kms.restart();
    }
  }

  @Test
  @Order(2)
  void filesDecryptAfterTheirKeyIsRolled() throws Exception {
    kms.key("roll two");
    client.assertAllContents();
  }

  @Test
  @Order(3)
  void withoutAKmsOnlyNewFilesInZonesFail() throws Exception {
    kms.stop();
    try {
      // A new leader has no stock of keys.
      SERVERS.failOver();
      client.shell("-mkdir /zone/outage").succeeds();
      String once = "-fs hdfs://" + SERVERS.leader() + ":8020 ";
      client.shell(once + "-touchz /zone/outage/file").refuses("KMS");
      client.shell("-ls /zone/outage").prints("");
      client.shell("-cp /plain/block /plain/outage").succeeds();
      client.crypto("-getFileEncryptionInfo -path /zone/first").mentions("one@0");
    } finally {
      kms.restart();
    }
    writeAndRead("/zone/outage/file");
  }

  @Test
  @Order(4)
  void theRelayRefusesContents() throws Exception {
    client.expect("/zone/empty", client.write("/zone/empty", ""));
    SERVERS.control("configure", "webhdfs: {relayContents: true}");
    String plain = client.read("/plain/block");
    eventually(() -> assertEquals(plain, Web.hdfs("GET", "/plain/block", "OPEN", null).succeeds()));
    Web.hdfs("GET", "/zone/first", "OPEN", null).refuses(REFUSAL);
    for (String data : List.of("", "&data=true")) {
      for (String path : List.of("/zone/first", "/zone/empty")) {
        String content = markers.make("relayed " + path + data);
        Web.hdfs("PUT", path, "CREATE&overwrite=true" + data, content).refuses(REFUSAL);
        Web.hdfs("POST", path, "APPEND" + data, content).refuses(REFUSAL);
      }
    }
    assertThatTheWebUiRefuses();
    client.assertAllContents();
  }

  @Test
  @Order(5)
  void aLaterLeaderUsesTheRolledKey() throws Exception {
    writeAndRead("/zone/nested/rolled");
    client.crypto("-getFileEncryptionInfo -path /zone/nested/rolled").mentions("two@1");
  }

  @Test
  @Order(5)
  void aDeletedKeyIsAProblemThatANewKeyWithItsNameDoesNotEnd() throws Exception {
    kms.key("create doomed");
    client.createZone("/keyless", "doomed");
    assertThat(SERVERS.metactl("status")).contains("Health").doesNotContain("doomed");
    eventually(() -> assertThat(logOfLeader()).containsPattern("recorded the date.*doomed"));
    kms.key("delete doomed -f");
    // A new leader checks the keys at once.
    SERVERS.failOver();
    eventually(() ->
        assertThat(SERVERS.metactl("status -o json")).contains("ZoneKeyMissing", "doomed"));

    kms.key("create doomed");
    eventually(() -> assertThat(SERVERS.metactl("status")).contains("another key named doomed"));
    SERVERS.failOver();
    eventually(() -> assertThat(SERVERS.metactl("status")).contains("another key named doomed"));

    // The runbook's way to accept the key.
    Path zone = new Path(RAW + "/keyless");
    String xattr = "raw.hdfs.crypto.encryption.zone";
    client.fs.setXAttr(zone, xattr, client.fs.getXAttr(zone, xattr));
    eventually(() -> assertThat(SERVERS.metactl("status")).doesNotContain("doomed"));
  }

  @Test
  @Order(6)
  void onlyContentsOutsideOfZonesAreOnAnyDisk() throws Exception {
    SERVERS.change("backup drain");
    for (String host : SERVERS.hosts) {
      // The directory of a server's log contains its volume too.
      File log = new File(SERVERS.directory, host + ".log").getCanonicalFile();
      assertEquals(Set.of("/plain/inline"), markers.below(log.getParentFile()), host);
    }
    assertEquals(Set.of("/plain/block"), markers.below(DATANODE));
    assertThat(markers.below(STORE)).contains("/plain/block")
        .isSubsetOf("/plain/block", "/plain/inline");
    assertThat(markers.deflatedBelow(STORE)).contains("/plain/inline")
        .isSubsetOf("/plain/block", "/plain/inline");
  }

  @Test
  @Order(7)
  void afterTheLossOfAllDisksEachFileDecrypts() throws Exception {
    String zones = client.crypto("-listZones").succeeds().out();
    SERVERS.destroy();
    SERVERS.control("kill-datanode", "1");
    FileUtil.fullyDelete(DATANODE);
    for (String host : SERVERS.hosts) {
      SERVERS.start(host);
    }
    SERVERS.change("restore file://" + STORE + "/zones");
    client.crypto("-listZones").prints(zones.strip());
    assertEquals(kms.uri, new Client().fs.getServerDefaults().getKeyProviderUri());
    client.assertAllContents();
  }
}
