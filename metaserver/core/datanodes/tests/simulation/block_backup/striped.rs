//! Scenarios with the objects of groups.

use metafs_datanodes::ReplicaState;
use metafs_datanodes::complete::PointState;
use metafs_namespace::block_backup::BlockBackupOp;
use metafs_namespace::command::BlockOp;
use metafs_namespace::storage_policy::StoragePolicy;
use metafs_namespace::{Mutation, Op, Settings};
use metafs_types::block_jobs::JobResult;
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};

use super::points::{begin_point, state};
use super::store::Store;
use super::{blocks, enable, status, take_jobs, wipe};
use crate::cluster::{Cluster, DEAD_AFTER};
use crate::groups::model::{FULL, STRIPING, with_group};
use crate::restores::{end_at_flushed, restore};

const ALL: [usize; 5] = [0, 1, 2, 3, 4];

/// Returns a cluster with an uploaded group on its five DataNodes.
fn with_object() -> (Cluster, Store, u64) {
    let ((mut cluster, id), mut store) = (with_group(5), Store::default());
    enable(&mut cluster);
    store.run(&mut cluster, 5);
    assert_eq!(Vec::from_iter(store.objects.values().map(|own| own.len() as u64)), [FULL]);
    (cluster, store, id)
}

fn assert_whole(cluster: &Cluster, id: u64) {
    let (row, places) = (cluster.stored(id).unwrap().block, cluster.places(id));
    for index in STRIPING.indices(row.block.length) {
        let [datanode] = places[usize::from(index)][..] else { panic!("{row:?}: {places:?}") };
        let internal = id + u64::from(index);
        assert!(cluster.datanodes[datanode].contents[&internal] == cluster.written[&internal]);
    }
    assert!(row.backed_up().is_some() && !cluster.known().is_read_from_store(&row, cluster.now));
}

fn damage(cluster: &mut Cluster, id: u64, datanode: usize) {
    for (_, replica) in cluster.datanodes[datanode].disk.range_mut(id..id + 16) {
        replica.state = ReplicaState::Damaged;
    }
}

#[test]
fn a_shorter_group_does_not_get_the_beginning_of_an_object() {
    let (cluster, store, id) = with_object();
    let (eras, row) = (cluster.view().eras().unwrap(), cluster.stored(id).unwrap().block);
    assert_eq!(store.saved(&eras, &row).len() as u64, FULL);
    assert_eq!(store.saved(&eras, &row.part(STRIPING.stripe())).len(), 0);
}

#[test]
fn restored_groups_stay_in_the_store_until_the_datanodes_suffice() {
    let (mut cluster, mut store, id) = with_object();
    let short = cluster.write_group(1500, &ALL);
    let without_mark = cluster.rows.clone();
    store.run(&mut cluster, 5);
    wipe(&mut cluster);
    cluster.datanodes[2..].iter_mut().for_each(|own| own.is_down = true);
    restore(&mut cluster, &without_mark);
    store.run(&mut cluster, 20);
    assert_eq!(cluster.known().restored_blocks().unwrap().files_with_lost_blocks, 0);
    assert_eq!(status(&cluster).only_in_store, 2);
    enable(&mut cluster);
    store.run(&mut cluster, 20);
    assert_eq!([id, short].map(|id| cluster.places(id).concat().len()), [0, 2]);
    assert!(cluster.known().is_read_from_store(&blocks(&cluster)[0], cluster.now));
    assert_eq!((cluster.status().missing, status(&cluster).only_in_store), (0, 1));
    cluster.datanodes.iter_mut().for_each(|own| own.is_down = false);
    store.run(&mut cluster, 60);
    [id, short].into_iter().for_each(|id| assert_whole(&cluster, id));
    assert_eq!(store.objects.len(), 2);
}

#[test]
fn bad_blocks_of_a_lost_group_make_room_only_for_an_intact_object() {
    let (mut cluster, mut store, id) = with_object();
    let objects = std::mem::take(&mut store.objects);
    [0, 2, 3].into_iter().for_each(|datanode| damage(&mut cluster, id, datanode));
    store.run(&mut cluster, 60);
    assert!(cluster.datanodes.iter().all(|own| own.disk.len() == 1));
    assert_eq!((cluster.status().missing, status(&cluster).damaged_blocks), (1, 1));
    store.objects = objects;
    cluster.known().doubt_with_absences(&Default::default());
    store.run(&mut cluster, 120);
    assert_whole(&cluster, id);
}

#[test]
fn an_upload_reports_its_corrupt_index_and_waits_only_for_an_unreadable_group() {
    let (mut cluster, mut store, _) = with_object();
    let id = cluster.write_group(FULL, &ALL);
    cluster.run(3);
    let job = take_jobs(cluster.known()).remove(0);
    assert_eq!(job.corrupt_replica(&JobResult::CorruptIndex(1)).unwrap().1.id, id + 1);
    damage(&mut cluster, id, 1);
    assert_eq!(job.corrupt_replica(&JobResult::CorruptIndex(4)).unwrap().1.id, id + 4);
    cluster.datanodes[1..4].iter_mut().for_each(|own| own.is_down = true);
    cluster.known().finish_job(job, JobResult::CorruptIndex(1), cluster.now);
    store.run(&mut cluster, 40);
    assert_eq!((take_jobs(cluster.known()), cluster.status().corrupt), (vec![], 1));
    assert_eq!(cluster.known().backup_report().unwrap().examples, [vec![], vec![id]]);
    assert_eq!(status(&cluster).unrepaired_groups, 1);
    cluster.datanodes.iter_mut().for_each(|own| own.is_down = false);
    store.run(&mut cluster, 90);
    assert_eq!(status(&cluster).unrepaired_groups, 0);
    assert_whole(&cluster, id);
}

