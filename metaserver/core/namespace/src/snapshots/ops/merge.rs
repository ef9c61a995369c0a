//! Removes the rows of deleted snapshots in steps, each of which has a limit of rows and of bytes.
//!
//! A saved row goes to the previous snapshot if that reads it. Otherwise it is dropped. The
//! charges stay until all rows are passed on, so no count is too low meanwhile.

use bytes::Bytes;

use super::charges::Ledger;
use crate::batch::Batch;
use crate::error::{Failure, RowsError};
use crate::features::{FULL_CHARGES, SHARED_CONTENTS};
use crate::inode::ROOT;
use crate::keys::{self, table};
use crate::ops::reap::MAX_BYTES;
use crate::path::resolve::Tree as _;
use crate::reply::Reply;
use crate::rows::Rows;
use crate::snapshots::covers::newest_below;
use crate::snapshots::keys::{Section, changed_parts, changed_prefix, inode_of, lost, old, row_at};
use crate::snapshots::saved::{Fate, Merge, Saved};
use crate::snapshots::{Snapshot, SnapshotRef};

/// A step ends when its charges have passed so many directories.
pub(super) const MAX_LEVELS: usize = 16_384;

impl<R: Rows + ?Sized> Batch<'_, R> {
    /// Continues with the oldest deleted snapshot, or else with [`super::strays`].
    pub(crate) fn merge_snapshots(&mut self, max_rows: u32) -> Result<Reply, Failure> {
        // Nothing that a snapshot shows changes here.
        self.save_for_snapshots()?;
        let Some((key, value)) = self.first_row(&Section::Deleted.prefix(), &[])? else {
            return Ok(self.merge_strays(max_rows.max(1))?);
        };
        let mut merge: Merge = keys::decode(&key, &value)?;
        let root = merge.root;
        let id = keys::trailing_id(&key).and_then(|id| id.try_into().ok());
        let deleted = SnapshotRef { root, id: id.ok_or_else(|| keys::corrupt(&key, "id".into()))? };
        let previous = newest_below(self, root, deleted.id)?;
        let (limit, mut done, mut bytes) = (max_rows.max(1) as usize, 0, 0);
        let is_full = self.state.format.has(FULL_CHARGES);
        let mut ledger = Ledger { payer: is_full.then_some(deleted.id), ..Ledger::default() };
        let mut prefixes = [Section::Lost.key(deleted.id), changed_prefix(deleted)];
        if is_full && previous.is_some() {
            prefixes.reverse();
        }
        for prefix in prefixes {
            let has_own_cursor = is_full && prefix[0] != table::CHANGED;
            let from =
                if has_own_cursor { lost(deleted.id, merge.refunded) } else { merge.last.to_vec() };
            if from.first() > prefix.first() {
                continue;
            }
            for (next, _) in self.overlay.scan_raw_from(&prefix, &from, limit - done)? {
                let inode = || keys::trailing_id(&next).unwrap_or_default();
                match next[0] {
                    table::CHANGED => {
                        bytes += self.merge_row(&mut ledger, deleted, previous.as_ref(), &next)?;
                    }
                    _ => self.refund(deleted.id, inode())?,
                }
                if has_own_cursor {
                    merge.refunded = inode();
                } else {
                    merge.last = Bytes::from(next);
                }
                done += 1;
                if done == limit
                    || bytes >= MAX_BYTES
                    || (is_full && ledger.walks.levels >= MAX_LEVELS)
                {
                    self.overlay.set_raw(&key, Some(keys::encode(&merge)?))?;
                    return Ok(Reply::Progress { done: done as u32, more: true });
                }
            }
        }
        self.overlay.set_raw(&key, None)?;
        if previous.is_none() {
            self.resume_deletions(root)?;
        }
        self.count_merges(-1)?;
        Ok(Reply::Progress { done: done as u32 + 1, more: self.snapshot_counters()?.merging > 0 })
    }

    pub(super) fn count_merges(&mut self, change: i32) -> Result<(), RowsError> {
        self.edit_fields(ROOT, |fields| {
            fields.counters.merging = fields.counters.merging.saturating_add_signed(change);
        })
    }

    /// Passes on or drops the version that the key `index` stands for. Returns its bytes.
    pub(super) fn merge_row(
        &mut self,
        ledger: &mut Ledger,
        deleted: SnapshotRef,
        previous: Option<&Snapshot>,
        index: &[u8],
    ) -> Result<u64, RowsError> {
        let corrupt = || keys::corrupt(index, "no saved row belongs to it".into());
        let row = &changed_parts(index).and_then(|(_, at)| row_at(at)).ok_or_else(corrupt)?;
        let (key, inode) = (old(deleted, row), inode_of(row).ok_or_else(corrupt)?);
        let value = self.overlay.raw(&key)?.ok_or_else(corrupt)?;
        let (saved, mut bytes): (Saved, _) = (keys::decode(&key, &value)?, value.len() as u64);
        let heir = previous.filter(|it| it.id >= saved.from && inode < it.horizon);
        let heir = heir.map(|snapshot| SnapshotRef { id: snapshot.id, ..deleted });
        let heir = heir.map(|at| self.keeper(&mut ledger.walks, (saved.from, at), row));
        let heir = heir.transpose()?.flatten();
        let read = heir.map(|heir| self.version(heir, row)).transpose()?.flatten();
        self.overlay.set_known_raw(index, Some(keys::PRESENT), None);
        self.overlay.set_raw(&key, None)?;
        let Some(heir) = heir else {
            return self.count_hold(deleted.root, row, &saved, -1).map(|()| bytes);
        };
        let shares_contents = self.state.format.has(SHARED_CONTENTS);
        if shares_contents
            && row[0] == table::BLOCK
            && matches!(saved.fate, Fate::Cut(_))
            && let Some(content) = self.overlay.raw(&old(heir, &keys::content(inode)))?
        {
            bytes += content.len() as u64;
            self.cut_moved_content(ledger, heir, inode)?;
        }
        if read.as_ref().is_some_and(|(id, _)| *id == deleted.id) {
            return self.pass_on(ledger, heir, row, saved).map(|()| bytes);
        }
        if shares_contents && row[0] == table::CONTENT {
            bytes += read.and_then(|(_, own)| own.value).map_or(0, |own| own.len() as u64);
            if let Some(longer) = self.inherit_content(heir, inode, &saved)? {
                self.store_version(heir, row, &longer)?;
            }
        }
        if let Some(data) = saved.data(row)? {
            self.set_fate(ledger, heir, row, (data.id, saved.fate))?;
        }
        self.count_hold(deleted.root, row, &saved, -1)?;
        Ok(bytes)
    }
}
