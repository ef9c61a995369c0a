//! Reads the rows of the namespace.
//!
//! Queries and batches use [`StateRows`], which first looks into the [`Caches`] of inodes,
//! directory entries and leases, then into the pending rows, and then into RocksDB. Long scans use
//! [`SnapshotRows`], which reads a RocksDB snapshot without the caches.

use std::borrow::Cow;
use std::ops::{Bound, ControlFlow};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use metafs_namespace::inode::{Dentry, Inode, Kind};
use metafs_namespace::state::State;
use metafs_namespace::{
    Changes, Children, RowChange, Rows, RowsError, Settings, keys, read_child, read_children,
    read_dentry, read_inode,
};
use quick_cache::Weighter;
use quick_cache::sync::Cache;
use rocksdb::{DB, DBAccess, DBRawIteratorWithThreadMode, ReadOptions, Snapshot};

use crate::change_log;
use crate::entry_cache::EntryCache;
use crate::name_filter::NameFilter;
use crate::path_cache::PathCache;
use crate::pending::{PendingRows, Visitor};
use crate::reply_packs::ReplyPacks;

/// Number of cached leases. Each client that writes has one.
const MAX_LEASES: usize = 4096;

/// Caches rows.
///
/// The lock of the state machine keeps them equal to the rows. The apply thread updates them under
/// the write lock, together with the rows. Readers add what they have read under the read lock.
pub struct Caches {
    inodes: Cache<u64, Arc<Inode>, InodeWeight>,
    entries: EntryCache,
    listings: Cache<u64, Listing, ListingWeight>,
    paths: PathCache,
    /// The rows of [`is_hot`], including absent ones (`None`).
    hot: Cache<Vec<u8>, Option<Bytes>>,
    /// Whether a listing was ever cached. If not, [`Caches::publish`] has none to invalidate.
    has_listings: AtomicBool,
}

/// The children of a small directory, sorted by name.
type Listing = Arc<Children>;

/// Approximate memory that a cache needs for each item besides its value, in bytes.
const ITEM_OVERHEAD: u64 = 64;

#[derive(Clone)]
struct InodeWeight;

/// Approximate size of a decoded inode in bytes.
fn weight(inode: &Inode) -> u64 {
    inode.size() as u64
}

impl Weighter<u64, Arc<Inode>> for InodeWeight {
    fn weight(&self, _: &u64, inode: &Arc<Inode>) -> u64 {
        ITEM_OVERHEAD + weight(inode)
    }
}

#[derive(Clone)]
struct ListingWeight;

impl Weighter<u64, Listing> for ListingWeight {
    fn weight(&self, _: &u64, listing: &Listing) -> u64 {
        ITEM_OVERHEAD + listing.size() as u64
    }
}

impl Caches {
    /// Creates empty caches that share a budget of about `bytes`.
    pub fn new(bytes: u64) -> Self {
        const TYPICAL_ITEM: u64 = 256;
        let items = |budget: u64| (budget / TYPICAL_ITEM) as usize;
        // Listings and paths keep their inodes alive even if the inode cache has evicted them.
        let [entries, inodes, paths, listings] = [8, 3, 3, 2].map(|parts| bytes / 16 * parts);
        Self {
            inodes: Cache::with_weighter(items(inodes), inodes, InodeWeight),
            entries: EntryCache::new(entries),
            // Assuming ten children in a listing.
            listings: Cache::with_weighter(items(listings) / 10, listings, ListingWeight),
            paths: PathCache::new(paths),
            hot: Cache::new(MAX_LEASES),
            has_listings: AtomicBool::new(false),
        }
    }

    /// Updates the caches with the changes of an applied batch.
    pub fn publish(&self, changes: &mut Changes) {
        if self.has_listings.load(Ordering::Relaxed) {
            self.invalidate_listings(changes);
        }
        self.update_paths(changes);
        for RowChange { key, value, .. } in changes.rows.iter().filter(|row| is_hot(row.key)) {
            self.hot.insert(key.to_vec(), value.map(Bytes::copy_from_slice));
        }
        for (id, inode) in changes.inodes.drain(..) {
            match inode {
                Some(inode) if is_in_use(&inode) => self.inodes.insert(id, inode),
                _ => _ = self.inodes.remove(&id),
            }
        }
    }

    /// Updates the caches that find inodes by their directory and name.
    fn update_paths(&self, changes: &Changes) {
        if changes.is_bulk_load {
            self.paths.clear();
            return self.entries.clear();
        }
        self.paths.invalidate(changes);
        for (parent, name, dentry) in &changes.dentries {
            self.entries.set_dentry(*parent, name, *dentry);
        }
        for inode in changes.inodes.iter().filter_map(|(_, inode)| inode.as_ref()) {
            self.entries.set_inode(inode);
        }
    }

    /// Removes the listing of each directory with a changed entry or a changed child inode.
    fn invalidate_listings(&self, changes: &Changes) {
        for (parent, ..) in &changes.dentries {
            self.listings.remove(parent);
        }
        for (id, inode) in &changes.inodes {
            self.listings.remove(&inode.as_ref().map_or(*id, |inode| inode.parent));
        }
    }

