//! Scenarios of one cluster with its marks, objects and loads.

use metafs_datanodes::ReplicaState;
use metafs_namespace::block_backup::{BlockBackupOp, Piece};
use metafs_namespace::blocks::Block;
use metafs_namespace::command::{BlockOp, RestoreAction, RestoreStep};
use metafs_namespace::settings::BackupMode;
use metafs_namespace::{Op, keys};

use super::store::{Name, Store};
use super::{blocks, enable, status, take_jobs, wipe};
use crate::cluster::{Cluster, DEAD_AFTER};
use crate::restores::{restore, set_mode};

/// Returns a cluster with one uploaded block on its only DataNode.
pub fn with_block() -> (Cluster, Store, u64) {
    let (mut cluster, mut store) = (Cluster::new(1), Store::default());
    let id = cluster.write(1, &[0], false);
    enable(&mut cluster);
    store.run(&mut cluster, 5);
    assert_eq!(store.objects.len(), 1);
    (cluster, store, id)
}

#[test]
fn a_corrupt_last_replica_is_deleted_only_for_an_intact_object() {
    let (mut cluster, mut store, id) = with_block();
    let objects = std::mem::take(&mut store.objects);
    cluster.datanodes[0].disk.get_mut(&id).unwrap().state = ReplicaState::Damaged;
    for is_down in [true, false] {
        store.is_down = is_down;
        store.run(&mut cluster, 40);
        assert_eq!(cluster.holders(id), [0]);
        assert_eq!(status(&cluster).problem.is_some(), is_down);
    }
    assert_eq!((cluster.status().missing, status(&cluster).damaged_blocks), (1, 1));
    store.objects = objects;
    cluster.known().doubt_with_absences(&Default::default());
    store.run(&mut cluster, 15);
    assert!(cluster.datanodes[0].serves(blocks(&cluster)[0].block));
    assert_eq!((cluster.status().missing, status(&cluster).damaged_blocks), (0, 0));
}

#[test]
fn a_late_mark_does_not_cover_bytes_that_were_truncated_and_appended() {
    let (mut cluster, mut store, id) = with_block();
    cluster.append(id, false);
    cluster.run(2);
    let job = take_jobs(cluster.known()).remove(0);
    let result = store.work(&mut cluster, &job);
    let truncate = metafs_namespace::Mutation::Truncate { path: format!("/{id}"), length: 100 };
    cluster.mutate(truncate).unwrap();
    cluster.run(6);
    assert!(blocks(&cluster)[0].backed_up().is_some());
    cluster.append(id, false);
    cluster.known().finish_job(job, result, cluster.now);
    cluster.run(2);
    assert_eq!(blocks(&cluster)[0].mark.unwrap().valid, 100);
    assert_eq!(status(&cluster).waiting_bytes, 200);
}

#[test]
fn a_drill_writes_nothing_and_its_own_blocks_never_get_the_owners_objects() {
    let (mut cluster, mut store, _) = with_block();
    let unmarked = cluster.write(1, &[0], false);
    let earlier = cluster.rows.clone();
    store.run(&mut cluster, 5);
    wipe(&mut cluster);
    restore(&mut cluster, &earlier);
    let index = cluster.index;
    store.run(&mut cluster, 20);
    assert_eq!(cluster.known().restored_blocks().unwrap().files_with_lost_blocks, 0);
    assert_eq!(cluster.known().total_blocks(&[]), 2);
    assert_eq!((cluster.index, store.objects.len(), cluster.holders(unmarked)), (index, 2, vec![]));

    enable(&mut cluster);
    let own = cluster.write(1, &[0], false);
    let block = cluster.stored(own).unwrap().block.block;
    let name = Name::of(&cluster.view().eras().unwrap(), 0, Piece::whole(block));
    store.objects.insert(name, vec![0; 100].into());
    wipe(&mut cluster);
    store.run(&mut cluster, DEAD_AFTER + 20);
    assert_eq!((cluster.holders(unmarked), cluster.holders(own)), (vec![0], vec![]));
}

#[test]
fn a_resumed_restore_looks_for_the_objects_of_later_stamps() {
    let (mut cluster, ..) = with_block();
    let (rows, totals) = (cluster.rows.clone(), cluster.view().backup_totals(0).unwrap());
    let mut pool = cluster.view().block_pool().unwrap().unwrap();
    restore(&mut cluster, &rows);
    pool.last_generation_stamp = cluster.view().eras().unwrap().inherited_stamp() + 5;
    let row = (keys::BLOCK_POOL_KEY.into(), keys::encode(&pool).ok());
    let begin = RestoreAction::Begin { afresh: false };
    let actions = [begin, RestoreAction::Changed(vec![row]), RestoreAction::Complete(totals)];
    for (number, action) in (3..).zip(actions) {
        let step = RestoreStep { number, cursor: Default::default(), action };
        cluster.apply(Op::Restore(step)).unwrap();
    }
    assert!(cluster.view().eras().unwrap().inherited_stamp() >= pool.last_generation_stamp);
}

