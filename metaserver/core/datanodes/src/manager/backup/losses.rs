//! Tells [`crate::losses`] what the store has answered, and keeps accepted losses out of the counts.

use metafs_types::block_jobs::{Job, JobResult, Task};

use super::Backup;
use crate::job_board::JobBoard;

impl Backup {
    /// Returns whether a block has no replica, and the store has not said whether it has the block.
    pub fn record_doubts(&mut self, board: &mut JobBoard, id: u64, lacks_replica: bool) -> bool {
        let (is_failing, is_unprobed) =
            (self.store_failures.contains(id), self.unprobed.contains(id));
        board.losses.failing.set(id, lacks_replica && is_failing);
        board.losses.unprobed.set(id, lacks_replica && is_unprobed);
        if !(lacks_replica && is_failing) {
            board.losses.unanswered.remove(id);
        }
        if !self.is_used() {
            self.doubted.remove(id);
        }
        // A block is busy until its row has the result of its job.
        if !(self.doubted.contains(id) || self.busy.contains(id) || board.doubted.contains(id)) {
            board.losses.asked.remove(id);
        }
        lacks_replica && (is_failing || is_unprobed || self.archived.blocks.contains(id))
    }

    /// Takes the result of any job. Returns true for a failed look at an accepted loss, which is no
    /// problem of the store: a person may have given that store up.
    pub(super) fn record_answer(
        &mut self,
        board: &mut JobBoard,
        job: &Job,
        result: &JobResult,
    ) -> bool {
        let id = job.block.id;
        let has_failed = matches!(result, JobResult::StoreFailed(..)) && !result.is_archived();
        if job.task == Task::Check {
            board.losses.unanswered.set(id, has_failed);
            if has_failed {
                board.losses.asked.remove(id);
            }
        }
        let is_expected = has_failed && self.accepted.contains(id);
        if is_expected {
            self.doubted.remove(id);
            self.marked.insert(id);
        }
        is_expected
    }

    /// `is_accepted`: the loss of all bytes is. The block is then only looked for now and then.
    pub(super) fn set_accepted(&mut self, board: &mut JobBoard, id: u64, is_accepted: bool) {
        if is_accepted && !self.accepted.contains(id) {
            board.forget_search(id);
            board.absent.insert(id);
            self.forget_failures(id);
        }
        self.accepted.set(id, is_accepted);
    }

    /// Whether a check is due of an object that the backup relies on.
    pub(super) fn awaits_checks(&self) -> bool {
        self.doubted.len() > self.accepted.len()
            || self.doubted.from(0).any(|id| !self.accepted.contains(id))
    }
}
