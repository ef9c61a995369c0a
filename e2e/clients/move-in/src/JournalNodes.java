import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.hdfs.HdfsConfiguration;
import org.apache.hadoop.hdfs.qjournal.server.JournalNode;
import org.apache.hadoop.metrics2.lib.DefaultMetricsSystem;

/** Runs three JournalNodes in one process, at the ports 8485 to 8487. */
public final class JournalNodes {
  private JournalNodes() {}

  public static void main(String[] arguments) throws Exception {
    Requests.exitOnFailure();
    DefaultMetricsSystem.setMiniClusterMode(true);
    for (int index = 0; index < 3; index++) {
      Configuration conf = new HdfsConfiguration();
      conf.set("dfs.journalnode.edits.dir", arguments[0] + "/" + index);
      conf.set("dfs.journalnode.rpc-address", "dn-1.example.com:" + (8485 + index));
      conf.set("dfs.journalnode.http-address", "dn-1.example.com:" + (8470 + index));
      conf.set("dfs.journalnode.https-address", "dn-1.example.com:" + (8480 + index));
      JournalNode node = new JournalNode();
      node.setConf(conf);
      node.start();
    }
    Thread.currentThread().join();
  }
}
