//! Looks up files by their inode id. Nothing here checks permissions.

use std::borrow::Cow;

use bytes::Bytes;

use super::View;
use crate::error::{Failure, RowsError};
use crate::inode::Inode;
use crate::keys;
use crate::path::reserved;
use crate::path::resolve::Committed;
use crate::rows::Rows;
use crate::snapshots::FileRef;

impl<R: Rows + ?Sized> View<'_, R> {
    /// Reads the content of an inline file; `None`: there is no such file, or it is on DataNodes.
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn inline_content(&self, file: impl Into<FileRef>) -> Result<Option<Bytes>, RowsError> {
        let inode = self.inode(file)?;
        let inline = inode.filter(|inode| inode.is_inline());
        inline.map(|inode| self.content_of(&inode)).transpose()
    }

    pub(super) fn content_of(&self, inode: &Inode) -> Result<Bytes, RowsError> {
        if inode.file().is_none_or(|file| file.length == 0) {
            return Ok(Bytes::new());
        }
        let key = keys::content(inode.id);
        let value = self.rows_of(inode).get(&key)?;
        let value = value.ok_or_else(|| keys::corrupt(&key, "missing".into()))?;
        let content = keys::decode_raw(&key, &value)?;
        if inode.snapshot().is_some() && content.len() as u64 != inode.usage().length {
            return Err(keys::corrupt(&key, "a saved part is missing".into()));
        }
        Ok(content)
    }

    /// Returns the path of an inode; `None`: it is deleted, or a directory above it is.
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn path_of(&self, file: impl Into<FileRef>) -> Result<Option<String>, RowsError> {
        let FileRef { inode, snapshot } = file.into();
        match snapshot {
            Some(snapshot) => self.path_in(snapshot, inode),
            None => reserved::path_within(&mut Committed(self.rows), inode, usize::MAX),
        }
    }

    /// Like [`Self::path_of`], with bounded work and a bounded result. An inode whose path renames
    /// have made too long is `/.reserved/.inodes/ID`. One that is too deep may be in a deleted tree.
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn short_path_of(&self, inode: u64) -> Result<Option<String>, RowsError> {
        reserved::short_path(&mut Committed(self.rows), inode)
    }

    /// Translates a normal path below `/.reserved/raw` or `/.reserved/.inodes`. Others stay.
    ///
    /// # Errors
    /// FileNotFound for an unknown inode id.
    pub fn real_path<'p>(&self, given: &'p str) -> Result<Cow<'p, str>, Failure> {
        let real = reserved::real_path(&mut Committed(self.rows), given)?;
        // `/.reserved` does not contain itself.
        Ok(if real == reserved::TOP { Cow::Borrowed(given) } else { real })
    }
}
