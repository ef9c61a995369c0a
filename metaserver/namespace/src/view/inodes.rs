//! Looks up files by their inode id. Nothing here checks permissions.

use std::borrow::Cow;

use bytes::Bytes;

use super::View;
use crate::error::{Failure, RowsError};
use crate::inode::{Inode, ROOT};
use crate::keys;
use crate::path::{self, MAX_PATH_DEPTH};
use crate::resolve::not_found;
use crate::rows::Rows;

/// The start of a path whose next component is an inode id.
const BY_ID: &str = "/.reserved/.inodes/";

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
    pub fn path_of(&self, id: u64) -> Result<Option<String>, RowsError> {
        self.path_within(id, usize::MAX)
    }

    /// Replaces `/.reserved/.inodes/ID` at the start of a normal path by the path of that inode.
    pub(super) fn real_path<'p>(&self, given: &'p str) -> Result<Cow<'p, str>, Failure> {
        let Some(by_id) = given.strip_prefix(BY_ID) else { return Ok(Cow::Borrowed(given)) };
        let (id, rest) = by_id.split_once('/').unwrap_or((by_id, ""));
        // Renames can create trees of any depth, and each level costs two lookups.
        let found = match id.parse::<u64>() {
            Ok(id) => self.path_within(id, MAX_PATH_DEPTH)?,
            Err(_) => None,
        };
        let found = found.ok_or_else(|| not_found("File", given))?;
        Ok(Cow::Owned(if rest.is_empty() { found } else { path::join(&found, rest) }))
    }

    /// Like [`View::path_of`], but also `None` if the path has more than `depth` components.
    fn path_within(&self, mut id: u64, depth: usize) -> Result<Option<String>, RowsError> {
        let mut names = Vec::new();
        while id != ROOT {
            if names.len() == depth {
                return Ok(None);
            }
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
