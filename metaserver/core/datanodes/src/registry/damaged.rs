//! Marks replicas as damaged, and as intact again.

use std::time::Instant;

use metafs_namespace::blocks::Block;
use metafs_namespace::blocks::damaged::DamagedReplica;

use super::Datanodes;
use crate::ReplicaState::{Damaged, Finalized};
use crate::rules::Holder;
use crate::state::{State, block};
use crate::{Location, Replica, ReplicaState};

impl State {
    /// Finds a DataNode's finished replica of a version of a block, even if it is damaged.
    pub fn finished_replica(&self, uuid: &str, block: &Block, now: Instant) -> Option<Holder> {
        self.holders(block.id, now).into_iter().find(|holder| {
            self.uuid(holder) == uuid
                && holder.replica.generation_stamp == block.generation_stamp
                && matches!(holder.replica.state, Finalized | Damaged)
        })
    }

    /// Sets the state of a finished replica, and returns its former one.
    pub fn mark(
        &mut self,
        uuid: &str,
        block: &Block,
        state: ReplicaState,
        now: Instant,
    ) -> Option<ReplicaState> {
        let Holder { storage, replica, .. } = self.finished_replica(uuid, block, now)?;
        if replica.state != state {
            self.replicas.insert(&Replica { state, ..replica }, storage);
            if let Some(leadership) = &mut self.leadership {
                leadership.changed.insert(block.id);
                leadership.marked.insert(block.id);
            }
        }
        Some(replica.state)
    }

    /// Returns the recorded marks of a DataNode that have not ended.
    pub fn recorded_marks(&self, uuid: &str) -> Vec<DamagedReplica> {
        let Some(leadership) = &self.leadership else { return Vec::new() };
        let has_ended = |id| leadership.ended_marks.iter().any(|it| it.0 == id && it.1 == uuid);
        let all = leadership.recorded_marks.iter();
        all.filter(|own| own.datanode == uuid && !has_ended(own.block.id)).cloned().collect()
    }

    /// Queues a replica for [`Datanodes::next_to_reread`].
    pub fn reread(&mut self, replica: DamagedReplica) {
        if let Some(leadership) = &mut self.leadership
            && !leadership.to_reread.contains(&replica)
        {
            leadership.to_reread.push(replica);
        }
    }
}

impl Datanodes {
    /// Records that a client or a DataNode has found a replica damaged. Returns false if this
    /// server knows no such replica, or has marked it already.
    pub fn mark_damaged(&self, uuid: &str, block: &Block, now: Instant) -> bool {
        self.state.write().mark(uuid, block, Damaged, now) == Some(Finalized)
    }

    /// Records that all bytes of a replica match their checksums.
    pub fn mark_intact(&self, uuid: &str, block: &Block, now: Instant) {
        let mut state = self.state.write();
        state.mark(uuid, block, Finalized, now);
        if let Some(leadership) = &mut state.leadership {
            leadership.ended_marks.push((block.id, uuid.into()));
        }
    }

    /// Queues a replica again whose read has failed.
    pub fn reread(&self, replica: DamagedReplica) {
        self.state.write().reread(replica);
    }

    /// Takes a replica of which it is uncertain whether it is damaged, and whose DataNode answers.
    pub fn next_to_reread(&self, now: Instant) -> Option<(Block, Location)> {
        let mut state = self.state.write();
        loop {
            let answers = |uuid| state.datanodes.get(uuid).is_some_and(|own| !own.is_stale(now));
            let mut waiting = state.leadership.as_ref()?.to_reread.iter();
            let at = waiting.position(|own| answers(&own.datanode))?;
            let next = state.leadership.as_mut()?.to_reread.remove(at);
            if let Some(holder) = state.finished_replica(&next.datanode, &next.block, now) {
                return Some((block(&holder.replica), state.locate(&holder, now)?));
            }
        }
    }
}
