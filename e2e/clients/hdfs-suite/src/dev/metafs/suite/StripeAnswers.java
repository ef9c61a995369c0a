package dev.metafs.suite;

import static dev.metafs.suite.StandIn.answer;
import static dev.metafs.suite.StandIn.perform;
import static dev.metafs.suite.StandIn.refuse;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.apache.commons.lang3.StringUtils;
import org.apache.hadoop.hdfs.protocol.Block;
import org.apache.hadoop.hdfs.protocol.DatanodeID;
import org.apache.hadoop.hdfs.protocol.ErasureCodingPolicy;
import org.apache.hadoop.hdfs.protocol.ErasureCodingPolicyInfo;
import org.apache.hadoop.hdfs.protocol.HdfsConstants.DatanodeReportType;
import org.apache.hadoop.hdfs.protocol.LocatedBlock;
import org.apache.hadoop.hdfs.protocol.LocatedStripedBlock;
import org.apache.hadoop.hdfs.security.token.block.ExportedBlockKeys;
import org.apache.hadoop.hdfs.server.blockmanagement.BlockInfo;
import org.apache.hadoop.hdfs.server.blockmanagement.BlockInfoStriped;
import org.apache.hadoop.hdfs.server.blockmanagement.DatanodeStorageInfo;
import org.apache.hadoop.hdfs.server.blockmanagement.NumberReplicas;
import org.apache.hadoop.hdfs.server.namenode.ErasureCodingPolicyManager;
import org.apache.hadoop.hdfs.server.protocol.DatanodeProtocol;
import org.apache.hadoop.hdfs.server.protocol.DatanodeRegistration;
import org.apache.hadoop.hdfs.server.protocol.DatanodeStorage;
import org.apache.hadoop.hdfs.server.protocol.StorageReceivedDeletedBlocks;
import org.apache.hadoop.util.VersionInfo;

/** Erasure coding: policies, striped files and their groups. */
final class StripeAnswers {
  /** The getters of NumberReplicas, and fsck's word for each. */
  private static final Map<String, String> COUNTS = Map.of(
      "liveReplicas", "live", "excessReplicas", "excess", "corruptReplicas", "corrupted",
      "decommissioned", "decommissioned", "decommissioning", "decommissioning",
      "maintenanceNotForReadReplicas", "in maintenance");

  private StripeAnswers() {}

  static void register() {
    policies();
    files();
    replicas();
  }

  private static void policies() {
    String manager = "ErasureCodingPolicyManager.";
    answer(manager + "getInstance", (it, args) -> {
      var running = Nameservice.running();
      return new Target(running.isEmpty() ? null : running.get(0).active(), "/")
          .as(ErasureCodingPolicyManager.class);
    });
    answer(manager + "getPolicies", (it, args) -> it.client().getErasureCodingPolicies());
    answer(manager + "getRemovedPolicies",
        (it, args) -> listed(it, ErasureCodingPolicyInfo::isRemoved).toList());
    answer(manager + "getByName", (it, args) -> named(listed(it, info -> true), args[0]));
    answer(manager + "getEnabledPolicyByName",
        (it, args) -> named(listed(it, ErasureCodingPolicyInfo::isEnabled), args[0]));
  }

  private static Stream<ErasureCodingPolicy> listed(
      Target it, Predicate<ErasureCodingPolicyInfo> isWanted) throws IOException {
    return Stream.of(it.client().getErasureCodingPolicies())
        .filter(isWanted)
        .map(ErasureCodingPolicyInfo::getPolicy);
  }

  private static ErasureCodingPolicy named(Stream<ErasureCodingPolicy> policies, Object name) {
    return policies.filter(policy -> policy.getName().equals(name)).findFirst().orElse(null);
  }

  private static void files() {
    answer("INode.isStriped", (it, args) -> it.status().isErasureCoded());
    answer("INode.getErasureCodingPolicyID", (it, args) -> policy(it).getId());
    answer("INode.getFileReplication", (it, args) -> it.status().getReplication());
    answer("INode.getPreferredBlockReplication", (it, args) ->
        (short) (policy(it).getNumDataUnits() + policy(it).getNumParityUnits()));
    answer("INode.getBlocks", (it, args) -> groups(it).toArray(BlockInfo[]::new));
    answer("INode.getLastBlock", (it, args) -> {
      var last = it.client().getBlockLocations(it.id(), 0, 0).getLastLocatedBlock();
      return last == null ? null : group(it, last);
    });
    answer("BlockManager.getStoredBlock", (it, args) -> {
      long id = ((Block) args[0]).getBlockId();
      Target file = it.at(fsckValue(it, id, "Block belongs to"));
      return groups(file).stream().filter(each -> each.getBlockId() == id).findAny().orElseThrow();
    });
  }

