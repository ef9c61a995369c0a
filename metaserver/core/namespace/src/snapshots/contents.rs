//! How the versions of an inline file share their bytes.
//!
//! A snapshot shows as many bytes as its inode has, so an append saves none. A truncation saves the
//! end that it cuts off. The bytes before that are in later versions, or in the live row.

use bytes::Bytes;

use super::SnapshotRef;
use super::saved::{Saved, first_version};
use crate::error::RowsError;
use crate::inode::Inode;
use crate::keys;
use crate::path::resolve::Tree;

/// The bytes of an inline file; 0 for all other inodes.
pub(crate) fn inline_length(inode: &Inode) -> u64 {
    inode.file().filter(|_| inode.is_inline()).map_or(0, |file| file.length)
}

/// The bytes in a value of a content's row.
pub(crate) fn body<'v>(row: &[u8], value: Option<&'v Bytes>) -> Result<&'v [u8], RowsError> {
    Ok(value.map(|value| keys::raw_body(row, value)).transpose()?.unwrap_or_default())
}

/// A content without its first `start` bytes.
pub(crate) struct Suffix {
    pub start: u64,
    bytes: Vec<u8>,
}

impl Suffix {
    pub fn of(row: &[u8], saved: &Saved) -> Result<Self, RowsError> {
        Ok(Self { start: saved.start, bytes: body(row, saved.value.as_ref())?.to_vec() })
    }

    /// Collects what is saved of a content with `length` bytes. The live row has the rest.
    pub fn read(
        tree: &mut impl Tree,
        mut at: SnapshotRef,
        row: &[u8],
        length: u64,
    ) -> Result<Self, RowsError> {
        let mut suffix = Self { start: length, bytes: Vec::new() };
        while suffix.start > 0
            && let Some((id, saved)) = first_version(tree, at, row)?
        {
            suffix.prepend(saved.start, body(row, saved.value.as_ref())?);
            let Some(next) = id.checked_add(1) else { break };
            at.id = next;
        }
        Ok(suffix)
    }

    /// Takes the bytes that it lacks from a later version, whose `bytes` begin at `start`.
    ///
    /// They can end too early for a snapshot that lacks the file. The content then ends there too.
    pub fn prepend(&mut self, start: u64, bytes: &[u8]) {
        if start < self.start {
            self.bytes = match bytes.get(..(self.start - start) as usize) {
                Some(lacking) => [lacking, self.bytes.as_slice()].concat(),
                None => bytes.to_vec(),
            };
            self.start = start;
        }
    }

    /// Its bytes as the value of a row.
    pub fn value(&self) -> Option<Bytes> {
        (!self.bytes.is_empty()).then(|| keys::encode_raw(&self.bytes))
    }
}
