import dev.metafs.blocks.HBaseRows;
import java.io.File;
import java.io.FileOutputStream;
import java.io.OutputStream;
import java.lang.ProcessBuilder.Redirect;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.hbase.HBaseConfiguration;
import org.apache.hadoop.hbase.client.Connection;
import org.apache.hadoop.hbase.client.ConnectionFactory;
import org.apache.hadoop.hbase.master.HMaster;

/**
 * Runs a standalone HBase as a child process, writes rows to it, and answers requests. The
 * arguments are HBase's root directory, and the milliseconds of rest after each batch of rows.
 */
public final class HBase {
  private static Process master;

  private HBase() {}

  public static void main(String[] arguments) throws Exception {
    Requests.exitOnFailure();
    Configuration site = HBaseRows.site(arguments[0], new File("hbase").getAbsoluteFile());
    try (OutputStream out = new FileOutputStream("hbase-site.xml")) {
      site.writeXml(out);
    }
    start();
    HBaseRows rows = new HBaseRows();
    Connection connection = ConnectionFactory.createConnection(HBaseConfiguration.create(site));
    rows.createTable(connection);
    int rest = Integer.parseInt(arguments[1]);
    Future<?> load = Executors.newSingleThreadExecutor().submit(() -> rows.load(connection, rest));
    Requests.serve(
        "hbase",
        words -> {
          if (words[0].equals("pause")) {
            Contents.expect("whether HBase still runs", true, master.isAlive());
            return rows.takePauseMillis(load);
          }
          // The rows since the last flush are then only in its open log.
          if (words[0].equals("kill")) {
            restart();
          }
          rows.awaitMore(load);
          return rows.verify(connection);
        });
  }

  private static void restart() throws Exception {
    Contents.expect("whether HBase still runs", true, master.isAlive());
    master.destroyForcibly().waitFor();
    start();
  }

  private static void start() throws Exception {
    ProcessBuilder command = new ProcessBuilder("java", HMaster.class.getName(), "start");
    HBaseRows.adaptToServer(command);
    command.redirectErrorStream(true).redirectOutput(Redirect.appendTo(new File("hmaster.log")));
    master = command.start();
  }
}
