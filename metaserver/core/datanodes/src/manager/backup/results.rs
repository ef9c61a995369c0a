//! Takes in what has happened since the last step: results of jobs, doubts, and ends of waits.

use std::mem::take;
use std::time::{Duration, Instant};

use metafs_namespace::block_backup::{BlockBackupOp, Mark};
use metafs_namespace::blocks::Block;
use metafs_types::Problem;
use metafs_types::block_jobs::{Job, JobResult, Task};

use super::{Backup, Context};
use crate::block_set::BlockSet;
use crate::job_board::JobBoard;
use crate::manager::round::Round;
use crate::state::State;

/// Limit of marks in one command.
const MAX_MARKS: usize = 1000;
/// The pause before a job is repeated. It grows with the age of the failures.
const MIN_REST: Duration = Duration::from_secs(1);
const MAX_REST: Duration = Duration::from_secs(30);
/// How long a WARM or COLD block keeps its replicas for the next append.
const MIN_HOLD: Duration = Duration::from_secs(10);
const MAX_HOLD: Duration = Duration::from_secs(60);

impl Backup {
    /// Takes the results of jobs and the doubts from the board. Returns the blocks to check.
    pub fn collect(&mut self, state: &mut State, round: &Round, is_changed: bool) -> BlockSet {
        let now = round.now;
        state.inherited_stamp = self.context.eras.inherited_stamp();
        let mut due = take(&mut self.marked);
        let Some(board) = state.leadership.as_mut().map(|own| &mut own.board) else { return due };
        if is_changed {
            // The settings may name another store now.
            board.found = BlockSet::default();
        }
        if !self.context.is_restored {
            // A check allows the deletion of a bad replica only in the step after its result.
            let found = take(&mut board.found);
            board.found.extend(due.from(0).filter(|id| found.contains(*id)));
            board.wanted.insert_all(&board.found);
        }
        if self.rechecks.are_due(board.absent.len() + board.archived.len(), now) || is_changed {
            board.doubted.insert_all(&board.absent);
            board.doubted.insert_all(&board.archived);
        }
        self.archived.advance(board, now);
        let age = self.store_failures.age(now).max(self.transfer_failures.age(now));
        if self.last_rest.is_none_or(|last| now >= last + (age / 8).clamp(MIN_REST, MAX_REST)) {
            self.last_rest = Some(now);
            due.insert_all(&take(&mut self.resting[1]));
            self.resting.reverse();
            self.open_era();
        }
        self.busy.remove_all(&due);
        self.has_uncounted_checks = false;
        let mut marks = Vec::new();
        for (job, result) in take(&mut board.finished) {
            self.archived.record(board, &job, &result, now);
            marks.extend(self.finish(board, job, result, now));
        }
        if !self.context.is_restored {
            let commands = marks.chunks(MAX_MARKS).map(<[_]>::to_vec);
            self.proposals.extend(commands.map(BlockBackupOp::SetMarks));
        }
        let hold = self.eviction_delay.clamp(MIN_HOLD, MAX_HOLD);
        due.extend(board.held.extract_if(.., |_, since| now >= *since + hold).map(|(id, _)| id));
        due.insert_all(&self.evictions.advance(round, self.eviction_delay));
        let doubted = take(&mut board.doubted);
        self.doubted.insert_all(&doubted);
        due.insert_all(&doubted);
        board.report.iter_mut().for_each(|report| report.has_doubts |= !doubted.is_empty());
        due
    }

    fn open_era(&mut self) {
        if let Context { is_enabled: true, era: None, .. } = self.context
            && !self.facts.opens_no_era
            && let Some(cluster) = self.facts.uploader.clone()
        {
            self.proposals.push(BlockBackupOp::OpenEra { name: rand::random(), cluster });
        }
    }

    /// Records the result of a job. Returns the new mark of its block, if it has one.
    fn finish(
        &mut self,
        board: &mut JobBoard,
        Job { block, mark, task }: Job,
        result: JobResult,
        now: Instant,
    ) -> Option<(Block, Mark)> {
        let id = block.id;
        if result.is_archived() {
            self.forget_failures(id);
            self.has_uncounted_checks |= self.doubted.remove(id);
            let next = if task == Task::Check { &mut self.marked } else { &mut self.resting[0] };
            next.insert(id);
            return None;
        }
        match &result {
            JobResult::StoreFailed(kind, why) => {
                self.store_failures.insert(id, *kind, why.clone(), now)
            }
            JobResult::TransferFailed(why) => {
                self.transfer_failures.insert(id, Problem::Unreachable, why.clone(), now);
            }
            _ => self.forget_failures(id),
        }
        let next = match result {
            JobResult::Stored(stored) => Some(stored),
            JobResult::Absent => mark
                .filter(|mark| mark.valid == block.length)
                .map(|mark| Mark { is_damaged: true, ..mark }),
            _ => {
                self.resting[0].insert(id);
                return None;
            }
        };
        if let (JobResult::Stored(read), Task::Check) = (&result, &task)
            && !self.facts.is_unverified
        {
            self.evictions.record_read(id, *read, now);
        }
        let exists = result != JobResult::Absent;
        if !exists && next.is_some() && !board.absent.contains(id) {
            tracing::warn!(%block, "the object of a block is missing or damaged");
        }
        board.absent.set(id, !exists);
        board.found.set(id, exists && task == Task::Check);
        if exists && task != Task::Check {
            self.repaired += u64::from(self.damaged.contains(id));
            self.uploaded = (self.uploaded.0 + 1, self.uploaded.1.saturating_add(block.length));
        }
        self.has_uncounted_checks |= self.doubted.remove(id);
        if !exists && !self.context.is_restored && next.is_some() && next != mark {
            // A replica, or an object in an earlier era, may still have the block.
            self.doubted.insert(id);
        }
        self.marked.insert(id);
        next.filter(|_| next != mark).map(|next| (block, next))
    }
}
