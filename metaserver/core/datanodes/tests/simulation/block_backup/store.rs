//! A model of the object store, and of the requests with which a worker does a job.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use metafs_namespace::block_backup::{Eras, Lookup, Piece, PieceList};
use metafs_namespace::blocks::{Block, FileBlock, Target};
use metafs_types::Problem;
use metafs_types::block_jobs::{Job, JobResult, Task};

use super::{inform, take_jobs};
use crate::cluster::Cluster;

/// The name of an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Name {
    pub era: u64,
    pub piece: Piece,
}

impl Name {
    pub fn of(eras: &Eras, era: u32, piece: Piece) -> Self {
        Self { era: eras.get(era).unwrap().name, piece }
    }

    /// The objects that the mark of a block names.
    pub fn marked(eras: &Eras, row: &FileBlock) -> Vec<Self> {
        let Some(PieceList { era, pieces, .. }) = row.pieces() else { return Vec::new() };
        pieces.into_iter().map(|piece| Self::of(eras, era, piece)).collect()
    }
}

/// How far a job is. Anything can happen between two stages.
#[derive(Clone)]
pub enum Stage {
    Taken,
    Read(Piece, Bytes),
    /// The leader has confirmed the line, and the object is on its way to the store.
    Sent(PieceList, Bytes),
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
    /// The blocks whose objects it does not take.
    pub refused: BTreeSet<u64>,
    /// So many loads fail at their DataNode, before the next one is tried.
    pub failing_loads: u32,
    /// As when a check needs a former store that is gone.
    pub fails_checks: bool,
    /// The blocks of which a check has read an object.
    pub checked: BTreeSet<u64>,
    /// All objects that have ever existed.
    published: BTreeMap<Name, Bytes>,
}

fn read(cluster: &Cluster, from: &Target, block: Block) -> Option<Bytes> {
    cluster.datanodes.iter().find(|own| own.uuid == from.datanode && !own.is_down)?.read(block)
}

impl Store {
    /// Reads as much of a block as a worker does.
    pub fn find(&self, eras: &Eras, lookup: &Lookup) -> Option<(PieceList, Bytes)> {
        let read = |list: PieceList| self.get(eras, &list).map(|bytes| (list, bytes));
        let assemble = |era: u32| {
            let names = self.objects.keys().filter(|name| name.era == eras.all[era as usize].name);
            lookup.assemble(eras, era, &Vec::from_iter(names.map(|name| name.piece)))
        };
        lookup.guesses(eras).into_iter().find_map(read).or_else(|| {
            let lists = lookup.listed_eras(eras).into_iter().filter_map(assemble);
            lists.min_by_key(|list| Reverse(list.valid)).and_then(read)
        })
    }

    /// Reads the valid bytes of all pieces.
    pub fn get(&self, eras: &Eras, list: &PieceList) -> Option<Bytes> {
        let mut bytes = Vec::new();
        for (piece, span) in list.spans() {
            let object = self.objects.get(&Name::of(eras, list.era, piece))?;
            bytes.extend_from_slice(&object[..(span.end - span.start) as usize]);
        }
        Some(bytes.into())
    }

    /// Whether a worker finds all that the store should have of a block.
    pub fn has(&self, eras: &Eras, row: &FileBlock, is_strict: bool) -> bool {
        let found = self.find(eras, &Lookup::of(row, is_strict));
        found.is_some_and(|(list, _)| list.valid == row.extent())
    }

    /// Those of these bytes that survive the loss of all disks.
    pub fn saved(&self, eras: &Eras, row: &FileBlock) -> Bytes {
        self.find(eras, &Lookup::of(row, true)).map(|(_, bytes)| bytes).unwrap_or_default()
    }

