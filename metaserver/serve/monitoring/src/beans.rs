//! The beans of a NameNode that have a meaning here. An attribute with `null` is left out.

use metafs_datanodes::{AdminState, BlocksStatus, DatanodeInfo, STALE_AFTER};
use metafs_frontend::Space;
use serde_json::{Value, json};

use crate::datanodes::{self, percent};
use crate::facts::Facts;
use crate::{slow, snapshots, top_users};

const NAMESYSTEM_CLASS: &str = "org.apache.hadoop.hdfs.server.namenode.FSNamesystem";
const NAMENODE_CLASS: &str = "org.apache.hadoop.hdfs.server.namenode.NameNode";
const SNAPSHOTS_CLASS: &str = "org.apache.hadoop.hdfs.server.namenode.snapshot.SnapshotManager";

/// JSON objects, whose fields together are the attributes of a bean.
type Attributes = Vec<Value>;

pub struct Bean {
    /// The last part of `Hadoop:service=NameNode,name=NAME`.
    pub name: String,
    pub modeler_type: String,
    pub attributes: fn(&Facts) -> Attributes,
}

pub fn all(facts: &Facts) -> [Bean; 8] {
    let bean = |name: &str, modeler_type: &str, attributes: fn(&Facts) -> Attributes| Bean {
        name: name.into(),
        modeler_type: modeler_type.into(),
        attributes,
    };
    let rpc = format!("RpcActivityForPort{}", facts.addresses.rpc_port);
    [
        bean("NameNodeStatus", NAMENODE_CLASS, status),
        bean("FSNamesystem", "FSNamesystem", namesystem),
        bean("FSNamesystemState", NAMESYSTEM_CLASS, namesystem_state),
        bean("ReplicatedBlocksState", NAMESYSTEM_CLASS, |facts| vec![replicated_blocks(facts)]),
        bean("ECBlockGroupsState", NAMESYSTEM_CLASS, groups_state),
        bean("NameNodeInfo", NAMESYSTEM_CLASS, info),
        bean("SnapshotInfo", SNAPSHOTS_CLASS, snapshot_info),
        bean(&rpc, &rpc, rpc_activity),
    ]
}

fn status(facts: &Facts) -> Attributes {
    vec![json!({
        "State": facts.role.to_string(),
        "NNRole": "NameNode",
        "HostAndPort": facts.addresses.rpc(),
        "SecurityEnabled": facts.is_secure,
        "SlowPeersReport": slow::peers(&facts.slowest),
        "SlowDisksReport": slow::disks(&facts.slowest),
    })]
}

fn namesystem(facts: &Facts) -> Attributes {
    let (blocks, risks) = facts.blocks.unzip();
    let gib = |bytes: u64| (bytes as f64 / f64::from(1 << 30)).round();
    let own = json!({
        "tag.Context": "dfs",
        "tag.HAState": facts.role.to_string(),
        "tag.Hostname": facts.addresses.host,
        "CapacityTotalGB": gib(facts.space.capacity),
        "CapacityUsedGB": gib(facts.space.used),
        "CapacityRemainingGB": gib(facts.space.remaining),
        "CapacityUsedNonDFS": non_dfs_used(facts),
        "NumFilesUnderConstruction": facts.totals.as_ref().map(|totals| totals.open_files),
        "LastWrittenTransactionId": facts.state_id,
        "ExcessBlocks": facts.excess_replicas,
        "StaleDataNodes": stale(facts),
        "MissingBlocks": blocks.map(|blocks| blocks.missing),
        "MissingReplOneBlocks": risks.map(|risks| risks.missing_unreplicated),
        "CorruptBlocks": blocks.map(|blocks| blocks.corrupt),
        // Hadoop's Router reads these. There is no satisfier of policies, and no provided storage.
        "PendingSPSPaths": 0,
        "ProvidedCapacityTotal": 0,
    });
    let snapshots = facts.snapshot_counts.map(snapshots::counts).unwrap_or_default();
    vec![own, shared(facts), replicated_blocks(facts), groups(facts), most_urgent(facts), snapshots]
}

