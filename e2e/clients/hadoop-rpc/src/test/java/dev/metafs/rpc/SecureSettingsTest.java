package dev.metafs.rpc;

import static dev.metafs.support.Suite.SERVERS;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.Assert.assertArrayEquals;
import static org.junit.Assert.assertNotEquals;

import java.io.IOException;
import java.util.List;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.hdfs.DFSTestUtil;
import org.apache.hadoop.hdfs.protocol.LocatedBlock;
import org.apache.hadoop.hdfs.security.token.delegation.DelegationTokenIdentifier;
import org.apache.hadoop.security.UserGroupInformation;
import org.apache.hadoop.security.token.Token;
import org.junit.AfterClass;
import org.junit.BeforeClass;
import org.junit.Test;

/** Restarts the servers with all three protections, and with short lives of tokens and keys. */
public class SecureSettingsTest extends SecureCase {
  @BeforeClass
  public static void configure() throws Exception {
    restartWith(
        "protection: [privacy, integrity, authentication],"
            + " tokens: {renewIntervalSeconds: 10, keyIntervalSeconds: 3, maxLifetimeSeconds: 180},"
            + " blockTokens: {keyIntervalSeconds: 3, lifetimeSeconds: 60}");
  }

  @AfterClass
  public static void restore() throws Exception {
    if (Kerberos.isUsed()) {
      restartWith("protection: [privacy], tokens: null, blockTokens: null");
    }
  }

  private static void restartWith(String fields) throws Exception {
    SERVERS.control("configure", "security: {" + fields + "}");
    Roles.awaitHealthy();
  }

  @Test
  public void eachProtectionCarriesLargeCallsAndInlineFiles() throws Exception {
    Path inline = writeInline();
    for (String protection : List.of("authentication", "integrity", "privacy")) {
      conf.set("hadoop.rpc.protection", protection);
      conf.set("dfs.data.transfer.protection", protection);
      // Without AES, the cipher of SASL itself protects the contents.
      conf.unset("dfs.encrypt.data.transfer.cipher.suites");
      for (var user : List.of(Kerberos.user("alice"), Kerberos.holder(token()))) {
        FileSystem client = client(user);
        reads(client, inline);
        // Together they are larger than SASL's buffer of 64 KiB.
        byte[] value = content.substring(0, 16_000).getBytes(UTF_8);
        for (int i = 0; i < 5; i++) {
          client.setXAttr(top, "user.a" + i, value);
        }
        assertArrayEquals(value, client.getXAttrs(top).get("user.a4"));
      }
    }
  }

  @Test
  public void aRenewedTokenOutlivesItsKeysWhileAnotherExpires() throws Exception {
    Token<?> renewed = token();
    Token<?> forgotten = token();
    UserGroupInformation yarn = Kerberos.user("yarn");
    long expiry = as(yarn, () -> forgotten.renew(conf));
    Path old = new Path(top, "old");
    write(superuser, old);
    int blockKey = blockKey(old);
    do {
      Thread.sleep(1000);
      as(yarn, () -> renewed.renew(conf));
    } while (System.currentTimeMillis() < expiry + 1000);

    assertNotEquals(key(renewed), key(token()));
    assertNotEquals(blockKey, blockKey(old));
    worksAs("alice", client(Kerberos.holder(renewed)));
    tokenIsRefused(forgotten, "InvalidToken");
    fails("InvalidToken", () -> as(yarn, () -> forgotten.renew(conf)));
  }

  private static int key(Token<?> token) throws IOException {
    return ((DelegationTokenIdentifier) token.decodeIdentifier()).getMasterKeyId();
  }

  private int blockKey(Path path) throws IOException {
    LocatedBlock block = DFSTestUtil.getAllBlocks(superuser, path).get(0);
    return block.getBlockToken().decodeIdentifier().getKeyId();
  }
}
