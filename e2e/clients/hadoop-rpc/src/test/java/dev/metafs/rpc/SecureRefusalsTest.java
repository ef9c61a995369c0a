package dev.metafs.rpc;

import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertTrue;

import java.net.InetSocketAddress;
import java.security.PrivilegedExceptionAction;
import java.util.List;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.permission.FsPermission;
import org.apache.hadoop.hdfs.DFSTestUtil;
import org.apache.hadoop.hdfs.DistributedFileSystem;
import org.apache.hadoop.hdfs.NameNodeProxies;
import org.apache.hadoop.hdfs.protocolPB.DatanodeLifelineProtocolClientSideTranslatorPB;
import org.apache.hadoop.hdfs.protocolPB.DatanodeProtocolClientSideTranslatorPB;
import org.apache.hadoop.hdfs.security.token.delegation.DelegationTokenIdentifier;
import org.apache.hadoop.hdfs.server.protocol.NamenodeProtocol;
import org.apache.hadoop.hdfs.server.protocol.StorageReport;
import org.apache.hadoop.io.Text;
import org.apache.hadoop.security.UserGroupInformation;
import org.apache.hadoop.security.token.Token;
import org.junit.Test;

/** Each of these callers is refused and audited, and changes nothing. */
public class SecureRefusalsTest extends SecureCase {
  @Test
  public void noCredentials() throws Exception {
    isRefused(UserGroupInformation.createRemoteUser("hdfs"), "cannot authenticate via");
    curlIsRefused(null, "user.name=hdfs", 401);
  }

  @Test
  public void aCancelledToken() throws Exception {
    Token<?> token = token();
    worksAs("alice", client(Kerberos.holder(token)));
    String cancel = url(top, "op=CANCELDELEGATIONTOKEN&token=" + token.encodeToUrlString());
    assertEquals(" 200", Kerberos.curl("alice", "-X", "PUT", cancel));
    tokenIsRefused(token, "InvalidToken");
  }

  @Test
  public void aTokenWithAnotherOwner() throws Exception {
    Token<?> token = token();
    var identifier = (DelegationTokenIdentifier) token.decodeIdentifier();
    identifier.setOwner(new Text("hdfs"));
    token.setID(identifier.getBytes());
    tokenIsRefused(token, "InvalidToken");
  }

  @Test
  public void aTokenWithAnotherPassword() throws Exception {
    Token<?> token = token();
    token.getPassword()[0] ^= 1;
    tokenIsRefused(token, "InvalidToken");
  }

  @Test
  public void aTokenThatAsksForAnother() throws Exception {
    Logs logs = new Logs();
    FileSystem task = client(Kerberos.holder(token()));
    fails("can be issued only", () -> task.getDelegationToken("yarn"));
    logs.await("allowed=false", "(auth:TOKEN)", "cmd=getDelegationToken");
  }

  @Test
  public void theSuperuserOfAnotherRealm() throws Exception {
    isRefused(Kerberos.user("stranger"), "AccessControlException");
    curlIsRefused("stranger", "", 403);
  }

  @Test
  public void aProxyThatIsNotAllowed() throws Exception {
    for (String proxy : List.of("hue", "bob")) {
      isRefused(
          UserGroupInformation.createProxyUser("hdfs", Kerberos.user(proxy)),
          "is not allowed to impersonate hdfs");
      curlIsRefused(proxy, "doas=hdfs", 403);
    }
  }

  @Test
  public void aWeakerProtection() throws Exception {
    Token<?> token = token();
    for (String protection : List.of("authentication", "integrity")) {
      conf.set("hadoop.rpc.protection", protection);
      isRefused(Kerberos.user("alice"), "No common protection layer");
      isRefused(Kerberos.holder(token), "No common protection layer");
    }
  }

  @Test
  public void aWeakerProtectionOfDataTransfer() throws Exception {
    Path inline = writeInline();
    reads(client(Kerberos.user("alice")), inline);
    conf.setInt("dfs.client.max.block.acquire.failures", 0);
    for (String protection : List.of("", "integrity")) {
      conf.set("dfs.data.transfer.protection", protection);
      Logs logs = new Logs();
      fails("BlockMissingException", () -> reads(client(Kerberos.user("alice")), inline));
      logs.await("allowed=false");
    }
  }

  @Test
  public void aFalseDataNode() throws Exception {
    InetSocketAddress server = new InetSocketAddress(Roles.active(), 8020);
    for (String user : List.of("alice", "hdfs")) {
      Logs logs = new Logs();
      try (var datanode =
          Clients.as(user, () -> new DatanodeProtocolClientSideTranslatorPB(server, conf))) {
        fails(
            "org.apache.hadoop.security.",
            () -> datanode.registerDatanode(DFSTestUtil.getLocalDatanodeRegistration()));
      }
      logs.await("allowed=false", "ugi=" + user);
    }
    assertEquals(1, ((DistributedFileSystem) superuser).getDataNodeStats().length);
  }

  @Test
  public void aLifelineOfAUserOrOfAnotherCluster() throws Exception {
    InetSocketAddress server = new InetSocketAddress(Roles.active(), 8020);
    PrivilegedExceptionAction<Void> send =
        () -> {
          try (var link = new DatanodeLifelineProtocolClientSideTranslatorPB(server, conf)) {
            var stranger = DFSTestUtil.getLocalDatanodeRegistration();
            link.sendLifeline(stranger, StorageReport.EMPTY_ARRAY, 0, 0, 0, 0, 0, null);
          }
          return null;
        };
    fails("dataNodePrincipals", () -> Clients.as("hdfs", send));
    var datanode =
        UserGroupInformation.loginUserFromKeytabAndReturnUGI(
            conf.get("dfs.datanode.kerberos.principal"), conf.get("dfs.datanode.keytab.file"));
    fails("UnregisteredNodeException", () -> datanode.doAs(send));
  }

  @Test
  public void aUserWhoAsksForTheKeysOfBlocks() throws Exception {
    PrivilegedExceptionAction<Boolean> ask =
        () ->
            NameNodeProxies.createProxy(conf, Clients.NAMESPACE, NamenodeProtocol.class)
                .getProxy()
                .getBlockKeys()
                .isBlockTokenEnabled();
    assertTrue(ask.run());
    Logs logs = new Logs();
    fails("AccessControlException", () -> Clients.as("alice", ask));
    logs.await("allowed=false", "ugi=alice");
  }

  @Test
  public void aUserWhoCountsOrChecksWhatSheMayNotList() throws Exception {
    Path closed = new Path(top, "closed");
    write(superuser, new Path(closed, "hidden"));
    superuser.setPermission(closed, new FsPermission("700"));
    Logs logs = new Logs();
    for (String scheme : List.of("hdfs", "swebhdfs")) {
      FileSystem alice = client(Kerberos.user("alice"), scheme);
      fails("Permission denied", () -> alice.getContentSummary(top));
    }
    logs.await("allowed=false", "ugi=alice", "cmd=contentSummary");
    assertEquals(1, superuser.getContentSummary(top).getFileCount());

    String fsck = "https://" + Roles.active() + ":9871/fsck?ugi=hdfs&files=1&path=" + top;
    contains(Kerberos.curl("hdfs", fsck), "hidden");
    String report = Kerberos.curl("alice", fsck);
    assertFalse(report, report.contains("hidden"));
  }
}
