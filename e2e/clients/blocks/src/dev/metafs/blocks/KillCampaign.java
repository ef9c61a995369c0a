package dev.metafs.blocks;

import static dev.metafs.support.Conditions.eventually;
import static dev.metafs.support.Suite.SERVERS;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertTrue;

import dev.metafs.support.Conditions;
import dev.metafs.support.Servers;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.hadoop.hdfs.tools.DebugAdmin;

/** Kills servers, DataNodes and clients while files change. No byte may be lost, and no space. */
final class KillCampaign {
  private static final int DEAD_AFTER_SECONDS = 10;
  private static final int WRITERS = 4;
  private static final int CHANGES_BETWEEN_FAULTS = 10;
  private static final String VERIFY = "backup verify --on-leader";

  private enum Fault {
    LEADER,
    SERVERS,
    DATANODE,
    CLIENT,
    CORRUPTION,
    DECOMMISSION
  }

  private final Campaign campaign;
  private final Cluster cluster;
  private final Random random;
  private final List<Workload> workloads = new ArrayList<>();
  /** Only one writer has a process, because each start of a JVM takes much CPU time. */
  private final Writer victim;

  /** Null if the replicas alone must keep the files. */
  private final BlockBackup backup;

  private final boolean isStriped;
  /** In this round, the first one is killed, and the second one is decommissioned. */
  private List<Node> drawn;

  private DamagedGroup damaged;

  private KillCampaign(Campaign campaign, Cluster cluster) {
    this.campaign = campaign;
    this.cluster = cluster;
    random = new Random(campaign.number("--seed"));
    isStriped = campaign.number("--striped") != 0;
    victim = new ProcessWriter(cluster.processes, "writer");
    backup = campaign.number("--backup") == 0 ? null : new BlockBackup(cluster);
  }

  public static void main(String[] arguments) {
    String seed = Integer.toUnsignedString(new Random().nextInt());
    var defaults =
        Map.of(
            "--minutes", "10", "--seed", seed, "--backup", "1", "--interval", "1",
            "--striped", "0");
    Campaign campaign = new Campaign(arguments, defaults);
    Map<String, String> settings = new HashMap<>(ClusterTest.QUICK);
    if (campaign.number("--striped") != 0) settings.putAll(Stripes.SETTINGS);
    campaign.run(
        settings, Duration.ofMinutes(10), cluster -> new KillCampaign(campaign, cluster).run());
  }

  private String run() throws Exception {
    cluster.addProcesses(isStriped ? 1 : 4);
    if (isStriped) {
      // A group still has room while one DataNode is dead, and another one leaves.
      cluster.addEmbedded(Stripes.WIDTH + 1);
      Stripes.mkdir(cluster.client, DamagedGroup.DIRECTORY);
    }
    cluster.servers.change("datanodes dead-after " + DEAD_AFTER_SECONDS);
    for (int i = 0; i < WRITERS; i++) {
      Writer writer = i == 0 ? victim : new EmbeddedWriter(cluster.conf);
      Workload workload = new Workload(campaign, cluster, writer, "writer" + i, random.nextLong());
      // One writer stays with replicas, because both kinds of blocks share their manager.
      workload.isStriped = isStriped && i != 1;
      if (workload.isStriped) Stripes.mkdir(cluster.client, "/writer" + i);
      // The last writer has none, so that its deletions free replicas and objects at once.
      if (i < WRITERS - 1) workload.snapshots = new Snapshots(cluster.client, "/writer" + i);
      workload.step();
      workloads.add(workload);
    }
    long start = System.nanoTime();
    int rounds = 0;
    do {
      if (backup != null) setTiering(rounds % 3 != 1);
      round();
      if (backup != null) loseEverything();
      campaign.log("round " + ++rounds + ": " + totals());
    } while (Conditions.secondsSince(start) < campaign.seconds());
    cluster.client.awaitHealthy();
    if (isStriped) verifyParity();
    for (Workload workload : workloads) {
      if (workload.snapshots != null) workload.snapshots.deleteAll();
    }
    cluster.client.shell("-rm -r -skipTrash /*");
    cluster.awaitExactReplicas();
    if (backup != null) awaitEmptyStore();
    return rounds + " rounds, " + totals();
  }

