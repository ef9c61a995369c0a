import java.io.File;
import java.io.PrintWriter;
import java.net.URI;
import java.security.PrivilegedExceptionAction;
import java.util.LinkedHashMap;
import java.util.Map;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.hdfs.DFSClient;
import org.apache.hadoop.io.Text;
import org.apache.hadoop.security.UserGroupInformation;
import org.apache.hadoop.security.token.Token;

/** Fetches, renews and cancels delegation tokens, and records them under names. */
final class Tokens {
  private static final long YEAR_MS = 365L * 24 * 3600 * 1000;

  private final Configuration conf;
  private final Map<String, Token<?>> all = new LinkedHashMap<>();

  Tokens(Configuration conf) {
    this.conf = conf;
  }

  /** The NameNode issues tokens without Kerberos, and they outlast the tests. */
  static void configure(Configuration conf) {
    conf.setBoolean("dfs.namenode.delegation.token.always-use", true);
    conf.setLong("dfs.namenode.delegation.token.renew-interval", 100 * YEAR_MS);
    conf.setLong("dfs.namenode.delegation.token.max-lifetime", 200 * YEAR_MS);
    conf.set("hadoop.security.auth_to_local", "RULE:[1:$1]\nRULE:[2:$1]");
    conf.set("hadoop.proxyuser.hive.hosts", "*");
    conf.set("hadoop.proxyuser.hive.users", "*");
    UserGroupInformation.setConfiguration(conf);
  }

  /** The tokens that the first image has, and one that it has not. */
  void early() throws Exception {
    for (String name : new String[] {"early", "early-renewed", "early-cancelled", "gone"}) {
      fetch(name, user("ann@EXAMPLE.COM"), "yarn/rm@EXAMPLE.COM");
    }
    fetch("proxy", UserGroupInformation.createProxyUser("zoë", user("hive/h@EXAMPLE.COM")), "");
    fetch("long-renewer", user("ann@EXAMPLE.COM"), "x".repeat(300));
    cancel("gone");
  }

  /** The edits between the first image and the second one. */
  void late() throws Exception {
    for (String name : new String[] {"late", "late-cancelled"}) {
      fetch(name, user("hbase/h@EXAMPLE.COM"), "yarn");
    }
    fetch("odd-renewer", user("ann@EXAMPLE.COM"), "a\tb");
    as(user("yarn/rm@EXAMPLE.COM"), client -> all.get("early-renewed").renew(conf));
    cancel("early-cancelled");
    cancel("late-cancelled");
  }

  void write(File file) throws Exception {
    try (PrintWriter out = new PrintWriter(file, "UTF-8")) {
      for (Map.Entry<String, Token<?>> entry : all.entrySet()) {
        out.println(entry.getKey() + "\t" + entry.getValue().encodeToUrlString());
      }
    }
  }

  private void fetch(String name, UserGroupInformation user, String renewer) throws Exception {
    Token<?> token = as(user, client -> client.getDelegationToken(new Text(renewer)));
    all.put(name, token);
  }

  private void cancel(String name) throws Exception {
    as(user("yarn/rm@EXAMPLE.COM"), client -> {
      all.get(name).cancel(conf);
      return null;
    });
  }

  private static UserGroupInformation user(String principal) {
    return UserGroupInformation.createRemoteUser(principal);
  }

  private interface Call<T> {
    T with(DFSClient client) throws Exception;
  }

  private <T> T as(UserGroupInformation user, Call<T> call) throws Exception {
    return user.doAs((PrivilegedExceptionAction<T>) () -> {
      try (DFSClient client = new DFSClient(URI.create(conf.get("fs.defaultFS")), conf)) {
        return call.with(client);
      }
    });
  }
}
