//! Random histories of one cluster, whose leader must know which blocks wait for their upload.

use std::sync::Arc;
use std::time::Duration;

use metafs_datanodes::Datanodes;
use metafs_namespace::blocks::{Block, FileBlock};
use metafs_types::block_jobs::{Job, JobResult};
use rand::RngExt;
use rand::rngs::StdRng;

use super::store::{Name, Store};
use super::{blocks, enable, inform, take_jobs, wipe};
use crate::cluster::{Cluster, DEAD_AFTER, SERVERS};
use crate::faults::{DATANODES, client, fault, for_seeds, heal};
use crate::restores::restore;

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
            _ => {
                let term = cluster.term;
                fault(&mut cluster, datanode, server, rng);
                // A server that is elected again has dropped the calls of its former term.
                let leader = &cluster.servers[cluster.leader].known;
                for (caller, ..) in &mut running {
                    if cluster.term != term && Arc::ptr_eq(caller, leader) {
                        *caller = Arc::default();
                    }
                }
            }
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

impl Store {
    /// Checks that each mark has its object, and that the leader counts all other blocks.
    fn check_counts(&self, cluster: &Cluster) {
        let (eras, mut waiting) = (cluster.view().eras().unwrap(), (0, 0));
        for stored in blocks(cluster) {
            let Block { length, .. } = stored.block;
            assert!(
                Name::marked(&eras, &stored).iter().all(|name| self.objects.contains_key(name))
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