  /** Injects each kind of fault once, in random order. Then repairs and checks everything. */
  private void round() throws Exception {
    drawn = new ArrayList<>(cluster.nodes);
    Collections.shuffle(drawn, random);
    if (isStriped) damaged = new DamagedGroup(cluster, drawn.subList(2, drawn.size()), random);
    AtomicBoolean isOver = new AtomicBoolean();
    List<Future<?>> running = new ArrayList<>();
    for (Workload workload : workloads) {
      running.add(
          Campaign.inBackground(
              () -> {
                while (!isOver.get()) workload.step();
                return null;
              }));
    }
    if (backup != null) {
      running.add(disturbStore());
      running.add(Campaign.inBackground(() -> keepVerifying(isOver)));
    }
    List<Fault> faults = new ArrayList<>(List.of(Fault.values()));
    if (!isStriped) faults.removeAll(List.of(Fault.CORRUPTION, Fault.DECOMMISSION));
    Collections.shuffle(faults, random);
    for (Fault fault : faults) {
      awaitProgress(running);
      Thread.sleep(random.nextInt(3000));
      inject(fault, running);
    }
    isOver.set(true);
    for (Future<?> task : running) task.get();
    reportUnfinishedReplicas();
    cluster.awaitExactReplicas();
    for (Workload workload : workloads) workload.verify();
    if (isStriped) eventually(damaged::verify);
  }

  /** Healthy reads never touch parity. So Hadoop checks it, and then readers must use it. */
  private void verifyParity() throws Exception {
    List<Workload> striped = workloads.stream().filter(own -> own.isStriped).toList();
    List<String> paths = striped.stream().flatMap(own -> own.paths().stream()).toList();
    for (String path : paths) {
      var result = cluster.client.run(() -> new DebugAdmin(cluster.conf), "verifyEC -file " + path);
      result.mentions("group status: OK");
    }
    List<Node> stopped = drawn.subList(drawn.size() - Stripes.PARITY, drawn.size());
    campaign.log("%d files pass verifyEC; reading without %s".formatted(paths.size(), stopped));
    // No repair may help the readers.
    cluster.servers.change("datanodes dead-after 600");
    for (Node node : stopped) node.stop();
    for (Workload workload : striped) workload.verifyContents();
    for (Node node : stopped) restart(node);
  }

  /** Turns tiering on or off, and waits until the replicas have followed. */
  private void setTiering(boolean isOn) throws Exception {
    backup.historyHours = 0;
    backup.intervalSeconds = campaign.number("--interval");
    backup.options = "retentionHours: 0, evictionDelaySeconds: 1, tiering: " + isOn;
    backup.enable();
    cluster.isTiered = isOn;
    cluster.awaitExactReplicas();
  }

  /** Takes the store of the blocks away for a while. Without tiering, it comes back empty. */
  private Future<?> disturbStore() {
    int delay = random.nextInt(15);
    int seconds = random.nextInt(20);
    boolean isEmptied = !cluster.isTiered;
    return Campaign.inBackground(
        () -> {
          TimeUnit.SECONDS.sleep(delay);
          campaign.log("removing the store for " + seconds + (isEmptied ? " s, emptied" : " s"));
          new StoreDirectory(backup.store).remove(seconds, isEmptied);
          return null;
        });
  }

  /** Each verification lets the leader delete the objects that no file needs. */
  private Void keepVerifying(AtomicBoolean isOver) throws Exception {
    List<String> causes =
        new ArrayList<>(List.of("were not verified", "The leader uploads those again"));
    // A store that comes back empty has lost the replaced blocks, until the history has passed them.
    if (!cluster.isTiered) causes.add("of the history with a missing or changed object");
    while (!isOver.get()) {
      cluster.servers.change(VERIFY, causes.toArray(String[]::new));
      TimeUnit.SECONDS.sleep(2);
    }
    return null;
  }

  private void awaitEmptyStore() throws Exception {
    eventually(
        () -> {
          cluster.servers.metactl(VERIFY);
          assertEquals("objects", List.of(), new StoreDirectory(backup.store).objects());
        });
  }

