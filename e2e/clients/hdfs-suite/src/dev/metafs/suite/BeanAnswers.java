package dev.metafs.suite;

import static dev.metafs.suite.StandIn.answer;
import static dev.metafs.suite.StandIn.leadTo;

import java.util.List;
import org.apache.hadoop.ipc.RetryCache;
import org.apache.hadoop.ipc.metrics.RetryCacheMetrics;

/** The counts and texts that a server has in /jmx and /metrics. */
final class BeanAnswers {
  /** FSNamesystem has a getter with the name of each. */
  private static final List<String> ATTRIBUTES = List.of(
      "BlocksTotal", "CapacityRemaining", "CapacityTotal", "CapacityUsed",
      "ClusterId", "CorruptFilesCount", "CorruptReplicatedBlocks", "DeadNodes", "DecomNodes",
      "EnteringMaintenanceNodes", "ExcessBlocks", "FilesTotal", "LiveNodes", "LowRedundancyBlocks",
      "NodeUsage", "NumDeadDataNodes", "NumDecomDeadDataNodes", "NumDecomLiveDataNodes",
      "NumDecommissioningDataNodes", "NumEnteringMaintenanceDataNodes",
      "NumFilesUnderConstruction", "NumInMaintenanceDeadDataNodes",
      "NumInMaintenanceLiveDataNodes", "NumLiveDataNodes", "NumStaleDataNodes",
      "PendingReconstructionBlocks", "PendingReplicationBlocks", "Safemode", "TotalLoad",
      "LastWrittenTransactionId", "PendingDeletionBlocks", "VolumeFailuresTotal");

  private BeanAnswers() {}

  static void register() {
    ATTRIBUTES.forEach(attribute -> read(attribute, "FSNamesystem.get" + attribute));
    read("State", "NameNode.getState FSNamesystem.getHAState");
    read("BlocksTotal", "BlockManager.getTotalBlocks");
    read("CorruptBlocks", "FSNamesystem.getCorruptReplicaBlocks BlockManager.getCorruptBlocks");
    read("CorruptECBlockGroups", "BlockManager.getCorruptECBlockGroups");
    read("ExcessBlocks", "BlockManager.getExcessBlocksCount");
    read("MissingBlocks", "FSNamesystem.getMissingBlocksCount BlockManager.getMissingBlocksCount");
    read("LowRedundancyBlocks",
        "BlockManager.getLowRedundancyBlocksCount BlockManager.numOfUnderReplicatedBlocks");
    read("PendingDeletionBlocks", "BlockManager.getPendingDeletionBlocksCount");
    read("PendingReconstructionBlocks", "BlockManager.getPendingReconstructionBlocksCount");
    read("NumLiveDataNodes", "DatanodeManager.getNumLiveDataNodes");
    read("NumDeadDataNodes", "DatanodeManager.getNumDeadDataNodes");
    // A server counts a block until its copies are reported, and a NameNode until they are ordered.
    answer("FSNamesystem.getUnderReplicatedBlocks", (it, args) -> Math.max(0,
        it.server().bean("UnderReplicatedBlocks").asLong()
            - it.server().bean("PendingReplicationBlocks").asLong()));
    leadTo(RetryCache.class, "FSNamesystem.getRetryCache");
    leadTo(RetryCacheMetrics.class, "RetryCache.getMetricsForTests");
    answer("RetryCacheMetrics.getCacheHit",
        (it, args) -> it.server().metric("metafs_retry_cache_hits_total"));
    answer("RetryCacheMetrics.getCacheUpdated",
        (it, args) -> it.server().metric("metafs_retry_cache_updates_total"));
  }

  private static void read(String attribute, String keys) {
    answer(keys, (it, args) -> Server.JSON.treeToValue(it.server().bean(attribute), Object.class));
  }
}
