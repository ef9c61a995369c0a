//! Reads RocksDB from its memory first, and accounts for each wait for the disk.
//!
//! A file in the kernel's page cache counts as disk, because nothing tells the two apart in advance.

use std::ops::Bound;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use metafs_consensus::types::LogId;
use metafs_namespace::RowsError;
use metafs_namespace::keys::table;
use metafs_namespace::rows::merge::Visitor;
use rocksdb::{ErrorKind, ReadOptions, ReadTier, Snapshot};
use tokio::runtime::{Handle, RuntimeFlavor};

use crate::damage::Damage;
use crate::database::Database;
use crate::rows::{scan, scan_options, storage_error};

/// The number of consecutive deleted or replaced rows at which a scan may give up.
const MAX_SKIPPED: u64 = 256;

/// So many bytes of a table file hold the inodes of a step of the census.
const CENSUS_READ: usize = 256 << 10;

/// A read from the kernel's page cache rarely takes so long.
const SLOW_READ: Duration = Duration::from_micros(200);

/// After so many slow reads, a reader expects more of them.
const SLOW_READS: u64 = 3;

/// After a miss, so many reads of a query skip the attempt in memory. They mostly miss too, and the
/// attempt costs about as much as a read from the page cache.
const PRESUMED_MISSES: u64 = 7;

/// Runs `wait`. An async worker first gives its other tasks to another thread.
pub(crate) fn off_worker<T>(wait: impl FnOnce() -> T) -> T {
    match Handle::try_current().map(|runtime| runtime.runtime_flavor()) {
        Ok(RuntimeFlavor::MultiThread) => tokio::task::block_in_place(wait),
        _ => wait(),
    }
}

/// The reads that RocksDB's memory could not answer, and those of [`PRESUMED_MISSES`].
#[derive(Default)]
pub(crate) struct Misses {
    count: AtomicU64,
    nanos: AtomicU64,
}

impl Misses {
    /// Runs `read`, and returns its time too. See [`off_worker`].
    pub fn wait<T>(&self, read: impl FnOnce() -> T) -> (T, Duration) {
        let timed = || {
            self.count.fetch_add(1, Ordering::Relaxed);
            let started = Instant::now();
            let (result, time) = (read(), started.elapsed());
            self.nanos.fetch_add(time.as_nanos() as u64, Ordering::Relaxed);
            (result, time)
        };
        off_worker(timed)
    }

    pub fn count(&self) -> u64 {
        self.count.load(Ordering::Relaxed)
    }

    pub fn time(&self) -> Duration {
        Duration::from_nanos(self.nanos.load(Ordering::Relaxed))
    }
}

/// What a reader does about rows that are not in memory.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum OnMiss {
    Fail,
    Load,
    /// Reads them, and leaves the caches as they are.
    Bypass,
}

/// What keeps a reader from the changes of later batches.
pub(crate) enum Isolation<'a> {
    /// It holds the writer's lock, so the database gets no later batch.
    Writer,
    Snapshot(Snapshot<'a>),
    /// Its reads fail once the database may have changes after this entry. That is rare, and a
    /// snapshot would take a lock of RocksDB for each query.
    Optimistic(Option<LogId>),
}

/// The rows in RocksDB, for one query or batch.
pub(crate) struct StoredRows<'a> {
    database: &'a Database,
    isolation: Isolation<'a>,
    damage: &'a Damage,
    misses: &'a Misses,
    on_miss: OnMiss,
    has_failed: AtomicBool,
    waited_nanos: AtomicU64,
    slow_reads: AtomicU64,
    presumed_misses: AtomicU64,
}

/// Whether a read of the memory has ended because it needs a file.
pub(crate) fn is_miss(error: &rocksdb::Error) -> bool {
    error.kind() == ErrorKind::Incomplete && !has_skipped_too_many(error)
}

fn has_skipped_too_many(error: &rocksdb::Error) -> bool {
    error.as_ref().contains("Too many internal keys skipped")
}

impl<'a> StoredRows<'a> {
    pub fn new(
        database: &'a Database,
        isolation: Isolation<'a>,
        damage: &'a Damage,
        misses: &'a Misses,
        on_miss: OnMiss,
    ) -> Self {
        let (has_failed, waited_nanos, slow_reads, presumed_misses) = Default::default();
        Self {
            database,
            isolation,
            damage,
            misses,
            on_miss,
            has_failed,
            waited_nanos,
            slow_reads,
            presumed_misses,
        }
    }

