import java.io.File;
import java.io.IOException;
import java.security.PrivilegedExceptionAction;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.hdfs.HdfsConfiguration;
import org.apache.hadoop.security.Credentials;
import org.apache.hadoop.security.UserGroupInformation;
import org.apache.hadoop.security.token.Token;

/**
 * With the arguments "KEYTAB USER...", runs a job for each user that has only the token in the file
 * USER.token. As in YARN, another user renews and cancels the tokens, with the keytab.
 */
public final class Jobs {
  private static final Configuration CONF = new HdfsConfiguration();
  private static final long DAY_MILLIS = 86_400_000;

  private Jobs() {}

  public static void main(String[] arguments) throws Exception {
    Requests.exitOnFailure();
    var renewer = UserGroupInformation.loginUserFromKeytabAndReturnUGI("yarn", arguments[0]);
    Map<String, Rounds> jobs = new TreeMap<>();
    for (String user : List.of(arguments).subList(1, arguments.length)) {
      jobs.put(user, new Rounds(connect(user), new Path("/jobs", user), 1000));
    }
    Requests.serve(
        "jobs",
        words -> {
          Rounds.awaitMore(jobs.values());
          for (String user : jobs.keySet()) {
            if (words[0].equals("renew")) {
              as(renewer, () -> renew(user));
            }
            // Only a new connection shows that the token is still valid.
            Path log = jobs.get(user).log;
            Contents.expect(log, user, connect(user).getFileStatus(log).getOwner());
            if (words[0].equals("close")) {
              jobs.get(user).finish();
              as(renewer, () -> cancel(user));
            }
          }
          return "done";
        });
  }

  private static Void renew(String user) throws Exception {
    long start = System.currentTimeMillis();
    long expiry = token(user).renew(CONF);
    Contents.expect("a further day until " + expiry, true, expiry >= start + DAY_MILLIS);
    return null;
  }

  private static Void cancel(String user) throws Exception {
    token(user).cancel(CONF);
    try {
      connect(user).getFileStatus(new Path("/"));
    } catch (IOException error) {
      Contents.expect(error, true, error.getMessage().contains("can't be found in cache"));
      return null;
    }
    throw new AssertionError("the cancelled token of " + user + " still works");
  }

  private static Token<?> token(String user) throws IOException {
    Credentials all = Credentials.readTokenStorageFile(new File(user + ".token"), CONF);
    return all.getAllTokens().iterator().next();
  }

  private static FileSystem connect(String user) throws Exception {
    UserGroupInformation job = UserGroupInformation.createRemoteUser("job");
    job.addToken(token(user));
    return as(job, () -> FileSystem.newInstance(CONF));
  }

  private static <T> T as(UserGroupInformation user, PrivilegedExceptionAction<T> action)
      throws Exception {
    return user.doAs(action);
  }
}
