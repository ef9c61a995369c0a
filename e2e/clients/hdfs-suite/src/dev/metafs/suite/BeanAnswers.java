package dev.metafs.suite;

import static dev.metafs.suite.StandIn.answer;

import java.util.List;

/** The counts and texts that a server has in /jmx. */
final class BeanAnswers {
  /** FSNamesystem has a getter with the name of each. */
  private static final List<String> ATTRIBUTES = List.of(
      "BlockPoolId", "BlocksTotal", "CapacityRemaining", "CapacityTotal", "CapacityUsed",
      "ClusterId", "CorruptFilesCount", "CorruptReplicatedBlocks", "DeadNodes", "DecomNodes",
      "EnteringMaintenanceNodes", "ExcessBlocks", "FilesTotal", "LiveNodes", "LowRedundancyBlocks",
      "NodeUsage", "NumDeadDataNodes", "NumDecomDeadDataNodes", "NumDecomLiveDataNodes",
      "NumDecommissioningDataNodes", "NumEnteringMaintenanceDataNodes",
      "NumFilesUnderConstruction", "NumInMaintenanceDeadDataNodes",
      "NumInMaintenanceLiveDataNodes", "NumLiveDataNodes", "PendingDeletionBlocks",
      "PendingReconstructionBlocks", "PendingReplicationBlocks", "Safemode", "TotalLoad",
      "UnderReplicatedBlocks", "VolumeFailuresTotal");

  private BeanAnswers() {}

  static void register() {
    ATTRIBUTES.forEach(attribute -> read(attribute, "FSNamesystem.get" + attribute));
    read("State", "NameNode.getState FSNamesystem.getHAState");
    read("BlocksTotal", "BlockManager.getTotalBlocks");
    read("CorruptBlocks", "FSNamesystem.getCorruptReplicaBlocks BlockManager.getCorruptBlocks");
    read("ExcessBlocks", "BlockManager.getExcessBlocksCount");
    read("MissingBlocks", "FSNamesystem.getMissingBlocksCount BlockManager.getMissingBlocksCount");
    read("LowRedundancyBlocks", "BlockManager.getLowRedundancyBlocksCount");
    read("PendingDeletionBlocks", "BlockManager.getPendingDeletionBlocksCount");
    read("PendingReconstructionBlocks", "BlockManager.getPendingReconstructionBlocksCount");
    read("NumLiveDataNodes", "DatanodeManager.getNumLiveDataNodes");
    read("NumDeadDataNodes", "DatanodeManager.getNumDeadDataNodes");
  }

  private static void read(String attribute, String keys) {
    answer(keys, (it, args) -> Server.JSON.treeToValue(it.server().bean(attribute), Object.class));
  }
}
