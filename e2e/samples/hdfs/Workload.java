import static org.apache.hadoop.fs.CreateFlag.APPEND;
import static org.apache.hadoop.fs.CreateFlag.CREATE;
import static org.apache.hadoop.fs.CreateFlag.LAZY_PERSIST;
import static org.apache.hadoop.fs.CreateFlag.NEW_BLOCK;

import java.io.IOException;
import java.lang.reflect.Method;
import java.util.Arrays;
import java.util.EnumSet;
import java.util.List;
import java.util.stream.Stream;
import org.apache.hadoop.fs.FSDataOutputStream;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Options.Rename;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.StorageType;
import org.apache.hadoop.fs.permission.AclEntry;
import org.apache.hadoop.fs.permission.FsPermission;
import org.apache.hadoop.hdfs.DistributedFileSystem;
import org.apache.hadoop.hdfs.client.HdfsDataOutputStream;
import org.apache.hadoop.hdfs.client.HdfsDataOutputStream.SyncFlag;
import org.apache.hadoop.hdfs.protocol.CacheDirectiveInfo;
import org.apache.hadoop.hdfs.protocol.CachePoolInfo;
import org.apache.hadoop.hdfs.protocol.ClientProtocol;
import org.apache.hadoop.hdfs.protocol.LocatedBlock;
import org.apache.hadoop.util.VersionInfo;

/** The calls between the images. Each stage builds on the one before. */
final class Workload {
  static final int BLOCK = 1024;

  private final DistributedFileSystem fs;
  private final String hadoop = VersionInfo.getVersion();
  private FSDataOutputStream log;
  private FSDataOutputStream logInSnapshot;

  Workload(DistributedFileSystem fs) {
    this.fs = fs;
  }

  /** Every kind of attribute, odd names, and open files. */
  void attributes() throws Exception {
    fs.setOwner(p("/"), "hdfs", "supergroup");
    write("/files/empty", 0);
    write("/files/one", 100);
    write("/files/three", 2 * BLOCK + 300);
    write("/files/full", 2 * BLOCK);
    fs.setReplication(p("/files/three"), (short) 3);
    fs.setOwner(p("/files/one"), "älice", "staff");
    fs.setPermission(p("/files/one"), new FsPermission((short) 0640));
    fs.setTimes(p("/files/one"), 1_000_000_000_000L, 1_100_000_000_000L);
    fs.mkdirs(p("/tmp"));
    fs.setPermission(p("/tmp"), new FsPermission((short) 01777));
    for (String name : List.of("a b", "é", "z", "日本語", "😀", "%2F<&>\"'", "n".repeat(255))) {
      write("/names/" + name, 1);
    }

    fs.mkdirs(p("/acls"));
    acl("/acls", "user:bob:r-x,group:staff:rwx,default:user:staff:rw-,default:group:bob:r--");
    fs.mkdirs(p("/acls/inherited/deeper"));
    write("/acls/inherited/file", 10);
    write("/acls/large", 0);
    for (int i = 0; i < 14; i++) {
      acl("/acls/large", "user:" + "u".repeat(40) + i + ":r--");
    }
    for (String name : new String[] {"user.a", "user.ü", "trusted.t"}) {
      fs.setXAttr(p("/files/one"), name, new byte[] {0, -1, 7});
    }
    fs.setXAttr(p("/files"), "user.empty", null);
    fs.setXAttr(p("/.reserved/raw/files/one"), "raw.r", new byte[] {1});

    write("/quotas/in/file", BLOCK + 1);
    fs.setQuota(p("/quotas"), 100, 1 << 30);
    fs.setQuota(p("/quotas/in"), 50, Long.MAX_VALUE);
    write("/policies/warm/file", 700);
    write("/policies/warm/hot/file", 500);
    write("/policies/warm/cold", 300);
    write("/policies/ssd", BLOCK + 200);
    fs.setReplication(p("/policies/warm/file"), (short) 3);
    fs.setReplication(p("/policies/ssd"), (short) 2);
    fs.setStoragePolicy(p("/policies/warm"), "WARM");
    fs.setStoragePolicy(p("/policies/warm/hot"), "HOT");
    fs.setStoragePolicy(p("/policies/warm/cold"), "COLD");
    fs.setStoragePolicy(p("/policies/ssd"), "ONE_SSD");
    fs.setQuotaByStorageType(p("/policies"), StorageType.SSD, 1 << 20);
    fs.setQuotaByStorageType(p("/policies"), StorageType.ARCHIVE, 1 << 21);

    fs.create(p("/open/no-block"));
    log = flushed(fs.create(p("/open/log")), BLOCK + 100, true);
    flushed(fs.create(p("/open/flushed")), 100, false);
    flushed(fs.create(p("/open/recovered")), 200, false);
    flushed(fs.create(p("/open/deleted")), 200, false);
    write("/open/appended", 300);
    flushed(fs.append(p("/open/appended")), 10, false);
    write("/open/appended-full", BLOCK);
    fs.append(p("/open/appended-full"));
  }

