package dev.metafs.blocks;

import java.io.IOException;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FSDataOutputStream;
import org.apache.hadoop.fs.Path;

/** A writer in this JVM. */
final class EmbeddedWriter implements Writer {
  private final Configuration conf;
  private Client client;
  private FSDataOutputStream out;

  EmbeddedWriter(Configuration conf) {
    this.conf = conf;
  }

  @Override
  public void start() throws IOException {
    if (client == null) client = new Client(conf);
  }

  @Override
  public void call(String command) throws IOException {
    String[] words = command.split(" ");
    switch (words[0]) {
      case "create" ->
          out = client.fs.create(
              new Path(words[1]), false, 4096, Short.parseShort(words[2]), Client.BLOCK);
      case "append" -> out = client.fs.append(new Path(words[1]));
      case "append-block" -> out = client.fs.append(new Path(words[1]), true);
      case "write" ->
          out.write(Client.randomBytes(Long.parseLong(words[1]), Integer.parseInt(words[2])));
      case "hflush" -> out.hflush();
      case "close" -> out.close();
      default -> throw new IllegalArgumentException(command);
    }
  }

  @Override
  public void kill() throws IOException {
    client.abandonFiles();
    client.fs.close();
    client = null;
  }
}
