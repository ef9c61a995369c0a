//! Which internal blocks are deleted.

use metafs_datanodes::{Replica, ReplicaState};
use metafs_types::striping::GroupId;

use super::model::{FULL, with_group};
use crate::cluster::Cluster;

/// HDFS-16420.
#[test]
fn only_the_same_index_makes_a_surplus_and_the_balancer_chooses_it() {
    let (mut cluster, id) = with_group(7);
    [5, 6].into_iter().for_each(|at| cluster.double(id, 2, at));
    cluster.report(5, cluster.leader);
    for (at, moved) in [(1, id + 1), (2, id + 2), (5, id + 2)] {
        cluster.known().mark_moved(&cluster.datanodes[at].uuid, moved, cluster.now);
    }
    cluster.run(10);
    assert_eq!(cluster.places(id), [[0], [1], [6], [3], [4]]);
}

#[test]
fn doubles_go_one_index_at_a_time() {
    let (mut cluster, id) = with_group(8);
    (0..3).for_each(|index| cluster.double(id, index, 5 + usize::from(index)));
    for _ in 0..15 {
        cluster.run(1);
        // Any report has the group checked again.
        let unchanged = cluster.datanodes[4].disk[&(id + 4)];
        cluster.datanodes[4].store(unchanged);
        assert!(cluster.status().pending_deletions <= 1);
    }
    assert_eq!(cluster.places(id).map(|own| own.len()), [1; 5]);
}

#[test]
fn a_group_without_a_spare_keeps_its_doubles_until_it_is_repaired() {
    for datanodes in [7, 5] {
        let mut cluster = Cluster::new(datanodes);
        let id = cluster.begin_group(&[0, 1, 2]);
        let room = cluster.datanodes[0].remaining;
        cluster.datanodes.iter_mut().for_each(|own| own.remaining = 0);
        cluster.finish_group(id, FULL, &[(0, 0), (0, 3), (0, 4), (1, 1), (2, 2)]);
        cluster.run(10);
        // A former leader may have ordered the deletion of any of them.
        assert_eq!((cluster.status().pending_deletions, cluster.commands), (0, 0));
        cluster.datanodes.iter_mut().for_each(|own| own.remaining = room);
        cluster.run(40);
        assert_eq!(cluster.places(id).map(|own| own.len()), [1; 5]);
        assert!(cluster.datanodes.iter().all(|own| own.disk.len() <= 1));
    }
}

#[test]
fn a_double_stays_if_the_spares_have_just_died() {
    let (mut cluster, id) = with_group(6);
    [3, 4].into_iter().for_each(|at| cluster.datanodes[at].kill());
    cluster.double(id, 0, 5);
    cluster.run(20);
    assert_eq!(cluster.holders(id), [0, 5]);
}

#[test]
fn a_damaged_block_stays_until_it_is_replaced() {
    let (mut cluster, id) = with_group(6);
    cluster.damage_internal(id + 1, 1);
    cluster.run(2);
    assert_eq!((cluster.status().corrupt, cluster.status().pending_deletions), (1, 0));
    cluster.run(8);
    assert_eq!((cluster.holders(id + 1), cluster.status().corrupt), (vec![5], 0));
}

/// HDFS-17003.
#[test]
fn damaged_and_outdated_blocks_make_room_in_a_cluster_without_a_free_datanode() {
    let (mut cluster, id) = with_group(5);
    cluster.deleted = Some(Vec::new());
    [1, 3].into_iter().for_each(|at| cluster.damage_internal(id + at as u64, at));
    cluster.run(20);
    let outdated = Replica { generation_stamp: 1, ..cluster.datanodes[2].disk[&(id + 2)] };
    cluster.datanodes[2].store(outdated);
    cluster.run(10);
    assert_eq!(cluster.places(id), [[0], [1], [2], [3], [4]]);
    assert_eq!(Vec::from_iter(cluster.deleted.unwrap().iter().map(|it| it.block - id)), [1, 3, 2]);
}

