//! Storage policies on DataNodes with different storage types.

use metafs_datanodes::storage_types::Types;
use metafs_datanodes::{AdminState, ReplicaState, StorageKind, placement};
use metafs_namespace::Mutation;
use metafs_namespace::block_backup::BlockBackupOp;
use metafs_namespace::command::BlockOp;
use metafs_namespace::settings::Service;
use metafs_namespace::storage_policy::StoragePolicy::{self, *};
use metafs_namespace::storage_type::StorageType;

use crate::cluster::{Cluster, DEAD_AFTER};
use crate::scenarios::admin_state;

/// Starts a DataNode for each initial of a storage type.
pub fn cluster(initials: &str, policy: StoragePolicy) -> Cluster {
    let all = [StorageKind::Disk, StorageKind::Ssd, StorageKind::Archive, StorageKind::Nvdimm];
    let mut cluster = Cluster::new(initials.len());
    for (datanode, initial) in cluster.datanodes.iter_mut().zip(initials.chars()) {
        datanode.kind = all["DSAN".find(initial).unwrap()];
    }
    set_policy(&mut cluster, policy);
    cluster
}

fn set_policy(cluster: &mut Cluster, policy: StoragePolicy) {
    cluster.mutate(Mutation::SetStoragePolicy { path: "/".into(), policy: policy.id() }).unwrap();
    cluster.manage(BlockOp::Backup(BlockBackupOp::ApplyTiers));
    cluster.run(10);
}

fn sorted_initials(kinds: impl Iterator<Item = StorageKind>) -> String {
    let mut initials = Vec::from_iter(kinds.map(|kind| &kind.name()[..1]));
    initials.sort_unstable();
    initials.concat()
}

fn live_replicas(cluster: &Cluster, id: u64) -> String {
    let holders = cluster.holders(id).into_iter().map(|number| &cluster.datanodes[number]);
    sorted_initials(holders.filter(|own| !own.is_down).map(|own| own.kind))
}

fn new_block(policy: StoragePolicy) -> placement::Request {
    let types = Types { policy, ..Types::default() };
    placement::Request { replicas: 3, block_size: 100, types, ..Default::default() }
}

fn place(cluster: &Cluster, request: &placement::Request) -> String {
    sorted_initials(cluster.known().choose(request, cluster.now).iter().map(|to| to.kind))
}

#[test]
fn new_blocks_get_the_types_of_their_policy_or_its_fallbacks() {
    for (present, expected) in [
        ("DDDSSSAAANNN", ["DDD", "AAD", "AAA", "DDS", "SSS", "NNN"]),
        ("DDSA", ["DD", "ADD", "A", "DDS", "DDS", "DD"]),
        ("DDD", ["DDD"; 6]),
        ("SSSAAA", ["", "AAA", "AAA", "SSS", "SSS", ""]),
    ] {
        let cluster = cluster(present, Hot);
        for _ in 0..20 {
            assert_eq!(StoragePolicy::ALL.map(|own| place(&cluster, &new_block(own))), expected);
        }
    }
}

#[test]
fn a_full_archive_refuses_cold_blocks_unless_tiering_is_on() {
    let (mut cluster, mut request) = (cluster("DA", Cold), new_block(Cold));
    cluster.datanodes[1].remaining = 0;
    cluster.run(1);
    assert_eq!(place(&cluster, &request), "");
    let reason = cluster.known().explain_lacking_type(&request, cluster.now).unwrap();
    assert!(reason.contains("COLD needs the storage type ARCHIVE"), "{reason}");
    request.types.cold_on_disk = true;
    assert_eq!(place(&cluster, &request), "D");
}

