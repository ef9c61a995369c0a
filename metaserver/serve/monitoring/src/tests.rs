//! States that are slow to reach. `e2e/clients/monitoring` compares the others with a NameNode.

use metafs_datanodes::{AdminState, BlocksStatus, DatanodeInfo, Registration, StorageReport};
use metafs_frontend::{Role, Space};
use metafs_namespace::snapshots::SnapshotCounts;
use metafs_namespace::{Restriction, Settings};
use serde_json::{Value, json};

use crate::facts::{Addresses, Facts};
use crate::{conf, jmx};

fn facts() -> Facts {
    let web = [("a".to_owned(), "host:9870".to_owned())].into();
    Facts {
        addresses: Addresses { name: "a".into(), host: "host".into(), rpc_port: 8020, web },
        commit: "abc1234",
        role: Role::Active,
        is_secure: false,
        started_ms: 1,
        state_id: 2,
        restrictions: Some(Default::default()),
        totals: None,
        snapshot_counts: None,
        zones: None,
        snapshot_lists: None,
        pool: None,
        space: Space { capacity: 0, used: 0, remaining: 0 },
        datanodes: Vec::new(),
        slowest: Default::default(),
        total_blocks: 0,
        total_groups: 0,
        enabled_ec_policies: None,
        excess_replicas: 0,
        blocks: None,
        rpc: Default::default(),
        waiting_calls: 0,
        load: None,
    }
}

fn datanode(name: &str, silent_seconds: u64, admin_state: AdminState) -> DatanodeInfo {
    DatanodeInfo {
        registration: Registration {
            uuid: name.into(),
            ip: std::net::Ipv6Addr::LOCALHOST.into(),
            host_name: name.into(),
            data_port: 1,
            http_port: 2,
            https_port: 0,
            rpc_port: 3,
            version: "3.4.2".into(),
        },
        storages: [StorageReport { non_dfs_used: u64::MAX, ..Default::default() }].into(),
        transfers: 2,
        failed_volumes: 1,
        silent_ms: silent_seconds * 1000,
        is_live: silent_seconds < 600,
        replicas: 0,
        registered_ms: 0,
        is_reported: true,
        reported_ms: None,
        rack: "/r".into(),
        admin_state,
    }
}

fn bean(facts: &Facts, name: &str) -> Value {
    let (_, text) = jmx::answer(facts, Some(&format!("*:name={name},*")), None);
    serde_json::from_str::<Value>(&text).unwrap()["beans"][0].clone()
}

#[test]
fn a_leader_shows_counts_of_blocks_only_after_it_has_checked_them() {
    let mut facts = facts();
    assert_eq!(bean(&facts, "FSNamesystem").get("MissingBlocks"), None);
    let blocks = BlocksStatus { missing: 1, corrupt: 2, under_replicated: 3, ..Default::default() };
    facts.blocks = Some((blocks, Default::default()));
    let shown = bean(&facts, "FSNamesystem");
    for (name, count) in [("MissingBlocks", 1), ("CorruptBlocks", 2), ("UnderReplicatedBlocks", 3)]
    {
        assert_eq!(shown[name], count, "{name}");
    }
}

#[test]
fn a_drain_shows_as_safe_mode_and_a_restored_namespace_does_not() {
    for (restriction, state, text) in [
        (Restriction::Draining, "safeMode", "Safe mode is ON. A backup drain rejects all changes."),
        (Restriction::Restored, "Operational", ""),
    ] {
        let facts = Facts { restrictions: Some([restriction].into_iter().collect()), ..facts() };
        assert_eq!(bean(&facts, "FSNamesystemState")["FSState"], state);
        assert_eq!(bean(&facts, "NameNodeInfo")["Safemode"], text);
    }
}

#[test]
fn each_number_that_hadoops_router_reads_is_in_its_bean() {
    let known = Facts { totals: Some(Default::default()), ..facts() };
    let known = Facts { blocks: Some(Default::default()), ..known };
    let namesystem = "CapacityRemaining CapacityTotal FilesTotal BlocksTotal MissingBlocks \
        PendingReplicationBlocks UnderReplicatedBlocks PendingDeletionBlocks \
        ProvidedCapacityTotal PendingSPSPaths";
    let state = "NumLiveDataNodes NumDeadDataNodes NumStaleDataNodes NumDecommissioningDataNodes \
        NumDecomLiveDataNodes NumDecomDeadDataNodes NumInMaintenanceLiveDataNodes \
        NumInMaintenanceDeadDataNodes NumEnteringMaintenanceDataNodes ScheduledReplicationBlocks";
    let info = "CorruptFilesCount NumberOfMissingBlocksWithReplicationFactorOne \
        HighestPriorityLowRedundancyReplicatedBlocks HighestPriorityLowRedundancyECBlocks";
    for (name, attributes) in
        [("FSNamesystem", namesystem), ("FSNamesystemState", state), ("NameNodeInfo", info)]
    {
        let shown = bean(&known, name);
        attributes.split(' ').for_each(|each| assert_eq!(shown[each], 0, "{name}: {each}"));
    }
}

