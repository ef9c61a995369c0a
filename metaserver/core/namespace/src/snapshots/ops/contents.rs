//! Saves the bytes that inline files lose; see [`crate::snapshots::contents`].

use super::chains::Walks;
use crate::batch::Batch;
use crate::error::RowsError;
use crate::features::SHARED_CONTENTS;
use crate::keys;
use crate::path::resolve::Tree as _;
use crate::rows::Rows;
use crate::snapshots::SnapshotRef;
use crate::snapshots::contents::{Suffix, body, inline_length};
use crate::snapshots::covers::CoverFinder;
use crate::snapshots::fields::Cover;
use crate::snapshots::keys::old;
use crate::snapshots::saved::{Fate, Saved};

/// A whole version follows so many partial ones, so that no read needs more rows.
const MAX_PARTS: u32 = 32;

impl<R: Rows + ?Sized> Batch<'_, R> {
    /// The inline bytes and the replication that a file has in a snapshot.
    fn content_in(&mut self, at: SnapshotRef, file: u64) -> Result<(u64, u16), RowsError> {
        let inode = self.inode_in(at, file)?;
        Ok(inode
            .and_then(|it| Some((inline_length(&it), it.file()?.replication)))
            .unwrap_or((0, 1)))
    }

    /// Saves what a snapshot needs of the content `before`, of which the file has `kept` bytes left.
    pub(super) fn save_content(
        &mut self,
        (cover, at): (Cover, SnapshotRef),
        file: u64,
        before: &[u8],
        kept: usize,
    ) -> Result<(), RowsError> {
        let (row, (length, replication)) = (&keys::content(file), self.content_in(at, file)?);
        let mut suffix = Suffix::read(self, at, row, length)?;
        if suffix.start <= kept as u64 {
            return Ok(());
        }
        let saved = match self.row::<Saved>(&old(at, row))? {
            Some(own) => own,
            None => Saved {
                parts_before: if kept > 0 { self.parts_before(at, row)? } else { 0 },
                ..Saved::whole(None, cover.from, replication)
            },
        };
        let start = if saved.parts_before < MAX_PARTS { kept } else { 0 };
        suffix.prepend(start as u64, before.get(start..).unwrap_or_default());
        self.store_version(at, row, &Saved { value: suffix.value(), start: suffix.start, ..saved })
    }

    /// Computes [`Saved::parts_before`].
    fn parts_before(&mut self, at: SnapshotRef, row: &[u8]) -> Result<u32, RowsError> {
        let partial = self.version_before(at, row)?.filter(|(_, saved)| saved.start > 0);
        Ok(partial.map_or(0, |(_, saved)| saved.parts_before.saturating_add(1)))
    }

    /// Returns the version of `heir` with the bytes that it reads from the `next` one, if any.
    pub(super) fn inherit_content(
        &mut self,
        heir: SnapshotRef,
        file: u64,
        next: &Saved,
    ) -> Result<Option<Saved>, RowsError> {
        let row = &keys::content(file);
        let saved = match self.row::<Saved>(&old(heir, row))? {
            Some(own) => own,
            None => {
                let (start, replication) = self.content_in(heir, file)?;
                Saved { value: None, start, replication, ..next.clone() }
            }
        };
        if saved.start <= next.start {
            return Ok(None);
        }
        let mut suffix = Suffix::of(row, &saved)?;
        suffix.prepend(next.start, body(row, next.value.as_ref())?);
        Ok(Some(Saved { value: suffix.value(), start: suffix.start, ..saved }))
    }

    /// Whether quotas count a further version of an inline file after a truncation to `length`.
    pub(crate) fn is_cut_charged(&mut self, file: u64, length: u64) -> Result<bool, RowsError> {
        if !self.overlay.has_journal() || !self.state.format.has(SHARED_CONTENTS) {
            return Ok(false);
        }
        let (row, walks) = (&keys::content(file), &mut Walks::default());
        for (cover, newest) in CoverFinder::default().find(self, file)? {
            let Some(at) = self.keeper(walks, (cover.from, newest), row)? else { continue };
            let version = self.version(at, row)?;
            if version.is_none_or(|(id, it)| id != at.id || matches!(it.fate, Fate::Shared(_)))
                && self.content_in(at, file)?.0 > length
            {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
