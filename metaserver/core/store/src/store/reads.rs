//! Runs queries: in memory under the read lock, or without a lock on a version of the rows.

use metafs_namespace::{MeteredRows, Rows};
use parking_lot::RwLock;

use super::{Applied, Store};
use crate::cache::{Access, Cache, Cached};
use crate::disk::{OnMiss, StoredRows};
use crate::rows::CurrentRows;

/// Rows that a query may read while the apply thread waits. All blocks of a file are fewer.
pub(super) const MAX_LOCKED_ROWS: usize = 16 << 10;

/// The rows as of one batch, while later ones are applied.
pub(super) type VersionRows<'a> = Cached<&'a RwLock<Applied>, CurrentRows<'a>>;

impl Access for &RwLock<Applied> {
    fn with<T>(&self, f: impl FnOnce(&Cache) -> T) -> T {
        f(&self.read().cache)
    }
}

impl Store {
    /// Runs `query` on the current rows, if it needs few of them, and all are in memory.
    ///
    /// Otherwise a read fails, and the result is `None`, whatever the query makes of that error.
    /// The query blocks the apply thread. It must not read the store again: the second read lock
    /// could wait for a writer that waits for the first.
    pub fn try_read<T>(&self, query: impl FnOnce(&dyn Rows) -> T) -> Option<T> {
        let applied = self.applied.read();
        let rows = self.locked_rows(&applied, OnMiss::Fail);
        let metered = MeteredRows::new(&rows, MAX_LOCKED_ROWS);
        Some(query(&metered)).filter(|_| !metered.is_exceeded() && !rows.rows.stored.needs_disk())
    }

    /// Runs `query` on the rows as they are at its start. Entries are applied meanwhile.
    ///
    /// It may wait for the disk. That stops the calling task, but no other one.
    pub fn read<T>(&self, query: impl FnOnce(&dyn Rows) -> T) -> T {
        self.with_version(OnMiss::Load, |rows| query(rows))
    }

    /// Like [`Self::read`], for rows that are read once. They push nothing out of the caches.
    pub fn read_uncached<T>(&self, query: impl FnOnce(&dyn Rows) -> T) -> T {
        self.with_version(OnMiss::Bypass, |rows| query(rows))
    }

    pub(super) fn locked_rows<'a>(
        &'a self,
        Applied { current, cache }: &'a Applied,
        on_miss: OnMiss,
    ) -> Cached<&'a Cache, CurrentRows<'a>> {
        let stored = StoredRows::new(current.database.db(), &self.damage, &self.misses, on_miss);
        let rows = CurrentRows { stored, version: &current.version };
        Cached { cache, version: cache.version(), fills: true, rows }
    }

    pub(super) fn with_version<T>(
        &self,
        on_miss: OnMiss,
        query: impl FnOnce(&VersionRows<'_>) -> T,
    ) -> T {
        let applied = self.applied.read();
        let (database, kept) = (applied.current.database.clone(), applied.current.version.clone());
        let mut stored = StoredRows::new(database.db(), &self.damage, &self.misses, on_miss);
        // Under the lock, the database has no change that is newer than the pending ones.
        stored.snapshot = Some(database.db().snapshot());
        let version = applied.cache.version();
        drop(applied);
        let rows = CurrentRows { stored, version: &kept };
        query(&Cached { cache: &self.applied, version, fills: on_miss == OnMiss::Load, rows })
    }
}