#[test]
fn a_lost_replica_is_replaced_on_its_type_or_on_a_fallback_until_it_returns() {
    for (policy, present, repaired, at_last) in [
        (OneSsd, "SDDDSA", "DS", "DS"),
        (Warm, "ADDDSA", "AD", "AD"),
        (AllSsd, "SSDA", "DS", "SS"),
        (Hot, "DDSA", "AD", "DD"),
        (Cold, "AADS", "A", "AA"),
    ] {
        let mut cluster = cluster(present, policy);
        let ids = [(); 8].map(|()| cluster.write(2, &[0, 1], false));
        cluster.run(5);
        cluster.datanodes[0].kill();
        cluster.run(DEAD_AFTER + 10);
        assert_eq!(ids.map(|id| live_replicas(&cluster, id)), [repaired; 8], "{policy:?}");
        cluster.datanodes[0].is_down = false;
        cluster.run(10);
        assert_eq!(ids.map(|id| live_replicas(&cluster, id)), [at_last; 8], "{policy:?}");
    }
}

#[test]
fn copies_wait_for_a_busy_datanode_instead_of_using_a_fallback() {
    let mut cluster = cluster("SSDA", Hot);
    let ids = Vec::from_iter((0..400).map(|number| cluster.write(2, &[number % 2], false)));
    cluster.run(15);
    assert!(ids.iter().all(|id| live_replicas(&cluster, *id) == "DS"));
}

#[test]
fn a_new_policy_neither_moves_nor_deletes_replicas() {
    let mut cluster = cluster("DDAA", Hot);
    cluster.write(2, &[0, 1], false);
    set_policy(&mut cluster, Cold);
    assert_eq!((cluster.commands, cluster.status().under_replicated), (0, 0));
}

#[test]
fn a_decommission_names_the_type_that_it_waits_for() {
    let mut cluster = cluster("AD", Cold);
    let id = cluster.write(1, &[0], false);
    let state = |cluster: &Cluster| {
        (admin_state(cluster, 0), cluster.known().types_awaited_by(&cluster.datanodes[0].uuid))
    };
    cluster.configure(0, |host| host.service = Service::Decommission);
    cluster.run(10);
    for _ in 0..70 {
        cluster.run(1);
        assert_eq!(state(&cluster), (AdminState::Decommissioning, vec![StorageType::Archive]));
    }
    set_policy(&mut cluster, Hot);
    assert_eq!(state(&cluster), (AdminState::Decommissioned, vec![]));
    assert_eq!(live_replicas(&cluster, id), "AD");
}

#[test]
fn a_new_block_uses_a_fallback_to_reach_a_second_rack() {
    let mut cluster = cluster("SSSDD", AllSsd);
    cluster.configure(4, |host| host.rack = Some("/other".into()));
    cluster.run(1);
    for _ in 0..20 {
        let chosen = cluster.known().choose(&new_block(AllSsd), cluster.now);
        assert_eq!(sorted_initials(chosen.iter().map(|to| to.kind)), "DSS");
        assert_eq!(chosen[2].datanode.rack, "/other");
    }
}

#[test]
fn a_corrupt_replica_makes_room_only_on_a_type_that_the_policy_can_use() {
    let mut cluster = cluster("DDA", Cold);
    cluster.datanodes[2].remaining = 0;
    let id = cluster.write(2, &[0, 1], false);
    cluster.run(5);
    cluster.datanodes[1].disk.get_mut(&id).unwrap().state = ReplicaState::Damaged;
    cluster.run(40);
    assert_eq!((cluster.commands, cluster.status().corrupt), (0, 1));
    set_policy(&mut cluster, Hot);
    assert_eq!((live_replicas(&cluster, id), cluster.status().corrupt), ("DD".into(), 0));
}

#[test]
fn only_the_blocks_on_a_full_type_do_not_wait_for_a_stalled_backup() {
    for (full, left) in [(0, [0, 1, 1]), (1, [1, 0, 1]), (2, [1, 1, 1])] {
        let mut cluster = cluster("DAS", Hot);
        let ids = [0, 1, 2].map(|datanode| cluster.write(1, &[datanode], false));
        cluster.back_up();
        for id in ids {
            cluster.delete(id);
            cluster.run(2);
        }
        cluster.datanodes[full].remaining = 0;
        cluster.run(40);
        assert_eq!(ids.map(|id| cluster.holders(id).len()), left);
    }
}