  /** Every kind of edit but those of snapshots. */
  void changes() throws Exception {
    flushed(log, BLOCK, true).close();
    fs.recoverLease(p("/open/recovered"));
    Sample.await(() -> fs.isFileClosed(p("/open/recovered")));
    fs.delete(p("/open/deleted"), false);
    fs.rename(p("/open/flushed"), p("/open/renamed"));
    flushed(fs.create(p("/open/later")), 2 * BLOCK + 1, true);
    abandonBlock("/open/abandoned");

    write("/files/empty", 50);
    append("/files/one", BLOCK);
    var newBlock = EnumSet.of(APPEND, NEW_BLOCK);
    flushed(fs.append(p("/files/three"), newBlock, 4096, null), 5, false).close();
    write("/cut/boundary", 3 * BLOCK);
    truncate("/cut/boundary", BLOCK);
    write("/cut/inside", 3 * BLOCK);
    truncate("/cut/inside", BLOCK + 10);
    write("/cut/all", 10);
    truncate("/cut/all", 0);
    write("/concat/a", BLOCK);
    write("/concat/b", 2 * BLOCK);
    write("/concat/c", 7);
    fs.concat(p("/concat/a"), new Path[] {p("/concat/b"), p("/concat/c")});
    fs.rollEdits();

    // A directory then has a higher id than its entries.
    fs.mkdirs(p("/moved/into"));
    fs.rename(p("/names/z"), p("/moved/into"));
    fs.rename(p("/names/😀"), p("/names/é"), Rename.OVERWRITE);
    fs.rename(p("/quotas/in"), p("/moved/🎉"), Rename.NONE);
    write("/deleted/tree/file", BLOCK + 1);
    fs.delete(p("/deleted"), true);
    fs.setOwner(p("/files/full"), null, "other");
    fs.setTimes(p("/files/full"), -1, 1_200_000_000_000L);
    fs.setQuota(p("/quotas"), -1, -1);
    fs.setQuotaByStorageType(p("/policies"), StorageType.SSD, -1);
    fs.setQuotaByStorageType(p("/policies"), StorageType.DISK, 1 << 22);
    fs.setAcl(p("/files/full"),
        AclEntry.parseAclSpec("user::rw-,user:bob:rw-,group::r--,other::---", true));
    fs.removeDefaultAcl(p("/acls/inherited"));
    fs.removeAcl(p("/acls/inherited/file"));
    fs.removeAclEntries(p("/acls"), AclEntry.parseAclSpec("user:bob", false));
    fs.setXAttr(p("/files/one"), "user.a", new byte[] {2});
    fs.removeXAttr(p("/files/one"), "trusted.t");
    if (!hadoop.startsWith("2.7.")) {
      call("unsetStoragePolicy", p("/policies/warm/hot"));
      call("unsetStoragePolicy", p("/policies/warm/cold"));
    }
    fs.setStoragePolicy(p("/concat"), "ALL_SSD");

    // What metafs drops.
    fs.create(p("/dropped/lazy"), FsPermission.getFileDefault(), EnumSet.of(CREATE, LAZY_PERSIST),
        4096, (short) 1, BLOCK, null).close();
    fs.addCachePool(new CachePoolInfo("pool").setGroupName("staff"));
    fs.addCacheDirective(
        new CacheDirectiveInfo.Builder().setPool("pool").setPath(p("/tmp")).build());
    if (!hadoop.startsWith("2.")) {
      call("enableErasureCodingPolicy", "XOR-2-1-1024k");
      call("disableErasureCodingPolicy", "XOR-2-1-1024k");
      call("setErasureCodingPolicy", p("/dropped"), "replication");
    }
    write("/last", 0);
    fs.delete(p("/last"), false);
  }

