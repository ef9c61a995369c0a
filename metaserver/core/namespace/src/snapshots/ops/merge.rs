//! Removes the rows of deleted snapshots in steps, each of which has a limit of rows and of bytes.
//!
//! A saved row goes to the previous snapshot if that reads it. Otherwise it is dropped.

use bytes::Bytes;

use crate::batch::Batch;
use crate::error::{Failure, RowsError};
use crate::inode::ROOT;
use crate::keys::{self, table};
use crate::ops::reap::MAX_BYTES;
use crate::path::resolve::Tree as _;
use crate::reply::Reply;
use crate::rows::Rows;
use crate::snapshots::covers::newest_below;
use crate::snapshots::keys::{
    Section, changed, changed_parts, changed_prefix, inode_of, old, row_at,
};
use crate::snapshots::saved::{Fate, Merge, Saved};
use crate::snapshots::{Snapshot, SnapshotRef};

impl<R: Rows + ?Sized> Batch<'_, R> {
    /// Continues with the oldest deleted snapshot.
    pub(crate) fn merge_snapshots(&mut self, max_rows: u32) -> Result<Reply, Failure> {
        // Nothing that a snapshot shows changes here.
        self.save_for_snapshots()?;
        let Some((key, value)) = self.first_row(&Section::Deleted.prefix(), &[])? else {
            return Ok(Reply::Progress { done: 0, more: false });
        };
        let Merge { root, mut last } = keys::decode(&key, &value)?;
        let id = keys::trailing_id(&key).and_then(|id| id.try_into().ok());
        let deleted = SnapshotRef { root, id: id.ok_or_else(|| keys::corrupt(&key, "id".into()))? };
        let previous = newest_below(self, root, deleted.id)?;
        let (limit, mut done, mut bytes) = (max_rows.max(1) as usize, 0, 0);
        // Charges go first, so that nothing counts twice when the previous snapshot takes it over.
        for prefix in [Section::Lost.key(deleted.id), changed_prefix(deleted)] {
            if last.first() > prefix.first() {
                continue;
            }
            for (next, _) in self.overlay.scan_raw_from(&prefix, &last, limit - done)? {
                match next[0] {
                    table::CHANGED => bytes += self.merge_row(deleted, previous.as_ref(), &next)?,
                    _ => self.refund(deleted.id, keys::trailing_id(&next).unwrap_or_default())?,
                }
                (last, done) = (Bytes::from(next), done + 1);
                if done == limit || bytes >= MAX_BYTES {
                    self.overlay.set_raw(&key, Some(keys::encode(&Merge { root, last })?))?;
                    return Ok(Reply::Progress { done: done as u32, more: true });
                }
            }
        }
        self.overlay.set_raw(&key, None)?;
        let merging = self.snapshot_counters()?.merging.saturating_sub(1);
        self.edit_fields(ROOT, |fields| fields.counters.merging = merging)?;
        Ok(Reply::Progress { done: done as u32 + 1, more: merging > 0 })
    }

    /// Passes on or drops the version that the key `index` stands for. Returns its bytes.
    fn merge_row(
        &mut self,
        deleted: SnapshotRef,
        previous: Option<&Snapshot>,
        index: &[u8],
    ) -> Result<u64, RowsError> {
        let corrupt = || keys::corrupt(index, "no saved row belongs to it".into());
        let row = &changed_parts(index).and_then(|(_, at)| row_at(at)).ok_or_else(corrupt)?;
        let (key, inode) = (old(deleted, row), inode_of(row).ok_or_else(corrupt)?);
        let value = self.overlay.raw(&key)?.ok_or_else(corrupt)?;
        let (saved, bytes): (Saved, _) = (keys::decode(&key, &value)?, value.len() as u64);
        let heir = previous.filter(|it| it.id >= saved.from && inode < it.horizon);
        let heir = heir.map(|snapshot| SnapshotRef { id: snapshot.id, ..deleted });
        let read = heir.map(|heir| self.version(heir, row)).transpose()?.flatten();
        self.overlay.set_known_raw(index, Some(keys::PRESENT), None);
        self.overlay.set_raw(&key, None)?;
        if let Some(heir) = heir.filter(|_| read.is_some_and(|(id, _)| id == deleted.id)) {
            self.overlay.set_known_raw(&old(heir, row), None, Some(value));
            self.overlay.set_known_raw(&changed(heir, row), None, Some(keys::PRESENT));
            match &saved.value {
                Some(entry) if row[0] == table::DENTRY => {
                    self.charge_entry(heir, inode, keys::decode(row, entry)?)?;
                }
                _ => self.charge_data(heir, row, &saved, Fate::Shared(saved.replication))?,
            }
            return Ok(bytes);
        }
        if let Some((heir, data)) = heir.zip(saved.data(row)?) {
            self.set_fate(heir, row, data.id, saved.fate)?;
        }
        self.count_hold(deleted.root, row, &saved, -1)?;
        Ok(bytes)
    }
}
