package dev.metafs.suite;

import static dev.metafs.suite.StandIn.answer;
import static dev.metafs.suite.StandIn.refuse;

import java.net.URI;
import org.apache.hadoop.hdfs.qjournal.MiniJournalCluster;
import org.apache.hadoop.http.HttpServer2;
import org.objenesis.ObjenesisHelper;

/** The methods of the NameNode that do nothing here. */
final class Ignored {
  private Ignored() {}

  static void register() {
    // A killed server leaves no threads to wait for.
    ignore("NameNode.join NameNode.joinHttpServer");
    // This returns null, because the servers run without TLS.
    ignore("NameNode.getHttpsAddress");
    // Tests take the lock to read internals. Here each answer is a call of its own.
    ignore("FSNamesystem.readLock FSNamesystem.readUnlock");
    ignore("FSNamesystem.writeLock FSNamesystem.writeUnlock");
    // These hurry or tune work that the leader does at its own pace.
    ignore("BlockManagerTestUtil.checkHeartbeat");
    ignore("BlockManagerTestUtil.checkRedundancy");
    ignore("BlockManager.setBlockRecoveryTimeout BlockManager.flushBlockOps");
    // metafs always captures open files, and always refuses nested snapshots.
    ignore("SnapshotManager.setCaptureOpenFiles SnapshotManager.setAllowNestedSnapshots");
    // A server needs no call to load the built-in policies.
    ignore("ErasureCodingPolicyManager.init");
    // Each acknowledged change is on disk.
    ignore("FSEditLog.logSync");
    // These only make text for the log.
    ignore("SnapshotTestHelper.dumpTree");
    answer("INode.toString", (it, args) -> it.id());
    answer("INode.dumpTreeRecursively", (it, args) ->
        args.length == 0 ? new StringBuffer(it.id()) : refuse("INode.dumpTreeRecursively"));
    // MiniDFSCluster sets an option for the transfer of images on the NameNode's Jetty.
    answer("NameNode.getHttpServer", (it, args) -> ObjenesisHelper.newInstance(HttpServer2.class));
    // No JournalNode runs.
    answer("MiniJournalCluster$Builder.build",
        (it, args) -> ObjenesisHelper.newInstance(MiniJournalCluster.class));
    answer("MiniJournalCluster.getQuorumJournalURI",
        (it, args) -> URI.create("qjournal://localhost/" + args[0]));
    ignore("MiniJournalCluster.waitActive MiniJournalCluster.shutdown");
    ignore("MiniJournalCluster.setNamenodeSharedEditsConf");
  }

  private static void ignore(String keys) {
    answer(keys, (it, args) -> null);
  }
}
