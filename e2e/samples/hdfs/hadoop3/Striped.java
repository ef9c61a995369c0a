import static org.apache.hadoop.fs.CreateFlag.APPEND;
import static org.apache.hadoop.fs.CreateFlag.NEW_BLOCK;

import java.util.EnumSet;
import java.util.Map;
import org.apache.hadoop.fs.FSDataOutputStream;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.hdfs.DistributedFileSystem;
import org.apache.hadoop.hdfs.protocol.ErasureCodingPolicy;
import org.apache.hadoop.io.erasurecode.ECSchema;

/** The calls of the sample with erasure coding. Hadoop 2 cannot compile them. */
final class Striped implements Sample.Stages {
  private static final int BLOCK = 4096;
  private static final int GROUP = 2 * BLOCK;

  private DistributedFileSystem fs;

  @Override
  public void run(Sample sample, DistributedFileSystem fs) throws Exception {
    this.fs = fs;
    String xor = addPolicy("xor", 1024);
    directory("/plain", "replication");
    directory("/xor", xor);
    directory("/xor/plain", "replication");
    directory("/default", "RS-6-3-1024k");
    for (int length : new int[] {0, 1, 1024, 1500, 2048, 5000, GROUP, 2 * GROUP + 100}) {
      create("/xor/files/" + length, length).close();
    }
    create("/xor/plain/file", 5000).close();
    fs.createFile(new Path("/xor/replicated")).replicate().build().close();
    create("/xor/cold/file", 3000).close();
    fs.setStoragePolicy(new Path("/xor/cold"), "COLD");
    final FSDataOutputStream first = create("/xor/open/first", 5000);
    create("/xor/open/second", GROUP + 5000);
    create("/xor/open/appended", 3000).close();
    final FSDataOutputStream appended = append("/xor/open/appended", 0);
    sample.save();

    fs.enableErasureCodingPolicy("RS-3-2-1024k");
    String rs = addPolicy("rs", 2048);
    directory("/rs", rs);
    create("/rs/file", GROUP + 1).close();
    fs.removeErasureCodingPolicy(rs);
    fs.disableErasureCodingPolicy(addPolicy("rs-legacy", 1024));
    fs.unsetErasureCodingPolicy(new Path("/default"));
    fs.rename(new Path("/xor/files/1024"), new Path("/plain/moved"));
    fs.concat(new Path("/xor/files/1"), new Path[] {new Path("/xor/files/1500")});
    fs.setReplication(new Path("/xor/files/1"), (short) 3);
    appended.write(new byte[100]);
    appended.close();
    fs.allowSnapshot(new Path("/xor"));
    fs.createSnapshot(new Path("/xor"), "first");
    fs.delete(new Path("/xor/files/5000"), false);
    append("/xor/files/2048", GROUP + 10).close();
    fs.setOwner(new Path("/xor/files/1"), "alice", null);
    fs.setErasureCodingPolicy(new Path("/xor/plain"), xor);
    first.write(new byte[GROUP]);
    first.close();
    sample.save();

    fs.createSnapshot(new Path("/xor"), "second");
    fs.delete(new Path("/xor/files"), true);
    fs.deleteSnapshot(new Path("/xor"), "first");
    sample.save();
  }

  private String addPolicy(String codec, int cell) throws Exception {
    var policy = new ErasureCodingPolicy(new ECSchema(codec, 2, 1, Map.of("note", "é")), cell);
    fs.addErasureCodingPolicies(new ErasureCodingPolicy[] {policy});
    fs.enableErasureCodingPolicy(policy.getName());
    return policy.getName();
  }

  private void directory(String path, String policy) throws Exception {
    fs.mkdirs(new Path(path));
    fs.setErasureCodingPolicy(new Path(path), policy);
  }

  private FSDataOutputStream create(String path, int length) throws Exception {
    FSDataOutputStream out = fs.create(new Path(path), false, 4096, (short) 2, BLOCK);
    out.write(new byte[length]);
    out.flush();
    return out;
  }

  private FSDataOutputStream append(String path, int length) throws Exception {
    FSDataOutputStream out = fs.append(new Path(path), EnumSet.of(APPEND, NEW_BLOCK), 4096, null);
    out.write(new byte[length]);
    return out;
  }
}
