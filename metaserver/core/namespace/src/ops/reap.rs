//! Removes the rows of deleted trees in steps, each of which has a limit of inodes and of bytes.
//!
//! A step adds each directory that it finds to the queue. So it needs no stack, and its work does
//! not depend on the tree.

use crate::batch::Batch;
use crate::error::{Failure, RowsError};
use crate::inode::{Inode, Kind};
use crate::keys;
use crate::reply::Reply;
use crate::rows::Rows;

/// A step ends when it has removed so many bytes of contents and attributes. It must read all of
/// them for the checksum. Blocks count as [`super::BLOCK_COST`].
pub(crate) const MAX_BYTES: u64 = 4 << 20;

impl<R: Rows + ?Sized> Batch<'_, R> {
    fn max_reaped_bytes(&self) -> u64 {
        if self.in_format_1 { u64::MAX } else { MAX_BYTES }
    }

    /// Adds the root of a deleted tree to the reap queue.
    pub(super) fn queue_reap(&mut self, id: u64) -> Result<(), RowsError> {
        self.state.reap_roots += 1;
        self.state.reap_from = self.state.reap_from.min(id);
        self.overlay.set_raw(&keys::reap(id), Some(keys::encode_raw(b"")))
    }

    pub(crate) fn reap(&mut self, max_inodes: u32) -> Result<Reply, Failure> {
        let (mut done, mut bytes) = (0, 0);
        while done < max_inodes && bytes < self.max_reaped_bytes() && self.state.reap_roots > 0 {
            let from = keys::reap(self.state.reap_from);
            let next = self.overlay.scan_raw_from(&[keys::table::REAP], &from, 1)?.pop();
            let Some((key, value)) = next else {
                return Err(keys::corrupt(&from, "the reap queue is too short".into()).into());
            };
            let root = match keys::trailing_id(&key) {
                Some(id) => self.overlay.inode(id)?,
                None => None,
            };
            let Some(root) = root else {
                return Err(keys::corrupt(&key, "its inode is missing".into()).into());
            };
            self.state.reap_from = root.id;
            let after = keys::decode_raw(&key, &value)?;
            let limit = max_inodes - done;
            let (removed, last) = self.reap_below(&root, &after, limit, &mut bytes)?;
            done += removed;
            if let Some(last) = last {
                self.overlay.set_raw(&key, Some(keys::encode_raw(&last)))?;
                break;
            }
            bytes += self.purge(&root)?;
            self.overlay.set_raw(&key, None)?;
            self.state.reap_roots -= 1;
            done += 1;
        }
        if self.state.reap_roots == 0 {
            self.state.reap_from = u64::MAX;
        }
        Ok(Reply::Progress { done, more: self.state.reap_roots > 0 })
    }

    /// Removes up to `limit` entries of a deleted directory after the name `after`.
    ///
    /// Adds the bytes of their contents and attributes to `bytes`. Returns the number of entries,
    /// and the last name if there may be more.
    fn reap_below(
        &mut self,
        directory: &Inode,
        after: &[u8],
        limit: u32,
        bytes: &mut u64,
    ) -> Result<(u32, Option<Vec<u8>>), Failure> {
        let children = self.overlay.children(directory.id, after, limit as usize)?;
        let mut removed = 0;
        for (name, entry) in children {
            self.overlay.set_dentry(directory.id, &name, None)?;
            if entry.kind == Kind::Directory {
                self.queue_reap(entry.child)?;
            } else {
                let Some(file) = self.overlay.inode(entry.child)? else {
                    return Err(keys::dangling(directory.id, &name, entry.child).into());
                };
                *bytes += self.purge(&file)?;
            }
            removed += 1;
            if removed == limit || *bytes >= self.max_reaped_bytes() {
                return Ok((removed, Some(name)));
            }
        }
        Ok((removed, None))
    }
}