#[test]
fn a_check_that_fails_holds_up_no_upload() {
    let (mut cluster, mut store, id) = with_block();
    store.fails_checks = true;
    cluster.append(id, false);
    cluster.known().doubt_objects(&[id]);
    store.run(&mut cluster, 10);
    assert_eq!(status(&cluster).waiting_blocks, 0);
    assert!(!cluster.known().backup_report().unwrap().has_doubts);
}

#[test]
fn a_recovery_without_replicas_keeps_the_stored_bytes() {
    let (mut cluster, _, id) = with_block();
    cluster.append(id, true);
    cluster.manage(BlockOp::StartRecovery(blocks(&cluster)[0].block));
    let generation_stamp = blocks(&cluster)[0].recovery.unwrap().stamp.unwrap();
    cluster.manage(BlockOp::CommitRecovery(Block { id, generation_stamp, length: 0 }));
    assert_eq!(blocks(&cluster)[0].backed_up().unwrap().valid, 100);
}

#[test]
fn a_closed_file_can_be_cut_to_its_stored_bytes() {
    let (mut cluster, mut store, id) = with_block();
    assert!(cluster.apply(Op::Blocks(BlockOp::GiveUp(blocks(&cluster)[0].block))).is_err());
    cluster.append(id, false);
    wipe(&mut cluster);
    store.run(&mut cluster, DEAD_AFTER + 5);
    cluster.manage(BlockOp::GiveUp(blocks(&cluster)[0].block));
    store.run(&mut cluster, 10);
    assert!(cluster.datanodes[0].serves(blocks(&cluster)[0].block));
    assert_eq!(cluster.view().totals().unwrap().length, 100);
}

#[test]
fn without_a_backup_a_failing_store_means_missing_blocks_and_a_drain_ends() {
    let (mut cluster, mut store, _) = with_block();
    cluster.manage(BlockOp::Backup(BlockBackupOp::SetDraining(true)));
    cluster.apply(Op::SetSettings(Box::default())).unwrap();
    store.is_down = true;
    wipe(&mut cluster);
    store.run(&mut cluster, DEAD_AFTER + 20);
    assert_eq!((cluster.status().missing, cluster.view().drain_started_ms()), (1, None));
}

#[test]
fn an_old_check_lets_no_last_replica_be_deleted() {
    let (mut cluster, mut store, id) = with_block();
    cluster.manage(BlockOp::SetSafeMode(true));
    cluster.datanodes[0].disk.get_mut(&id).unwrap().state = ReplicaState::Damaged;
    cluster.known().doubt_objects(&[id]);
    store.run(&mut cluster, 10);
    store.objects.clear();
    cluster.manage(BlockOp::SetSafeMode(false));
    store.run(&mut cluster, 10);
    assert_eq!(cluster.holders(id), [0]);
}

#[test]
fn a_drill_finds_an_object_that_is_put_back_and_borrows_it_once_it_is_writable() {
    let (mut cluster, mut store, id) = with_block();
    let (rows, objects) = (cluster.rows.clone(), std::mem::take(&mut store.objects));
    cluster.datanodes.clear();
    restore(&mut cluster, &rows);
    cluster.known().doubt_objects(&[id]);
    store.run(&mut cluster, 40);
    assert_eq!(cluster.status().missing, 1);
    store.objects = objects;
    store.run(&mut cluster, 40);
    assert_eq!((cluster.status().missing, status(&cluster).borrowed_blocks), (0, 0));
    set_mode(&mut cluster, BackupMode::Disabled);
    store.run(&mut cluster, 2);
    assert_eq!(status(&cluster).borrowed_blocks, 1);
}

#[test]
fn a_replaced_object_is_counted() {
    let (mut cluster, mut store, id) = with_block();
    store.objects.clear();
    cluster.known().doubt_objects(&[id]);
    store.run(&mut cluster, 8);
    assert_eq!((status(&cluster).repaired_blocks, store.objects.len()), (1, 1));
}

#[test]
fn a_restore_prefers_an_unmarked_object_to_a_newer_replica() {
    let (mut cluster, mut store, _) = with_block();
    let id = cluster.write(1, &[0], false);
    let (rows, content) = (cluster.rows.clone(), cluster.written[&id].clone());
    store.run(&mut cluster, 5);
    cluster.truncate(id);
    store.run(&mut cluster, 6);
    cluster.append(id, false);
    assert!(!cluster.written[&id].starts_with(&content));
    // The only replica must make room.
    cluster.promised.insert(id, (0, 0));
    restore(&mut cluster, &rows);
    enable(&mut cluster);
    for is_down in [true, false] {
        store.is_down = is_down;
        store.run(&mut cluster, 60);
    }
    assert_eq!(cluster.datanodes[0].read(blocks(&cluster)[1].block), Some(content));
}
