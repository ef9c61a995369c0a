//! The tables of the cache, and the rule that keeps them equal to the rows.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use metafs_namespace::blocks::FileBlock;
use metafs_namespace::inode::Inode;
use metafs_namespace::{Changes, Children, RowChange, keys};
use parking_lot::Mutex;
use quick_cache::sync::Cache as Table;

use super::admission::Admission;
use super::entries::EntryCache;
use super::pages::PageCache;
use super::paths::PathCache;
use super::weight::Weight;
use crate::place::Place;

/// Number of cached leases. Each client that writes has one.
const MAX_LEASES: usize = 4096;

/// Readers fill it through a shared reference. A change of the rows needs the only reference, so
/// no reader can add what it has read before the change.
pub(crate) struct Cache {
    /// By key: the rows of [`is_hot`], including absent ones.
    pub(super) hot: Table<Vec<u8>, Option<Bytes>>,
    /// By key: decoded inodes.
    pub(super) inodes: Table<u64, Arc<Inode>, Weight>,
    /// By place: entries and closed files, in little memory.
    pub(super) entries: EntryCache,
    /// By place: the decoded inodes that queries have read.
    pub(super) paths: PathCache,
    /// By directory: the inodes at all of its places.
    pub(super) listings: Table<u64, Arc<Children>, Weight>,
    /// By directory: the inodes at some of its places, if it is large.
    pub(super) pages: Mutex<PageCache>,
    /// By key: the blocks that queries have read, unless they have a pipeline.
    pub(super) blocks: Table<(u64, u32), FileBlock>,
    /// Which files enter `paths` and `inodes`, and which directories `listings`.
    pub(super) read_files: Admission,
    pub(super) reread: Admission,
    pub(super) listed: Admission,
    /// Whether a listing was ever cached. A standby has none to drop.
    pub(super) has_listings: AtomicBool,
    version: u64,
}

impl Cache {
    /// Creates an empty cache that needs about `bytes` when it is full.
    pub fn new(bytes: u64) -> Self {
        const TYPICAL_ITEM: u64 = 256;
        let items = |budget: u64| (budget / TYPICAL_ITEM) as usize;
        // Listings and paths keep their inodes alive even if `inodes` has evicted them.
        let [entries, inodes, paths, listings, pages, blocks] =
            [16, 4, 5, 2, 3, 2].map(|parts| bytes / 32 * parts);
        Self {
            hot: Table::new(MAX_LEASES),
            inodes: Table::with_weighter(items(inodes), inodes, Weight),
            entries: EntryCache::new(entries),
            paths: PathCache::new(paths),
            // Assuming ten children in a listing.
            listings: Table::with_weighter(items(listings) / 10, listings, Weight),
            pages: Mutex::new(PageCache::new(pages as usize)),
            blocks: Table::new(blocks as usize / (size_of::<FileBlock>() + 64)),
            read_files: Admission::new(items(paths) / 2),
            reread: Admission::new(items(inodes) / 2),
            listed: Admission::new(items(listings) / 10),
            has_listings: AtomicBool::new(false),
            version: 0,
        }
    }

    /// Rises with each change of the rows.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// Replaces or drops all that is cached under the key and at the place of each changed row.
    pub fn publish(&mut self, changes: &Changes) {
        self.version += 1;
        if !names_all_places(changes) {
            return self.clear();
        }
        for RowChange { key, value, .. } in changes.rows.iter() {
            if is_hot(key) {
                self.hot.insert(key.to_vec(), value.map(Bytes::copy_from_slice));
            } else if let Some(block) = keys::block_parts(key) {
                self.blocks.remove(&block);
            }
        }
        for (parent, name, entry) in &changes.dentries {
            let place = Place::new(*parent, name);
            self.entries.set_dentry(place, *entry);
            self.drop_reads_of(place);
        }
        for (id, inode) in &changes.inodes {
            match inode {
                Some(inode) if is_in_use(inode) => self.inodes.insert(*id, inode.clone()),
                _ => _ = self.inodes.remove(id),
            }
            if let Some(inode) = inode {
                let place = Place::of(inode);
                self.entries.set_inode(place, inode);
                self.drop_reads_of(place);
            }
        }
    }

    fn drop_reads_of(&mut self, place: Place<'_>) {
        self.paths.remove(place);
        if self.has_listings.load(Ordering::Relaxed) {
            self.listings.remove(&place.parent);
            self.pages.get_mut().remove(place.parent);
        }
    }

    pub fn clear(&mut self) {
        let Self {
            hot,
            inodes,
            entries,
            paths,
            listings,
            pages,
            blocks,
            read_files: _,
            reread: _,
            listed: _,
            has_listings: _,
            version,
        } = self;
        *version += 1;
        hot.clear();
        inodes.clear();
        entries.clear();
        paths.clear();
        listings.clear();
        pages.get_mut().clear();
        blocks.clear();
    }
}

/// Whether `changes` names each cached row that it changes, and each place of one.
///
/// A command that moves or deletes an inode also changes the entry at its former place. An import
/// or a restore need not. Of the rows that are deleted by prefix, only replies are never cached.
fn names_all_places(changes: &Changes) -> bool {
    !changes.is_bulk_load
        && changes.cleared.iter().all(|prefix| prefix.starts_with(keys::RETRY_PREFIX))
}

/// Whether commands will probably need a changed inode again: an open file, or a directory with
/// entries.
///
/// Other inodes would displace these, so only a read caches them. The entry cache has closed files.
pub(super) fn is_in_use(inode: &Inode) -> bool {
    inode.file().is_some_and(|file| file.lease.is_some())
        || inode.directory().is_some_and(|directory| directory.children > 0)
}

/// Whether a row is cached as it is stored.
///
/// Every written file creates and deletes a lease, so a lookup in RocksDB would have to skip many
/// tombstones. Every write reads the row of safe mode, and every located block that of the pool.
/// Every kept deletion changes the kept totals.
pub(super) fn is_hot(key: &[u8]) -> bool {
    key.first() == Some(&keys::table::LEASE)
        || [keys::SAFE_MODE_KEY, keys::BLOCK_POOL_KEY, keys::KEPT_TOTALS_KEY].contains(&key)
}
