package dev.metafs.rpc;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;
import static org.junit.Assume.assumeTrue;

import java.io.IOException;
import java.io.OutputStream;
import java.net.URI;
import java.security.PrivilegedExceptionAction;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.permission.FsPermission;
import org.apache.hadoop.hdfs.DFSTestUtil;
import org.apache.hadoop.security.UserGroupInformation;
import org.apache.hadoop.security.token.Token;
import org.apache.hadoop.util.StringUtils;
import org.junit.After;
import org.junit.Before;
import org.junit.BeforeClass;
import org.junit.Rule;
import org.junit.function.ThrowingRunnable;
import org.junit.rules.Timeout;

/** What the tests of a secure cluster share. Each has a directory in which everybody may write. */
public abstract class SecureCase {
  @Rule public final Timeout timeout = Timeout.seconds(180);

  final Configuration conf = Clients.conf(Clients.Provider.CONFIGURED);
  final Path top = new Path("/secure/" + UUID.randomUUID());
  final Path file = new Path(top, "file");
  final String content = UUID.randomUUID().toString().repeat(1000);
  FileSystem superuser;
  private final List<FileSystem> clients = new ArrayList<>();

  @BeforeClass
  public static void servers() throws Exception {
    assumeTrue("the cluster is open", Kerberos.isUsed());
    Roles.awaitHealthy();
  }

  @Before
  public void makeDirectory() throws Exception {
    superuser = client(Kerberos.user("hdfs"));
    FileSystem.mkdirs(superuser, top, new FsPermission("777"));
  }

  @After
  public void closeClients() throws IOException {
    for (FileSystem client : clients) {
      client.close();
    }
  }

  static <T> T as(UserGroupInformation user, PrivilegedExceptionAction<T> action) throws Exception {
    return user.doAs(action);
  }

  FileSystem client(UserGroupInformation user) throws Exception {
    return client(user, "hdfs");
  }

  FileSystem client(UserGroupInformation user, String scheme) throws Exception {
    URI uri = URI.create(scheme + "://" + Clients.NAMESERVICE);
    // Clients of one context share their connections for contents, whatever their protection.
    conf.set("dfs.client.context", UUID.randomUUID().toString());
    FileSystem client = as(user, () -> FileSystem.newInstance(uri, new Configuration(conf)));
    clients.add(client);
    return client;
  }

  /** Returns a token of alice, which yarn may renew. */
  Token<?> token() throws Exception {
    return client(Kerberos.user("alice")).getDelegationToken("yarn");
  }

  void write(FileSystem client, Path path) throws IOException {
    try (OutputStream out = client.create(path, (short) 1)) {
      out.write(content.getBytes(UTF_8));
    }
  }

  Path writeInline() throws Exception {
    Path path = new Path(top, "inline");
    InlineFiles.write(path.toString(), content.getBytes(UTF_8), 1 << 20);
    return path;
  }

  void reads(FileSystem client, Path path) throws IOException {
    assertEquals(content, DFSTestUtil.readFile(client, path));
  }

  /** Writes {@link #file} to the DataNode, reads it, and checks who owns it. */
  void worksAs(String owner, FileSystem client) throws IOException {
    write(client, file);
    reads(client, file);
    assertEquals(owner, superuser.getFileStatus(file).getOwner());
    assertTrue(client.delete(file, false));
  }

  static String url(Path path, String query) throws Exception {
    return "https://" + Roles.active() + ":9871/webhdfs/v1" + path + "?" + query;
  }

  static void contains(String text, String part) {
    assertTrue("expected '" + part + "' in: " + text, text.contains(part));
  }

  static void fails(String cause, ThrowingRunnable action) {
    contains(StringUtils.stringifyException(assertThrows(Exception.class, action)), cause);
  }

  /** Asserts that the user cannot make a directory, and that the audit log has the attempt. */
  void isRefused(UserGroupInformation user, String cause) throws Exception {
    conf.setInt("dfs.client.failover.max.attempts", 3);
    Logs logs = new Logs();
    fails(cause, () -> client(user).mkdirs(file));
    logs.await("allowed=false", "proto=rpc");
    assertFalse(superuser.exists(file));
  }

  /** The same with curl. {@code user} is null for no ticket. */
  void curlIsRefused(String user, String query, int status) throws Exception {
    Logs logs = new Logs();
    String answer = Kerberos.curl(user, "-X", "PUT", url(file, "op=MKDIRS&" + query));
    assertTrue(answer, answer.endsWith(" " + status));
    logs.await("allowed=false", "proto=webhdfs");
    assertFalse(superuser.exists(file));
  }

  /** The same for a token, over both protocols. */
  void tokenIsRefused(Token<?> token, String cause) throws Exception {
    isRefused(Kerberos.holder(token), cause);
    curlIsRefused(null, "delegation=" + token.encodeToUrlString(), 403);
  }
}
