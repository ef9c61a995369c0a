//! The state machine: owns the database and the cache.
//!
//! [`apply`] computes the changes of a batch of log entries, adds them to the cache and to the
//! pending rows, and then replaces what is [`Published`]. Queries, Raft and health probes read only
//! that, so neither a batch nor a write to RocksDB stops them.
//!
//! The database has no write-ahead log, because the Raft log serves as one: rows are durable only
//! after a flush, and log entries are kept until then.

mod apply;
mod batch;
mod cache_control;
mod events;
mod integrity;
mod published;
mod read_ahead;
mod reads;
#[cfg(test)]
mod tests;
mod warm;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use arc_swap::ArcSwap;
use metafs_consensus::corruption::is_corrupt;
use metafs_consensus::identity::Identity;
use metafs_consensus::types::{Entry, LogId, Outcome, SnapshotMeta};
use metafs_consensus::{FatalReason, Observers, OnProgress, Pace, StateMachine, Verdict, Volume};
use metafs_namespace::blocks::BlockChanges;
use metafs_namespace::move_out::MoveOutPhase;
use metafs_namespace::policies::InForce;
use metafs_namespace::state::State;
use metafs_namespace::{Restrictions, RowsError, Settings};
use parking_lot::{Mutex, MutexGuard, RwLock};
use prometheus_client::metrics::counter::Counter;
use rayon_core::{ThreadPool, ThreadPoolBuilder};
use rocksdb::checkpoint::Checkpoint;
use rocksdb::{FlushOptions, Options};

use self::published::Published;
use crate::cache::Cache;
use crate::current::Current;
use crate::damage::Damage;
use crate::database::{self, Database};
use crate::disk::Misses;
use crate::event_log::Reclaimer;
use crate::ingest::LoadLimits;
use crate::options::{self, CacheSizes};
use crate::rows::SnapshotRows;
use crate::verify;
use crate::write::Write;

/// The storage of the state machine, shared by the apply thread, readers and snapshots.
pub struct Store {
    root: PathBuf,
    options: Options,
    load_limits: LoadLimits,
    /// Held to change `current`, and from the first command of a batch until it is published.
    writer: Mutex<()>,
    current: RwLock<Current>,
    /// Replaced under the write lock of `current`.
    published: ArcSwap<Published>,
    /// One thread each. See [`apply`] and [`crate::write`].
    publisher: ThreadPool,
    row_writer: ThreadPool,
    cache: Cache,
    block_changes: Mutex<BlockChanges>,
    damage: Arc<Damage>,
    pub(crate) misses: Misses,
    reply_counts: ReplyCounts,
    max_replies: u64,
    pub(crate) retry_cache_hits: Counter,
    pub(crate) retry_cache_updates: Counter,
    checks: Mutex<read_ahead::Checks>,
    reclaimer: Reclaimer,
    warming: warm::Warming,
    /// See [`Store::stall`].
    stalled: OnceLock<String>,
    /// Stays locked for as long as the database is open.
    volume: Volume,
}

/// How much the retry cache holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RetryCacheSize {
    pub replies: u64,
    /// See [`CacheSizes::replies`].
    pub max_replies: u64,
    /// Before compression.
    pub bytes: u64,
}

/// A copy of the retry cache's counts that needs no lock, because each write reads them.
#[derive(Default)]
struct ReplyCounts {
    replies: AtomicU64,
    bytes: AtomicU64,
}

impl ReplyCounts {
    fn update(&self, current: &Current) {
        let packs = current.version.replies.read();
        self.replies.store(packs.replies(), Ordering::Relaxed);
        self.bytes.store(packs.bytes(), Ordering::Relaxed);
    }
}

/// Gives the volume the format of a state, before that state is used.
fn mark_volume(volume: &Volume, state: &State) -> io::Result<()> {
    volume.identity.raise_format(state.format).map_err(io::Error::other)
}

fn start_thread(name: &'static str) -> io::Result<ThreadPool> {
    let builder = ThreadPoolBuilder::new().num_threads(1).thread_name(move |_| name.into());
    builder.build().map_err(io::Error::other)
}

/// Proves that the caller holds [`Store::writer`].
type Writer<'a> = MutexGuard<'a, ()>;

