//! The blocks that snapshots keep.

use std::time::Duration;

use metafs_datanodes::{Replica, ReplicaState};
use metafs_namespace::block_backup::{BlockBackupOp, Mark};
use metafs_namespace::blocks::Block;
use metafs_namespace::command::BlockOp;
use metafs_namespace::snapshots::SnapshotOp;
use metafs_namespace::{Mutation, Op};

use crate::cluster::{Cluster, DEAD_AFTER};

impl Cluster {
    pub fn take_snapshot(&mut self) {
        self.take_named_snapshot("s".into());
    }

    pub fn take_named_snapshot(&mut self, name: String) {
        let path = String::from("/");
        self.mutate(Mutation::Snapshot(SnapshotOp::Allow { path: path.clone() })).unwrap();
        self.mutate(Mutation::Snapshot(SnapshotOp::Create { path, name, schedule: None })).unwrap();
    }

    fn delete_snapshot(&mut self) {
        let delete = SnapshotOp::Delete { path: "/".into(), name: "s".into() };
        self.mutate(Mutation::Snapshot(delete)).unwrap();
        self.apply(Op::MergeSnapshots { max_rows: 100 }).unwrap();
    }

    /// Truncates a block that a snapshot and all DataNodes have, and returns the id of its copy.
    /// The first DataNode gets the command, but does not carry it out yet.
    fn order_copy(&mut self) -> u64 {
        let all = Vec::from_iter(0..self.datanodes.len());
        let replication = u16::try_from(all.len()).unwrap();
        let source = self.write(replication, &all, false);
        self.run(5);
        self.take_snapshot();
        self.truncate(source);
        // One step proposes the attempt, and the next one orders it.
        self.run(2);
        self.heartbeat(0, self.leader, true);
        let copy = self.stored(source).unwrap().block.copied_to().unwrap();
        self.promised.insert(copy, (replication, 0));
        copy
    }

    fn serving(&self, id: u64) -> usize {
        let block = self.stored(id).unwrap().block.block;
        self.datanodes.iter().filter(|datanode| datanode.serves(block)).count()
    }
}

#[test]
fn blocks_of_a_snapshot_are_recovered_and_copied_until_it_is_deleted() {
    let mut cluster = Cluster::new(4);
    let [closed, open, truncated] = [(); 3].map(|()| cluster.write(2, &[0, 1], false));
    cluster.run(5);
    cluster.take_snapshot();
    cluster.append(open, true);
    cluster.truncate(truncated);
    let copy = cluster.stored(truncated).unwrap().block.copied_to().unwrap();
    cluster.promised.insert(copy, (2, 0));
    [closed, open].into_iter().for_each(|id| cluster.delete(id));
    cluster.elect(1);
    cluster.run(30);
    cluster.datanodes[0].kill();
    cluster.run(3 * DEAD_AFTER);
    let all = [closed, open, truncated, copy];
    assert_eq!(all.map(|id| cluster.stored(id).unwrap().block.block.length), [100, 200, 100, 99]);
    assert_eq!(all.map(|id| cluster.serving(id)), [2; 4]);
    cluster.delete_snapshot();
    cluster.datanodes[0].is_down = false;
    cluster.run(60);
    assert_eq!(all.map(|id| cluster.holders(id).len()), [0, 0, 0, 2]);
}

#[test]
fn the_source_of_a_copy_outlasts_its_snapshot() {
    let mut cluster = Cluster::new(2);
    let source = cluster.write(2, &[0, 1], false);
    cluster.take_snapshot();
    cluster.truncate(source);
    cluster.delete_snapshot();
    let copy = cluster.stored(source).unwrap().block.copied_to().unwrap();
    cluster.promised.insert(copy, (2, 0));
    cluster.run(60);
    assert_eq!((cluster.serving(copy), cluster.holders(source).len()), (2, 0));
}

#[test]
fn an_interrupted_truncation_continues_with_the_copy_that_it_has_made() {
    for has_failover in [false, true] {
        let mut cluster = Cluster::new(3);
        let copy = cluster.order_copy();
        cluster.work(0, false);
        assert_eq!(cluster.holders(copy).len(), 1);
        if has_failover {
            cluster.elect(1);
        }
        cluster.run(60);
        assert_eq!(cluster.serving(copy), 3);
    }
}

