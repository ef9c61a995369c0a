//! Runs the planning of the block backup against a model of workers and of their store.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use metafs_datanodes::{BackupFacts, Datanodes, Lane, ReplicaState};
use metafs_namespace::block_backup::{BlockBackupOp, Mark};
use metafs_namespace::blocks::{Block, FileBlock};
use metafs_namespace::command::{BlockOp, RestoreAction, RestoreStep};
use metafs_namespace::settings::{
    BackupMode, BackupSettings, BlockBackupSettings, DirectoryLocation, Location,
};
use metafs_namespace::{Op, Settings, keys};
use metafs_types::block_jobs::{Job, JobResult, Task};
use metafs_types::{BlockBackupStatus, Problem};
use rand::Rng;
use rand::rngs::StdRng;

use crate::cluster::{Cluster, DEAD_AFTER, SERVERS};
use crate::datanode::replica;
use crate::faults::{DATANODES, client, fault, for_seeds, heal};
use crate::restores::{restore, set_mode};

/// The names of the objects: era, id, stamp and length.
type Name = (u64, u64, u64, u64);

#[derive(Default)]
struct Store {
    objects: BTreeSet<Name>,
    is_down: bool,
    /// As when a check needs a former store that is gone.
    fails_checks: bool,
}

fn enable(cluster: &mut Cluster) {
    let location = Location::Directory(DirectoryLocation { path: "/backup".into() });
    let mut backup = BackupSettings::new(BackupMode::AsyncUpload, location, "demo".into());
    backup.blocks = Some(BlockBackupSettings { enabled: true, ..Default::default() });
    let settings = Settings { backup: Some(backup), ..Settings::default() };
    cluster.apply(Op::SetSettings(Box::new(settings))).unwrap();
}

fn name(cluster: &Cluster, id: u64, mark: Mark) -> Name {
    (cluster.view().eras().unwrap().get(mark.era).unwrap().name, id, mark.stamp, mark.length)
}

fn inform(cluster: &mut Cluster) {
    let facts =
        BackupFacts { uploader: Some("cluster".into()), is_fenced: false, index: cluster.index };
    cluster.servers[cluster.leader].manager.as_mut().unwrap().set_backup_facts(facts);
}

fn take_jobs(known: &Datanodes) -> Vec<Job> {
    Lane::ALL.into_iter().flat_map(|lane| known.take_jobs(lane)).collect()
}

fn status(cluster: &Cluster) -> BlockBackupStatus {
    cluster.known().backup_report().unwrap().status
}

fn blocks(cluster: &Cluster) -> Vec<FileBlock> {
    let ids = cluster.view().block_ids(0, usize::MAX).unwrap();
    ids.into_iter().map(|id| cluster.stored(id).unwrap().block).collect()
}

fn wipe(cluster: &mut Cluster) {
    for (number, datanode) in cluster.datanodes.iter_mut().enumerate() {
        *datanode = datanode.wiped(number, cluster.index);
    }
    cluster.promised.values_mut().for_each(|(_, destroyed)| *destroyed += DATANODES as u16);
}

impl Store {
    /// Does a job, even if its block has changed since.
    fn work(&mut self, cluster: &mut Cluster, Job { block, mark, task }: &Job) -> JobResult {
        let mut candidates = cluster.view().eras().unwrap().candidates(block, *mark).into_iter();
        let found = candidates.find(|mark| self.objects.contains(&name(cluster, block.id, *mark)));
        let failed = JobResult::TransferFailed("refused".into());
        match (task, found) {
            _ if self.is_down || (self.fails_checks && *task == Task::Check) => {
                JobResult::StoreFailed(Problem::Unreachable, "down".into())
            }
            (Task::Upload { source: None, .. } | Task::Load(_) | Task::Check, None) => {
                JobResult::Absent
            }
            (Task::Check, Some(mark)) => JobResult::Stored(mark),
            (Task::Upload { era, source }, _) => {
                let has =
                    |uuid| cluster.datanodes.iter().any(|d| d.uuid == uuid && d.serves(*block));
                if !source.iter().all(|from| has(from.datanode.as_str())) {
                    return failed;
                }
                self.objects.insert(name(cluster, block.id, Mark::of(block, *era)));
                JobResult::Stored(Mark::of(block, *era))
            }
            (Task::Load(to), _) => {
                let target = cluster.datanodes.iter_mut().find(|d| d.uuid == to.datanode);
                let target = target.filter(|d| !d.is_down && !d.disk.contains_key(&block.id));
                let Some(target) = target else { return failed };
                target.store(replica(*block, ReplicaState::Finalized));
                JobResult::Loaded
            }
        }
    }