impl Store {
    /// Opens the state machine of the volume. Blocks.
    pub fn open(volume: Volume, sizes: CacheSizes) -> io::Result<Self> {
        let root = Identity::state_dir(volume.identity.dir());
        let options = options::database(sizes);
        let load_limits = LoadLimits::new(sizes);
        let damage = Arc::<Damage>::default();
        let current = Current::load(Database::open(&root, &options)?, &damage, load_limits)?;
        damage.attach(current.database.db());
        mark_volume(&volume, &current.version.counters)?;
        let cache = Cache::new(sizes.rows, sizes.spare);
        let published = Published::new(&current, cache.version(), &Arc::default());
        let reply_counts = ReplyCounts::default();
        reply_counts.update(&current);
        Ok(Self {
            reply_counts,
            max_replies: sizes.replies,
            root,
            options,
            load_limits,
            writer: Mutex::default(),
            current: RwLock::new(current),
            published: ArcSwap::from_pointee(published),
            publisher: start_thread("publish")?,
            row_writer: start_thread("write-rows")?,
            cache,
            block_changes: Mutex::default(),
            damage,
            misses: Misses::default(),
            retry_cache_hits: Counter::default(),
            retry_cache_updates: Counter::default(),
            checks: Mutex::default(),
            reclaimer: Reclaimer::default(),
            warming: warm::Warming::default(),
            stalled: OnceLock::new(),
            volume,
        })
    }

    /// The replicated settings; `None` before the cluster is formed.
    pub fn settings(&self) -> Option<Arc<Settings>> {
        self.published.load().configuration.settings.clone()
    }

    /// Like [`Self::settings`], but without room for inline files while the cluster prepares the
    /// way back to HDFS. So the frontends send all data to DataNodes.
    pub fn frontend_settings(&self) -> Option<Arc<Settings>> {
        self.published.load().configuration.frontend_settings.clone()
    }

    /// Runs a long `scan` on a snapshot of the current rows. The scan does not block the apply
    /// thread.
    pub fn with_snapshot<T, E: From<RowsError>>(
        &self,
        scan: impl FnOnce(&SnapshotRows<'_>) -> Result<T, E>,
    ) -> Result<T, E> {
        let (database, _) = self.write_pending().map_err(|e| RowsError::Storage(e.to_string()))?;
        let ingesting = database.ingesting.lock();
        let mut rows = SnapshotRows::new(database.db(), &self.damage)?;
        drop(ingesting);
        rows.policies = self.policies();
        scan(&rows)
    }

    /// Returns the blocks that log entries have changed since the last call.
    pub fn take_block_changes(&self) -> BlockChanges {
        std::mem::take(&mut self.block_changes.lock())
    }

    /// The state id of this replica. It covers at least everything that a reader has seen.
    pub fn state_id(&self) -> u64 {
        let published = self.published.load();
        let index = published.applied.map_or(0, |id| id.index);
        published.version.counters.state_id_base.saturating_add(index)
    }

    /// See [`Restrictions::passive`].
    pub fn passive(&self) -> Restrictions {
        self.published.load().passive
    }

    /// See [`metafs_namespace::View::move_out_phase`].
    pub fn move_out_phase(&self) -> MoveOutPhase {
        self.published.load().configuration.move_out
    }

    /// The policies in force, for estimates and for their index.
    pub fn policies(&self) -> Option<InForce> {
        self.published.load().version.counters.policies.clone()
    }

    /// The state id of log index 0.
    pub fn state_id_base(&self) -> u64 {
        self.published.load().version.counters.state_id_base
    }

    pub fn retry_cache_size(&self) -> RetryCacheSize {
        RetryCacheSize {
            replies: self.reply_counts.replies.load(Ordering::Relaxed),
            max_replies: self.max_replies,
            bytes: self.reply_counts.bytes.load(Ordering::Relaxed),
        }
    }

    /// Reads a RocksDB property, for example `rocksdb.estimate-num-keys`.
    pub fn property(&self, name: &str) -> Option<u64> {
        let database = self.current.read().database.clone();
        database.db().property_int_value(name).ok().flatten()
    }

    /// Lets queries see `current`, whose changes the cache has. The caller holds its write lock.
    fn publish(&self, current: &Current) {
        let former = self.published.load().configuration.clone();
        self.published.store(Arc::new(Published::new(current, self.cache.version(), &former)));
        self.reply_counts.update(current);
    }

    fn fail(&self, error: &io::Error) {
        self.volume.fatal.set(FatalReason::of(FatalReason::Apply, error));
    }

    /// Creates a checkpoint, which consists of hard links. Returns the database that it is of.
    fn link_files(&self, target: &Path) -> io::Result<Arc<Database>> {
        let (database, _) = self.write_pending()?;
        Checkpoint::new(database.db())
            // 0: always flush first, since there is no write-ahead log to copy.
            .and_then(|c| c.create_checkpoint_with_log_size(target, 0))
            .inspect_err(|e| self.damage.check_write(database.db(), e))
            .map_err(io::Error::other)?;
        Ok(database)
    }

    /// Starts to write the pending changes, after the last write has ended. Blocks until then.
    fn start_write(&self, _writer: &Writer<'_>) -> io::Result<()> {
        self.last_write().wait()?;
        let mut current = self.current.write();
        if let Some(mut frozen) = current.freeze().inspect_err(|e| self.fail(e))? {
            // A compaction that meets damage makes RocksDB refuse all writes.
            let garbage = frozen.garbage.take().filter(|_| self.damage().is_none());
            current.write = Write::start(frozen, &self.row_writer, self.volume.fatal.clone());
            if let Some(range) = garbage {
                self.reclaimer.compact(current.database.clone(), range, current.write.clone());
            }
        }
        self.publish(&current);
        Ok(())
    }

    fn last_write(&self) -> Write {
        self.current.read().write.clone()
    }

    /// Writes the pending changes. Returns the database, and a state that it then has at least.
    ///
    /// Blocks, but batches are applied meanwhile.
    fn write_pending(&self) -> io::Result<(Arc<Database>, SnapshotMeta)> {
        self.last_write().wait()?;
        let writer = self.writer.lock();
        self.start_write(&writer)?;
        let current = self.current.read();
        let (write, written) =
            (current.write.clone(), (current.database.clone(), current.meta.clone()));
        drop((current, writer));
        write.wait().map(|()| written)
    }
}

/// The volume must stay locked while the database is open.
impl Drop for Store {
    fn drop(&mut self) {
        let _ = self.last_write().wait();
    }
}

impl StateMachine for Store {
    /// The reply to a command is a packed [`CommandResult`]. After an error the node stops serving.
    fn apply(&self, entries: &[Entry], pace: Pace<'_>) -> io::Result<Vec<Outcome>> {
        if self.stalled.get().is_some() {
            return Ok(entries.iter().map(|_| None).collect());
        }
        let applied = match pace {
            Pace::Blocking(pause) => self.apply_blocking(entries, pause),
            Pace::Short(limit) => self.apply_short(entries, limit),
        };
        applied.inspect_err(|e| self.fail(e))
    }

