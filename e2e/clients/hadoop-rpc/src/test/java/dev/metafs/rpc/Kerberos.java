package dev.metafs.rpc;

import static dev.metafs.support.Suite.SERVERS;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.Assert.assertEquals;

import java.io.File;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import org.apache.hadoop.security.UserGroupInformation;
import org.apache.hadoop.security.token.Token;

/** The users of a secure cluster. There are none without {@code run --kerberos}. */
final class Kerberos {
  private static final File DIRECTORY = new File(SERVERS.directory, "security");

  private Kerberos() {}

  static boolean isUsed() {
    return DIRECTORY.exists();
  }

  /** Returns the path of a keytab, a ticket cache or a certificate. */
  static String file(String name) {
    return new File(DIRECTORY, name).getPath();
  }

  /** Returns a user with a ticket, and without connections. "stranger" is hdfs of another realm. */
  static UserGroupInformation user(String name) throws IOException {
    return UserGroupInformation.getUGIFromTicketCache(file(name + ".cache"), null);
  }

  /** Returns a user who has only this token, as a task of a job does. */
  static UserGroupInformation holder(Token<?> token) {
    UserGroupInformation user = UserGroupInformation.createRemoteUser("task");
    user.addToken(token);
    return user;
  }

  /** Runs curl with the user's ticket. Returns the body, a space and the status. */
  static String curl(String user, String... arguments) throws IOException, InterruptedException {
    List<String> command = new ArrayList<>(List.of("curl", "-sS", "-m", "60", "--noproxy", "*"));
    command.addAll(List.of("--cacert", file("ca.pem"), "-w", " %{http_code}"));
    if (user != null) {
      command.addAll(List.of("--negotiate", "-u", ":"));
    }
    command.addAll(List.of(arguments));
    ProcessBuilder builder = new ProcessBuilder(command).redirectErrorStream(true);
    builder.environment().put("KRB5CCNAME", file(user + ".cache"));
    Process curl = builder.start();
    String output = new String(curl.getInputStream().readAllBytes(), UTF_8);
    assertEquals(output, 0, curl.waitFor());
    return output;
  }
}
