//! Each thread's own copies of the rows that it reads again and again.
//!
//! Every path starts at the root, and most go through the same few directories. In the shared
//! caches, all threads would lock the same slots for them. Any change makes all copies invalid.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use metafs_namespace::inode::Inode;
use metafs_namespace::{Children, RowsError};
use metafs_per_thread::ThreadCache;

use super::slots::hash_entry;

/// Larger inodes and listings are not kept, so a thread has at most 1 MiB of each.
const MAX_INODE_SIZE: usize = 4 << 10;
const MAX_LISTING_SIZE: usize = 64 << 10;

type Found<T> = Result<Option<T>, RowsError>;

/// Each method calls `read` if the current thread has no copy.
#[derive(Default)]
pub(super) struct FrequentRows {
    /// Changes only under the write lock of the state machine.
    version: AtomicU64,
    root: ThreadCache<Arc<Inode>, 1>,
    block_pool: ThreadCache<Option<Bytes>, 1>,
    paths: ThreadCache<Arc<Inode>, 256>,
    listings: ThreadCache<Arc<Children>, 16>,
}

impl FrequentRows {
    pub fn clear(&self) {
        self.version.fetch_add(1, Ordering::Relaxed);
    }

    fn version(&self) -> u64 {
        self.version.load(Ordering::Relaxed)
    }

    pub fn root(&self, read: impl FnOnce() -> Found<Arc<Inode>>) -> Found<Arc<Inode>> {
        if let Some(root) = self.root.get(self.version(), 0) {
            return Ok(Some(root));
        }
        let root = read()?;
        self.root.offer(self.version(), 0, || root.as_deref().cloned().map(Arc::new));
        Ok(root)
    }

    pub fn block_pool(&self, read: impl FnOnce() -> Found<Bytes>) -> Found<Bytes> {
        if let Some(row) = self.block_pool.get(self.version(), 0) {
            return Ok(row);
        }
        let row = read()?;
        let copy = || Some(row.as_deref().map(Bytes::copy_from_slice));
        self.block_pool.offer(self.version(), 0, copy);
        Ok(row)
    }

    pub fn child(
        &self,
        parent: u64,
        name: &[u8],
        read: impl FnOnce() -> Found<Arc<Inode>>,
    ) -> Found<Arc<Inode>> {
        let (version, hash) = (self.version(), hash_entry(parent, name));
        if let Some(inode) = self.paths.get(version, hash).filter(|own| own.is_at(parent, name)) {
            return Ok(Some(inode));
        }
        let inode = read()?;
        // In a bulk load, an inode may not match its entry yet.
        if let Some(inode) = inode.as_deref().filter(|inode| inode.is_at(parent, name)) {
            let copy = || (inode.size() <= MAX_INODE_SIZE).then(|| Arc::new(inode.clone()));
            self.paths.offer(version, hash, copy);
        }
        Ok(inode)
    }

    /// Threads share the listing itself, as a copy would cost more than it saves.
    pub fn children(
        &self,
        directory: u64,
        read: impl FnOnce() -> Result<Arc<Children>, RowsError>,
    ) -> Result<Arc<Children>, RowsError> {
        if let Some(listing) = self.listings.get(self.version(), directory) {
            return Ok(listing);
        }
        let listing = read()?;
        let keep = || (listing.size() <= MAX_LISTING_SIZE).then(|| listing.clone());
        self.listings.offer(self.version(), directory, keep);
        Ok(listing)
    }
}