    pub fn clear(&self) {
        self.inodes.clear();
        self.entries.clear();
        self.listings.clear();
        self.paths.clear();
        self.hot.clear();
    }
}

/// Whether commands will probably need a changed inode again: an open file, or a directory with
/// entries.
///
/// Other inodes would displace these, so only a read caches them. The entry cache has closed files.
fn is_in_use(inode: &Inode) -> bool {
    inode.file().is_some_and(|file| file.lease.is_some())
        || inode.directory().is_some_and(|directory| directory.children > 0)
}

/// Whether a row is cached as it is stored.
///
/// Every written file creates and deletes a lease, so a lookup in RocksDB would have to skip many
/// tombstones. Every write reads the row of safe mode, and every located block that of the pool.
fn is_hot(key: &[u8]) -> bool {
    key.first() == Some(&keys::table::LEASE)
        || [keys::SAFE_MODE_KEY, keys::BLOCK_POOL_KEY].contains(&key)
}

/// Reads the current rows through the caches.
///
/// It is valid only while the rows cannot change: see [`crate::Store::read`].
pub struct StateRows<'a> {
    pub(crate) db: &'a DB,
    pub(crate) caches: &'a Caches,
    pub(crate) pending: &'a PendingRows,
    pub(crate) names: &'a NameFilter,
    pub(crate) replies: &'a ReplyPacks,
    pub(crate) settings: &'a Option<Arc<Settings>>,
    pub(crate) counters: &'a State,
}

/// Reads through the caches that all threads share.
impl StateRows<'_> {
    fn shared_get(&self, key: &[u8]) -> Result<Option<Bytes>, RowsError> {
        let hot = is_hot(key);
        if hot && let Some(value) = self.caches.hot.get(key) {
            return Ok(value);
        }
        let value = self.pending.get(key, || {
            let value = self.db.get_pinned(key).map_err(storage_error)?;
            Ok(value.map(|v| Bytes::copy_from_slice(&v)))
        })?;
        if hot {
            self.caches.hot.insert(key.to_vec(), value.clone());
        }
        Ok(value)
    }

    fn shared_inode(&self, id: u64) -> Result<Option<Arc<Inode>>, RowsError> {
        if let Some(inode) = self.caches.inodes.get(&id) {
            return Ok(Some(inode));
        }
        let inode = read_inode(self, id)?;
        if let Some(inode) = &inode {
            self.caches.inodes.insert(id, inode.clone());
        }
        Ok(inode)
    }

    fn shared_child(&self, parent: u64, name: &[u8]) -> Result<Option<Arc<Inode>>, RowsError> {
        let Caches { paths, entries, .. } = self.caches;
        if let Some(inode) = paths.get(parent, name) {
            return Ok(Some(inode));
        }
        let inode = match entries.file(parent, name) {
            Some(inode) => Arc::new(inode),
            None => match read_child(self, parent, name)? {
                Some(inode) if inode.is_at(parent, name) => {
                    entries.set_inode(&inode);
                    inode
                }
                // In a bulk load, an inode may not match its entry yet.
                other => return Ok(other),
            },
        };
        paths.insert(&inode);
        Ok(Some(inode))
    }

    fn shared_children(&self, directory: u64) -> Result<Listing, RowsError> {
        if let Some(listing) = self.caches.listings.get(&directory) {
            return Ok(listing);
        }
        let listing = read_children(self, directory)?;
        // Set before the insert, so that `Caches::publish` never misses a listing.
        self.caches.has_listings.store(true, Ordering::Relaxed);
        self.caches.listings.insert(directory, listing.clone());
        Ok(listing)
    }
}

impl Rows for StateRows<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RowsError> {
        match keys::split_retry(key) {
            Some(call) => self.replies.reply(call, |pack| self.shared_get(pack)),
            None => self.shared_get(key),
        }
    }

    fn scan(
        &self,
        prefix: &[u8],
        from: Bound<&[u8]>,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<(), RowsError> {
        self.pending.scan(prefix, from, visit, |visit| {
            scan(self.db.raw_iterator_opt(scan_options(prefix)), prefix, from, visit)
        })
    }

    fn inode(&self, id: u64) -> Result<Option<Arc<Inode>>, RowsError> {
        self.shared_inode(id)
    }

    fn dentry(&self, parent: u64, name: &[u8]) -> Result<Option<Dentry>, RowsError> {
        if self.names.is_absent(parent, name) {
            return Ok(None);
        }
        if let Some(dentry) = self.caches.entries.dentry(parent, name) {
            return Ok(Some(dentry));
        }
        let dentry = read_dentry(self, parent, name)?;
        if dentry.is_some() {
            self.caches.entries.set_dentry(parent, name, dentry);
        }
        Ok(dentry)
    }

    fn inode_of(
        &self,
        parent: u64,
        name: &[u8],
        entry: Dentry,
    ) -> Result<Option<Arc<Inode>>, RowsError> {
        if entry.kind == Kind::File
            && let Some(inode) = self.caches.entries.file(parent, name)
            && inode.id == entry.child
        {
            return Ok(Some(Arc::new(inode)));
        }
        self.inode(entry.child)
    }

    fn child(&self, parent: u64, name: &[u8]) -> Result<Option<Arc<Inode>>, RowsError> {
        self.shared_child(parent, name)
    }

    fn children(&self, directory: u64) -> Result<Listing, RowsError> {
        self.shared_children(directory)
    }

    fn settings(&self) -> Result<Cow<'_, Option<Arc<Settings>>>, RowsError> {
        Ok(Cow::Borrowed(self.settings))
    }

    fn state(&self) -> Result<Cow<'_, State>, RowsError> {
        Ok(Cow::Borrowed(self.counters))
    }
}

