//! Lets a batch start while the one before it is still being encoded and committed.

use std::borrow::Cow;
use std::ops::{Bound, ControlFlow, RangeBounds};
use std::sync::Arc;

use bytes::Bytes;
use smallvec::SmallVec;

use crate::batch::checksum::Checksums;
use crate::batch::slots::Slots;
use crate::error::RowsError;
use crate::inode::{Dentry, Inode};
use crate::keys::{self, table};
use crate::rows::Rows;
use crate::rows::merge::{Copied, Visitor, scan_merged};
use crate::settings::Settings;
use crate::state::State;

/// The rows that a batch has used, as its commands have left them.
pub struct Layer {
    pub(super) slots: Slots,
    pub(super) state: State,
    pub(super) settings: Option<Arc<Settings>>,
}

/// The rows after a batch, for the commands of the next one.
///
/// The checksums in its state are outdated. [`Rows::checksums`] computes the right ones.
pub struct Layered<'a, R: ?Sized> {
    pub layer: &'a Layer,
    /// The rows before that batch.
    pub below: &'a R,
}

/// Whether a key or a prefix may be of rows that the slots keep decoded.
fn is_decoded(key: &[u8]) -> bool {
    matches!(key.first(), None | Some(&(table::INODE | table::ACL | table::DENTRY)))
}

impl Layer {
    /// Returns the changed rows with `prefix`, from `from` on, in byte order. It encodes all rows,
    /// which is slow. Only a census and a restore read inodes as rows.
    fn encoded(&self, prefix: &[u8], from: Bound<&[u8]>) -> Result<Vec<Copied>, RowsError> {
        let is_wanted = |key: &[u8]| {
            key.starts_with(prefix) && RangeBounds::<[u8]>::contains(&(from, Bound::Unbounded), key)
        };
        let mut rows = Vec::new();
        for row in self.slots.encode(None)?.0.rows.iter().filter(|row| is_wanted(row.key)) {
            rows.push((row.key.to_vec(), row.value.map(Bytes::copy_from_slice)));
        }
        rows.sort_unstable();
        Ok(rows)
    }
}

impl<R: Rows + ?Sized> Rows for Layered<'_, R> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RowsError> {
        let value = if is_decoded(key) {
            let first = self.layer.encoded(key, Bound::Unbounded)?.into_iter().next();
            first.filter(|(other, _)| other == key).map(|(_, value)| value)
        } else {
            self.layer.slots.raw.get(key).map(|slot| slot.now.clone())
        };
        value.map_or_else(|| self.below.get(key), Ok)
    }

    fn scan(
        &self,
        prefix: &[u8],
        from: Bound<&[u8]>,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<(), RowsError> {
        let slots = &self.layer.slots;
        let below = |visit: &mut Visitor<'_>| self.below.scan(prefix, from, visit).map(|()| true);
        if prefix.first() == Some(&table::DENTRY) {
            let mut encoded = Ok(());
            let entries = slots.dentries.scan(prefix, from).filter(|(_, slot)| slot.changed());
            let entries = entries.map_while(|(key, slot)| {
                let value = slot.now.as_ref().map(keys::encode).transpose();
                Some((key.to_vec(), value.map_err(|error| encoded = Err(error)).ok()?))
            });
            scan_merged(entries, visit, below)?;
            encoded
        } else if is_decoded(prefix) {
            scan_merged(self.layer.encoded(prefix, from)?.into_iter(), visit, below).map(drop)
        } else {
            let rows = slots.raw.scan(prefix, from).filter(|(_, slot)| slot.changed());
            let rows = rows.map(|(key, slot)| (key.to_vec(), slot.now.clone()));
            scan_merged(rows, visit, below).map(drop)
        }
    }

    fn inode(&self, id: u64) -> Result<Option<Arc<Inode>>, RowsError> {
        let slot = self.layer.slots.inodes.get(&id);
        slot.map_or_else(|| self.below.inode(id), |slot| Ok(slot.now.clone()))
    }

    fn dentry(&self, parent: u64, name: &[u8]) -> Result<Option<Dentry>, RowsError> {
        let mut key = SmallVec::<u8, 128>::from(&keys::head(table::DENTRY, parent));
        key.extend_from_slice_copy(name);
        let slot = self.layer.slots.dentries.get(&key);
        slot.map_or_else(|| self.below.dentry(parent, name), |slot| Ok(slot.now))
    }

    fn inode_of(
        &self,
        parent: u64,
        name: &[u8],
        entry: Dentry,
    ) -> Result<Option<Arc<Inode>>, RowsError> {
        let slot = self.layer.slots.inodes.get(&entry.child);
        slot.map_or_else(|| self.below.inode_of(parent, name, entry), |slot| Ok(slot.now.clone()))
    }

    fn settings(&self) -> Result<Cow<'_, Option<Arc<Settings>>>, RowsError> {
        Ok(Cow::Borrowed(&self.layer.settings))
    }

    fn state(&self) -> Result<Cow<'_, State>, RowsError> {
        Ok(Cow::Borrowed(&self.layer.state))
    }

    fn checksums(&self) -> Result<Checksums, RowsError> {
        self.layer.slots.checksums_after(self.below.checksums()?)
    }
}
