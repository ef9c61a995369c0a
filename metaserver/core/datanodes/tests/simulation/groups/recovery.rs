//! Open groups whose writers are gone.

use metafs_datanodes::AdminState::{Decommissioning, EnteringMaintenance};
use metafs_datanodes::losses::Premises;
use metafs_datanodes::{Location, RecoveryCommand, ReplicaState};
use metafs_namespace::blocks::Block;
use metafs_namespace::command::BlockOp;
use metafs_namespace::settings::Service;
use metafs_namespace::{Mutation, Op};

use super::model::{FULL, STRIPING, internal};
use crate::clients::path;
use crate::cluster::{Cluster, DEAD_AFTER};
use crate::datanode::{number, replica};
use crate::scenarios::admin_state;

const CELL: u64 = STRIPING.cell as u64;
const DATA: usize = STRIPING.data as usize;

impl Cluster {
    /// Like a DataNode without HDFS-17358, it fails if fewer than k blocks have data.
    pub fn recover_group(&mut self, command: RecoveryCommand, succeeds: bool) {
        let RecoveryCommand { block, stamp, participants, .. } = command;
        assert!(participants.len() >= DATA, "too few participants");
        let find = |own: &Location| {
            let (index, datanode) = (own.index.unwrap(), &self.datanodes[number(own)]);
            let found = datanode.disk.get(&internal(block, index).id)?;
            let is_current = (block.generation_stamp..stamp).contains(&found.generation_stamp);
            let is_usable = is_current && found.length > 0 && !datanode.is_down;
            is_usable.then_some((found.length / CELL, index, number(own)))
        };
        let mut found = Vec::from_iter(participants.iter().filter_map(find));
        found.sort_unstable();
        let Some(&(stripes, ..)) = found.iter().nth_back(DATA - 1) else { return };
        let group = Block { generation_stamp: stamp, length: stripes * STRIPING.stripe(), ..block };
        for (_, index, at) in found.into_iter().filter(|own| stripes > 0 && own.0 >= stripes) {
            self.datanodes[at].store(replica(internal(group, index), ReplicaState::Finalized));
            if !succeeds {
                return;
            }
        }
        let _ = self.apply(Op::Blocks(BlockOp::CommitRecovery(group)));
    }

    fn revoke_lease(&mut self, id: u64) {
        self.mutate(Mutation::RecoverLease { path: path(id), holder: "other".into() }).unwrap();
    }

    /// The stripes of the group; `None`: its file is open.
    fn closed_with(&self, id: u64) -> Option<u64> {
        let length = self.stored(id).map_or(0, |own| own.block.block.length);
        self.view().open_files(0).unwrap().is_empty().then_some(length / STRIPING.stripe())
    }
}

/// DataNode i has so many cells of index i. With `-` it has no block.
fn open_group(cells: &str) -> (Cluster, u64) {
    let mut cluster = Cluster::new(6);
    let id = cluster.begin_group(&[0, 1, 2, 3, 4]);
    let group = cluster.stored(id).unwrap().block.block;
    for (index, cells) in (0_u8..).zip(cells.chars()) {
        if let Some(cells) = cells.to_digit(10) {
            let part = Block { length: u64::from(cells) * CELL, ..internal(group, index) };
            cluster.datanodes[usize::from(index)].store(replica(part, ReplicaState::BeingWritten));
        }
    }
    cluster.run(2);
    (cluster, id)
}

#[test]
fn a_group_that_awaits_its_recovery_keeps_its_datanodes() {
    let (mut cluster, id) = open_group("11011");
    cluster.datanodes[3..5].iter_mut().for_each(|own| own.kill());
    cluster.revoke_lease(id);
    cluster.set_service(&[0], Service::Decommission);
    cluster.set_service(&[1], Service::Maintenance);
    cluster.run(DEAD_AFTER + 5);
    assert_eq!(cluster.closed_with(id), None);
    assert_eq!([0, 1].map(|at| admin_state(&cluster, at)), [Decommissioning, EnteringMaintenance]);
}

#[test]
fn a_recovery_keeps_the_full_stripes_and_the_short_indices_are_rebuilt() {
    let (mut cluster, id) = open_group("3221-");
    cluster.revoke_lease(id);
    cluster.run(60);
    assert_eq!(cluster.closed_with(id), Some(2));
    assert_eq!(cluster.places(id).map(|own| own.len()), [1; 5]);
}

#[test]
fn a_group_keeps_the_length_that_its_writer_has_named_only_if_enough_blocks_have_it() {
    for (finalized, length) in [(3, FULL), (2, STRIPING.stripe())] {
        let (mut cluster, id) = open_group("11111");
        let group = Block { length: FULL, ..cluster.stored(id).unwrap().block.block };
        cluster.known().note_final_length(group);
        for (index, datanode) in (0..finalized).zip(&mut cluster.datanodes) {
            datanode.store(replica(internal(group, index), ReplicaState::Finalized));
        }
        cluster.run(5);
        assert_eq!(cluster.closed_with(id), None);
        cluster.revoke_lease(id);
        cluster.run(5);
        assert_eq!(cluster.stored(id).unwrap().block.block.length, length);
    }
}