    /// Takes a job to its next stage. It starts even if its block has changed, as on a member that lags.
    pub fn advance(&mut self, cluster: &mut Cluster, job: &Job, stage: Stage) -> Stage {
        let (Job { block, task, start, .. }, lookup) = (job, job.lookup());
        let wanted = lookup.wanted;
        let eras = cluster.view().eras().unwrap();
        let refused = JobResult::datanode_failed("refuses");
        Stage::Done(match (stage, task) {
            (Stage::Done(result), _) => result,
            _ if self.is_down || (self.fails_checks && *task == Task::Check) => {
                JobResult::StoreFailed(Problem::Unreachable, "down".into(), Default::default())
            }
            (Stage::Taken, Task::Upload { source: Some(from), .. }) => {
                let mut all = [from].into_iter().chain(job.spares.iter().map(|(_, spare)| spare));
                let prefix = Block { length: wanted.length, ..*block };
                match all.find_map(|from| read(cluster, from, prefix)) {
                    Some(all) => {
                        return Stage::Read(wanted.piece(*start), all.slice(*start as usize..));
                    }
                    None => refused,
                }
            }
            (Stage::Taken, Task::UploadGroup { sources, .. }) => {
                let spares = job.spares.iter().map(|(index, spare)| (*index, spare));
                let all = (0..).zip(sources).chain(spares).filter_map(|(index, from)| {
                    Some((index, read(cluster, from, job.internal(index).unwrap())?))
                });
                let mut found = BTreeMap::from_iter(all.take(sources.len()));
                if found.len() < sources.len() {
                    return Stage::Done(refused);
                }
                let mut object = Vec::new();
                for index in 0..sources.len() as u8 {
                    let decode = || {
                        assert!(job.codec.is_some());
                        // A recovery keeps only the full stripes of what was written.
                        let Block { id, length, .. } = job.internal(index).unwrap();
                        cluster.written[&id].slice(..length as usize)
                    };
                    object.extend_from_slice(&found.remove(&index).unwrap_or_else(decode));
                }
                assert_eq!(object.len() as u64, wanted.length);
                return Stage::Read(wanted.piece(0), object.into());
            }
            (Stage::Taken, _) if self.archived.contains(&block.id) => {
                JobResult::archived("archived".into())
            }
            (_, Task::Check) => self.find(&eras, &lookup).map_or(JobResult::Absent, |(list, _)| {
                self.checked.insert(block.id);
                job.stored(list)
            }),
            (Stage::Taken, _) => match self.find(&eras, &lookup) {
                Some((list, bytes)) if list.valid >= wanted.length => {
                    return Stage::Read(lookup.copy_of(&list), bytes);
                }
                _ => JobResult::Absent,
            },
            (Stage::Read(..), Task::Load(_)) if self.failing_loads > 0 => {
                self.failing_loads -= 1;
                refused
            }
            (Stage::Read(_, bytes), Task::Load(to)) => {
                let target = cluster.datanodes.iter_mut().find(|d| d.uuid == to.datanode);
                if target.is_some_and(|d| d.receive(*block, bytes)) {
                    JobResult::Loaded
                } else {
                    refused
                }
            }
            (Stage::Read(_, object), Task::LoadGroup(targets)) => {
                let ranges = Vec::from_iter(job.striping.unwrap().object_ranges(block.length));
                let is_loaded = targets.iter().all(|(index, to)| {
                    let range = &ranges[usize::from(*index)];
                    let bytes = object.slice(range.start as usize..range.end as usize);
                    let target = cluster.datanodes.iter_mut().find(|d| d.uuid == to.datanode);
                    target.is_some_and(|d| d.receive(job.internal(*index).unwrap(), bytes))
                });
                if is_loaded { JobResult::Loaded } else { refused }
            }
            (
                Stage::Read(piece, bytes),
                Task::Upload { era, .. } | Task::UploadGroup { era, .. },
            ) => {
                if job.has_line(cluster.stored(block.id).as_ref().map(|now| &now.block)) {
                    return Stage::Sent(lookup.after_upload(*era, piece), bytes);
                }
                JobResult::Outdated
            }
            (Stage::Sent(..), _) if self.refused.contains(&block.id) => {
                JobResult::StoreFailed(Problem::Other, "refused".into(), Default::default())
            }
            (Stage::Sent(list, bytes), _) => {
                let name = Name::of(&eras, list.era, list.last());
                let first = self.published.entry(name).or_insert(bytes.clone());
                assert!(*first == bytes, "{name:?} had other bytes before");
                self.objects.insert(name, bytes);
                self.archived.remove(&block.id);
                job.stored(list)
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