  /** Reads all files from a restored cluster without DataNodes, and then from new DataNodes. */
  private void loseEverything() throws Exception {
    var status = backup.status();
    campaign.log(
        "%s blocks are only in the store, and this leader has deleted %s objects"
            .formatted(status.get("onlyInStore"), status.get("deletedObjects")));
    campaign.log("draining, and losing all servers and disks");
    cluster.servers.change("backup drain");
    backup.loseEverything();
    backup.restore();
    for (Workload workload : workloads) workload.verifyContents();
    for (Node node : cluster.nodes) node.start();
    backup.enable();
    cluster.servers.change("datanodes dead-after " + DEAD_AFTER_SECONDS);
    cluster.awaitReports();
    cluster.awaitExactReplicas();
    for (Workload workload : workloads) workload.verify();
  }

  /** Waits for more changes, so that faults hit busy clients even on a slow machine. */
  private void awaitProgress(List<Future<?>> running) throws Exception {
    int goal = changes() + CHANGES_BETWEEN_FAULTS;
    eventually(
        () -> {
          for (Future<?> task : running) {
            if (task.isDone()) task.get();
          }
          assertTrue("the clients make no progress", changes() >= goal);
        });
  }

  /**
   * Asks DataNodes with unfinished replicas for a full report. No other report has a replica that
   * was copied to repair a pipeline and then abandoned, and the next regular one is hours away.
   */
  private void reportUnfinishedReplicas() throws Exception {
    for (Node node : cluster.nodes) {
      if (node.replicas().stream().anyMatch(one -> one.file().getParent().endsWith("/rbw"))) {
        cluster.client.dfsadmin("-triggerBlockReport " + node.rpcAddress());
      }
    }
  }

  private void inject(Fault fault, List<Future<?>> running) throws Exception {
    Servers servers = cluster.servers;
    switch (fault) {
      case LEADER -> {
        campaign.log("killing the leader");
        servers.failOver();
      }
      case SERVERS -> {
        List<String> hosts = random.nextInt(3) == 0 ? servers.hosts : List.of(pick(servers.hosts));
        campaign.log("killing the servers " + hosts);
        for (String host : hosts) servers.kill(host);
        for (String host : hosts) servers.start(host);
      }
      case DATANODE -> running.add(killDataNode());
      case CLIENT -> {
        campaign.log("killing a client");
        victim.kill();
      }
      case CORRUPTION -> {
        campaign.log("damaging index " + damaged.index() + " of a group");
        running.add(Campaign.inBackground(damaged::damage));
      }
      case DECOMMISSION -> running.add(Campaign.inBackground(() -> replace(drawn.get(1))));
    }
  }

  /** Kills a DataNode. It stays down during the next faults, in half of the cases until dead. */
  private Future<?> killDataNode() throws Exception {
    Node node = drawn.get(0);
    int seconds = random.nextInt(2 * DEAD_AFTER_SECONDS);
    boolean losesVolume = random.nextInt(4) == 0;
    campaign.log(
        "killing %s for %d s%s".formatted(node, seconds, losesVolume ? ", with its volume" : ""));
    node.stop();
    if (losesVolume) node.emptyVolume();
    return Campaign.inBackground(
        () -> {
          TimeUnit.SECONDS.sleep(seconds);
          restart(node);
          return null;
        });
  }

  /** Decommissions a DataNode, and puts it back into service with an empty volume. */
  private Void replace(Node node) throws Exception {
    campaign.log("decommissioning " + node);
    cluster.servers.change("datanodes decommission " + node.address());
    cluster.servers.awaitDatanode(node.address(), "adminState", "Decommissioned");
    campaign.log("emptying the decommissioned " + node);
    node.stop();
    node.emptyVolume();
    restart(node);
    cluster.servers.change("datanodes recommission " + node.address());
    return null;
  }

  private void restart(Node node) throws Exception {
    node.start();
    // Until it answers, the leader may still report the state of the killed process.
    eventually(() -> cluster.client.dfsadmin("-getVolumeReport " + node.rpcAddress()));
    cluster.servers.awaitDatanode(node.address(), "live", true);
  }

  private <T> T pick(List<T> choices) {
    return choices.get(random.nextInt(choices.size()));
  }

  private int changes() {
    return workloads.stream().mapToInt(workload -> workload.changes).sum();
  }

  private String totals() {
    int interrupted = workloads.stream().mapToInt(workload -> workload.interruptedWrites).sum();
    int snapshots = workloads.stream().mapToInt(workload -> workload.takenSnapshots).sum();
    return "%d changes, %d snapshots, %d interrupted writes"
        .formatted(changes(), snapshots, interrupted);
  }
}