#[test]
fn a_bad_block_stays_if_the_others_have_just_died_or_are_silent() {
    for silence in [0, 35] {
        let (mut cluster, id) = with_group(5);
        [3, 4].into_iter().for_each(|at| cluster.datanodes[at].kill());
        cluster.run(silence);
        let outdated = Replica { generation_stamp: 1, ..cluster.datanodes[0].disk[&id] };
        cluster.datanodes[0].store(outdated);
        cluster.run(40);
        assert_eq!(cluster.commands, 0);
    }
}

#[test]
fn a_removed_group_goes_when_the_backup_has_its_removal() {
    let (mut cluster, id) = with_group(5);
    cluster.back_up();
    cluster.elect(1);
    cluster.run(10);
    assert_eq!(cluster.status().waiting_for_backup, 0);
    cluster.delete(id);
    cluster.run(10);
    assert_eq!((cluster.status().waiting_for_backup, cluster.commands), (1, 0));
    cluster.back_up();
    cluster.run(5);
    assert!(cluster.datanodes.iter().all(|own| own.disk.is_empty()));
}

#[test]
fn groups_of_a_newer_namespace_or_of_hdfs_are_kept() {
    let (mut cluster, _) = with_group(5);
    let (block, state) = (GroupId::numbered(1).internal(2).get(), ReplicaState::Finalized);
    cluster.datanodes[0].store(Replica { block, generation_stamp: 1001, length: 1, state });
    cluster.back_up();
    cluster.write_group(FULL, &[0, 1, 2, 3, 4]);
    cluster.roll_back();
    cluster.run(30);
    assert_eq!(cluster.known().block_risks().unwrap().groups.from_future, 1);
    cluster.force_exit();
    cluster.run(30);
    let status = cluster.status();
    assert_eq!((status.from_future, status.orphaned, cluster.commands), (0, 1, 0));
}

#[test]
fn a_stray_group_of_hdfs_is_ignored_except_by_a_takeover() {
    let (mut cluster, _) = with_group(5);
    let (block, state) = (GroupId::numbered(1).internal(2).get(), ReplicaState::Finalized);
    let ahead = 1 << 55;
    for generation_stamp in [1, 1001, ahead] {
        cluster.datanodes[0].store(Replica { block, generation_stamp, length: 1, state });
        cluster.run(5);
        assert_eq!((cluster.known().is_namespace_behind(), cluster.commands), (false, 0));
    }
    assert!(cluster.known().highest(cluster.now).stamp < ahead);
    let facts = cluster.known().takeover_facts(&cluster.view(), cluster.now).unwrap();
    assert_eq!(facts.reported.stamp, ahead);
}

#[test]
fn a_committed_group_with_newer_blocks_is_not_cut() {
    let (mut cluster, id) = with_group(5);
    let later = cluster.write(1, &[0], false);
    let generation_stamp = cluster.stored(later).unwrap().block.block.generation_stamp;
    for (datanode, id) in cluster.datanodes.iter_mut().zip(id..) {
        let state = ReplicaState::BeingWritten;
        datanode.store(Replica { generation_stamp, state, ..datanode.disk[&id] });
    }
    cluster.run(20);
    let status = cluster.status();
    assert_eq!((status.missing, status.under_replicated, cluster.commands), (0, 1, 0));
}

#[test]
fn a_block_that_is_never_finished_makes_room_after_the_wait_for_its_report() {
    let mut cluster = Cluster::new(5);
    let id = cluster.write_group(FULL, &[0, 1, 2, 3, 4]);
    let state = ReplicaState::BeingWritten;
    let unfinished = Replica { state, length: 0, ..cluster.datanodes[0].disk[&id] };
    cluster.datanodes[0].store(unfinished);
    cluster.promised.insert(id, (0, 0));
    cluster.run(15);
    assert_eq!(cluster.commands, 0);
    cluster.run(20);
    assert_eq!(cluster.places(id), [[0], [1], [2], [3], [4]]);
}
