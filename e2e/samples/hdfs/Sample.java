import java.io.File;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.crypto.key.KeyProvider;
import org.apache.hadoop.crypto.key.KeyProviderFactory;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.hdfs.DistributedFileSystem;
import org.apache.hadoop.hdfs.HdfsConfiguration;
import org.apache.hadoop.hdfs.protocol.HdfsConstants.SafeModeAction;
import org.apache.hadoop.hdfs.server.datanode.DataNode;
import org.apache.hadoop.hdfs.server.namenode.NameNode;
import org.apache.hadoop.metrics2.lib.DefaultMetricsSystem;

/** Runs a NameNode and DataNodes, changes their namespace, and saves images in between. */
public final class Sample {
  /** Calls that only some versions of Hadoop can compile. */
  interface Stages {
    void run(Sample sample, DistributedFileSystem fs) throws Exception;
  }

  private final NameNode nameNode;
  private final DistributedFileSystem fs;
  private final String out;

  private Sample(Configuration conf, String out, int dataNodes) throws Exception {
    this.out = out;
    KeyProvider keys = KeyProviderFactory.getProviders(conf).get(0);
    keys.createKey("key", KeyProvider.options(conf));
    keys.flush();
    DefaultMetricsSystem.setMiniClusterMode(true);
    NameNode.format(conf);
    nameNode = NameNode.createNameNode(new String[0], conf);
    for (int number = 0; number < dataNodes; number++) {
      Configuration own = new Configuration(conf);
      own.set("dfs.datanode.data.dir", "file://${hadoop.tmp.dir}/data" + number);
      DataNode.createDataNode(new String[0], own);
    }
    fs = (DistributedFileSystem) FileSystem.get(conf);
    await(() ->
        Stream.of(fs.getDataNodeStats()).filter(it -> it.getCapacity() > 0).count() == dataNodes);
  }

  /** Arguments: the sample, a work directory, the output, an address, a codec, a seed, steps. */
  public static void main(String[] args) {
    try {
      Configuration conf = configuration(args[1], args[3], args[4]);
      if (args[0].equals("tokens")) {
        Tokens.configure(conf);
      }
      Sample sample = new Sample(conf, args[2], args[0].equals("striped") ? 3 : 1);
      Workload workload = new Workload(sample.fs);
      if (args[0].equals("obstacles")) {
        workload.obstacles();
        sample.save();
      } else if (args[0].equals("tokens")) {
        sample.tokens(new Tokens(conf));
      } else if (args[0].equals("striped")) {
        Object stages = Class.forName("Striped").getDeclaredConstructor().newInstance();
        ((Stages) stages).run(sample, sample.fs);
      } else if (args[0].equals("whole")) {
        workload.snapshotsOfTheRoot();
        sample.save();
      } else {
        RandomCalls random = new RandomCalls(sample.fs, Long.parseLong(args[5]));
        workload.attributes();
        sample.save();
        workload.changes();
        sample.save();
        workload.snapshots();
        random.run(Integer.parseInt(args[6]));
        sample.save();
        workload.changesOfSnapshots();
        random.run(Integer.parseInt(args[6]));
        sample.save();
      }
    } catch (Throwable error) {
      error.printStackTrace();
      Runtime.getRuntime().halt(1);
    }
    // A shutdown would close the open files.
    Runtime.getRuntime().halt(0);
  }

  private static Configuration configuration(String work, String address, String codec) {
    Configuration conf = new HdfsConfiguration();
    conf.set("fs.defaultFS", "hdfs://" + address + ":18020");
    conf.set("hadoop.tmp.dir", work);
    conf.set("hadoop.security.key.provider.path", "jceks://file" + work + "/keys.jks");
    conf.set("dfs.namenode.name.dir", new File(work, "name").toURI().toString());
    conf.set("dfs.namenode.http-address", address + ":0");
    for (String key : new String[] {"address", "http.address", "ipc.address"}) {
      conf.set("dfs.datanode." + key, address + ":0");
    }
    conf.set("dfs.datanode.hostname", address);
    // The NameNode knows the DataNode by the source of its connection.
    conf.setBoolean("dfs.client.use.datanode.hostname", true);
    conf.setBoolean("dfs.namenode.datanode.registration.ip-hostname-check", false);
    conf.setBoolean("dfs.client.block.write.replace-datanode-on-failure.enable", false);
    conf.setInt("dfs.client.block.write.locateFollowingBlock.initial.delay.ms", 20);
    conf.setInt("dfs.client.block.write.locateFollowingBlock.retries", 10);
    conf.setBoolean("dfs.permissions.enabled", false);
    conf.setBoolean("dfs.namenode.acls.enabled", true);
    conf.setBoolean("dfs.namenode.replication.considerLoad", false);
    conf.setLong("dfs.namenode.resource.du.reserved", 0);
    conf.setInt("dfs.namenode.fs-limits.min-block-size", 512);
    conf.setInt("dfs.namenode.num.checkpoints.retained", 10);
    conf.setInt("dfs.blocksize", Workload.BLOCK);
    conf.setInt("dfs.replication", 1);
    conf.setInt("dfs.heartbeat.interval", 1);
    if (!codec.isEmpty()) {
      conf.setBoolean("dfs.image.compress", true);
      conf.set("dfs.image.compression.codec", "org.apache.hadoop.io.compress." + codec);
    }
    // Versions that know these settings write sub-sections.
    conf.setBoolean("dfs.image.parallel.load", true);
    conf.setInt("dfs.image.parallel.inode.threshold", 1);
    conf.setInt("dfs.image.parallel.target.sections", 3);
    return conf;
  }

  /** After safe mode, the NameNode draws a new key. So the first image lacks the late one. */
  private void tokens(Tokens tokens) throws Exception {
    tokens.early();
    save();
    tokens.late();
    save();
    tokens.write(new File(out, "tokens.tsv"));
  }

  /** Saves an image and the answers. In safe mode, reading changes no access time. */
  @SuppressWarnings("deprecation")
  void save() throws Exception {
    fs.setSafeMode(SafeModeAction.SAFEMODE_ENTER);
    fs.saveNamespace();
    long txid = nameNode.getFSImage().getStorage().getMostRecentCheckpointTxId();
    Answers.write(fs, new File(out, "answers-" + txid + ".tsv.gz"));
    fs.setSafeMode(SafeModeAction.SAFEMODE_LEAVE);
  }

  static void await(Callable<Boolean> condition) throws Exception {
    long deadline = System.nanoTime() + 120_000_000_000L;
    while (!condition.call()) {
      if (System.nanoTime() > deadline) {
        throw new IllegalStateException("waited for two minutes");
      }
      Thread.sleep(20);
    }
  }
}
