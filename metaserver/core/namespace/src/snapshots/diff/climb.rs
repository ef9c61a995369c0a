//! Finds out in several steps that a very deep inode is outside of the compared tree.
//!
//! Any user below the same root can make such an inode, so it must not fail the diffs of others.

use std::collections::BTreeSet;

use crate::error::{ErrorKind, Failure, FsError};
use crate::inode::Inode;
use crate::path;
use crate::rows::Rows;
use crate::snapshots::versions::Version;

/// Limits the time and the memory of a step for one inode. Only renames make so deep a tree.
pub(super) const MAX_DEPTH: usize = 16 * path::MAX_PATH_DEPTH;

/// A climb remembers one of so many inodes, at which the ways from other inodes end.
const MARK_EVERY: usize = 256;
const MAX_MARKS: usize = 1024;

/// What the steps of one request know about the deep inodes of a version.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Climbs {
    outside: BTreeSet<u64>,
    pending: Option<Climb>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Climb {
    start: u64,
    reached: u64,
    marks: Vec<u64>,
}

pub(super) fn too_deep(inode: u64) -> Failure {
    let message = format!(
        "Cannot compare the snapshots: inode {inode} has changed, and is more than {MAX_DEPTH} \
         levels deep"
    );
    FsError::new(ErrorKind::Snapshot, message).into()
}

/// The number of directories below an inode; `None` for a file.
fn size(inode: &Inode) -> Option<u64> {
    inode.directory().map(|body| body.below.directories)
}

impl Climbs {
    pub fn is_outside(&self, id: u64) -> bool {
        self.outside.contains(&id)
    }

    pub fn is_pending(&self) -> bool {
        self.pending.is_some()
    }

    pub fn start(&mut self, id: u64) {
        self.pending = Some(Climb { start: id, reached: id, marks: vec![id] });
    }

    /// Continues the pending climb. Fails if it arrives at `top`, which has so many `directories`.
    pub fn advance(
        &mut self,
        rows: &Version<'_, impl Rows + ?Sized>,
        top: u64,
        directories: u64,
    ) -> Result<(), Failure> {
        let Some(mut climb) = self.pending.take() else { return Ok(()) };
        let (mut next, mut levels) = (rows.stored_inode(climb.reached)?, 0);
        while let Some(inode) = next {
            if inode.id == top {
                return Err(too_deep(climb.start));
            } else if levels == MAX_DEPTH {
                self.pending = Some(Climb { reached: inode.id, ..climb });
                return Ok(());
            }
            levels += 1;
            if levels % MARK_EVERY == 0 && climb.marks.len() < MAX_MARKS {
                climb.marks.push(inode.id);
            }
            let entry = rows.dentry(inode.parent, inode.name.as_bytes())?;
            if entry.is_none_or(|entry| entry.child != inode.id)
                || size(&inode) >= Some(directories)
                || self.is_outside(inode.id)
            {
                break;
            }
            // Rows of inodes that the version lacks may form a cycle, in which sizes cannot grow.
            next = rows.stored_inode(inode.parent)?.filter(|parent| size(parent) > size(&inode));
        }
        // This leaves room for all climbs that one row needs.
        if self.outside.len() > 8 * MAX_MARKS {
            self.outside.clear();
        }
        self.outside.extend(climb.marks);
        Ok(())
    }
}
