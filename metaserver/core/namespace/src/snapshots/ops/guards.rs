//! Refuses the deletions and moves that snapshots forbid.

use std::sync::Arc;

use super::refuse;
use crate::batch::Batch;
use crate::error::{Failure, RowsError};
use crate::inode::Inode;
use crate::keys;
use crate::path::reserved::path_within;
use crate::path::{self, MAX_PATH_DEPTH};
use crate::rows::Rows;
use crate::snapshots::covers::CoverFinder;
use crate::snapshots::keys::Section;

/// The search for the root that an error names ends after so many.
const MAX_SEARCHED: usize = 1000;

impl<R: Rows + ?Sized> Batch<'_, R> {
    /// Checks that no directory at or below `top` has snapshots (`checkSnapshot`).
    #[inline]
    pub(crate) fn verify_no_snapshots(&mut self, top: &Inode, path: &str) -> Result<(), Failure> {
        if top.snapshots.get().snapshots == 0 {
            return Ok(());
        }
        let root = self.find_root(path, |root| root.snapshots.get().snapshots > 0)?;
        refuse(format!(
            "The directory {root} cannot be deleted since {root} is snapshottable and already has \
             snapshots"
        ))
    }

    /// Checks that a move of `top` below the directories `above` puts no root into another one.
    #[inline]
    pub(crate) fn verify_not_nested(
        top: &Inode,
        above: &[Arc<Inode>],
        (action, src, dst): (&str, &str, &str),
    ) -> Result<(), Failure> {
        if top.snapshots.roots() == 0 || !above.iter().any(|inode| inode.is_snapshottable()) {
            return Ok(());
        }
        let dst = path::parent(dst).unwrap_or(dst);
        refuse(format!(
            "Unable to {action} because {src} has snapshottable descendant directories and {dst} \
             is a descent of a snapshottable directory, and HDFS does not support nested \
             snapshottable directory."
        ))
    }

    /// Whether a snapshot contains the inode.
    pub(crate) fn is_in_snapshot(&mut self, id: u64) -> Result<bool, RowsError> {
        Ok(self.overlay.has_journal() && !CoverFinder::default().find(self, id)?.is_empty())
    }

    /// Names a root at or below `top` for a message.
    #[cold]
    pub(super) fn find_root(
        &mut self,
        top: &str,
        is_wanted: impl Fn(&Inode) -> bool,
    ) -> Result<String, RowsError> {
        for (key, _) in self.overlay.scan_raw(&Section::Roots.prefix(), MAX_SEARCHED)? {
            let id = keys::trailing_id(&key).unwrap_or_default();
            if self.overlay.inode(id)?.is_some_and(|root| is_wanted(&root))
                && let Some(found) = path_within(self, id, MAX_PATH_DEPTH)?
                && path::starts_with(&found, top)
            {
                return Ok(found);
            }
        }
        Ok(path::join(top, "..."))
    }
}
