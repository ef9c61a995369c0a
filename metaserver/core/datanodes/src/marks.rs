//! The damaged replicas whose marks outlast the reports of their DataNodes.
//!
//! A DataNode knows no marks, and a replica that it lists on another disk looks like a new copy.

use std::collections::{BTreeMap, BTreeSet};

use metafs_namespace::blocks::damaged::DamagedReplica;

use crate::{Replica, ReplicaState};

/// Limit of recorded replicas. Each change writes all of them.
pub(crate) const MAX_RECORDED: usize = 1024;

#[derive(Debug, Default)]
pub(crate) struct Marks {
    /// The marks in the namespace, when this server last read them.
    pub recorded: Vec<DamagedReplica>,
    /// The marks that were recorded or proposed, and have not ended. By the id of the block.
    kept: BTreeMap<u64, Vec<DamagedReplica>>,
}

impl Marks {
    /// Replaces the kept marks.
    pub fn keep(&mut self, all: impl IntoIterator<Item = DamagedReplica>) {
        self.kept.clear();
        all.into_iter().for_each(|own| self.add(own));
    }

    pub fn add(&mut self, mark: DamagedReplica) {
        self.end(&mark.datanode, mark.block.id);
        self.kept.entry(mark.block.id).or_default().push(mark);
    }

    pub fn kept(&self) -> impl Iterator<Item = &DamagedReplica> {
        self.kept.values().flatten()
    }

    /// Returns the mark of a replica that a DataNode reports.
    pub fn find(&self, uuid: &str, replica: &Replica) -> Option<&DamagedReplica> {
        self.kept.get(&replica.block)?.iter().find(|own| {
            own.datanode == uuid
                && own.block.generation_stamp == replica.generation_stamp
                && replica.state == ReplicaState::Finalized
        })
    }

    /// Ends the mark of a replica that was deleted, or found intact.
    pub fn end(&mut self, uuid: &str, id: u64) {
        if let Some(of_block) = self.kept.get_mut(&id) {
            of_block.retain(|own| own.datanode != uuid);
            if of_block.is_empty() {
                self.kept.remove(&id);
            }
        }
    }
}

/// Returns those of `all` that are not among `others`.
pub(crate) fn lacking<'a>(
    all: impl IntoIterator<Item = &'a DamagedReplica>,
    others: &[DamagedReplica],
) -> Vec<&'a DamagedReplica> {
    fn key(own: &DamagedReplica) -> (u64, u64, &str) {
        (own.block.id, own.block.generation_stamp, &own.datanode)
    }
    let others: BTreeSet<_> = others.iter().map(key).collect();
    all.into_iter().filter(|own| !others.contains(&key(own))).collect()
}
