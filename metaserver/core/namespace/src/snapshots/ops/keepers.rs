//! Chooses the snapshot under which a block or a content is saved.
//!
//! The cover of a file that has left its root and returned includes the snapshots in between. Those
//! have no directory to charge for the file, so they must not keep its bytes.

use std::collections::BTreeSet;

use super::chains::Walks;
use crate::batch::Batch;
use crate::error::RowsError;
use crate::features::FULL_CHARGES;
use crate::keys::{self, table};
use crate::rows::Rows;
use crate::snapshots::SnapshotRef;
use crate::snapshots::covers::newest_below;
use crate::snapshots::keys::{inode_of, old};

/// Limits a search. One jump passes all snapshots of one absence.
const MAX_JUMPS: usize = 8;

impl<R: Rows + ?Sized> Batch<'_, R> {
    /// Finds the newest snapshot, from the id `from` up to `newest`, that has the file of `row` or
    /// a version of that row. `None`: no snapshot needs the row.
    ///
    /// A later snapshot is always safe. So `newest` is the answer for rows without bytes, and a long
    /// search ends where it is. The merge then continues it; see [`super::strays`].
    pub(super) fn keeper(
        &mut self,
        walks: &mut Walks,
        (from, newest): (u32, SnapshotRef),
        row: &[u8],
    ) -> Result<Option<SnapshotRef>, RowsError> {
        let file = inode_of(row).filter(|_| matches!(row[0], table::BLOCK | table::CONTENT));
        let Some(file) = file.filter(|_| self.state.format.has(FULL_CHARGES)) else {
            return Ok(Some(newest));
        };
        let mut at = newest;
        for _ in 0..=MAX_JUMPS {
            if self.overlay.raw(&old(at, row))?.is_some() || self.snapshot_has(walks, at, file)? {
                return Ok(Some(at));
            }
            let until = self.same_way_since(walks, at, file)?.max(self.same_since(at, row)?);
            match newest_below(self, at.root, until)? {
                Some(earlier) if earlier.id >= from && file < earlier.horizon => at.id = earlier.id,
                _ => return Ok(None),
            }
        }
        Ok(Some(at))
    }

    /// The snapshots from this id up to `at` read the same version of a row.
    fn same_since(&mut self, at: SnapshotRef, row: &[u8]) -> Result<u32, RowsError> {
        Ok(self.version_before(at, row)?.map_or(0, |(id, _)| id + 1))
    }

    /// The same for all rows on the way up from an inode that `at` lacks. So those lack it too.
    fn same_way_since(
        &mut self,
        walks: &mut Walks,
        at: SnapshotRef,
        mut id: u64,
    ) -> Result<u32, RowsError> {
        let (mut way, mut passed) = (Vec::<(u64, u32)>::new(), BTreeSet::new());
        let mut since = loop {
            if let Some(known) = walks.absent_since.get(&(at.id, id)) {
                break *known;
            } else if !passed.insert(id) {
                break way.iter().map(|(_, own)| *own).max().unwrap_or(at.id);
            }
            let own = self.same_since(at, &keys::inode(id))?;
            let Some(inode) = self.inode_in(at, id)? else { break own };
            let entry = keys::dentry(inode.parent, inode.name.as_bytes());
            way.push((id, own.max(self.same_since(at, &entry)?)));
            if !self.is_linked_in(at, &inode)? {
                break 0;
            }
            id = inode.parent;
        };
        walks.levels += way.len();
        for (id, own) in way.into_iter().rev() {
            since = since.max(own);
            walks.absent_since.insert((at.id, id), since);
        }
        Ok(since)
    }
}
