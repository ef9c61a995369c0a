package dev.metafs.suite;

import static dev.metafs.suite.StandIn.answer;
import static dev.metafs.suite.StandIn.leadTo;
import static dev.metafs.suite.StandIn.perform;
import static dev.metafs.suite.StandIn.refuse;

import java.io.IOException;
import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.apache.commons.lang3.reflect.MethodUtils;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.hdfs.protocol.DatanodeID;
import org.apache.hadoop.hdfs.protocol.DatanodeInfo;
import org.apache.hadoop.hdfs.protocol.HdfsConstants.DatanodeReportType;
import org.apache.hadoop.hdfs.server.blockmanagement.BlockInfo;
import org.apache.hadoop.hdfs.server.blockmanagement.DatanodeAdminManager;
import org.apache.hadoop.hdfs.server.blockmanagement.DatanodeDescriptor;
import org.apache.hadoop.hdfs.server.blockmanagement.DatanodeManager;
import org.apache.hadoop.hdfs.server.blockmanagement.DatanodeStorageInfo;
import org.apache.hadoop.hdfs.server.protocol.NamenodeProtocol;

/** The DataNodes as a server reports them, and their decommissioning and maintenance. */
final class DataNodeAnswers {
  private DataNodeAnswers() {}

  static void register() {
    queries();
    storages();
    changes();
  }

  private static void queries() {
    leadTo(DatanodeManager.class, "BlockManager.getDatanodeManager");
    answer("DatanodeManager.getDatanode", (it, args) -> descriptor(it, args[0]));
    answer("NameNodeAdapter.getDatanode BlockManagerTestUtil.getDatanode",
        (it, args) -> descriptor(it, args[1]));
    answer("DatanodeManager.getDatanodeListForReport",
        (it, args) -> descriptors(it, (DatanodeReportType) args[0]));
    answer("DatanodeManager.getDatanodes",
        (it, args) -> new HashSet<>(descriptors(it, DatanodeReportType.ALL)));
    answer("DatanodeManager.getDecommissioningNodes",
        (it, args) -> descriptors(it, DatanodeReportType.DECOMMISSIONING));
    perform("DatanodeManager.fetchDatanodes", (it, args) -> {
      fill(args[0], descriptors(it, DatanodeReportType.LIVE), (Boolean) args[2]);
      fill(args[1], descriptors(it, DatanodeReportType.DEAD), (Boolean) args[2]);
    });
    answer("DatanodeDescriptor.isAlive",
        (it, args) -> find(it, DatanodeReportType.LIVE, it.id()).isPresent());
    answer("DatanodeDescriptor.numBlocks", (it, args) -> info(it).getNumBlocks());
    perform("MiniDFSCluster.waitFirstBRCompleted", (it, args) ->
        it.server().await("block reports", () -> report(it, DatanodeReportType.LIVE).stream()
            .allMatch(node -> node.getLastBlockReportTime() > 0)));
  }

  /** The object of a storage knows only its DataNode. */
  private static void storages() {
    leadTo(DatanodeDescriptor.class, "DatanodeStorageInfo.getDatanodeDescriptor");
    answer("DatanodeStorageInfo.areBlockContentsStale",
        (it, args) -> info(it).getLastBlockReportTime() == 0);
    answer("DatanodeDescriptor.getStorageInfos", (it, args) -> {
      DatanodeStorageInfo storage = it.as(DatanodeStorageInfo.class);
      return Stream.of(it.client().getDatanodeStorageReport(DatanodeReportType.ALL))
          .filter(node -> node.getDatanodeInfo().getDatanodeUuid().equals(it.id()))
          .flatMap(node -> Stream.of(node.getStorageReports()).map(report -> storage))
          .toArray(DatanodeStorageInfo[]::new);
    });
    answer("BlockManager.getStorages", (it, args) -> {
      if (args[0] instanceof BlockInfo group) {
        return StripeAnswers.storages(group);
      }
      var balancer = it.server().rpc.proxy(NamenodeProtocol.class, it.server().superuser());
      List<DatanodeStorageInfo> holders = new ArrayList<>();
      for (DatanodeInfo node : report(it, DatanodeReportType.ALL)) {
        var blocks = balancer.getBlocks(node, Long.MAX_VALUE, 0, 0, null).getBlocks();
        if (Stream.of(blocks).anyMatch(block -> block.getBlock().equals(args[0]))) {
          holders.add(it.at(node.getDatanodeUuid()).as(DatanodeStorageInfo.class));
        }
      }
      return holders;
    });
  }

