package dev.metafs.suite;

import static dev.metafs.suite.StandIn.answer;
import static dev.metafs.suite.StandIn.leadTo;
import static dev.metafs.suite.StandIn.perform;
import static dev.metafs.suite.StandIn.refuse;

import java.io.File;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.ToLongFunction;
import org.apache.hadoop.fs.QuotaUsage;
import org.apache.hadoop.fs.StorageType;
import org.apache.hadoop.fs.permission.FsPermission;
import org.apache.hadoop.ha.HAServiceProtocol.HAServiceState;
import org.apache.hadoop.hdfs.protocol.ClientProtocol;
import org.apache.hadoop.hdfs.protocol.HdfsFileStatus;
import org.apache.hadoop.hdfs.protocol.OpenFilesIterator.OpenFilesType;
import org.apache.hadoop.hdfs.server.namenode.AclEntryStatusFormat;
import org.apache.hadoop.hdfs.server.namenode.AclFeature;
import org.apache.hadoop.hdfs.server.namenode.DirectoryWithQuotaFeature;
import org.apache.hadoop.hdfs.server.namenode.FSDirectory;
import org.apache.hadoop.hdfs.server.namenode.INode;
import org.apache.hadoop.hdfs.server.namenode.INodeDirectory;
import org.apache.hadoop.hdfs.server.namenode.INodeFile;
import org.apache.hadoop.hdfs.server.namenode.LeaseManager;
import org.apache.hadoop.hdfs.server.namenode.QuotaCounts;
import org.apache.hadoop.hdfs.server.namenode.snapshot.SnapshotManager;
import org.apache.hadoop.hdfs.util.EnumCounters;
import org.junit.jupiter.api.Assertions;

/** Inodes, quotas, leases and snapshots, as a client sees them. */
final class NamespaceAnswers {
  private static final long MAX_LEASE_SECONDS = 1_000_000;

  private NamespaceAnswers() {}

  static void register() {
    inodes();
    quotas();
    leases();
    snapshots();
  }

  private static void inodes() {
    leadTo(FSDirectory.class, "FSNamesystem.getFSDirectory");
    leadTo(INodeDirectory.class, "FSDirectory.getRoot INode.asDirectory");
    leadTo(INodeFile.class, "INode.asFile");
    answer("FSDirectory.getINode FSDirectory.getINode4Write",
        (it, args) -> inode(it.at((String) args[0])));
    answer("NameNodeAdapter.getFileInfo", (it, args) ->
        it.server().state() == HAServiceState.STANDBY
            ? refuse("the namespace of a standby")
            : it.at((String) args[1]).status());
    answer("FSNamesystem.getAclStatus", (it, args) -> it.client().getAclStatus((String) args[0]));
    answer("INode.isDirectory", (it, args) -> it.status().isDirectory());
    answer("INode.isFile", (it, args) -> it.status().isFile());
    answer("INode.getId", (it, args) -> it.status().getFileId());
    answer("INode.computeFileSize", (it, args) -> it.status().getLen());
    answer("INode.getFsPermission",
        (it, args) -> new FsPermission(it.status().getPermission().toShort()));
    answer("INode.getAclFeature", (it, args) -> {
      var entries = it.client().getAclStatus(it.id()).getEntries();
      return entries.isEmpty() ? null : new AclFeature(AclEntryStatusFormat.toInt(entries));
    });
  }

  /** The object of a live inode follows its renames. */
  private static INode inode(Target path) throws Exception {
    HdfsFileStatus status = path.status();
    if (status == null) {
      return null;
    }
    boolean isLive = !path.id().contains("/.snapshot");
    Target inode = isLive ? path.at("/.reserved/.inodes/" + status.getFileId()) : path;
    return status.isDirectory() ? inode.as(INodeDirectory.class) : inode.as(INodeFile.class);
  }

  private static void quotas() {
    leadTo(DirectoryWithQuotaFeature.class, "INode.getDirectoryWithQuotaFeature");
    answer("INode.isQuotaSet INode.isWithQuota", (it, args) -> {
      QuotaUsage usage = it.client().getQuotaUsage(it.id());
      return usage.getQuota() >= 0 || usage.getSpaceQuota() >= 0 || usage.isTypeQuotaSet();
    });
    answer("DirectoryWithQuotaFeature.getSpaceConsumed INode.computeQuotaUsage", (it, args) -> {
      QuotaUsage used = it.client().getQuotaUsage(it.id());
      long names = used.getFileAndDirectoryCount();
      return counts(names, used.getSpaceConsumed(), used::getTypeConsumed);
    });
    answer("DirectoryWithQuotaFeature.getQuota INode.getQuotaCounts", (it, args) -> {
      QuotaUsage usage = it.client().getQuotaUsage(it.id());
      return counts(usage.getQuota(), usage.getSpaceQuota(), usage::getTypeQuota);
    });
  }

