//! The check of all blocks.

use std::time::Duration;

use metafs_datanodes::{BlockScan, Replica, StorageKind};
use metafs_namespace::blocks::{Block, BlockOwner, FileBlock, StoredBlock};
use metafs_namespace::command::BlockOp;
use metafs_namespace::{Mutation, View, keys};

use crate::clients::path;
use crate::cluster::{Cluster, DEAD_AFTER};

#[test]
fn a_scan_of_any_step_finds_the_same_as_lookups() {
    let mut cluster = Cluster::new(1);
    let ids = [1, 2, 3, 4, 5, 6].map(|replication| {
        // The scan reads over a few directories, and seeks past many.
        let path = format!("/d{replication}").repeat(20 * usize::from(replication));
        let mkdirs = Mutation::Mkdirs { path, permission: 0, unmasked: None, create_parent: true };
        cluster.mutate(mkdirs).unwrap();
        cluster.write(replication, &[0], replication == 4)
    });
    cluster.delete(ids[1]);
    cluster.mutate(Mutation::SetStoragePolicy { path: path(ids[0]), policy: 7 }).unwrap();
    cluster.mutate(Mutation::Concat { target: path(ids[4]), sources: vec![path(ids[5])] }).unwrap();
    let expected = Vec::from_iter(ids.into_iter().filter_map(|id| cluster.stored(id)));
    assert_eq!(cluster.view().blocks_by_id(&ids).unwrap(), expected);
    for limit in 1..6 {
        let (mut found, mut next) = (Vec::new(), Some(BlockOwner { file: 0, index: 0 }));
        while let Some(from) = next {
            let (blocks, after) = cluster.view().scan_blocks(from, limit).unwrap();
            found.extend(blocks);
            next = after;
        }
        assert_eq!(found, expected);

        let (mut scan, mut found) = (BlockScan::start(), Vec::new());
        while scan.is_running() {
            let parts = scan.step(&cluster.view(), limit, 1).unwrap();
            assert!(found.len() != 1 || parts.len() == limit, "the second step has all threads");
            found.extend(parts.into_iter().flatten());
        }
        found.sort_by_key(|stored| stored.file);
        assert_eq!(found, expected);
    }
}

#[test]
fn blocks_at_any_distance_are_found_together_as_by_lookups() {
    let mut cluster = Cluster::new(1);
    let first = cluster.write(1, &[0], false);
    let StoredBlock { file, block, .. } = cluster.stored(first).unwrap();
    let mut rows = cluster.rows.clone();
    for index in 1..600_u32 {
        let id = first + 2 * u64::from(600 - index);
        let row = FileBlock::committed(Block { id, ..block.block });
        rows.rows.insert(keys::block(file, index), keys::encode(&row).unwrap());
        rows.rows.insert(keys::block_owner(id), keys::encode(&BlockOwner { file, index }).unwrap());
    }
    let view = View::new(&rows).unwrap();
    for distance in [1, 3, 128, 130, 201, 700] {
        let ids = Vec::from_iter((first..first + 2000).step_by(distance));
        let mut found = view.blocks_by_id(&ids).unwrap();
        found.sort_by_key(|stored| stored.block.block.id);
        assert_eq!(
            found,
            Vec::from_iter(ids.iter().filter_map(|id| view.block_by_id(*id).unwrap()))
        );
    }

    let mut damaged = rows.clone();
    damaged.rows.remove(&keys::block(file, 0));
    let error = View::new(&damaged).unwrap().blocks_by_id(&[first, first + 2]).unwrap_err();
    assert!(error.to_string().contains("its file does not have the block"), "{error}");
}

