//! The state machine: the rows of the namespace in RocksDB.
//!
//! [`StateStore`] owns the database and the caches. [`machine`] implements openraft's interface.
//!
//! One thread at a time applies log entries ([`applier`]). It computes the changes of a batch under
//! the read lock. Then it takes the write lock for a short time, to add them to the [`pending`]
//! rows and to update the caches. Readers hold the read lock for one query, and never wait for a
//! write to RocksDB. Raft, health probes and the network read the [`Summary`], which needs neither
//! lock.
//!
//! The database has no write-ahead log, because the Raft log serves as one: rows are durable only
//! after a flush, and log entries are kept until then. [`crate::node`] bounds the unflushed part,
//! so that a restart has little to replay.

pub mod applier;
mod change_log;
mod current;
pub mod database;
mod entry_cache;
pub mod machine;
mod name_filter;
pub mod options;
mod path_cache;
mod pending;
mod reply_packs;
pub mod rows;
mod slots;

#[cfg(test)]
mod tests;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use metafs_namespace::blocks::BlockChanges;
use metafs_namespace::{Batch, RowsError, Settings, keys};
use openraft::EntryPayload;
use parking_lot::{Mutex, MutexGuard, RwLock};
use rocksdb::checkpoint::Checkpoint;
use rocksdb::{FlushOptions, Options};
use tokio::sync::watch;

use crate::codec::entry_size;
use crate::fatal::{Fatal, FatalReason};
use crate::identity::Identity;
use crate::metrics::ConsensusMetrics;
use crate::types::{Entry, LogId, Outcome, SnapshotMeta, StoredMembership};
use current::{Current, index};
use database::Database;
use options::CacheSizes;
use rows::{Caches, SnapshotRows, StateRows};

/// Number of entries between two pauses. They take some tens of microseconds.
const ENTRIES_PER_STEP: usize = 16;

/// The storage of the state machine, shared by the apply thread, readers and snapshots.
pub struct StateStore {
    root: PathBuf,
    options: Options,
    /// Held to change `current` or the database. So while its owner holds the read lock of
    /// `current`, no writer waits for that lock and keeps other readers out.
    writer: Mutex<()>,
    current: RwLock<Current>,
    /// Updated under the write lock of `current`, so it is never behind the rows that a reader has
    /// seen.
    summary: RwLock<Summary>,
    caches: Caches,
    applied: watch::Sender<u64>,
    /// The last state that is certainly on disk.
    flushed: watch::Sender<SnapshotMeta>,
    /// What was applied since the start.
    applied_total: Total,
    /// The part of `applied_total` that is flushed.
    flushed_total: Total,
    block_changes: Mutex<BlockChanges>,
    fatal: Fatal,
    metrics: ConsensusMetrics,
    /// Keeps the volume's lock for as long as the database is open.
    _volume: Arc<Identity>,
    #[cfg(test)]
    pub(crate) stall: tests::Stall,
}

/// Counts log entries and their bytes. It only grows.
#[derive(Default)]
struct Total {
    entries: AtomicU64,
    bytes: AtomicU64,
}

impl Total {
    fn get(&self) -> (u64, u64) {
        (self.entries.load(Ordering::Relaxed), self.bytes.load(Ordering::Relaxed))
    }

    fn raise(&self, (entries, bytes): (u64, u64)) {
        self.entries.fetch_max(entries, Ordering::Relaxed);
        self.bytes.fetch_max(bytes, Ordering::Relaxed);
    }
}

/// State that can be read while a batch is being written.
#[derive(Default)]
struct Summary {
    applied: Option<LogId>,
    settings: Option<Arc<Settings>>,
    /// See [`metafs_namespace::state::State::state_id_base`].
    state_id_base: u64,
}

impl Summary {
    fn update(&mut self, current: &Current) {
        self.applied = current.meta.last_log_id;
        self.state_id_base = current.counters.state_id_base;
        self.settings.clone_from(&current.settings);
    }
}