#[test]
fn datanodes_are_counted_and_listed_by_their_state() {
    let datanodes = vec![
        datanode("\"live\"", 0, AdminState::InService),
        datanode("stale", 30, AdminState::Decommissioning),
        datanode("dead", 700, AdminState::Decommissioned),
    ];
    let facts = Facts { datanodes, ..facts() };
    let state = bean(&facts, "FSNamesystemState");
    for (kind, count) in [
        ("Live", 2),
        ("Dead", 1),
        ("Stale", 1),
        ("Decommissioning", 1),
        ("DecomLive", 0),
        ("DecomDead", 1),
    ] {
        assert_eq!(state[format!("Num{kind}DataNodes")], count, "{kind}");
    }
    assert_eq!([&state["TotalLoad"], &state["VolumeFailuresTotal"]], [&json!(4), &json!(2)]);
    let info = bean(&facts, "NameNodeInfo");
    let list = |name: &str| serde_json::from_str::<Value>(info[name].as_str().unwrap()).unwrap();
    assert_eq!(list("LiveNodes")["\"live\":1"]["infoAddr"], "[::1]:2");
    assert_eq!(list("DeadNodes")["dead:1"]["decommissioned"], true);
    assert_eq!(list("DecomNodes")["stale:1"]["location"], "/r");
    assert_eq!(list("EnteringMaintenanceNodes"), json!({}));
}

#[test]
fn only_datanodes_in_service_count_for_space() {
    for (state, used) in [(AdminState::InService, u64::MAX), (AdminState::Decommissioning, 0)] {
        let facts = Facts { datanodes: vec![datanode("a", 0, state)], ..facts() };
        assert_eq!(bean(&facts, "NameNodeInfo")["NonDfsUsedSpace"], used);
    }
}

#[test]
fn a_pattern_with_many_wildcards_is_answered() {
    assert_eq!(bean(&facts(), &("*".repeat(10_000) + "x")), Value::Null);
    assert_eq!(bean(&facts(), &("*?".repeat(12) + "us"))["State"], "active");
}

#[test]
fn settings_stay_text_in_xml() {
    let settings = Settings { supergroup: "<a>&\u{1}".into(), ..Settings::default() };
    let xml = conf::xml(&conf::properties(&settings, &facts().addresses), None).unwrap();
    assert!(xml.contains("<value>&lt;a&gt;&amp;\u{fffd}</value>"), "{xml}");
}

#[test]
fn two_beans_count_zones() {
    let facts = Facts { zones: Some(2), ..facts() };
    for name in ["FSNamesystem", "FSNamesystemState"] {
        assert_eq!(bean(&facts, name)["NumEncryptionZones"], 2);
    }
}

#[test]
fn three_beans_count_snapshots() {
    let counts = SnapshotCounts { directories: 1, snapshots: 2, ..Default::default() };
    let facts = Facts { snapshot_counts: Some(counts), ..facts() };
    let shown = bean(&facts, "FSNamesystem");
    assert_eq!([&shown["SnapshottableDirectories"], &shown["Snapshots"]], [1, 2]);
    let text = bean(&facts, "FSNamesystemState")["SnapshotStats"].take();
    let stats: Value = serde_json::from_str(text.as_str().unwrap()).unwrap();
    assert_eq!(stats, json!({"SnapshottableDirectories": 1, "Snapshots": 2}));
    assert_eq!(bean(&facts, "NameNodeInfo")["NumberOfSnapshottableDirs"], 1);
    assert_eq!(bean(&facts, "SnapshotInfo").get("Snapshots"), None);
}

#[test]
fn groups_count_in_the_totals_and_not_as_replicated_blocks() {
    let mut risks = metafs_datanodes::BlockRisks::default();
    risks.groups.missing = 1;
    let blocks = Some((BlocksStatus { missing: 3, ..Default::default() }, risks));
    let facts = Facts { blocks, total_blocks: 9, total_groups: 4, ..facts() };
    for (name, attribute, count) in [
        ("FSNamesystem", "MissingBlocks", 3),
        ("ReplicatedBlocksState", "MissingReplicatedBlocks", 2),
        ("ReplicatedBlocksState", "TotalReplicatedBlocks", 5),
        ("ECBlockGroupsState", "MissingECBlockGroups", 1),
        ("ECBlockGroupsState", "TotalECBlockGroups", 4),
    ] {
        assert_eq!(bean(&facts, name)[attribute], count, "{attribute}");
    }
}