fn namesystem_state(facts: &Facts) -> Attributes {
    let state = safe_mode(facts).map(|why| if why.is_empty() { "Operational" } else { "safeMode" });
    let own = json!({
        "FSState": state,
        "NumStaleDataNodes": stale(facts),
        "SnapshotStats": facts.snapshot_counts.map(|counts| snapshots::counts(counts).to_string()),
        "TopUserOpCounts": facts.load.as_deref().map(top_users::counts),
    });
    vec![own, shared(facts)]
}

/// The attributes that both FSNamesystem and FSNamesystemState have.
fn shared(facts: &Facts) -> Value {
    let (blocks, _) = facts.blocks.unzip();
    let count = |is_live: bool, state: Option<AdminState>| {
        let with_liveness = facts.datanodes.iter().filter(|node| node.is_live == is_live);
        with_liveness.filter(|node| state.is_none_or(|state| state == node.admin_state)).count()
    };
    let live = |state| count(true, Some(state));
    let dead = |state| count(false, Some(state));
    let any = |state| live(state) + dead(state);
    json!({
        "NumEncryptionZones": facts.zones,
        "CapacityTotal": facts.space.capacity,
        "CapacityUsed": facts.space.used,
        "CapacityRemaining": facts.space.remaining,
        "FilesTotal": facts.totals.as_ref().map(|totals| totals.files + totals.directories),
        "BlocksTotal": facts.total_blocks,
        "TotalLoad": sum_of_live(facts, |node| node.transfers.into()),
        "VolumeFailuresTotal": sum_of_live(facts, |node| node.failed_volumes.into()),
        "NumLiveDataNodes": count(true, None),
        "NumDeadDataNodes": count(false, None),
        "NumDecomLiveDataNodes": live(AdminState::Decommissioned),
        "NumDecomDeadDataNodes": dead(AdminState::Decommissioned),
        "NumDecommissioningDataNodes": any(AdminState::Decommissioning),
        "NumInMaintenanceLiveDataNodes": live(AdminState::InMaintenance),
        "NumInMaintenanceDeadDataNodes": dead(AdminState::InMaintenance),
        "NumEnteringMaintenanceDataNodes": any(AdminState::EnteringMaintenance),
        "UnderReplicatedBlocks": blocks.map(|blocks| blocks.under_replicated),
        "LowRedundancyBlocks": blocks.map(|blocks| blocks.under_replicated),
        "PendingReplicationBlocks": blocks.map(|blocks| blocks.pending_copies),
        "PendingReconstructionBlocks": blocks.map(|blocks| blocks.pending_copies),
        "ScheduledReplicationBlocks": blocks.map(|blocks| blocks.pending_copies),
        "PendingDeletionBlocks": blocks.map(|blocks| blocks.pending_deletions),
    })
}

fn replicated_blocks(facts: &Facts) -> Value {
    let (blocks, risks) = facts.blocks.unzip();
    let groups = risks.unwrap_or_default().groups;
    let blocks = blocks.map(|all| BlocksStatus {
        under_replicated: all.under_replicated.saturating_sub(groups.under_replicated),
        corrupt: all.corrupt.saturating_sub(groups.corrupt),
        missing: all.missing.saturating_sub(groups.missing),
        pending_deletions: all.pending_deletions.saturating_sub(groups.pending_deletions),
        ..all
    });
    json!({
        "TotalReplicatedBlocks": facts.total_blocks.saturating_sub(facts.total_groups),
        "LowRedundancyReplicatedBlocks": blocks.map(|blocks| blocks.under_replicated),
        "CorruptReplicatedBlocks": blocks.map(|blocks| blocks.corrupt),
        "MissingReplicatedBlocks": blocks.map(|blocks| blocks.missing),
        "MissingReplicationOneBlocks": risks.map(|risks| risks.missing_unreplicated),
        "PendingDeletionReplicatedBlocks": blocks.map(|blocks| blocks.pending_deletions),
    })
}

fn groups(facts: &Facts) -> Value {
    let groups = facts.blocks.map(|(_, risks)| risks.groups);
    json!({
        "TotalECBlockGroups": facts.total_groups,
        "LowRedundancyECBlockGroups": groups.map(|groups| groups.under_replicated),
        "CorruptECBlockGroups": groups.map(|groups| groups.corrupt),
        "MissingECBlockGroups": groups.map(|groups| groups.missing),
        "PendingDeletionECBlocks": groups.map(|groups| groups.pending_deletions),
    })
}