/// Proves that the caller holds [`StateStore::writer`].
type Writer<'a> = MutexGuard<'a, ()>;

impl StateStore {
    /// Opens the state machine of the volume with caches of the default sizes.
    pub fn open(
        volume: Arc<Identity>,
        fatal: Fatal,
        metrics: ConsensusMetrics,
    ) -> io::Result<Self> {
        Self::open_with(volume, CacheSizes::default(), fatal, metrics)
    }

    /// Opens the state machine of the volume.
    pub fn open_with(
        volume: Arc<Identity>,
        sizes: CacheSizes,
        fatal: Fatal,
        metrics: ConsensusMetrics,
    ) -> io::Result<Self> {
        let root = Identity::state_dir(volume.dir());
        let options = options::database(sizes);
        let current = Current::load(Database::open(&root, &options)?)?;
        let caches = Caches::new(sizes.rows);
        let summary = RwLock::<Summary>::default();
        summary.write().update(&current);
        let applied = watch::Sender::new(index(&current.meta));
        let flushed = watch::Sender::new(current.meta.clone());
        Ok(Self {
            root,
            options,
            applied,
            flushed,
            summary,
            writer: Mutex::default(),
            current: RwLock::new(current),
            caches,
            applied_total: Total::default(),
            flushed_total: Total::default(),
            block_changes: Mutex::default(),
            fatal,
            metrics,
            _volume: volume,
            #[cfg(test)]
            stall: tests::Stall::default(),
        })
    }