    fn is_query(&self) -> bool {
        !matches!(self.isolation, Isolation::Writer)
    }

    /// Whether a read has failed because of [`OnMiss::Fail`] or [`Isolation::Optimistic`]. Then no
    /// result counts.
    pub fn has_given_up(&self) -> bool {
        self.has_failed.load(Ordering::Relaxed)
    }

    /// How long this reader has waited for the disk.
    pub fn waited(&self) -> Duration {
        Duration::from_nanos(self.waited_nanos.load(Ordering::Relaxed))
    }

    /// Whether the disk has proved slow for this reader.
    pub fn is_slow(&self) -> bool {
        self.slow_reads.load(Ordering::Relaxed) >= SLOW_READS
    }

    fn options(&self, mut options: ReadOptions, tier: ReadTier) -> ReadOptions {
        options.set_read_tier(tier);
        options.fill_cache(self.on_miss != OnMiss::Bypass);
        if let Isolation::Snapshot(snapshot) = &self.isolation {
            options.set_snapshot(snapshot);
        }
        options
    }

    fn by_tiers<T>(
        &self,
        mut read: impl FnMut(ReadTier) -> Result<T, rocksdb::Error>,
    ) -> Result<T, RowsError> {
        let presumed = self.presumed_misses.load(Ordering::Relaxed);
        let result = match (presumed == 0).then(|| read(ReadTier::BlockCache)) {
            Some(result) if !result.as_ref().is_err_and(is_miss) => result,
            Some(miss) if self.on_miss == OnMiss::Fail => {
                self.has_failed.store(true, Ordering::Relaxed);
                miss
            }
            _ => {
                if self.on_miss == OnMiss::Load && self.is_query() {
                    let left = presumed.checked_sub(1).unwrap_or(PRESUMED_MISSES);
                    self.presumed_misses.store(left, Ordering::Relaxed);
                }
                let (result, time) = self.misses.wait(|| read(ReadTier::All));
                self.waited_nanos.fetch_add(time.as_nanos() as u64, Ordering::Relaxed);
                self.slow_reads.fetch_add(u64::from(time >= SLOW_READ), Ordering::Relaxed);
                result
            }
        };
        let db = self.database.db();
        let found = result.inspect_err(|e| self.damage.check_read(db, e)).map_err(storage_error)?;
        if let Isolation::Optimistic(applied) = self.isolation
            && self.database.is_ahead_of(applied)
        {
            self.has_failed.store(true, Ordering::Relaxed);
            return Err(RowsError::Storage("the database has changes of a later batch".into()));
        }
        Ok(found)
    }

    pub fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RowsError> {
        self.by_tiers(|tier| {
            let value = self
                .database
                .db()
                .get_pinned_opt(key, &self.options(ReadOptions::default(), tier))?;
            Ok(value.map(|value| Bytes::copy_from_slice(&value)))
        })
    }

    /// See [`metafs_namespace::Rows::try_scan`]. Returns `false` if it has given up.
    pub fn scan(
        &self,
        prefix: &[u8],
        from: Bound<&[u8]>,
        may_give_up: bool,
        visit: &mut Visitor<'_>,
    ) -> Result<bool, RowsError> {
        let mut last: Option<Vec<u8>> = None;
        self.by_tiers(|tier| {
            let mut options = self.options(scan_options(prefix), tier);
            // Only a census reads the inodes in order. It passes each once, and all of them.
            if prefix == [table::INODE] {
                options.fill_cache(false);
                options.set_readahead_size(CENSUS_READ);
            }
            if may_give_up {
                options.set_max_skippable_internal_keys(MAX_SKIPPED);
            }
            let visited = last.take();
            let from = visited.as_deref().map_or(from, Bound::Excluded);
            let result = scan(
                self.database.db().raw_iterator_opt(options),
                prefix,
                from,
                &mut |key, value| {
                    key.clone_into(last.get_or_insert_default());
                    visit(key, value)
                },
            );
            match result {
                Err(error) if has_skipped_too_many(&error) => Ok(false),
                other => other.map(|()| true),
            }
        })
    }
}