#[test]
fn a_new_leader_waits_for_the_copies_that_the_former_one_has_ordered() {
    let mut cluster = Cluster::new(3);
    let copy = cluster.order_copy();
    cluster.elect(1);
    for _ in 0..10 {
        cluster.now += Duration::from_secs(1);
        cluster.step(1);
        cluster.heartbeat(1, 1, true);
        cluster.work(1, true);
    }
    cluster.work(0, true);
    assert_eq!(cluster.serving(copy), 3);
}

#[test]
fn a_copy_locks_the_replicas_of_answering_datanodes_before_a_lost_one_can_stall_it() {
    for order @ [primary, _, lost] in [[0, 1, 2], [2, 1, 0], [1, 2, 0]] {
        let mut cluster = Cluster::new(3);
        let source = cluster.write(3, &[0, 1, 2], false);
        cluster.run(5);
        cluster.take_snapshot();
        cluster.datanodes[lost].is_down = true;
        cluster.truncate(source);
        cluster.run(2);
        cluster.heartbeat(primary, cluster.leader, true);
        let commands = cluster.datanodes[primary].queue.iter().flat_map(|own| &own.recover);
        let asked = commands.flat_map(|own| &own.participants).map(crate::datanode::number);
        assert_eq!(Vec::from_iter(asked), order);
    }
}

#[test]
fn the_total_has_a_copy_before_its_report_and_no_block_that_awaits_its_deletion() {
    let total = |own: &Cluster| own.known().total_blocks(&own.view().unfinished_copies().unwrap());
    let mut cluster = Cluster::new(3);
    let copy = cluster.order_copy();
    let source = cluster.stored(copy).unwrap().block.copy_of().unwrap().id;
    assert_eq!(total(&cluster), 2);
    cluster.run(60);
    cluster.datanodes[0].kill();
    cluster.promised.remove(&source);
    cluster.delete_snapshot();
    cluster.run(5);
    assert_eq!((total(&cluster), cluster.known().block_load().reported), (1, 2));
}

#[test]
fn a_receiver_that_wakes_after_the_next_attempt_overwrites_no_copy() {
    let mut cluster = Cluster::new(3);
    let copy = cluster.order_copy();
    let source = cluster.stored(copy).unwrap().block.copy_of().unwrap().id;
    let late = std::mem::take(&mut cluster.datanodes[0].queue);
    cluster.run(60);
    cluster.datanodes[0].queue = late;
    cluster.work(0, true);
    assert_eq!([source, copy].map(|id| cluster.serving(id)), [3, 3]);
    assert!(!cluster.view().is_cut_back(source).unwrap());
}

#[test]
fn a_damaged_copy_is_deleted_before_a_truncation_copies_again() {
    let mut cluster = Cluster::new(1);
    let copy = cluster.order_copy();
    cluster.work(0, false);
    cluster.datanodes[0].disk.get_mut(&copy).unwrap().state = ReplicaState::Damaged;
    cluster.run(60);
    assert_eq!((cluster.serving(copy), cluster.commands), (1, 4));
}

#[test]
fn a_lost_block_that_only_a_snapshot_has_is_missing() {
    let mut cluster = Cluster::new(2);
    let id = cluster.write(1, &[0], false);
    cluster.take_snapshot();
    cluster.delete(id);
    let replica = cluster.datanodes[0].disk[&id];
    cluster.datanodes[0].store(Replica { length: 1, ..replica });
    cluster.run(40);
    assert_eq!(cluster.status().missing, 1);
    cluster.delete_snapshot();
    cluster.run(40);
    assert_eq!(cluster.status().missing, 0);
}

#[test]
fn a_block_that_is_shorter_than_in_a_snapshot_is_missing() {
    let mut cluster = Cluster::new(2);
    let id = cluster.write(1, &[0], false);
    cluster.take_snapshot();
    let block = cluster.stored(id).unwrap().block.block;
    let marks = vec![(block, Mark::of(&Block { length: 60, ..block }, 0))];
    cluster.apply(Op::Blocks(BlockOp::Backup(BlockBackupOp::SetMarks(marks)))).unwrap();
    cluster.apply(Op::Blocks(BlockOp::GiveUp(block))).unwrap();
    let Block { generation_stamp, length, .. } = cluster.stored(id).unwrap().block.block;
    let replica = cluster.datanodes[0].disk[&id];
    cluster.datanodes[0].store(Replica { generation_stamp, length, ..replica });
    cluster.promised.remove(&id);
    cluster.run(40);
    assert_eq!((length, cluster.serving(id)), (60, 1));
    assert_eq!(cluster.status().missing, 1);
    cluster.delete_snapshot();
    cluster.run(40);
    assert_eq!(cluster.status().missing, 0);
}
