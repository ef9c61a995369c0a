//! The tables of the cache, and the rule that keeps them equal to the rows.

use std::sync::Arc;

use bytes::Bytes;
use metafs_namespace::blocks::FileBlock;
use metafs_namespace::inode::{Dentry, Inode};
use metafs_namespace::{Changes, Children, RowChange, keys};
use parking_lot::RwLock;
use quick_cache::sync::Cache as Table;
use smallvec::SmallVec;

use super::admission::Admission;
use super::copies::Copies;
use super::directory::Directory;
use super::groups::{Groups, Key};
use super::heat::Heat;
use super::records::{self, BlockName};
use super::stamps::{Item, Stamps};
use super::weight::Weight;
use crate::place::Place;

/// Number of cached leases. Each client that writes has one.
const MAX_LEASES: usize = 4096;

/// They take 1 MiB.
const MAX_STRIPES: u64 = 1 << 15;

/// The hot rows that all reads of a kind need, and that change rarely or only with blocks.
pub(super) const COPIED_ROWS: [&[u8]; 3] =
    [keys::SAFE_MODE_KEY, keys::BLOCK_POOL_KEY, keys::RESTORE_KEY];

/// A directory, the name after which the page starts, and its limit.
pub(super) type PageKey = (u64, Vec<u8>, usize);

/// A page, and the version at which it was read.
pub(super) type KeptPage = (Arc<Children>, u64);

pub(crate) struct Cache {
    /// Shared to fill the tables, and exclusive to publish a batch. A lookup does not take it.
    pub(super) changing: RwLock<()>,
    /// Directories with their entries and closed files, and blocks, in little memory.
    pub(super) groups: Groups,
    /// The rows of [`is_hot`], including absent ones.
    pub(super) hot: Table<Vec<u8>, Option<Bytes>>,
    /// Files that are open, that do not fit into a group, or that were read by their id.
    pub(super) files: Table<u64, Arc<Inode>, Weight>,
    /// Decoded listings. A batch only stamps them, so they may be outdated.
    pub(super) pages: Table<PageKey, KeptPage, Weight>,
    /// Decoded blocks without a pipeline. A listing with locations reads hundreds.
    pub(super) blocks: Table<(u64, u32), FileBlock>,
    /// Which small directories enter `pages`, and which blocks `blocks`.
    pub(super) listed: Admission,
    pub(super) located: Admission,
    pub(super) stamps: Stamps,
    /// Like `pages`, they may be outdated.
    pub(super) copies: Copies,
    /// Says nothing about the rows, so it outlasts [`Self::clear`].
    pub heat: Heat,
    /// The bytes of `files`, `pages` and `blocks`. Only the groups grow and shrink.
    decoded_bytes: u64,
}

impl Cache {
    /// Creates an empty cache that needs about `bytes` when it is full. [`Self::set_limit`] may add
    /// up to `spare` bytes.
    pub fn new(bytes: u64, spare: u64) -> Self {
        // Decoded values are for what is in use right now, so a large cache has a smaller share.
        let part = bytes.min(128 << 20).max(bytes / 8) / 32;
        let [files, pages, blocks] = [2, 5, 2].map(|parts: u64| part * parts);
        let block_count = blocks as usize / (size_of::<FileBlock>() + 64);
        let decoded_bytes = files + pages + blocks;
        let packed_bytes = bytes - decoded_bytes;
        Self {
            changing: RwLock::default(),
            groups: Groups::new(packed_bytes as usize, (packed_bytes + spare) as usize),
            hot: Table::new(MAX_LEASES),
            files: Table::with_weighter((files / 256) as usize, files, Weight),
            // The table makes a shard for 32 items or more, and a shard must hold large pages.
            pages: Table::with_weighter((pages >> 18) as usize, pages, Weight),
            blocks: Table::new(block_count),
            listed: Admission::new((pages >> 13) as usize),
            located: Admission::new(block_count / 2),
            stamps: Stamps::new((bytes >> 8).clamp(256, MAX_STRIPES) as usize),
            copies: Copies::new(bytes),
            heat: Heat::new(bytes + spare),
            decoded_bytes,
        }
    }

    /// The bytes that the cache needs when it is full.
    pub fn limit(&self) -> u64 {
        self.decoded_bytes + self.groups.budget() as u64
    }

    /// After a reduction, call [`Self::evict_some`] until the cache fits.
    pub fn set_limit(&self, bytes: u64) {
        self.groups.set_budget(bytes.saturating_sub(self.decoded_bytes) as usize);
    }

    /// Takes a short step towards the limit. Returns whether the cache then fits.
    pub fn evict_some(&self) -> bool {
        self.groups.make_room()
    }

    /// Whether more rows would displace nothing.
    pub fn has_room(&self) -> bool {
        self.groups.has_room()
    }

    /// Whether the cache is so full that it may lack rows.
    pub fn is_crowded(&self) -> bool {
        self.groups.size() > self.groups.budget() / 2
    }

    /// Rises with each change of the rows.
    pub fn version(&self) -> u64 {
        self.stamps.version()
    }

