package dev.metafs.rpc;

import static dev.metafs.support.Conditions.until;
import static dev.metafs.support.Suite.SERVERS;
import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertTrue;

import dev.metafs.support.Programs;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.util.List;
import java.util.UUID;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.hdfs.DistributedFileSystem;
import org.apache.hadoop.hdfs.protocol.DatanodeInfo;
import org.apache.hadoop.security.UserGroupInformation;
import org.junit.Test;

/** Captures the traffic of this cluster's own ports with tcpdump, which needs root. */
public class SecureCaptureTest extends SecureCase {
  @Test
  public void showsNoPathAndNoContent() throws Exception {
    DatanodeInfo node = ((DistributedFileSystem) superuser).getDataNodeStats()[0];
    File capture = File.createTempFile("capture", ".pcap");
    File errors = File.createTempFile("tcpdump", ".log");
    String filter =
        "tcp and (host %s or (src and dst host 127.0.0.1 and portrange %d-%d))"
            .formatted(String.join(" or ", SERVERS.hosts), node.getXferPort(), node.getIpcPort());
    Process tcpdump =
        new ProcessBuilder("timeout", "180", "tcpdump", "-npUilo", "-B65536", "-w-", filter)
            .redirectOutput(capture)
            .redirectError(errors)
            .start();
    try {
      until("tcpdump", 30, () -> !tcpdump.isAlive() || text(errors).contains("listening"));
      assertTrue(text(errors), tcpdump.isAlive());
      useEveryPort();
      // This shows that the capture is complete, and that clear text would be found.
      String mark = UUID.randomUUID().toString();
      Kerberos.curl(null, "http://" + Roles.active() + ":9872/" + mark);
      until("the last request in the capture", 30, () -> text(capture).contains(mark));
    } finally {
      tcpdump.destroy();
      tcpdump.waitFor();
    }

    contains(text(errors), "\n0 packets dropped by kernel");
    for (int port : List.of(8020, 8030, 9871, node.getXferPort(), node.getInfoSecurePort())) {
      String large = "greater 4000 and port " + port;
      var reader = new ProcessBuilder("tcpdump", "-nqc1", "-r", capture.getPath(), large);
      contains(Programs.run(reader), "." + port);
    }
    assertFalse("a path is in " + capture, text(capture).contains(top.getName()));
    assertFalse("content is in " + capture, text(capture).contains(content.substring(0, 36)));
  }

  private void useEveryPort() throws Exception {
    Path inline = writeInline();
    UserGroupInformation alice = Kerberos.user("alice");
    for (FileSystem client :
        List.of(client(alice), client(alice, "swebhdfs"), client(Kerberos.holder(token())))) {
      worksAs("alice", client);
      reads(client, inline);
    }
    // The leader moves the file to the DataNode.
    superuser.append(inline).close();
    reads(superuser, inline);
  }

  private static String text(File file) throws IOException {
    return Files.readString(file.toPath(), ISO_8859_1);
  }
}
