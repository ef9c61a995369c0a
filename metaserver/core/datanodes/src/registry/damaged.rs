//! Marks replicas as damaged, and as intact again.

use std::time::{Duration, Instant};

use metafs_namespace::blocks::Block;
use metafs_namespace::blocks::damaged::DamagedReplica;
use metafs_types::striping::row_id;

use super::Datanodes;
use crate::ReplicaState::{Damaged, Finalized};
use crate::marks::{MAX_RECORDED, lacking};
use crate::orders::Reread;
use crate::rules::Holder;
use crate::state::{State, block};
use crate::{Location, Replica, ReplicaState};

/// Time until a read that has decided nothing is repeated.
const REREAD_PAUSE: Duration = Duration::from_secs(60);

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

    /// Whether a live replica of a block or a group counts as damaged, but may be intact.
    pub fn awaits_reread(&self, id: u64, now: Instant) -> bool {
        let all = self.leadership.iter().flat_map(|own| &own.to_reread).map(|own| &own.replica);
        all.filter(|own| row_id(own.block.id) == id).any(|own| {
            let holder = self.finished_replica(&own.datanode, &own.block, now);
            holder.is_some_and(|holder| holder.standing.is_live)
        })
    }

    pub fn decides_marks(&self) -> bool {
        self.leadership.as_ref().is_some_and(|own| own.decides_marks)
    }

    /// Applies the marks that a leader has recorded, and removes those that it has ended.
    pub fn follow_marks(&mut self, recorded: Vec<DamagedReplica>, now: Instant) {
        // A full row also lacks the marks that more urgent ones have displaced.
        if recorded.len() < MAX_RECORDED {
            for own in lacking(std::mem::take(&mut self.marks).kept(), &recorded) {
                self.mark(&own.datanode, &own.block, Finalized, now);
            }
        }
        for own in &recorded {
            self.mark(&own.datanode, &own.block, Damaged, now);
            self.marks.add(own.clone());
        }
        self.marks.recorded = recorded;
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
        state.marks.end(uuid, block.id);
    }

    /// Applies the marks that `read` finds in the namespace, unless this server's manager decides
    /// about them. A new leader serves before its manager starts, so call it also before a verdict
    /// on blocks.
    ///
    /// # Errors
    /// Those of `read`.
    pub fn follow_marks<E>(
        &self,
        read: impl Fn() -> Result<Vec<DamagedReplica>, E>,
        now: Instant,
    ) -> Result<(), E> {
        let followed =
            |state: &State| (!state.decides_marks()).then(|| state.marks.recorded.clone());
        loop {
            let Some(former) = followed(&self.state.read()) else { return Ok(()) };
            let recorded = read()?;
            if recorded == former {
                return Ok(());
            }
            // Another caller may have applied a newer row meanwhile.
            let mut state = self.state.write();
            if followed(&state) == Some(former) {
                state.follow_marks(recorded, now);
                return Ok(());
            }
        }
    }

    /// Returns a replica of which it is uncertain whether it is damaged, and whose DataNode answers.
    /// It is returned again after a pause, until [`Self::end_reread`].
    pub fn next_to_reread(&self, now: Instant) -> Option<(Block, Location)> {
        let mut state = self.state.write();
        loop {
            let is_due = |Reread { replica, tried }: &Reread| {
                tried.is_none_or(|time| now >= time + REREAD_PAUSE)
                    && state.datanodes.get(&replica.datanode).is_some_and(|own| !own.is_stale(now))
            };
            let at = state.leadership.as_ref()?.to_reread.iter().position(is_due)?;
            let replica = state.leadership.as_mut()?.to_reread.remove(at).replica;
            if let Some(holder) = state.finished_replica(&replica.datanode, &replica.block, now) {
                // At the end of the queue, a replica that always fails holds up no other.
                state.leadership.as_mut()?.to_reread.push(Reread { replica, tried: Some(now) });
                return Some((block(&holder.replica), state.locate(&holder, now)?));
            }
        }
    }

    /// Records that a read has shown all that can be known about a replica.
    pub fn end_reread(&self, uuid: &str, block: &Block) {
        if let Some(leadership) = &mut self.state.write().leadership {
            let is_it = |own: &DamagedReplica| own.block.id == block.id && own.datanode == uuid;
            leadership.to_reread.retain(|own| !is_it(&own.replica));
        }
    }

    /// Records that a read has failed. A DataNode that hangs would cost a timeout for each replica,
    /// so all of them pause.
    pub fn defer_rereads(&self, uuid: &str, now: Instant) {
        let mut state = self.state.write();
        let all = state.leadership.iter_mut().flat_map(|own| &mut own.to_reread);
        all.filter(|own| own.replica.datanode == uuid).for_each(|own| own.tried = Some(now));
    }
}
