//! Reads through the cache, and fills it.

use std::borrow::Cow;
use std::ops::{Bound, ControlFlow};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use metafs_namespace::blocks::FileBlock;
use metafs_namespace::inode::{Dentry, Inode, Kind};
use metafs_namespace::state::State;
use metafs_namespace::{Children, Rows, RowsError, Settings, read_child, read_children, read_page};

use super::tables::{Cache, is_hot, is_in_use};
use crate::place::Place;

/// Lends the cache. No batch is published meanwhile, so `f` must not read rows or call `with`.
pub(crate) trait Access {
    fn with<T>(&self, f: impl FnOnce(&Cache) -> T) -> T;
}

impl Access for &Cache {
    fn with<T>(&self, f: impl FnOnce(&Cache) -> T) -> T {
        f(self)
    }
}

/// Rows with a cache to which all their changes were published, and perhaps later ones.
pub(crate) struct Cached<A, R> {
    pub cache: A,
    /// The [`Cache::version`] that matches the rows.
    pub version: u64,
    pub fills: bool,
    pub rows: R,
}

impl<A: Access, R: Rows> Cached<A, R> {
    fn find<T>(&self, f: impl FnOnce(&Cache) -> Option<T>) -> Option<T> {
        self.cache.with(|cache| if cache.version() == self.version { f(cache) } else { None })
    }

    fn fill(&self, f: impl FnOnce(&Cache)) {
        self.find(|cache| self.fills.then(|| f(cache)));
    }

    fn uncached_child(&self, parent: u64, name: &[u8]) -> Result<Option<Arc<Inode>>, RowsError> {
        let Some(entry) = self.dentry(parent, name)? else { return Ok(None) };
        // The second read reports an entry without an inode.
        self.inode_of(parent, name, entry)?
            .map_or_else(|| read_child(self, parent, name), |inode| Ok(Some(inode)))
    }
}

impl<A: Access, R: Rows> Rows for Cached<A, R> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RowsError> {
        if !is_hot(key) {
            return self.rows.get(key);
        }
        if let Some(value) = self.find(|c| c.hot.get(key)) {
            return Ok(value);
        }
        self.rows.get(key).inspect(|value| self.fill(|c| c.hot.insert(key.to_vec(), value.clone())))
    }

    fn scan(
        &self,
        prefix: &[u8],
        from: Bound<&[u8]>,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<(), RowsError> {
        self.rows.scan(prefix, from, visit)
    }

    fn try_scan(
        &self,
        prefix: &[u8],
        from: Bound<&[u8]>,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<bool, RowsError> {
        self.rows.try_scan(prefix, from, visit)
    }

    fn inode(&self, id: u64) -> Result<Option<Arc<Inode>>, RowsError> {
        if let Some(inode) = self.find(|c| c.inodes.get(&id)) {
            return Ok(Some(inode));
        }
        Ok(self.rows.inode(id)?.inspect(|inode| self.fill(|c| c.inodes.insert(id, inode.clone()))))
    }

    fn dentry(&self, parent: u64, name: &[u8]) -> Result<Option<Dentry>, RowsError> {
        let place = Place::new(parent, name);
        if let Some(entry) = self.find(|c| c.entries.dentry(place)) {
            return Ok(Some(entry));
        }
        Ok(self
            .rows
            .dentry(parent, name)?
            .inspect(|entry| self.fill(|c| c.entries.set_dentry(place, Some(*entry)))))
    }

    fn inode_of(
        &self,
        parent: u64,
        name: &[u8],
        entry: Dentry,
    ) -> Result<Option<Arc<Inode>>, RowsError> {
        if entry.kind == Kind::File
            && let Some(inode) = self.find(|c| c.entries.file(Place::new(parent, name)))
            && inode.id == entry.child
        {
            return Ok(Some(Arc::new(inode)));
        }
        if entry.kind != Kind::File {
            return self.inode(entry.child);
        }
        if let Some(inode) = self.find(|c| c.inodes.get(&entry.child)) {
            return Ok(Some(inode));
        }
        // The table of entries does not keep open files, or those with an ACL.
        Ok(self.rows.inode(entry.child)?.inspect(|inode| {
            let place = Place::new(parent, name);
            if inode.acl.is_some()
                || is_in_use(inode)
                || self.cache.with(|c| c.reread.is_repeated(place.hash))
            {
                self.fill(|c| c.inodes.insert(entry.child, inode.clone()));
            }
        }))
    }

    fn child(&self, parent: u64, name: &[u8]) -> Result<Option<Arc<Inode>>, RowsError> {
        let place = Place::new(parent, name);
        if let Some(inode) = self.find(|c| c.paths.get(place)) {
            return Ok(Some(inode));
        }
        let inode = match self.find(|c| c.entries.file(place)) {
            Some(inode) => Arc::new(inode),
            None => match self.uncached_child(parent, name)? {
                Some(inode) if inode.is_at(parent, name) => {
                    self.fill(|c| c.entries.set_inode(place, &inode));
                    inode
                }
                // In a bulk load, an inode may not match its entry yet.
                other => return Ok(other),
            },
        };
        if inode.is_directory() || self.cache.with(|c| c.read_files.is_repeated(place.hash)) {
            self.fill(|c| c.paths.insert(place, &inode));
        }
        Ok(Some(inode))
    }

    fn children(&self, directory: u64) -> Result<Arc<Children>, RowsError> {
        if let Some(listing) = self.find(|c| c.listings.get(&directory)) {
            return Ok(listing);
        }
        let listing = read_children(self, directory)?;
        if self.cache.with(|c| c.listed.is_repeated(Place::new(directory, b"").hash)) {
            self.fill(|c| c.has_listings.store(true, Ordering::Relaxed));
            self.fill(|c| c.listings.insert(directory, listing.clone()));
        }
        Ok(listing)
    }

    fn page(&self, directory: u64, after: &[u8], limit: usize) -> Result<Arc<Children>, RowsError> {
        let key = (directory, after.to_vec(), limit);
        if let Some(page) = self.find(|c| c.pages.lock().get(&key)) {
            return Ok(page);
        }
        let page = read_page(self, directory, after, limit)?;
        self.fill(|c| c.has_listings.store(true, Ordering::Relaxed));
        self.fill(|c| c.pages.lock().insert(key, page.clone()));
        Ok(page)
    }

    fn block(&self, file: u64, index: u32) -> Result<Option<FileBlock>, RowsError> {
        if let Some(block) = self.find(|c| c.blocks.get(&(file, index))) {
            return Ok(Some(block));
        }
        let block = self.rows.block(file, index)?;
        if let Some(block) = block.as_ref().filter(|block| block.pipeline.is_none()) {
            self.fill(|c| c.blocks.insert((file, index), block.clone()));
        }
        Ok(block)
    }

    fn settings(&self) -> Result<Cow<'_, Option<Arc<Settings>>>, RowsError> {
        self.rows.settings()
    }

    fn state(&self) -> Result<Cow<'_, State>, RowsError> {
        self.rows.state()
    }
}