  private static QuotaCounts counts(long names, long space, ToLongFunction<StorageType> byType) {
    var types = new EnumCounters<>(StorageType.class);
    for (StorageType type : StorageType.values()) {
      types.set(type, byType.applyAsLong(type));
    }
    return new QuotaCounts.Builder().nameSpace(names).storageSpace(space).typeSpaces(types).build();
  }

  private static void leases() {
    leadTo(LeaseManager.class, "FSNamesystem.getLeaseManager NameNodeAdapter.getLeaseManager");
    perform("NameNodeAdapter.setLeasePeriod LeaseManager.setLeasePeriod", (it, args) ->
        it.server().service.set(Map.of(
            "leaseSoftLimitSeconds", seconds(args[args.length - 2]),
            "leaseHardLimitSeconds", Math.max(1, seconds(args[args.length - 1])))));
    answer("INode.isUnderConstruction", (it, args) -> !it.client().isFileClosed(it.id()));
    answer("NameNodeAdapter.getLeaseHolderForPath", (it, args) -> holders(it).get(args[1]));
    answer("NameNodeAdapter.getLeaseForPath",
        (it, args) -> lease(it, holders(it).containsKey(args[1])));
    answer("LeaseManager.getLease", (it, args) -> lease(it, args[0] instanceof INodeFile file
        ? file.isUnderConstruction()
        : holders(it).containsValue(args[0])));
    answer("FSNamesystem.recoverLease",
        (it, args) -> it.client().recoverLease((String) args[0], (String) args[1]));
    answer("LeaseManager.countLease", (it, args) -> Set.copyOf(holders(it).values()).size());
  }

  private static long seconds(Object millis) {
    return Math.min(MAX_LEASE_SECONDS, (Long) millis / 1000);
  }

  private static Object lease(Target it, boolean exists) throws Exception {
    return exists ? it.as(Class.forName(LeaseManager.class.getName() + "$Lease")) : null;
  }

  /** Returns the writer of each open file. */
  private static Map<String, String> holders(Target it) throws IOException {
    Map<String, String> holders = new HashMap<>();
    var open = it.client().listOpenFiles(0, EnumSet.of(OpenFilesType.ALL_OPEN_FILES), "/");
    for (int i = 0; i < open.size(); i++) {
      holders.put(open.get(i).getFilePath(), open.get(i).getClientName());
    }
    return holders;
  }

  private static void snapshots() {
    leadTo(SnapshotManager.class, "FSNamesystem.getSnapshotManager");
    answer("INode.isSnapshottable", (it, args) -> it.status().isSnapshotEnabled());
    answer("FSNamesystem.getSnapshottableDirListing",
        (it, args) -> it.client().getSnapshottableDirListing());
    // Tests compare the tree before and after a restart.
    perform("SnapshotTestHelper.dumpTree2File", (it, args) -> {
      try (PrintWriter out = new PrintWriter((File) args[1], StandardCharsets.UTF_8)) {
        dump(it.client(), "", it.status(), out);
      }
    });
    perform("SnapshotTestHelper.compareDumpedTreeInFile", (it, args) -> Assertions.assertEquals(
        Files.readString(((File) args[0]).toPath()), Files.readString(((File) args[1]).toPath())));
  }

  private static void dump(ClientProtocol client, String path, HdfsFileStatus status,
      PrintWriter out) throws IOException {
    out.println(List.of(path, status.getFileId(), status.getLen(), status.getReplication(),
        status.getOwner(), status.getGroup(), status.getPermission(),
        status.getModificationTime()));
    if (!status.isDirectory()) {
      return;
    }
    boolean hasSnapshots = status.isSnapshotEnabled() && !path.contains("/.snapshot");
    for (String dir : hasSnapshots ? List.of(path, path + "/.snapshot") : List.of(path)) {
      var listing = client.getListing(dir.isEmpty() ? "/" : dir, HdfsFileStatus.EMPTY_NAME, false);
      for (HdfsFileStatus child : listing.getPartialListing()) {
        dump(client, dir + "/" + child.getLocalName(), child, out);
      }
    }
  }
}