  private static ErasureCodingPolicy policy(Target file) throws IOException {
    ErasureCodingPolicy policy = file.status().getErasureCodingPolicy();
    if (policy == null) {
      refuse("the blocks of a replicated file");
    }
    return policy;
  }

  private static List<LocatedBlock> located(Target file) throws IOException {
    return file.client().getBlockLocations(file.id(), 0, Long.MAX_VALUE).getLocatedBlocks();
  }

  /** Returns the storages of a group in the order of their indices. */
  static DatanodeStorageInfo[] storages(BlockInfo group) throws Exception {
    Target file = Target.of(group);
    var found = (LocatedStripedBlock) located(file).stream()
        .filter(each -> each.getBlock().getBlockId() == group.getBlockId())
        .findAny()
        .orElseThrow();
    Map<Byte, DatanodeStorageInfo> byIndex = new TreeMap<>();
    for (int i = 0; i < found.getLocations().length; i++) {
      Target node = file.at(found.getLocations()[i].getDatanodeUuid());
      if (byIndex.put(found.getBlockIndices()[i], node.as(DatanodeStorageInfo.class)) != null) {
        refuse("the order of two storages with the same index");
      }
    }
    return byIndex.values().toArray(DatanodeStorageInfo[]::new);
  }

  private static List<BlockInfo> groups(Target file) throws Exception {
    List<BlockInfo> groups = new ArrayList<>();
    for (LocatedBlock each : located(file)) {
      groups.add(group(file, each));
    }
    return groups;
  }

  /** The object knows only the group's id, length and generation stamp. */
  private static BlockInfo group(Target file, LocatedBlock located) throws Exception {
    if (!located.isStriped()) {
      refuse("the blocks of a replicated file");
    }
    Block block = located.getBlock().getLocalBlock();
    BlockInfo group = file.as(BlockInfoStriped.class);
    group.set(block.getBlockId(), block.getNumBytes(), block.getGenerationStamp());
    return group;
  }

  private static void replicas() {
    answer("BlockManager.countNodes", (it, args) ->
        it.at(Long.toString(((Block) args[0]).getBlockId())).as(NumberReplicas.class));
    COUNTS.forEach((getter, word) -> answer("NumberReplicas." + getter, (it, args) ->
        Integer.valueOf(fsckValue(it, Long.parseLong(it.id()), "No. of " + word + " Replica"))));
    // Tests make a file without writing it: they report its blocks in the name of DataNodes.
    perform("FSNamesystem.processIncrementalBlockReport", (it, args) -> {
      var protocol = it.server().rpc.proxy(DatanodeProtocol.class, it.server().superuser());
      var pool = protocol.versionRequest();
      var sender = new DatanodeRegistration(
          (DatanodeID) args[0], pool, new ExportedBlockKeys(), VersionInfo.getVersion());
      var report = new StorageReceivedDeletedBlocks(
          realStorage(it, sender), ((StorageReceivedDeletedBlocks) args[1]).getBlocks());
      protocol.blockReceivedAndDeleted(sender, pool.getBlockPoolID(),
          new StorageReceivedDeletedBlocks[] {report});
    });
  }

  /** Tests make up a storage, which a server would drop at the DataNode's next heartbeat. */
  private static DatanodeStorage realStorage(Target it, DatanodeID node) throws IOException {
    return Stream.of(it.client().getDatanodeStorageReport(DatanodeReportType.LIVE))
        .filter(each -> each.getDatanodeInfo().getDatanodeUuid().equals(node.getDatanodeUuid()))
        .map(each -> each.getStorageReports()[0].getStorage())
        .findAny()
        .orElseThrow();
  }

  private static String fsckValue(Target it, long id, String label) throws IOException {
    return StringUtils.substringBetween(BlockAnswers.fsck(it, new Block(id)), label + ": ", "\n");
  }
}