  private static void changes() {
    perform("DatanodeManager.refreshNodes",
        (it, args) -> it.server().refreshNodes((Configuration) args[0]));
    perform("FSNamesystem.refreshNodes",
        (it, args) -> it.server().refreshNodes(it.server().conf()));
    leadTo(DatanodeAdminManager.class, "DatanodeManager.getDatanodeAdminManager");
    perform("DatanodeAdminManager.startDecommission",
        (it, args) -> change(it.server(), "decommission", (DatanodeID) args[0]));
    perform("DatanodeAdminManager.stopDecommission",
        (it, args) -> change(it.server(), "recommission", (DatanodeID) args[0]));
    perform("DatanodeManager.setHeartbeatExpireInterval",
        (it, args) -> it.server().service.setDeadAfter((Long) args[0]));
    perform("MiniDFSCluster.setDataNodeDead DatanodeManager.removeDatanode",
        (it, args) -> awaitDeath(it, args[0]));
    perform("DFSTestUtil.setDatanodeDead", (it, args) -> awaitDeath(it, it.id()));
    perform("BlockManagerTestUtil.noticeDeadDatanode", (it, args) -> awaitDeath(it, args[1]));
  }

  /** Answers a getter of a descriptor from a new report. */
  static Object fromReport(Target it, String name, Class<?>[] types, Object[] args)
      throws Exception {
    Method method = MethodUtils.getAccessibleMethod(DatanodeInfo.class, name, types);
    return method == null || method.getReturnType() == void.class
        ? refuse("DatanodeDescriptor." + name)
        : method.invoke(info(it), args);
  }

  private static void change(Server server, String command, DatanodeID node) throws Exception {
    server.service.metactl("datanodes", command, node.getXferAddr());
  }

  /** No call declares a stopped DataNode dead, so the timeout becomes as short as it can be. */
  private static void awaitDeath(Target it, Object name) throws Exception {
    Hooks.holdRepairs();
    it.server().service.setDeadAfter(0);
    it.server().await("the death of " + name, () -> {
      Hooks.holdRepairs();
      return find(it, DatanodeReportType.LIVE, name).isEmpty();
    });
  }

  private static List<DatanodeInfo> report(Target it, DatanodeReportType type) throws IOException {
    return List.of(it.client().getDatanodeReport(type));
  }

  /** {@code name} is a DatanodeID, a UUID or an address. */
  private static Optional<DatanodeInfo> find(Target it, DatanodeReportType type, Object name)
      throws IOException {
    Object key = name instanceof DatanodeID id ? id.getDatanodeUuid() : name;
    return report(it, type).stream()
        .filter(node -> node.getDatanodeUuid().equals(key) || node.getXferAddr().equals(key))
        .findFirst();
  }

  private static DatanodeInfo info(Target it) throws IOException {
    return find(it, DatanodeReportType.ALL, it.id())
        .orElseThrow(() -> new IOException("the server does not know the DataNode " + it.id()));
  }

  private static DatanodeDescriptor descriptor(Target it, Object name) throws Exception {
    DatanodeInfo node = find(it, DatanodeReportType.ALL, name).orElse(null);
    return node == null ? null : it.at(node.getDatanodeUuid()).as(DatanodeDescriptor.class);
  }

  private static List<DatanodeDescriptor> descriptors(Target it, DatanodeReportType type)
      throws Exception {
    List<DatanodeDescriptor> all = new ArrayList<>();
    for (DatanodeInfo node : report(it, type)) {
      all.add(it.at(node.getDatanodeUuid()).as(DatanodeDescriptor.class));
    }
    return all;
  }

  @SuppressWarnings("unchecked")
  private static void fill(Object list, List<DatanodeDescriptor> nodes, boolean dropsRetired) {
    if (list != null) {
      var filled = (List<DatanodeDescriptor>) list;
      filled.addAll(nodes);
      filled.removeIf(node -> dropsRetired && node.isDecommissioned());
    }
  }
}
