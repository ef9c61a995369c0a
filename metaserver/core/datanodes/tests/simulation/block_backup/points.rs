//! Scenarios of one cluster whose files change before the store has the blocks of a point.

use bytes::Bytes;
use metafs_datanodes::complete::{PointEnd, PointState};
use metafs_namespace::blocks::FileBlock;
use metafs_namespace::settings::{BackupMode, Hours, Settings, UndeleteSettings};
use metafs_namespace::undelete::Undelete;
use metafs_namespace::{Mutation, Op};

use super::losses::loss;
use super::marks::with_block;
use super::pieces::flush;
use super::store::Store;
use super::{blocks, enable, take_jobs};
use crate::clients::path;
use crate::cluster::{Cluster, DEAD_AFTER};
use crate::restores::{restore, set_mode};

/// The rows of a point, each with the bytes that a restore must give.
type Promise = Vec<(FileBlock, Bytes)>;

pub fn begin_point(cluster: &Cluster) {
    let last_block = cluster.view().block_pool().unwrap().unwrap().last_block;
    cluster.known().begin_point();
    cluster.known().fix_point(PointEnd { index: cluster.index, last_block });
}

fn take_point(cluster: &Cluster) -> Promise {
    begin_point(cluster);
    let bytes = |row: &FileBlock| cluster.written[&row.block.id].slice(..row.extent() as usize);
    blocks(cluster).iter().map(|row| (row.clone(), bytes(row))).collect()
}

pub fn state(cluster: &Cluster) -> PointState {
    cluster.known().point_report().unwrap().state
}

fn assert_stored(cluster: &Cluster, store: &Store, promise: &Promise) {
    assert_eq!(state(cluster), PointState::Stored);
    for (row, bytes) in promise {
        assert_eq!(store.saved(&cluster.view().eras().unwrap(), row), *bytes, "{row:?}");
    }
}

fn assert_next_point_is_stored(cluster: &mut Cluster, store: &mut Store) {
    assert!(matches!(state(cluster), PointState::GivenUp(_)), "{:?}", state(cluster));
    let promise = take_point(cluster);
    store.run(cluster, 15);
    assert_stored(cluster, store, &promise);
}

#[test]
fn removed_blocks_of_a_point_are_held_until_their_upload_and_later_ones_are_not() {
    let (mut cluster, mut store, _) = with_block();
    let (closed, open) = (cluster.write(1, &[0], false), cluster.begin(1, &[0]));
    flush(&mut cluster, open);
    let promise = take_point(&cluster);
    let later = cluster.write(1, &[0], false);
    [closed, open, later].into_iter().for_each(|id| cluster.delete(id));
    store.is_down = true;
    store.run(&mut cluster, 20);
    let report = cluster.known().point_report().unwrap();
    assert_eq!(
        (report.state, report.held_blocks, report.held_bytes),
        (PointState::Waiting, 2, 200)
    );
    assert!(cluster.holders(later).is_empty());
    store.is_down = false;
    store.run(&mut cluster, 20);
    assert_stored(&cluster, &store, &promise);
    assert!(cluster.holders(closed).is_empty() && cluster.holders(open).is_empty());
}

#[test]
fn a_block_that_grows_in_each_step_does_not_delay_a_point() {
    let (mut cluster, mut store, _) = with_block();
    let id = cluster.begin(1, &[0]);
    flush(&mut cluster, id);
    let promise = take_point(&cluster);
    for _ in 0..10 {
        flush(&mut cluster, id);
        store.run(&mut cluster, 1);
    }
    assert_stored(&cluster, &store, &promise);
}

#[test]
fn a_truncation_waits_for_the_upload_but_not_for_a_failing_store() {
    for is_down in [false, true] {
        let (mut cluster, mut store, _) = with_block();
        let id = cluster.write(1, &[0], false);
        let promise = take_point(&cluster);
        cluster.truncate(id);
        store.is_down = is_down;
        store.run(&mut cluster, 9);
        assert!(cluster.stored(id).unwrap().block.is_finished());
        store.is_down = false;
        match is_down {
            true => assert_next_point_is_stored(&mut cluster, &mut store),
            false => assert_stored(&cluster, &store, &promise),
        }
    }
}

#[test]
fn a_new_line_before_the_upload_gives_the_point_up() {
    let (mut cluster, mut store, _) = with_block();
    store.is_down = true;
    let id = cluster.write(1, &[0], true);
    store.run(&mut cluster, 10);
    take_point(&cluster);
    cluster.append(id, false);
    store.is_down = false;
    store.run(&mut cluster, 10);
    assert_next_point_is_stored(&mut cluster, &mut store);
}

#[test]
fn full_datanodes_end_the_holds() {
    let (mut cluster, mut store, _) = with_block();
    let id = cluster.write(1, &[0], false);
    take_point(&cluster);
    cluster.delete(id);
    (store.is_down, cluster.datanodes[0].remaining) = (true, 0);
    store.run(&mut cluster, 20);
    assert!(cluster.holders(id).is_empty());
    assert_next_point_is_stored(&mut cluster, &mut store);
}

#[test]
fn a_lost_block_is_named_until_its_file_is_deleted() {
    let (mut cluster, mut store, _) = with_block();
    let id = cluster.write(1, &[0], false);
    super::wipe(&mut cluster);
    take_point(&cluster);
    store.run(&mut cluster, DEAD_AFTER + 10);
    let report = cluster.known().point_report().unwrap();
    assert_eq!((report.state, report.blocks), (PointState::Waiting, vec![id]));
    cluster.delete(id);
    store.run(&mut cluster, 30);
    assert_next_point_is_stored(&mut cluster, &mut store);
}