  /** Snapshots, with changes in between. */
  void snapshots() throws Exception {
    for (String name :
        List.of("same", "appended", "cut", "deleted", "renamed", "out", "attributes")) {
      write("/s/dir/" + name, BLOCK + 500);
    }
    write("/s/tree/deep/file", 2 * BLOCK);
    write("/s/leaves/deep/file", 30);
    write("/s/crosses/file", 40);
    write("/t/file", 20);
    write("/outside/enters/file", 60);
    fs.setXAttr(p("/s/dir/attributes"), "user.old", new byte[] {1});
    fs.setXAttr(p("/s/tree"), "user.tree", new byte[] {2});
    acl("/s/dir/attributes", "user:bob:r--");
    fs.setQuota(p("/s"), 1000, 1 << 30);
    logInSnapshot = flushed(fs.create(p("/s/log")), 100, true);
    for (String root : new String[] {"/s", "/t", "/tmp", "/cut"}) {
      fs.allowSnapshot(p(root));
    }
    fs.disallowSnapshot(p("/cut"));
    fs.createSnapshot(p("/s"), "first");
    fs.createSnapshot(p("/t"), "first");

    append("/s/dir/appended", BLOCK);
    truncate("/s/dir/cut", BLOCK + 100);
    fs.delete(p("/s/dir/deleted"), false);
    fs.rename(p("/s/dir/renamed"), p("/s/new-name"));
    fs.rename(p("/outside/enters"), p("/s/entered"));
    fs.setOwner(p("/s/dir/attributes"), "bob", "staff");
    fs.setReplication(p("/s/dir/attributes"), (short) 2);
    fs.removeXAttr(p("/s/dir/attributes"), "user.old");
    fs.setXAttr(p("/s/dir/attributes"), "user.new", new byte[] {3});
    fs.removeAcl(p("/s/dir/attributes"));
    write("/s/dir/created", 10);
    fs.createSnapshot(p("/s"), "removed");
    append("/s/dir/created", 10);
    fs.setPermission(p("/s"), new FsPermission((short) 0750));
    fs.createSnapshot(p("/s"), "to-rename");
    fs.renameSnapshot(p("/s"), "to-rename", "second 😀");

    fs.delete(p("/s/tree"), true);
    fs.rename(p("/s/dir/out"), p("/outside/out"));
    fs.rename(p("/s/leaves"), p("/outside/left"));
    fs.rename(p("/s/crosses"), p("/t/crossed"));
    fs.createSnapshot(p("/t"), "second");
    append("/t/crossed/file", 5);
    write("/s/dir/deleted", 5);
    truncate("/s/dir/appended", 0);
    fs.deleteSnapshot(p("/s"), "removed");
  }

  /** Changes of what the snapshots of an imported image have. */
  void changesOfSnapshots() throws Exception {
    flushed(logInSnapshot, BLOCK, true).close();
    append("/outside/out", 10);
    fs.delete(p("/outside/left/deep"), true);
    truncate("/s/dir/same", 200);
    fs.createSnapshot(p("/s"), "third");
    fs.rename(p("/t/crossed"), p("/s/back"));
    fs.delete(p("/s/dir/attributes"), false);
    fs.deleteSnapshot(p("/s"), "first");
  }

