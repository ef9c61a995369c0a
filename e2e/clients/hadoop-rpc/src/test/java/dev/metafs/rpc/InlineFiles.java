package dev.metafs.rpc;

import static org.junit.Assert.assertEquals;

import java.net.HttpURLConnection;
import java.net.URL;
import java.nio.file.Files;

/** Writes inline files. Hadoop's client cannot if there are DataNodes: it announces no length. */
final class InlineFiles {
  private InlineFiles() {}

  static void write(String path, byte[] contents, long blockSize) throws Exception {
    if (Kerberos.isUsed()) {
      String file = Files.write(Files.createTempFile("inline", null), contents).toString();
      String url = "https://" + Roles.active() + ":9871/webhdfs/v1" + path;
      String query = "?op=CREATE&data=true&blocksize=" + blockSize;
      assertEquals(" 201", Kerberos.curl("hdfs", "-T", file, url + query));
      return;
    }
    String address = "http://" + Roles.active() + ":9870/webhdfs/v1" + path;
    URL url = new URL(address + "?op=CREATE&user.name=hdfs&data=true&blocksize=" + blockSize);
    HttpURLConnection connection = (HttpURLConnection) url.openConnection();
    connection.setInstanceFollowRedirects(false);
    connection.setRequestMethod("PUT");
    connection.setRequestProperty("Content-Type", "application/octet-stream");
    connection.setDoOutput(true);
    connection.getOutputStream().write(contents);
    assertEquals(201, connection.getResponseCode());
    connection.disconnect();
  }
}
