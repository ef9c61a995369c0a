//! Looks up files by their inode id. Nothing here checks permissions.

use bytes::Bytes;

use super::View;
use crate::error::RowsError;
use crate::inode::{Inode, ROOT};
use crate::keys;
use crate::rows::Rows;

impl<R: Rows + ?Sized> View<'_, R> {
    /// Reads the content of an inline file; `None`: there is no such file, or it is on DataNodes.
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn inline_content(&self, inode: u64) -> Result<Option<Bytes>, RowsError> {
        let inode = self.rows.inode(inode)?;
        let inline = inode.filter(|inode| !inode.is_directory() && inode.block_count() == 0);
        inline.map(|inode| self.content_of(&inode)).transpose()
    }

    pub(super) fn content_of(&self, inode: &Inode) -> Result<Bytes, RowsError> {
        if inode.file().is_none_or(|file| file.length == 0) {
            return Ok(Bytes::new());
        }
        let key = keys::content(inode.id);
        match self.rows.get(&key)? {
            Some(value) => keys::decode_raw(&key, &value),
            None => Err(keys::corrupt(&key, "missing".into())),
        }
    }

    /// Returns the path of an inode; `None`: it is deleted, or a directory above it is.
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn path_of(&self, mut id: u64) -> Result<Option<String>, RowsError> {
        let mut names = Vec::new();
        while id != ROOT {
            let Some(inode) = self.rows.inode(id)? else { return Ok(None) };
            let entry = self.rows.dentry(inode.parent, inode.name.as_bytes())?;
            if entry.is_none_or(|entry| entry.child != id) {
                return Ok(None);
            }
            names.push(inode.name.clone());
            id = inode.parent;
        }
        names.reverse();
        Ok(Some(format!("/{}", names.join("/"))))
    }
}
