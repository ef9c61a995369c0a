package dev.metafs.suite;

import static dev.metafs.suite.StandIn.answer;
import static dev.metafs.suite.StandIn.leadTo;
import static dev.metafs.suite.StandIn.perform;

import java.io.IOException;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.apache.hadoop.ha.HAServiceProtocol.HAServiceState;
import org.apache.hadoop.hdfs.protocol.Block;
import org.apache.hadoop.hdfs.protocol.BlockStoragePolicy;
import org.apache.hadoop.hdfs.protocol.DatanodeInfo;
import org.apache.hadoop.hdfs.protocol.HdfsConstants.DatanodeReportType;
import org.apache.hadoop.hdfs.server.blockmanagement.BlockManager;
import org.apache.hadoop.hdfs.server.blockmanagement.BlockStoragePolicySuite;
import org.apache.hadoop.hdfs.server.protocol.DatanodeProtocol;

/** Blocks and their replicas. */
final class BlockAnswers {
  /** Longer than a round of the leader's periodic work. */
  private static final int ROUND_MS = 1500;

  private BlockAnswers() {}

  static void register() {
    leadTo(BlockManager.class, "FSNamesystem.getBlockManager FSDirectory.getBlockManager");
    answer("FSNamesystem.getBlockPoolId", (it, args) -> {
      var protocol = it.server().rpc.proxy(DatanodeProtocol.class, it.server().superuser());
      return it.server().awaitValue("the block pool", protocol::versionRequest).getBlockPoolID();
    });
    answer("NameNodeAdapter.getStats", (it, args) -> stats(it.server()));
    answer("NameNodeAdapter.getBlockLocations", (it, args) ->
        it.client().getBlockLocations((String) args[1], (Long) args[2], (Long) args[3]));
    answer("NameNodeAdapter.setReplication",
        (it, args) -> it.client().setReplication((String) args[1], (Short) args[2]));
    answer("FSNamesystem.setReplication",
        (it, args) -> it.client().setReplication((String) args[0], (Short) args[1]));
    answer("BlockManager.getStoragePolicySuite FSDirectory.getBlockStoragePolicySuite",
        (it, args) -> policies(it));
    answer("BlockManager.getStoragePolicy", (it, args) -> args[0] instanceof String name
        ? policies(it).getPolicy(name)
        : policies(it).getPolicy((Byte) args[0]));
    answer("BlockManagerTestUtil.getReplicaInfo", (it, args) -> replicaInfo(it, (Block) args[1]));
    answer("BlockManager.numCorruptReplicas",
        (it, args) -> racks(it, (Block) args[0], "CORRUPT").size());

    // No call makes the leader do this work now, so the test waits for its next round.
    perform("BlockManagerTestUtil.waitForMarkedDeleteQueueIsEmpty LeaseManager.runLeaseChecks"
        + " BlockManagerTestUtil.recheckDecommissionState BlockManagerTestUtil.updateState",
        (it, args) -> Thread.sleep(ROUND_MS));
    answer("BlockManagerTestUtil.computeInvalidationWork", (it, args) -> deletionsAfterRound(it));
    answer("BlockManagerTestUtil.computeAllPendingWork"
        + " BlockManagerTestUtil.getComputedDatanodeWork", (it, args) ->
        deletionsAfterRound(it) + it.server().bean("PendingReconstructionBlocks").asInt());
  }

  /** Only the active server answers the RPC. Tests ask the others for nothing but their space. */
  private static long[] stats(Server server) throws Exception {
    if (server.state() == HAServiceState.ACTIVE) {
      return server.client().getStats();
    }
    return new long[] {server.bean("CapacityTotal").asLong(), server.bean("CapacityUsed").asLong(),
        server.bean("CapacityRemaining").asLong()};
  }

  private static int deletionsAfterRound(Target it) throws Exception {
    Thread.sleep(ROUND_MS);
    return it.server().bean("PendingDeletionBlocks").asInt();
  }

  private static BlockStoragePolicySuite policies(Target it) throws IOException {
    var byId = new BlockStoragePolicy[1 << BlockStoragePolicySuite.ID_BIT_LENGTH];
    for (BlockStoragePolicy policy : it.client().getStoragePolicies()) {
      byId[policy.getId()] = policy;
    }
    return new BlockStoragePolicySuite(it.client().getStoragePolicy("/").getId(), byId);
  }

  /** Counts racks, replicas, needed repairs (0 or 1, of any block) and upgrade domains. */
  private static int[] replicaInfo(Target it, Block block) throws Exception {
    int repairs = Math.min(1, it.server().bean("LowRedundancyBlocks").asInt());
    List<String> racks = racks(it, block, "HEALTHY");
    long domains = Stream.of(it.client().getDatanodeReport(DatanodeReportType.LIVE))
        .map(DatanodeInfo::getUpgradeDomain).filter(Objects::nonNull).distinct().count();
    return new int[] {Set.copyOf(racks).size(), racks.size(), repairs, (int) domains};
  }

  static String fsck(Target it, Block block) throws IOException {
    String user = it.server().superuser().getShortUserName();
    return it.server().get("web", "/fsck?ugi=" + user + "&blockId=" + block.getBlockName());
  }

  /** Returns the rack of each replica for which fsck shows this state. */
  private static List<String> racks(Target it, Block block, String state) throws IOException {
    return Pattern.compile(": [^/\\s]*(/\\S*) +is " + state).matcher(fsck(it, block)).results()
        .map(match -> match.group(1))
        .toList();
  }
}