    fn run(&mut self, cluster: &mut Cluster, seconds: u32) {
        for _ in 0..seconds {
            inform(cluster);
            cluster.run(1);
            for job in take_jobs(cluster.known()) {
                let result = self.work(cluster, &job);
                cluster.known().finish_job(job, result, cluster.now);
            }
        }
    }

    /// Checks that each mark has its object, and that the leader counts all other blocks.
    fn check_counts(&self, cluster: &Cluster) {
        let mut waiting = (0, 0);
        for stored in blocks(cluster) {
            let Block { id, length, .. } = stored.block;
            assert!(
                stored.mark.iter().all(|mark| self.objects.contains(&name(cluster, id, *mark)))
            );
            if stored.backed_up().is_none() && !stored.is_being_written() {
                waiting = (waiting.0 + 1, waiting.1 + length);
            }
        }
        if let Some(report) = cluster.known().backup_report()
            && report.checked.is_some_and(|(index, _)| index == cluster.index)
        {
            assert_eq!((report.status.waiting_blocks, report.status.waiting_bytes), waiting);
        }
    }
}

/// Returns a cluster with one uploaded block on its only DataNode.
fn with_block() -> (Cluster, Store, u64) {
    let (mut cluster, mut store) = (Cluster::new(1), Store::default());
    let id = cluster.write(1, &[0], false);
    enable(&mut cluster);
    store.run(&mut cluster, 5);
    assert_eq!(store.objects.len(), 1);
    (cluster, store, id)
}

#[test]
fn the_counts_are_exact_and_all_blocks_survive_the_loss_of_all_disks() {
    for_seeds(40, history);
}

/// Jobs are done late and twice, their results get lost, and former leaders still give some out.
fn history(rng: &mut StdRng) {
    let (mut cluster, mut store) = (Cluster::new(DATANODES), Store::default());
    let mut running: Vec<(Arc<Datanodes>, Job, Option<JobResult>)> = Vec::new();
    enable(&mut cluster);
    for _ in 0..1500 {
        cluster.now += Duration::from_millis(rng.random_range(0..200));
        let (datanode, server) = (rng.random_range(0..DATANODES), rng.random_range(0..SERVERS));
        match rng.random_range(0..200) {
            0..50 => cluster.heartbeat(datanode, server, rng.random_bool(0.9)),
            50..100 => cluster.report(datanode, server),
            100..115 => cluster.work(datanode, rng.random_bool(0.8)),
            115..150 => {
                inform(&mut cluster);
                cluster.step(server);
                let known = &cluster.servers[server].known;
                running.extend(take_jobs(known).into_iter().map(|job| (known.clone(), job, None)));
                store.check_counts(&cluster);
            }
            150..182 if running.is_empty() => {}
            150..182 => match running.swap_remove(rng.random_range(0..running.len())) {
                (known, job, Some(result)) => known.finish_job(job, result, cluster.now),
                (known, job, None) if rng.random_bool(0.2) => {
                    let lost = JobResult::TransferFailed("no answer".into());
                    known.finish_job(job.clone(), lost, cluster.now);
                    running.push((Arc::default(), job, None));
                }
                (known, job, None) => {
                    let result = store.work(&mut cluster, &job);
                    running.push((known, job, Some(result)));
                }
            },
            182..191 => client(&mut cluster, rng),
            191 => store.is_down = rng.random_bool(0.3),
            _ => fault(&mut cluster, datanode, server, rng),
        }
    }
    for (known, job, _) in running {
        known.finish_job(job, JobResult::Outdated, cluster.now);
    }
    store.is_down = false;
    heal(&mut cluster);
    store.run(&mut cluster, 70);
    let (stored, others): (Vec<_>, Vec<_>) =
        blocks(&cluster).into_iter().partition(|block| block.backed_up().is_some());
    for FileBlock { block, .. } in others {
        assert!(!cluster.datanodes.iter().any(|d| d.serves(block)), "{block:?} is not uploaded");
    }

    wipe(&mut cluster);
    if rng.random() {
        let rows = cluster.rows.clone();
        restore(&mut cluster, &rows);
        enable(&mut cluster);
    }
    store.run(&mut cluster, DEAD_AFTER + 20);
    for FileBlock { block, .. } in stored {
        let now = cluster.stored(block.id).unwrap();
        let good = cluster.datanodes.iter().filter(|d| d.serves(now.block.block)).count();
        assert_eq!(
            (good, now.block.block.length),
            (now.replication.into(), block.length),
            "{now:?}"
        );
    }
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
    assert_eq!(cluster.known().total_blocks(), 2);
    assert_eq!((cluster.index, store.objects.len(), cluster.holders(unmarked)), (index, 2, vec![]));

    enable(&mut cluster);
    let own = cluster.write(1, &[0], false);
    let block = cluster.stored(own).unwrap().block.block;
    store.objects.insert(name(&cluster, own, Mark::of(&block, 0)));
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
