//! Encodes changed rows, and computes how they change the checksums of the namespace.

use std::ops::Add;

use bytes::Bytes;
use xxhash_rust::xxh3::xxh3_128;

use crate::backup::is_backed_up;
use crate::error::RowsError;
use crate::keys::{self, table};
use crate::rows::changes::{RowChange, RowChanges};
use crate::state::State;

/// The wrapping sums of the hashes of rows, or a change of these sums.
#[derive(Clone, Copy, Debug, Default)]
pub struct Checksums {
    /// Of all covered rows.
    pub all: u128,
    /// Of the rows that are backed up.
    pub backup: u128,
}

impl Add for Checksums {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self {
            all: self.all.wrapping_add(other.all),
            backup: self.backup.wrapping_add(other.backup),
        }
    }
}

impl Checksums {
    pub(crate) fn of(state: &State) -> Self {
        Self { all: state.checksum, backup: state.backup_checksum }
    }

    fn add_row(&mut self, key: &[u8], hash: u128) {
        self.all = self.all.wrapping_add(hash);
        if is_backed_up(key) {
            self.backup = self.backup.wrapping_add(hash);
        }
    }
}

/// The `append` of [`RowEncoder::replace`] for a value that is encoded already.
#[inline]
pub(crate) fn append_raw(value: &Bytes, out: &mut Vec<u8>) -> Result<(), RowsError> {
    out.extend_from_slice(value);
    Ok(())
}

/// Collects the encoded rows, and adds up the change of the checksums.
pub(crate) struct RowEncoder {
    pub rows: RowChanges,
    pub checksum: Checksums,
    /// Whether the caller has read the rows that it replaces. A bulk load does not always.
    knows_before: bool,
    /// The current row, as [`keys::row_hash`] hashes it.
    row: Vec<u8>,
}

impl RowEncoder {
    pub fn new(rows: usize, knows_before: bool) -> Self {
        let (rows, checksum) = (RowChanges::with_capacity(rows), Checksums::default());
        Self { rows, checksum, knows_before, row: Vec::with_capacity(256) }
    }

    /// Adds the rows of `other`.
    pub fn append(&mut self, other: &Self) {
        other.rows.iter().for_each(|row| self.rows.push(row));
        self.checksum = self.checksum + other.checksum;
    }

    /// Replaces the value of a row. `append` encodes a value.
    pub fn replace<T>(
        &mut self,
        key: &[u8],
        (before, now): (Option<&T>, Option<&T>),
        append: impl Fn(&T, &mut Vec<u8>) -> Result<(), RowsError>,
    ) -> Result<(), RowsError> {
        let is_covered = key.first() != Some(&table::META);
        keys::start_hashed_row(key, &mut self.row);
        let start = self.row.len();
        if let Some(before) = before.filter(|_| is_covered) {
            append(before, &mut self.row)?;
            self.checksum.add_row(key, xxh3_128(&self.row).wrapping_neg());
            self.row.truncate(start);
        }
        if let Some(now) = now {
            append(now, &mut self.row)?;
            if is_covered {
                self.checksum.add_row(key, xxh3_128(&self.row));
            }
        }
        let (value, is_new) =
            (now.map(|_| &self.row[start..]), before.is_none() && self.knows_before);
        self.rows.push(RowChange { key, value, is_new });
        Ok(())
    }
}