/// Reads the rows as of one log index, while the state machine keeps applying entries.
pub struct SnapshotRows<'a> {
    pub(crate) snapshot: Snapshot<'a>,
    pub(crate) applied: u64,
}

impl SnapshotRows<'_> {
    /// The last log index that was applied to these rows.
    pub fn applied(&self) -> u64 {
        self.applied
    }

    /// Calls `visit` for each change after `index` to a row that is part of the backup.
    ///
    /// `visit` gets the key and a log index at or after the change, in the order of the log. A key
    /// that changed several times comes several times. Returns false if the change log does not
    /// reach back to `index`.
    pub fn visit_changed(
        &self,
        index: u64,
        visit: &mut dyn FnMut(u64, &[u8]) -> ControlFlow<()>,
    ) -> Result<bool, RowsError> {
        change_log::visit_changed(&self.snapshot, index, visit)
    }
}

impl Rows for SnapshotRows<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RowsError> {
        Ok(self.snapshot.get(key).map_err(storage_error)?.map(Bytes::from))
    }

    fn scan(
        &self,
        prefix: &[u8],
        from: Bound<&[u8]>,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<(), RowsError> {
        let mut options = scan_options(prefix);
        // A one-byte prefix is a whole table, not the entries of one directory.
        if prefix.len() == 1 {
            options.set_readahead_size(1 << 20);
        }
        options.fill_cache(false);
        scan(self.snapshot.raw_iterator_opt(options), prefix, from, visit)
    }
}

fn storage_error(error: rocksdb::Error) -> RowsError {
    RowsError::Storage(error.to_string())
}

fn scan_options(prefix: &[u8]) -> ReadOptions {
    let mut options = ReadOptions::default();
    if let Some(end) = successor(prefix) {
        options.set_iterate_upper_bound(end);
    }
    options
}

/// Returns the first key after all keys that start with `prefix`, if there is one.
pub(crate) fn successor(prefix: &[u8]) -> Option<Vec<u8>> {
    let kept = prefix.iter().rposition(|b| *b != u8::MAX)?;
    let mut end = prefix[..=kept].to_vec();
    end[kept] += 1;
    Some(end)
}

fn scan<D: DBAccess>(
    mut iterator: DBRawIteratorWithThreadMode<'_, D>,
    prefix: &[u8],
    from: Bound<&[u8]>,
    visit: &mut Visitor<'_>,
) -> Result<(), RowsError> {
    match from {
        Bound::Included(key) => iterator.seek(key.max(prefix)),
        Bound::Excluded(key) => {
            iterator.seek(key.max(prefix));
            if iterator.key() == Some(key) {
                iterator.next();
            }
        }
        Bound::Unbounded => iterator.seek(prefix),
    }
    while let Some((key, value)) = iterator.item() {
        if !key.starts_with(prefix) || visit(key, value).is_break() {
            return Ok(());
        }
        iterator.next();
    }
    iterator.status().map_err(storage_error)
}

#[cfg(test)]
mod tests {
    use metafs_namespace::acl::{AclEntry, AclScope, AclType};
    use metafs_namespace::inode::{Body, FileBody};

    use super::*;

    /// An ACL has up to 64 entries with names of up to 255 bytes. If they did not count, the cache
    /// would grow far beyond its budget.
    #[test]
    fn weight_of_an_inode_includes_the_names_in_its_acl() {
        let file = FileBody { length: 0, replication: 1, block_size: 1, lease: None };
        let mut inode = Inode {
            id: 1,
            parent: 0,
            name: "".into(),
            owner: "ann".into(),
            group: "ann".into(),
            permission: 0o644,
            mtime: 0,
            atime: 0,
            acl: None,
            xattrs: 0,
            storage_policy: 0,
            body: Body::File(file),
        };
        let plain = weight(&inode);
        let entry = |number| AclEntry {
            scope: AclScope::Access,
            kind: AclType::User,
            name: Some(format!("{number:0255}")),
            permission: 7,
        };
        inode.acl = Some((0..32).map(entry).collect());
        assert!(weight(&inode) >= plain + 32 * 255);
    }

    #[test]
    fn successor_is_the_first_key_after_the_prefix() {
        assert_eq!(successor(&[1, 2]), Some(vec![1, 3]));
        assert_eq!(successor(&[1, 255, 255]), Some(vec![2]));
        assert_eq!(successor(&[255]), None);
        assert_eq!(successor(&[]), None);
    }
}