    /// The version at which the cache was last created or cleared.
    pub fn cleared(&self) -> u64 {
        self.stamps.cleared()
    }

    /// Approximate bytes of the directories, closed files and blocks.
    pub fn packed_bytes(&self) -> usize {
        self.groups.size()
    }

    /// Replaces or drops all that is cached under the key and at the place of each changed row.
    pub fn publish(&self, changes: &Changes) {
        if !names_all_places(changes) {
            return self.clear();
        }
        let _changing = self.changing.write();
        // In this order, a reader that meets any part of the batch also finds all its stamps.
        self.stamp(changes);
        self.update_tables(changes);
    }

    fn stamp(&self, changes: &Changes) {
        self.stamps.start_version();
        for RowChange { key, .. } in changes.rows.iter() {
            if let Some((file, _)) = keys::block_parts(key) {
                self.stamps.set(Item::Blocks(file));
            } else if is_hot(key) {
                self.stamps.set(Item::Row(key));
            }
        }
        for (parent, name, _) in &changes.dentries {
            self.stamps.set(Item::Entry(Place::new(*parent, name)));
            self.stamps.set(Item::Entries(*parent));
            self.stamps.set(Item::Listing(*parent));
        }
        for (id, inode) in &changes.inodes {
            self.stamps.set(Item::Inode(*id));
            if let Some(inode) = inode {
                self.stamps.set(Item::Listing(inode.parent));
            }
        }
    }

    fn update_tables(&self, changes: &Changes) {
        let mut new_inodes = SmallVec::<u64, 32>::new();
        for RowChange { key, value, is_new } in changes.rows.iter() {
            if key.first() == Some(&keys::table::INODE) {
                new_inodes.extend(keys::trailing_id(key).filter(|_| is_new));
            } else if let Some((file, index)) = keys::block_parts(key) {
                self.set_block(file, index, value);
            } else if is_hot(key) {
                self.hot.insert(key.to_vec(), value.map(Bytes::copy_from_slice));
            }
        }
        new_inodes.sort_unstable();
        // A new directory is complete only before it gets entries, and a file needs its entry.
        let inodes = changes.inodes.iter().filter_map(|(_, inode)| inode.as_ref());
        for inode in inodes.filter(|inode| inode.is_directory()) {
            self.groups.change(Key::Directory(inode.id), |group| {
                group.inode = Some(Directory::new(inode, self.groups.is_filling()));
                group.is_complete |= new_inodes.binary_search(&inode.id).is_ok();
            });
        }
        for (parent, name, entry) in &changes.dentries {
            self.set_entry(Place::new(*parent, name), *entry);
        }
        for (id, inode) in &changes.inodes {
            match inode {
                Some(inode) if inode.is_directory() => {}
                Some(file) => self.set_file(file),
                None => {
                    self.files.remove(id);
                    self.groups.remove(Key::Directory(*id));
                }
            }
        }
    }

    fn set_entry(&self, place: Place<'_>, entry: Option<Dentry>) {
        self.groups.change(Key::Directory(place.parent), |group| match entry {
            Some(entry) => group.put(place, &records::encode_entry(entry)),
            None => group.remove(place),
        });
    }

    fn set_file(&self, file: &Arc<Inode>) {
        if records::is_open(file) {
            self.files.insert(file.id, file.clone());
        } else {
            self.files.remove(&file.id);
        }
        self.groups.change(Key::Directory(file.parent), |group| records::set_file(group, file));
    }

    fn set_block(&self, file: u64, index: u32, row: Option<&[u8]>) {
        self.blocks.remove(&(file, index));
        let Some(name) = BlockName::new(file, index) else { return };
        self.groups.change(name.key(), |group| match row {
            Some(row) if records::is_settled(row) => group.put(name.place(), row),
            _ => group.remove(name.place()),
        });
    }

    pub fn clear(&self) {
        let Self {
            changing,
            groups,
            hot,
            files,
            pages,
            blocks,
            stamps,
            listed: _,
            located: _,
            copies: _,
            heat: _,
            decoded_bytes: _,
        } = self;
        let _changing = changing.write();
        stamps.start_version();
        stamps.set_all();
        groups.clear();
        hot.clear();
        files.clear();
        pages.clear();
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

/// Whether a row is cached as it is stored.
///
/// Every written file creates and deletes a lease, so a lookup in RocksDB would have to skip many
/// tombstones. Every write reads the row of safe mode, and every located block that of the pool.
/// Every kept deletion changes the kept totals. Every call may read the state of the restore.
/// Every heartbeat reads the row of the rolling upgrade, and every append that of the eras.
/// Every written file changes the account of its owner.
pub(super) fn is_hot(key: &[u8]) -> bool {
    key.first() == Some(&keys::table::LEASE)
        || key.starts_with(keys::ACCOUNT_PREFIX)
        || [keys::SAFE_MODE_KEY, keys::BLOCK_POOL_KEY, keys::KEPT_TOTALS_KEY, keys::RESTORE_KEY]
            .contains(&key)
        || [keys::ROLLING_UPGRADE_KEY, keys::ERAS_KEY].contains(&key)
}