#[test]
fn a_readable_group_is_uploaded_long_before_its_datanodes_count_as_dead() {
    for (length, silent_for) in [(FULL, 0), (FULL, 8), (FULL, 40), (500, 0)] {
        let (mut cluster, mut store, _) = with_object();
        let id = cluster.write_group(length, &ALL);
        store.is_down = true;
        store.run(&mut cluster, 3);
        [0, 3].into_iter().for_each(|at| cluster.datanodes[at].is_down = true);
        store.run(&mut cluster, silent_for);
        store.is_down = false;
        store.run(&mut cluster, 15);
        assert!(cluster.stored(id).unwrap().block.backed_up().is_some(), "{length} {silent_for}");
    }
}

#[test]
fn tiering_counts_the_cold_groups_that_stay_on_disk() {
    let (mut cluster, mut store, id) = with_object();
    let short = cluster.write_group(1500, &ALL);
    let mut count = |cluster: &mut Cluster, tiering, tier: StoragePolicy| {
        let mut backup = cluster.view().settings().unwrap().backup().unwrap();
        backup.blocks.as_mut().unwrap().tiering = tiering;
        let settings = Settings { backup: Some(backup), ..Settings::default() };
        cluster.apply(Op::SetSettings(Box::new(settings))).unwrap();
        cluster.mutate(Mutation::SetStoragePolicy { path: "/".into(), policy: tier.id() }).unwrap();
        cluster.manage(BlockOp::Backup(BlockBackupOp::ApplyTiers));
        store.run(cluster, 20);
        status(cluster).cold_striped_bytes
    };
    for (tiering, bytes) in [(false, 0), (true, FULL + 1500), (false, 0), (true, FULL + 1500)] {
        assert_eq!(count(&mut cluster, tiering, StoragePolicy::Cold), bytes);
    }
    cluster.delete(short);
    cluster.elect((cluster.leader + 1) % cluster.servers.len());
    assert_eq!(count(&mut cluster, true, StoragePolicy::Cold), FULL);
    assert_eq!(count(&mut cluster, true, StoragePolicy::Hot), 0);
    assert_whole(&cluster, id);
}

#[test]
fn a_point_holds_its_removed_groups_and_awaits_no_open_or_later_one() {
    let (mut cluster, mut store, _) = with_object();
    let (closed, open) = (cluster.write_group(FULL, &ALL), cluster.begin_group(&ALL));
    assert!(!cluster.view().may_have_writers().unwrap());
    let rows = cluster.rows.clone();
    begin_point(&cluster);
    let later = cluster.write_group(FULL, &ALL);
    [closed, later].into_iter().for_each(|id| cluster.delete(id));
    store.is_down = true;
    store.run(&mut cluster, 20);
    assert_eq!(state(&cluster), PointState::Waiting);
    assert_eq!([closed, later].map(|id| cluster.holders(id + 1).len()), [1, 0]);
    store.is_down = false;
    store.run(&mut cluster, 20);
    assert_eq!((state(&cluster), cluster.holders(closed + 1)), (PointState::Stored, vec![]));

    wipe(&mut cluster);
    restore(&mut cluster, &rows);
    end_at_flushed(&mut cluster, &rows);
    store.run(&mut cluster, 20);
    assert_eq!(cluster.known().restored_blocks().unwrap().files_with_lost_blocks, 0);
    enable(&mut cluster);
    store.run(&mut cluster, 60);
    assert_whole(&cluster, closed);
    assert!(cluster.stored(open).is_none());
}

#[test]
fn stored_groups_return_after_random_losses_of_disks_and_blocks() {
    for seed in 0..6 {
        let ((mut cluster, mut store, full), mut rng) =
            (with_object(), SmallRng::seed_from_u64(seed));
        let ids = [full, cluster.write_group(rng.random_range(1..3072), &ALL)];
        store.run(&mut cluster, 5);
        cluster.promised.values_mut().for_each(|(_, destroyed)| *destroyed = 1);
        for disks in 1000..1020 {
            let at = rng.random_range(0..ALL.len());
            match ids.get(rng.random_range(0..3)) {
                Some(id) => damage(&mut cluster, *id, at),
                None => cluster.datanodes[at] = cluster.datanodes[at].wiped(at, disks),
            }
            store.is_down = rng.random_bool(0.2);
            store.run(&mut cluster, rng.random_range(0..4));
        }
        store.is_down = false;
        store.run(&mut cluster, DEAD_AFTER + 200);
        ids.into_iter().for_each(|id| assert_whole(&cluster, id));
    }
}