  /** Snapshots of `/`, with the rarer changes. */
  void snapshotsOfTheRoot() throws Exception {
    for (String name : List.of("large-acl", "target", "replaced", "fewer", "warm/file", "cut")) {
      write("/whole/" + name, 2 * BLOCK);
    }
    for (int i = 0; i < 14; i++) {
      acl("/whole/large-acl", "user:" + "u".repeat(40) + i + ":r--");
    }
    fs.setReplication(p("/whole/fewer"), (short) 3);
    fs.setStoragePolicy(p("/whole/warm"), "WARM");
    flushed(fs.create(p("/whole/open")), BLOCK + 100, true);
    fs.allowSnapshot(p("/"));
    fs.createSnapshot(p("/"), "first");

    fs.delete(p("/whole/open"), false);
    acl("/whole/large-acl", "user:bob:rwx");
    write("/whole/source", 10);
    fs.concat(p("/whole/target"), new Path[] {p("/whole/source")});
    write("/whole/replaced", 10);
    fs.setReplication(p("/whole/fewer"), (short) 1);
    truncate("/whole/cut", BLOCK + 500);
    fs.createSnapshot(p("/"), "second");

    fs.removeAcl(p("/whole/large-acl"));
    truncate("/whole/cut", BLOCK + 100);
    append("/whole/cut", BLOCK);
    fs.delete(p("/whole/warm/file"), false);
    fs.setPermission(p("/"), new FsPermission((short) 0711));
    write("/whole/newer", 10);
    write("/whole/new-tree/file", 10);
  }

  /** What stops a move. */
  void obstacles() throws Exception {
    write("/fine/file", 10);
    FileSystem.enableSymlinks();
    fs.createSymlink(p("/fine/file"), p("/links/link"), true);
    fs.mkdirs(p("/striped"));
    call("enableErasureCodingPolicy", "XOR-2-1-1024k");
    call("setErasureCodingPolicy", p("/striped"), "XOR-2-1-1024k");
    fs.create(p("/striped/file"), true, 4096, (short) 1, 1 << 20).close();
    fs.mkdirs(p("/zone"));
    fs.createEncryptionZone(p("/zone"), "key");
  }

  private void abandonBlock(String path) throws Exception {
    fs.create(p(path));
    var client = fs.getClient();
    long id = client.getFileInfo(path).getFileId();
    // Hadoop 2.7 has one argument less.
    Method add = Stream.of(ClientProtocol.class.getMethods())
        .filter(method -> method.getName().equals("addBlock")).findAny().orElseThrow();
    Object[] arguments = {path, client.getClientName(), null, null, id};
    var block = (LocatedBlock)
        add.invoke(client.getNamenode(), Arrays.copyOf(arguments, add.getParameterCount()));
    client.getNamenode().abandonBlock(block.getBlock(), id, path, client.getClientName());
  }

  /** Calls a method that an older Hadoop lacks. */
  private void call(String method, Object... arguments) throws Exception {
    Class<?>[] types = new Class<?>[arguments.length];
    for (int i = 0; i < types.length; i++) {
      types[i] = arguments[i].getClass();
    }
    fs.getClass().getMethod(method, types).invoke(fs, arguments);
  }

  private static FSDataOutputStream flushed(FSDataOutputStream out, int bytes, boolean withLength)
      throws IOException {
    out.write(new byte[bytes]);
    if (withLength) {
      ((HdfsDataOutputStream) out).hsync(EnumSet.of(SyncFlag.UPDATE_LENGTH));
    } else {
      out.hflush();
    }
    return out;
  }

  void write(String path, int bytes) throws IOException {
    try (FSDataOutputStream out = fs.create(p(path))) {
      out.write(new byte[bytes]);
    }
  }

  void append(String path, int bytes) throws IOException {
    try (FSDataOutputStream out = fs.append(p(path))) {
      out.write(new byte[bytes]);
    }
  }

  void truncate(String path, long length) throws Exception {
    fs.truncate(p(path), length);
    Sample.await(() -> fs.isFileClosed(p(path)));
  }

  void acl(String path, String entries) throws IOException {
    fs.modifyAclEntries(p(path), AclEntry.parseAclSpec(entries, true));
  }

  static Path p(String path) {
    return new Path(path);
  }
}