fn groups_state(facts: &Facts) -> Attributes {
    let enabled = facts.enabled_ec_policies.as_ref().map(|names| names.join(", "));
    vec![groups(facts), json!({"EnabledEcPolicies": enabled})]
}

fn most_urgent(facts: &Facts) -> Value {
    let (_, risks) = facts.blocks.unzip();
    let replicated = risks.map(|all| all.last_replica.saturating_sub(all.groups.last_replica));
    json!({
        "HighestPriorityLowRedundancyReplicatedBlocks": replicated,
        "HighestPriorityLowRedundancyECBlocks": risks.map(|risks| risks.groups.last_replica),
    })
}

fn info(facts: &Facts) -> Attributes {
    let (blocks, risks) = facts.blocks.unzip();
    let Space { capacity, used, remaining } = facts.space;
    let pool_used = sum_in_service(facts, |node| node.total(|storage| storage.block_pool_used));
    let version = env!("CARGO_PKG_VERSION");
    let own = json!({
        "SoftwareVersion": version,
        "Version": format!("{version}, r{}", facts.commit),
        "ClusterId": facts.pool.as_ref().map(|pool| &pool.cluster_id),
        "BlockPoolId": facts.pool.as_ref().map(|pool| &pool.pool_id),
        "NNStartedTimeInMillis": facts.started_ms,
        "Safemode": safe_mode(facts),
        "Total": capacity,
        "Used": used,
        "Free": remaining,
        "NonDfsUsedSpace": non_dfs_used(facts),
        "BlockPoolUsedSpace": pool_used,
        "PercentUsed": percent(used, capacity),
        "PercentRemaining": percent(remaining, capacity),
        "PercentBlockPoolUsed": percent(pool_used, capacity),
        "NumberOfSnapshottableDirs": facts.snapshot_counts.map(|counts| counts.directories),
        "TotalBlocks": facts.total_blocks,
        "NumberOfMissingBlocks": blocks.map(|blocks| blocks.missing),
        "NumberOfMissingBlocksWithReplicationFactorOne": risks.map(|r| r.missing_unreplicated),
        // Despite the name, a NameNode counts a file once for each of its lost blocks.
        "CorruptFilesCount": blocks.map(|blocks| blocks.missing),
    });
    vec![own, most_urgent(facts), datanodes::lists(&facts.datanodes)]
}

fn snapshot_info(facts: &Facts) -> Attributes {
    facts.snapshot_lists.iter().map(|lists| lists.0.clone()).collect()
}

fn rpc_activity(Facts { addresses, rpc, waiting_calls, .. }: &Facts) -> Attributes {
    vec![json!({
        "tag.Context": "rpc",
        "tag.port": addresses.rpc_port.to_string(),
        "tag.Hostname": addresses.host,
        "ReceivedBytes": rpc.received.get(),
        "SentBytes": rpc.sent.get(),
        "RpcProcessingTimeNumOps": rpc.calls().buckets().iter().sum::<u64>(),
        "CallQueueLength": waiting_calls,
        "NumOpenConnections": rpc.port.open.get(),
        "NumDroppedConnections": rpc.port.rejected.get(),
    })]
}

fn sum_of_live(facts: &Facts, value: impl Fn(&DatanodeInfo) -> u64) -> u64 {
    facts.datanodes.iter().filter(|node| node.is_live).map(value).fold(0, u64::saturating_add)
}

fn sum_in_service(facts: &Facts, value: impl Fn(&DatanodeInfo) -> u64) -> u64 {
    sum_of_live(
        facts,
        |node| if node.admin_state == AdminState::InService { value(node) } else { 0 },
    )
}

fn non_dfs_used(facts: &Facts) -> u64 {
    sum_in_service(facts, |node| node.total(|storage| storage.non_dfs_used))
}

fn stale(facts: &Facts) -> u64 {
    sum_of_live(facts, |node| (u128::from(node.silent_ms) >= STALE_AFTER.as_millis()).into())
}

/// Why safe mode is on; empty if it is off.
fn safe_mode(facts: &Facts) -> Option<String> {
    let causes = Vec::from_iter(facts.restrictions?.safe_modes().iter().map(|own| own.message()));
    Some(match causes.is_empty() {
        true => String::new(),
        false => format!("Safe mode is ON. {}", causes.join(" ")),
    })
}
