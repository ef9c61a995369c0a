//! What frontends and workers exchange with the manager about the objects of blocks.

use std::net::SocketAddr;
use std::time::Instant;

use metafs_namespace::blocks::{Block, FileBlock};
use metafs_types::block_jobs::{Job, JobResult};

use super::Datanodes;
use crate::job_board::{BackupReport, JobBoard, Lane};
use crate::rules::objects;
use crate::state::State;

/// A batch of jobs is full with so many jobs, or with blocks of so many bytes.
const BATCH_JOBS: usize = 128;
const BATCH_BYTES: u64 = 16 << 20;

impl State {
    /// Whether a DataNode of a block's pipeline is registered, and counts without a reported replica.
    ///
    /// A block of a restored complete time has no writer, so a full report settles that. A DataNode
    /// without it would tell readers and recoveries the length 0, which hides the loss.
    pub(crate) fn may_have_unreported(&self, datanode: &str, block: &FileBlock) -> bool {
        let needs_replica = block.ends_at_flushed(self.flushed_through)
            && self.stored_length(block) < block.extent();
        self.datanodes.get(datanode).is_some_and(|own| !(needs_replica && own.is_known))
    }

    fn is_in_store(&self, block: &FileBlock) -> bool {
        let board = self.leadership.as_ref().map(|own| &own.board);
        objects::is_in_store(block, self.inherited_stamp, board)
    }

    fn stored_length(&self, block: &FileBlock) -> u64 {
        objects::stored_length(block, self.leadership.as_ref().map(|own| &own.board))
    }
}

impl Datanodes {
    pub(crate) fn with_board<T>(&self, edit: impl FnOnce(&mut JobBoard) -> T) -> Option<T> {
        self.state.write().leadership.as_mut().map(|own| edit(&mut own.board))
    }

    /// Applies [`metafs_namespace::View::flushed_through`].
    pub fn set_flushed_through(&self, stamp: u64) {
        if self.state.read().flushed_through != stamp {
            self.state.write().flushed_through = stamp;
        }
    }

    /// Applies [`metafs_namespace::block_backup::Eras::inherited_stamp`].
    pub fn set_inherited_stamp(&self, stamp: u64) {
        if self.state.read().inherited_stamp != stamp {
            self.state.write().inherited_stamp = stamp;
        }
    }

    /// Whether a block would survive the loss of all its replicas, as far as this server knows.
    pub fn is_in_store(&self, block: &FileBlock) -> bool {
        self.state.read().is_in_store(block)
    }

    /// So many bytes at the start of a block are in the store, as far as this server knows.
    pub fn stored_length(&self, block: &FileBlock) -> u64 {
        self.state.read().stored_length(block)
    }

    /// Whether this server leads, and has looked for all that the store has of an open block.
    pub fn has_searched(&self, block: &FileBlock) -> bool {
        self.state.read().leadership.iter().any(|own| own.board.has_searched(block.block.id))
    }

    /// Whether clients get a block from the store, as the DataNodes that answer lack it. If the
    /// store has only its beginning, they get that once no replica can be read at all.
    pub fn is_read_from_store(&self, block: &FileBlock, now: Instant) -> bool {
        let state = self.state.read();
        let holders = || state.row_holders(block.block.id, now);
        if block.is_being_written() {
            false
        } else if state.is_in_store(block) {
            !objects::suffice(block, &holders(), |own| {
                !own.standing.is_stale && objects::is_exact(block, own)
            })
        } else {
            state.stored_length(block) > 0
                && !state.awaits_reports(now)
                && holders().iter().all(|own| own.rank(&block.block).is_none())
        }
    }

    /// Whether a block is being written, and this server knows no DataNode that may have it.
    pub fn is_lost_end(&self, block: &FileBlock, now: Instant) -> bool {
        let state = self.state.read();
        block.is_being_written()
            && (block.backed_up().is_some() || !state.awaits_reports(now))
            && state.row_replicas(block.block.id).next().is_none()
            && !block
                .pipeline
                .iter()
                .flatten()
                .any(|to| state.may_have_unreported(&to.datanode, block))
    }

    /// The workers that serve objects to the clients of this server; empty: it does so itself.
    pub fn workers(&self) -> Vec<SocketAddr> {
        self.state.read().workers.clone()
    }

    pub fn set_workers(&self, workers: Vec<SocketAddr>) {
        if self.state.read().workers != workers {
            self.state.write().workers = workers;
        }
    }

