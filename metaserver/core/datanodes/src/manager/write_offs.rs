//! Finds the missing blocks of deleted files, which do not count as missing.
//!
//! Administrators end the alert about a missing block by deleting its file, and undelete may keep
//! that file for days. No event names the blocks of a tree that is deleted or brought back, so all
//! missing blocks are looked up in turns.

use std::time::{Duration, Instant};

use metafs_namespace::{Rows, RowsError, View};

use crate::block_set::BlockSet;

/// Limit of blocks that a step looks up.
const STEP: usize = 1024;

/// Pause after a step that has found no change.
const PAUSE: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(super) struct WriteOffs {
    /// Blocks without a readable replica, whose files are deleted.
    pub blocks: BlockSet,
    /// The id at which the next step starts.
    next: u64,
    paused_until: Option<Instant>,
    /// Not all of `blocks` were looked up since a file was brought back.
    pub is_stale: bool,
}

impl WriteOffs {
    /// Looks all blocks up again, without pauses.
    pub fn restart(&mut self) {
        if !self.blocks.is_empty() {
            (self.next, self.paused_until, self.is_stale) = (0, None, true);
        }
    }

    /// Returns blocks whose files were deleted or brought back. The caller must check them.
    pub fn advance<R: Rows + ?Sized>(
        &mut self,
        view: &View<'_, R>,
        missing: &BlockSet,
        now: Instant,
    ) -> Result<Vec<u64>, RowsError> {
        let mut changed = Vec::new();
        if self.paused_until.is_some_and(|end| now < end) {
            return Ok(changed);
        }
        let sets = [missing, &self.blocks].into_iter();
        let mut ids = Vec::from_iter(sets.flat_map(|set| set.from(self.next).take(STEP + 1)));
        ids.sort_unstable();
        self.next = ids.get(STEP).copied().unwrap_or(0);
        for id in ids.into_iter().take(STEP) {
            let path =
                view.block_by_id(id)?.map(|stored| view.visible_path(stored.file)).transpose()?;
            let is_deleted = path == Some(None);
            if self.blocks.contains(id) != is_deleted {
                self.blocks.set(id, is_deleted);
                changed.push(id);
            }
        }
        self.is_stale &= self.next != 0;
        self.paused_until = (changed.is_empty() && !self.is_stale).then(|| now + PAUSE);
        Ok(changed)
    }
}