#[test]
fn an_undeleted_lost_file_gives_the_point_up_even_if_it_is_deleted_again() {
    let (mut cluster, mut store, _) = with_block();
    let undelete = Some(UndeleteSettings { retention_hours: Hours::whole(1) });
    let backup = cluster.view().settings().unwrap().backup.clone();
    let settings = Settings { backup, undelete, ..Settings::default() };
    cluster.apply(Op::SetSettings(Box::new(settings))).unwrap();
    let id = cluster.write(1, &[0], false);
    super::wipe(&mut cluster);
    cluster.delete(id);
    store.run(&mut cluster, DEAD_AFTER + 60);
    cluster.mutate(Mutation::Undelete(Undelete { id: 1, ..Undelete::default() })).unwrap();
    take_point(&cluster);
    cluster.delete(id);
    store.run(&mut cluster, 5);
    assert!(matches!(state(&cluster), PointState::GivenUp(_)));
    take_point(&cluster);
    store.run(&mut cluster, 5);
    assert_eq!(state(&cluster), PointState::Stored);
}

#[test]
fn uploads_that_hang_delay_only_the_first_truncation() {
    let (mut cluster, _, _) = with_block();
    for is_delayed in [true, false] {
        let id = cluster.write(1, &[0], false);
        take_point(&cluster);
        cluster.truncate(id);
        cluster.run(9);
        assert_eq!(cluster.stored(id).unwrap().block.is_finished(), !is_delayed);
        cluster.run(9);
    }
}

#[test]
fn damage_gives_the_point_up_even_if_it_is_repaired_at_once() {
    let (mut cluster, mut store, id) = with_block();
    take_point(&cluster);
    store.objects.clear();
    cluster.known().doubt_objects(&[id]);
    store.run(&mut cluster, 10);
    let report = cluster.known().point_report().unwrap();
    assert_eq!((report.damages, report.is_damaged), (1, false));
    assert_next_point_is_stored(&mut cluster, &mut store);
}

/// Lets the only replica lose its end in a restart, and recovers the lease.
fn recover_short_replica(cluster: &mut Cluster, id: u64, length: u64) {
    let datanode = &mut cluster.datanodes[0];
    datanode.disk.get_mut(&id).unwrap().length = length;
    datanode.contents.get_mut(&id).unwrap().truncate(length as usize);
    datanode.kill();
    datanode.is_down = false;
    cluster.promised.entry(id).and_modify(|(_, destroyed)| *destroyed += 1);
    cluster.run(10);
    cluster.mutate(Mutation::RecoverLease { path: path(id), holder: "other".into() }).unwrap();
    cluster.run(20);
}

#[test]
fn a_recovery_below_the_measured_length_gives_the_point_up() {
    let (mut cluster, mut store, _) = with_block();
    let id = cluster.begin(1, &[0]);
    flush(&mut cluster, id);
    take_point(&cluster);
    recover_short_replica(&mut cluster, id, 60);
    store.run(&mut cluster, 40);
    assert_eq!(cluster.stored(id).unwrap().block.block.length, 60);
    assert_next_point_is_stored(&mut cluster, &mut store);
}

#[test]
fn a_recovery_of_short_replicas_keeps_stored_bytes_whose_mark_a_failover_has_lost() {
    let (mut cluster, mut store, _) = with_block();
    let id = cluster.begin(1, &[0]);
    flush(&mut cluster, id);
    cluster.run(5);
    for job in take_jobs(cluster.known()) {
        store.work(&mut cluster, &job);
    }
    assert_eq!((store.objects.len(), cluster.stored(id).unwrap().block.mark), (2, None));
    cluster.elect(1);
    super::inform(&mut cluster);
    recover_short_replica(&mut cluster, id, 60);
    store.run(&mut cluster, 90);
    let block = cluster.stored(id).unwrap().block.block;
    assert_eq!(cluster.datanodes[0].read(block), Some(cluster.written[&id].clone()));
}

#[test]
fn a_recovery_after_a_restore_keeps_later_pieces_unless_a_person_gives_them_up() {
    for (fault, gives_up) in [("down", false), ("left", false), ("left", true), ("archived", false)]
    {
        let (uses_store, length) = (fault != "left", if gives_up { 120 } else { 200 });
        let (mut cluster, mut store, _) = with_block();
        let id = cluster.begin(1, &[0]);
        flush(&mut cluster, id);
        store.run(&mut cluster, 5);
        let rows = cluster.rows.clone();
        flush(&mut cluster, id);
        store.run(&mut cluster, 5);
        let content = cluster.written[&id].slice(..length);
        restore(&mut cluster, &rows);
        store.run(&mut cluster, 20);
        store.is_down = fault != "archived";
        store.archived.extend((fault == "archived").then_some(id));
        match uses_store {
            true => enable(&mut cluster),
            false => set_mode(&mut cluster, BackupMode::Disabled),
        }
        recover_short_replica(&mut cluster, id, 120);
        store.run(&mut cluster, 30);
        let lost = loss(&cluster, id, gives_up);
        assert_eq!(lost.is_some(), fault != "down", "{fault}");
        if let Some(lost) = lost {
            assert_eq!((lost.cut_to(), lost.plan(), cluster.status().missing), (None, vec![], 1));
            cluster.known().release_recovery(&lost);
        }
        store.run(&mut cluster, 30);
        assert_eq!(cluster.stored(id).unwrap().block.is_open(), !gives_up, "{fault}");
        store.is_down = false;
        store.archived.clear();
        cluster.known().doubt_objects(&[id]);
        store.run(&mut cluster, 120);
        let block = cluster.stored(id).unwrap().block.block;
        assert_eq!(cluster.datanodes[0].read(block), Some(content));
    }
}