    /// Lets the replica of a block be loaded before all others.
    pub fn request_load(&self, id: u64) {
        self.with_board(|board| board.wanted.insert(id));
    }

    /// Stops the eviction of a block for an append, and lets it get its replicas back.
    ///
    /// Returns how many of them it still lacks; `None`: it has none, or one is being deleted.
    pub fn hold(&self, block: &Block, replication: u16, now: Instant) -> Option<usize> {
        let mut state = self.state.write();
        let own = state.leadership.as_mut()?;
        if own.board.held.insert(block.id, now).is_none() {
            own.changed.insert(block.id);
        }
        let mut holders = state.holders(block.id, now);
        holders.retain(|holder| holder.standing.is_live);
        let good = holders.iter().filter(|holder| holder.is_good(block)).count();
        let possible = state.counts(now).answering;
        let is_usable =
            good > 0 && !holders.iter().any(|own| own.may_vanish() && !own.standing.is_stale);
        is_usable.then(|| possible.min(replication.into()).saturating_sub(good))
    }

    /// Lets the objects of blocks be checked.
    pub fn doubt_objects(&self, ids: &[u64]) {
        self.with_board(|board| board.doubted.extend(ids.iter().copied()));
    }

    /// Likewise, and also those that were not found before. Returns false if no manager runs.
    pub fn doubt_with_absences(&self, ids: &crate::BlockSet) -> bool {
        let doubt = |board: &mut JobBoard| {
            board.doubted.insert_all(ids);
            board.doubted.insert_all(&board.absent);
            board.doubted.insert_all(&board.archived);
            // Some of these have no mark, so no listing is compared with them.
            board.doubted.insert_all(&board.found);
        };
        self.with_board(doubt).is_some()
    }

    /// Returns whether blocks are damaged. If it `takes` the news, it also returns whether an
    /// intact block has become damaged since the last such call, even if it is repaired by now.
    pub fn take_damage(&self, takes: bool) -> (bool, bool) {
        let (is_damaged, is_new) =
            self.state.read().leadership.as_ref().map_or((false, false), |own| {
                let is_damaged = own.board.report.iter().any(|last| last.status.damaged_blocks > 0);
                (is_damaged, takes && own.board.has_new_damage)
            });
        if is_new {
            self.with_board(|board| board.has_new_damage = false);
        }
        (is_damaged, is_new)
    }

    /// Lets archived objects be uploaded once more, if repeated archiving has stopped that.
    pub fn request_replacement(&self) {
        self.with_board(|board| board.is_replacement_requested = true);
    }

    /// Whether objects are archived, and some of the blocks that were uploaded again for that.
    pub fn archiving(&self, limit: usize) -> Option<(bool, Vec<u64>)> {
        let state = self.state.read();
        let board = &state.leadership.as_ref()?.board;
        let replaced = board.replaced.from(0).take(limit).collect();
        Some((!board.archived.is_empty(), replaced))
    }

    /// Takes those blocks over from a former leader. Returns false if no manager runs.
    pub fn recall_replaced(&self, ids: &[u64]) -> bool {
        self.with_board(|board| board.replaced.extend(ids.iter().copied())).is_some()
    }

    /// Takes a batch of jobs. Each must come back through [`Self::finish_job`].
    pub fn take_jobs(&self, lane: Lane) -> Vec<Job> {
        let (mut jobs, mut bytes) = (Vec::new(), 0_u64);
        self.with_board(|board| {
            while jobs.len() < BATCH_JOBS
                && bytes < BATCH_BYTES
                && let Some(job) = board.ready[lane as usize].pop_front()
            {
                bytes = bytes.saturating_add(job.bytes());
                jobs.push(job);
            }
        });
        jobs
    }

    pub fn finish_job(&self, job: Job, result: JobResult, now: Instant) {
        if let Some((from, block)) = job.corrupt_replica(&result)
            && self.mark_damaged(&from.datanode, &block, now)
        {
            tracing::warn!(%block, datanode = from.datanode, "a replica is corrupt");
        }
        self.with_board(|board| board.finished.push((job, result)));
    }

    /// `None` unless this server leads, and its manager has taken a step.
    pub fn backup_report(&self) -> Option<BackupReport> {
        let state = self.state.read();
        let board = &state.leadership.as_ref()?.board;
        let report = board.report.clone()?;
        Some(BackupReport { has_doubts: report.has_doubts || !board.doubted.is_empty(), ..report })
    }
}