#[test]
fn a_removed_block_that_is_reported_while_the_first_census_waits_is_deleted() {
    let mut cluster = Cluster::new(1);
    let [first, removed] = [(); 2].map(|()| cluster.write(1, &[0], false));
    let (stored, replica) = (cluster.stored(first).unwrap(), cluster.datanodes[0].disk[&first]);
    cluster.delete(removed);
    cluster.datanodes[0].disk.remove(&removed);
    cluster.datanodes[0].kill();
    cluster.datanodes[0].is_down = false;
    // More blocks than a step reads. Commands would take too long.
    let (mut rows, mut pool) =
        (cluster.rows.clone(), cluster.view().block_pool().unwrap().unwrap());
    for index in 1..17_000 {
        pool.last_block += 1;
        let (id, file) = (pool.last_block, stored.file);
        let row = FileBlock::committed(Block { id, ..stored.block.block });
        rows.rows.insert(keys::block(file, index), keys::encode(&row).unwrap());
        rows.rows.insert(keys::block_owner(id), keys::encode(&BlockOwner { file, index }).unwrap());
        cluster.datanodes[0].disk.insert(id, Replica { block: id, ..replica });
    }
    rows.rows.insert(keys::BLOCK_POOL_KEY.to_vec(), keys::encode(&pool).unwrap());
    cluster.reset(rows);
    cluster.run(3);
    assert!(cluster.known().awaits_reports(cluster.now));

    let late = Replica { block: removed, ..replica };
    cluster.datanodes[0].disk.insert(removed, late);
    let (uuid, disk) = (&cluster.datanodes[0].uuid, cluster.datanodes[0].disk.values().copied());
    cluster.known().full_report(uuid, uuid, StorageKind::Disk, disk.map(Ok)).unwrap();
    cluster.deleted = Some(Vec::new());
    cluster.run(40);
    assert_eq!(cluster.status().missing, 0);
    assert_eq!(cluster.deleted, Some(vec![late]));
}

#[test]
fn a_new_leader_finds_every_kind_of_fault_with_one_check_of_each_block() {
    let mut cluster = Cluster::new(3);
    cluster.configure(2, |host| host.rack = Some("/other".into()));
    let _sound = cluster.write(2, &[0, 2], false);
    let _in_one_rack = cluster.write(2, &[0, 1], false);
    let _too_few = cluster.write(3, &[0, 2], false);
    let [too_many, removed] = [1, 2].map(|replication| cluster.write(replication, &[0, 2], false));
    let short = cluster.write(1, &[0], false);
    let replica = cluster.datanodes[0].disk[&short];
    cluster.datanodes[0].store(Replica { length: 1, ..replica });
    cluster.delete(removed);
    cluster.manage(BlockOp::SetSafeMode(true));
    cluster.run(2);
    cluster.elect(1);
    cluster.step(1);
    let status = cluster.status();
    assert_eq!((status.under_replicated, status.corrupt, status.missing), (2, 1, 1));
    assert_eq!(cluster.known().block_load().checks, 6);
    cluster.manage(BlockOp::SetSafeMode(false));
    cluster.run(20);
    assert_eq!([too_many, removed].map(|id| cluster.holders(id).len()), [1, 0]);
}

#[test]
fn a_leader_is_checking_until_its_counts_show_a_dead_datanode() {
    let mut cluster = Cluster::new(1);
    cluster.write(1, &[0], false);
    cluster.run(2);
    let state = |at: &Cluster| (at.known().is_checking(at.now), at.status().missing);
    assert_eq!(state(&cluster), (false, 0));
    cluster.now += Duration::from_secs(DEAD_AFTER.into());
    assert_eq!(state(&cluster), (true, 0));
    cluster.step(0);
    assert_eq!(state(&cluster), (false, 1));
}

#[test]
fn a_stamp_in_a_jump_starts_safe_mode_before_the_rest_of_a_large_report_is_checked() {
    let mut cluster = Cluster::new(1);
    let id = cluster.write(1, &[0], false);
    cluster.run(2);
    cluster.elect(1);
    assert!(cluster.is_cleared());
    cluster.step(1);
    let (uuid, old) = (&cluster.datanodes[0].uuid, cluster.datanodes[0].disk[&id]);
    let appended = Replica { generation_stamp: old.generation_stamp + 1, ..old };
    let replicas = (0..13_000).map(|block| Replica { block, ..old }).chain([appended]);
    cluster.known().full_report(uuid, uuid, StorageKind::Disk, replicas.map(Ok)).unwrap();
    (0..2).for_each(|_| cluster.step(1));
    assert!(cluster.known().is_namespace_behind() && cluster.known().block_load().unchecked > 0);
}
