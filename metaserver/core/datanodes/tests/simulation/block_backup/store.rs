//! A model of the object store, and of the requests with which a worker does a job.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use metafs_namespace::block_backup::{Eras, Mark};
use metafs_namespace::blocks::{Block, FileBlock};
use metafs_types::Problem;
use metafs_types::block_jobs::{Job, JobResult, Task};

use super::{inform, take_jobs};
use crate::cluster::Cluster;

/// The name of an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Name {
    pub era: u64,
    pub id: u64,
    pub stamp: u64,
    pub length: u64,
}

impl Name {
    pub fn of(eras: &Eras, id: u64, mark: Mark) -> Self {
        Self { era: eras.get(mark.era).unwrap().name, id, stamp: mark.stamp, length: mark.length }
    }

    pub fn version(&self) -> Block {
        Block { id: self.id, generation_stamp: self.stamp, length: self.length }
    }
}

/// How far a job is. Anything can happen between two stages.
#[derive(Clone)]
pub enum Stage {
    Taken,
    Read(Bytes),
    /// The leader has confirmed the version, and the object is on its way to the store.
    Sent(Mark, Bytes),
    Done(JobResult),
}

#[derive(Default)]
pub struct Store {
    pub objects: BTreeMap<Name, Bytes>,
    /// The list of the garbage of each era.
    pub lists: BTreeMap<u64, Bytes>,
    pub is_down: bool,
    /// The blocks whose objects cannot be read until their next upload.
    pub archived: BTreeSet<u64>,
    /// As when a check needs a former store that is gone.
    pub fails_checks: bool,
    /// The blocks of which a check has read an object.
    pub checked: BTreeSet<u64>,
    /// All objects that have ever existed.
    published: BTreeMap<Name, Bytes>,
}

impl Store {
    /// Reads a whole block as a worker does. A block with a good mark has only that object.
    pub fn find(&self, eras: &Eras, block: &Block, mark: Option<Mark>) -> Option<(Mark, Bytes)> {
        let mut candidates = eras.candidates(block, mark);
        if candidates.first() == mark.as_ref() {
            candidates.truncate(1);
        }
        candidates.into_iter().find_map(|mark| Some((mark, self.get(eras, block.id, mark)?)))
    }

    /// Reads the valid bytes of an object.
    pub fn get(&self, eras: &Eras, id: u64, mark: Mark) -> Option<Bytes> {
        Some(self.objects.get(&Name::of(eras, id, mark))?.slice(..mark.valid as usize))
    }

    /// The bytes of a block that survive the loss of all disks.
    pub fn saved(&self, eras: &Eras, FileBlock { block, mark, .. }: &FileBlock) -> Bytes {
        let whole = self.find(eras, block, *mark).map(|(_, bytes)| bytes);
        whole.or_else(|| self.get(eras, block.id, (*mark)?)).unwrap_or_default()
    }

    /// Takes a job to its next stage. It starts even if its block has changed, as on a member that lags.
    pub fn advance(&mut self, cluster: &mut Cluster, job: &Job, stage: Stage) -> Stage {
        let Job { block, mark, task } = job;
        let eras = cluster.view().eras().unwrap();
        let refused = JobResult::TransferFailed("refused".into());
        Stage::Done(match (stage, task) {
            (Stage::Done(result), _) => result,
            _ if self.is_down || (self.fails_checks && *task == Task::Check) => {
                JobResult::StoreFailed(Problem::Unreachable, "down".into())
            }
            (Stage::Taken, Task::Upload { source: Some(from), .. }) => {
                let source =
                    cluster.datanodes.iter().find(|d| d.uuid == from.datanode && !d.is_down);
                return source
                    .and_then(|d| d.read(*block))
                    .map_or(Stage::Done(refused), Stage::Read);
            }
            (Stage::Taken, _) if self.archived.contains(&block.id) => {
                JobResult::archived("archived".into())
            }
            (_, Task::Check) => {
                self.find(&eras, block, *mark).map_or(JobResult::Absent, |(mark, _)| {
                    self.checked.insert(block.id);
                    JobResult::Stored(mark)
                })
            }
            (Stage::Taken, _) => match self.find(&eras, block, *mark) {
                Some((_, bytes)) => return Stage::Read(bytes),
                None => JobResult::Absent,
            },
            (Stage::Read(bytes), Task::Load(to)) => {
                let target = cluster.datanodes.iter_mut().find(|d| d.uuid == to.datanode);
                if target.is_some_and(|d| d.receive(*block, bytes)) {
                    JobResult::Loaded
                } else {
                    refused
                }
            }
            (Stage::Read(bytes), Task::Upload { era, .. }) => match cluster.stored(block.id) {
                Some(now) if now.block.block == *block && now.block.is_finished() => {
                    return Stage::Sent(Mark::of(block, *era), bytes);
                }
                _ => JobResult::Outdated,
            },
            (Stage::Sent(mark, bytes), _) => {
                let name = Name::of(&eras, block.id, mark);
                let first = self.published.entry(name).or_insert(bytes.clone());
                assert!(*first == bytes, "{name:?} had other bytes before");
                self.objects.insert(name, bytes);
                self.archived.remove(&block.id);
                JobResult::Stored(mark)
            }
        })
    }

    /// Does a whole job at once.
    pub fn work(&mut self, cluster: &mut Cluster, job: &Job) -> JobResult {
        let mut stage = Stage::Taken;
        loop {
            match self.advance(cluster, job, stage) {
                Stage::Done(result) => return result,
                next => stage = next,
            }
        }
    }

    pub fn run(&mut self, cluster: &mut Cluster, seconds: u32) {
        for _ in 0..seconds {
            inform(cluster);
            cluster.run(1);
            for job in take_jobs(cluster.known()) {
                let result = self.work(cluster, &job);
                cluster.known().finish_job(job, result, cluster.now);
            }
        }
    }
}