    fn meta(&self) -> SnapshotMeta {
        self.current.read().meta.clone()
    }

    fn last_applied(&self) -> Option<LogId> {
        self.published.load().applied
    }

    fn observers(&self) -> Option<Observers> {
        self.published.load().configuration.observers.clone()
    }

    fn flush(&self) -> io::Result<SnapshotMeta> {
        let (database, meta) = self.write_pending()?;
        let mut wait = FlushOptions::default();
        wait.set_wait(true);
        database.db().flush_opt(&wait).map_err(io::Error::other).inspect_err(|e| {
            self.damage.check_write(database.db(), e);
            self.volume.fatal.set(FatalReason::Flush(e.to_string()));
        })?;
        Ok(meta)
    }

    /// A process that exits while RocksDB's background threads run may abort.
    fn close(&self) {
        self.warming.stop();
        // A failure is reported already.
        let _ = self.last_write().wait();
        let database = self.current.read().database.clone();
        database.db().cancel_all_background_work(true);
        self.reclaimer.finish();
    }

    fn checkpoint(&self, target: &Path) -> io::Result<()> {
        match self.damage() {
            Some(reason) => {
                Err(io::Error::other(format!("the state machine is damaged: {reason}")))
            }
            None => self.link_files(target).map(drop),
        }
    }

    fn checkpoint_bytes(&self) -> u64 {
        let size = |name| self.property(name).unwrap_or(0);
        size("rocksdb.total-sst-files-size") + size("rocksdb.total-blob-file-size")
    }

    fn inspect(&self, dir: &Path) -> io::Result<SnapshotMeta> {
        database::inspect(dir, &self.options)
    }

    fn verify_checkpoint(&self, dir: &Path, progress: OnProgress<'_>) -> io::Result<Verdict> {
        verify::checkpoint(dir, progress)
    }

    fn verify(&self, progress: OnProgress<'_>) -> io::Result<Verdict> {
        self.verify_database(false, progress)
    }

    fn install(&self, dir: &Path, meta: &SnapshotMeta) -> io::Result<()> {
        if let Some(reason) = self.stalled.get() {
            // Only files with a mark are set aside.
            self.damage.record(self.current.read().database.db(), reason);
        }
        let new = Database::install(&self.root, dir, meta, &self.options)
            .and_then(|database| Current::load(database, &self.damage, self.load_limits))
            .inspect_err(|error| {
                // Openraft stops too, but would drop the mark.
                if is_corrupt(error) {
                    self.fail(error);
                }
            })?;
        mark_volume(&self.volume, &new.version.counters)?;
        let writer = self.writer.lock();
        let _ = self.last_write().wait();
        let mut current = self.current.write();
        current.database.retire();
        let old = std::mem::replace(&mut *current, new);
        self.cache.clear();
        self.damage.attach(current.database.db());
        self.publish(&current);
        drop((current, writer));
        // Closing the old database takes a while, so this happens after the lock is released.
        drop(old);
        Ok(())
    }
}