    /// Runs `query` on the current rows.
    ///
    /// It must be short, because it blocks the apply thread. It must not call `read` again: the
    /// second read lock could wait for a writer that waits for the first.
    pub fn read<T>(&self, query: impl FnOnce(&StateRows<'_>) -> T) -> T {
        query(&self.current.read().rows(&self.caches))
    }

    /// The replicated settings; `None` before the cluster is formed.
    pub fn settings(&self) -> Option<Arc<Settings>> {
        self.summary.read().settings.clone()
    }

    /// Runs a long `scan` on a snapshot of the current rows. The scan does not block the apply
    /// thread.
    pub fn with_snapshot<T, E: From<RowsError>>(
        &self,
        scan: impl FnOnce(&SnapshotRows<'_>) -> Result<T, E>,
    ) -> Result<T, E> {
        let writer = self.writer.lock();
        let (database, meta) =
            self.write_pending(&writer, &|| {}).map_err(|e| RowsError::Storage(e.to_string()))?;
        let rows = SnapshotRows { snapshot: database.db().snapshot(), applied: index(&meta) };
        drop(writer);
        scan(&rows)
    }

    /// Returns the blocks that log entries have changed since the last call.
    pub fn take_block_changes(&self) -> BlockChanges {
        std::mem::take(&mut self.block_changes.lock())
    }

    /// The last applied entry and membership.
    pub fn meta(&self) -> SnapshotMeta {
        self.current.read().meta.clone()
    }

    pub fn last_applied(&self) -> Option<LogId> {
        self.summary.read().applied
    }

    /// Watches the index of the last applied entry.
    pub fn applied(&self) -> watch::Receiver<u64> {
        self.applied.subscribe()
    }

    /// The index of the last applied entry; 0 if there is none.
    pub fn applied_index(&self) -> u64 {
        self.last_applied().map_or(0, |id| id.index)
    }

    /// The state id of this replica. It covers at least everything that a reader has seen.
    pub fn state_id(&self) -> u64 {
        let Summary { applied, state_id_base, .. } = &*self.summary.read();
        state_id_base.saturating_add(applied.map_or(0, |id| id.index))
    }

    /// The state id of log index 0.
    pub fn state_id_base(&self) -> u64 {
        self.summary.read().state_id_base
    }

    /// The last state that is certainly on disk.
    pub fn flushed(&self) -> SnapshotMeta {
        self.flushed.borrow().clone()
    }

    /// Watches [`StateStore::flushed`].
    pub fn watch_flushed(&self) -> watch::Receiver<SnapshotMeta> {
        self.flushed.subscribe()
    }

    /// The number of entries applied since the last flush, and their bytes.
    pub fn unflushed(&self) -> (u64, u64) {
        let (flushed, applied) = (self.flushed_total.get(), self.applied_total.get());
        (applied.0.saturating_sub(flushed.0), applied.1.saturating_sub(flushed.1))
    }

    /// Reads a RocksDB property, for example `rocksdb.estimate-num-keys`.
    pub fn property(&self, name: &str) -> Option<u64> {
        let database = self.current.read().database.clone();
        database.db().property_int_value(name).ok().flatten()
    }

    /// Applies `entries` in order and returns one outcome for each. Blocks.
    ///
    /// Only one thread at a time may call it. After an error the node stops serving.
    pub fn apply(&self, entries: &[Entry]) -> io::Result<Vec<Outcome>> {
        self.apply_with_pauses(entries, &|| {})
    }

    /// Like [`StateStore::apply`], but calls `pause` between short steps. It blocks no reader.
    fn apply_with_pauses(&self, entries: &[Entry], pause: &dyn Fn()) -> io::Result<Vec<Outcome>> {
        let mut outcomes = Vec::with_capacity(entries.len());
        while outcomes.len() < entries.len() {
            #[cfg(test)]
            self.stall.wait();
            let writer = self.writer.lock();
            if self.current.read().is_full() {
                self.write_pending(&writer, pause)?;
            }
            let applied = self.apply_batch(&writer, &entries[outcomes.len()..], None, pause);
            outcomes.extend(applied.inspect_err(|e| self.fail(e))?);
        }
        Ok(outcomes)
    }

    /// Like [`StateStore::apply`], but stops after `time_limit`, and before anything that may take
    /// long.
    fn apply_short(&self, entries: &[Entry], time_limit: Duration) -> io::Result<Vec<Outcome>> {
        #[cfg(test)]
        if self.stall.is_set() {
            return Ok(Vec::new());
        }
        let Some(writer) = self.writer.try_lock().filter(|_| !self.current.read().is_full()) else {
            return Ok(Vec::new());
        };
        self.apply_batch(&writer, entries, Some(time_limit), &|| {}).inspect_err(|e| self.fail(e))
    }

    fn fail(&self, error: &io::Error) {
        self.fatal.set(FatalReason::Apply(error.to_string()));
    }

    /// Applies as many entries as fit into one batch of the namespace.
    fn apply_batch(
        &self,
        _writer: &Writer<'_>,
        entries: &[Entry],
        time_limit: Option<Duration>,
        pause: &dyn Fn(),
    ) -> io::Result<Vec<Outcome>> {
        let started = Instant::now();
        let current = self.current.read();
        let rows = current.rows(&self.caches);
        let mut batch = Batch::new(&rows).map_err(io::Error::other)?;
        batch.reserve(entries.len());
        let mut outcomes = Vec::with_capacity(entries.len());
        let (mut last, mut membership, mut bytes) = (None, None, 0);
        for entry in entries {
            if batch.is_full() || time_limit.is_some_and(|limit| started.elapsed() > limit) {
                break;
            }
            outcomes.push(match &entry.payload {
                EntryPayload::Blank => Outcome::Internal,
                EntryPayload::Membership(m) => {
                    membership = Some(StoredMembership::new(Some(entry.log_id), m.clone()));
                    Outcome::Internal
                }
                EntryPayload::Normal(command) => {
                    let at = |e: &dyn std::error::Error| {
                        let message = format!("log entry {}: {e}", entry.log_id.index);
                        io::Error::new(io::ErrorKind::InvalidData, message)
                    };
                    let command = command.decode().map_err(|e| at(&e))?;
                    let needs_new_batch = command.op.is_bulk_load() && !outcomes.is_empty();
                    if needs_new_batch || time_limit.is_some() && !batch.is_short(&command) {
                        break;
                    }
                    Outcome::Command(batch.apply(&command).map_err(|e| at(&e))?)
                }
            });
            last = Some(entry.log_id);
            bytes += entry_size(entry);
            if outcomes.len() % ENTRIES_PER_STEP == 0 {
                pause();
            }
        }
        let Some(last) = last else { return Ok(outcomes) };
        let mut changes = batch.finish().map_err(io::Error::other)?;
        let blocks = std::mem::take(&mut changes.blocks);
        drop(current);
        pause();

        let mut current = self.current.write();
        if changes.cleared.iter().any(|prefix| keys::is_covered(prefix)) {
            self.caches.clear();
        }
        self.caches.publish(&mut changes);
        current.add(changes, last, membership).map_err(io::Error::other)?;
        self.summary.write().update(&current);
        drop(current);

        self.block_changes.lock().extend(blocks);
        self.applied.send_replace(last.index);
        let total = self.applied_total.get();
        self.applied_total.raise((total.0 + outcomes.len() as u64, total.1 + bytes as u64));
        self.metrics.apply_seconds.observe(started.elapsed().as_secs_f64());
        Ok(outcomes)
    }

    /// Writes the pending changes. Returns the database, and the state that it then has. Blocks.
    fn write_pending(
        &self,
        _writer: &Writer<'_>,
        pause: &dyn Fn(),
    ) -> io::Result<(Arc<Database>, SnapshotMeta)> {
        let written = self.current.read().write(pause).inspect_err(|e| self.fail(e))?;
        if let Some(written) = written {
            self.current.write().set_written(written);
        }
        let current = self.current.read();
        Ok((current.database.clone(), current.meta.clone()))
    }

    /// Makes everything applied so far durable and returns what that is. Blocks.
    pub fn flush(&self) -> io::Result<SnapshotMeta> {
        let total = self.applied_total.get();
        let (database, meta) = self.write_pending(&self.writer.lock(), &|| {})?;
        let mut wait = FlushOptions::default();
        wait.set_wait(true);
        database.db().flush_opt(&wait).map_err(io::Error::other).inspect_err(|e| {
            self.fatal.set(FatalReason::Flush(e.to_string()));
        })?;
        self.flushed_total.raise(total);
        self.flushed.send_if_modified(|flushed| {
            let newer = meta.last_log_id > flushed.last_log_id;
            if newer {
                *flushed = meta.clone();
            }
            newer
        });
        Ok(meta)
    }

    /// Ends RocksDB's background threads. Nothing can be applied afterwards. Blocks.
    ///
    /// A process that exits while they run may abort.
    pub fn close(&self) {
        let database = self.current.read().database.clone();
        database.db().cancel_all_background_work(true);
    }

    /// Creates a checkpoint at `target`, with hard links, and returns what it contains. Blocks.
    pub fn checkpoint(&self, target: &Path) -> io::Result<SnapshotMeta> {
        let (database, _) = self.write_pending(&self.writer.lock(), &|| {})?;
        Checkpoint::new(database.db())
            // 0: always flush first, since there is no write-ahead log to copy.
            .and_then(|c| c.create_checkpoint_with_log_size(target, 0))
            .map_err(io::Error::other)?;
        database::inspect(target, &self.options)
    }

    /// Replaces the state with the received database at `dir`. Blocks.
    ///
    /// It must not run at the same time as [`StateStore::apply`]. Openraft ensures this.
    pub fn install(&self, dir: &Path, meta: &SnapshotMeta) -> io::Result<()> {
        let new = Current::load(Database::install(&self.root, dir, meta, &self.options)?)?;
        let writer = self.writer.lock();
        let mut current = self.current.write();
        current.database.retire();
        let old = std::mem::replace(&mut *current, new);
        self.caches.clear();
        self.summary.write().update(&current);
        drop((current, writer));
        // Closing the old database takes a while, so this happens after the lock is released.
        drop(old);
        self.flushed_total.raise(self.applied_total.get());
        self.flushed.send_replace(meta.clone());
        self.applied.send_replace(index(meta));
        Ok(())
    }
}