#[test]
fn a_named_length_outlasts_a_check_whose_view_lacks_the_group() {
    let (mut cluster, first) = open_group("11111");
    let Block { id, generation_stamp, .. } = cluster.stored(first).unwrap().block.block;
    let group = Block { id: id + 16, generation_stamp: generation_stamp + 1, length: FULL };
    cluster.known().note_final_length(group);
    cluster.run(2);
    assert_eq!(cluster.begin_group(&[0, 1, 2, 3, 4]), group.id);
    for (index, datanode) in (0..5).zip(&mut cluster.datanodes) {
        datanode.store(replica(internal(group, index), ReplicaState::Finalized));
    }
    cluster.run(5);
    cluster.revoke_lease(group.id);
    cluster.run(5);
    assert_eq!(cluster.stored(group.id).unwrap().block.block, group);
}

/// HDFS-17094.
#[test]
fn the_other_indices_keep_their_datanodes_when_a_stale_one_is_left_out() {
    let (mut cluster, id) = open_group("22222");
    cluster.datanodes[0].kill();
    cluster.run(31);
    cluster.revoke_lease(id);
    cluster.run(5);
    assert_eq!(cluster.closed_with(id), Some(2));
    assert_eq!(cluster.places(id)[1..], [[1], [2], [3], [4]]);
}

#[test]
fn a_recovery_waits_for_a_stale_datanode_if_a_restarted_one_would_decide() {
    let (mut cluster, id) = open_group("3331-");
    [0, 3].into_iter().for_each(|at| cluster.datanodes[at].kill());
    cluster.datanodes[3].is_down = false;
    cluster.run(31);
    cluster.revoke_lease(id);
    cluster.run(27);
    assert_eq!((cluster.closed_with(id), cluster.status().missing), (None, 0));
    cluster.datanodes[0].is_down = false;
    cluster.run(40);
    assert_eq!(cluster.closed_with(id), Some(3));
}

/// HDFS-17150 and HDFS-17358.
#[test]
fn the_leader_drops_a_group_of_which_fewer_than_k_blocks_have_data() {
    for (cells, seconds) in [("-----", 40), ("11---", 40), ("11000", 200)] {
        let (mut cluster, id) = open_group(cells);
        cluster.revoke_lease(id);
        cluster.run(seconds);
        assert_eq!(cluster.closed_with(id), Some(0), "{cells}");
    }
}

#[test]
fn a_group_without_a_stripe_does_not_wait_for_a_stale_datanode() {
    let (mut cluster, id) = open_group("1----");
    cluster.datanodes[0].kill();
    cluster.run(31);
    cluster.revoke_lease(id);
    cluster.run(20);
    assert_eq!(cluster.closed_with(id), Some(0));
}

#[test]
fn stripes_on_dead_datanodes_are_missing_until_they_return_or_a_person_gives_them_up() {
    for gives_up in [false, true] {
        let (mut cluster, id) = open_group("222--");
        cluster.datanodes[0].kill();
        cluster.run(DEAD_AFTER + 1);
        cluster.revoke_lease(id);
        cluster.run(DEAD_AFTER);
        assert_eq!((cluster.closed_with(id), cluster.status().missing), (None, 1));
        assert_eq!(cluster.commands, 0);
        let (file, now) = (cluster.stored(id).unwrap().file, cluster.now);
        assert!(cluster.known().is_open_group_lost(&cluster.stored(id).unwrap().block, now));
        let lost = cluster.known().lost_file(&cluster.view(), file, Premises::default(), now);
        let lost = lost.unwrap().unwrap();
        assert_eq!((lost.obstacle(), lost.cut_to()), (None, Some(0)));
        if gives_up {
            let (_, last) =
                cluster.known().block_to_give_up(&cluster.view(), &path(id), now).unwrap();
            cluster.manage(BlockOp::GiveUp(last));
        }
        cluster.datanodes[0].is_down = false;
        cluster.run(40);
        assert_eq!(cluster.closed_with(id), Some(if gives_up { 0 } else { 2 }));
        assert_eq!((cluster.status().missing, cluster.status().orphaned), (0, u64::from(gives_up)));
    }
}

#[test]
fn no_request_gives_up_what_an_unregistered_datanode_in_maintenance_may_have() {
    let (mut cluster, group) = open_group("222--");
    let ids = [group, cluster.write(1, &[0], true)];
    cluster.set_service(&[0], Service::Maintenance);
    cluster.datanodes[0].kill();
    cluster.reset(cluster.rows.clone());
    cluster.revoke_lease(group);
    ids.into_iter().for_each(|id| cluster.known().request_close(id));
    for (service, is_kept) in [(Service::Maintenance, true), (Service::InService, false)] {
        cluster.set_service(&[0], service);
        cluster.run(2 * DEAD_AFTER);
        assert_eq!(ids.map(|id| cluster.stored(id).is_some()), [is_kept; 2]);
    }
}
