//! Writes frozen changes to RocksDB, on a thread of its own. Batches are applied meanwhile.
//!
//! Readers see the same rows before and after a write.

use std::io;
use std::sync::{Arc, OnceLock};

use metafs_consensus::fatal::Fatal;
use metafs_consensus::types::LogId;
use metafs_consensus::{FatalReason, supervise};
use rayon_core::ThreadPool;
use rocksdb::WriteBatch;

use crate::change_log::{self, PendingKeys};
use crate::damage::Damage;
use crate::database::Database;
use crate::ingest::{Files, LoadLimits};
use crate::options;
use crate::pending::Pending;
use crate::rows::successor;

/// The changes of some batches, to which no more are added.
pub(crate) struct Frozen {
    pub database: Arc<Database>,
    pub damage: Arc<Damage>,
    /// The last entry of these batches.
    pub last: LogId,
    pub rows: Pending,
    pub changed_keys: PendingKeys,
    /// The rows of the event log and of Raft.
    pub others: WriteBatch,
    /// Set if the rows suit [`crate::ingest`].
    pub load: Option<LoadLimits>,
    /// The first and the last key of deleted events, whose space is to be reclaimed.
    pub garbage: Option<[Vec<u8>; 2]>,
}

/// A write that has started. Only one runs at a time, and none after one that has failed.
#[derive(Clone)]
pub(crate) struct Write(Arc<OnceLock<Result<(), String>>>);

impl Write {
    /// Stands for all writes before the database was opened.
    pub fn none() -> Self {
        Self(Arc::new(Ok(()).into()))
    }

    /// A failure is fatal.
    pub fn start(frozen: Frozen, thread: &ThreadPool, fatal: Fatal) -> Self {
        let write = Self(Arc::default());
        let ended = write.0.clone();
        thread.spawn(move || {
            let mut result = Err("a write to RocksDB has panicked".to_owned());
            supervise::run(&fatal, "the write to RocksDB", || {
                result = frozen.write().map_err(|error| {
                    fatal.set(FatalReason::of(FatalReason::Apply, &error));
                    error.to_string()
                });
            });
            // The changes are dropped by now, so they do not keep the database open.
            let _ = ended.set(result);
        });
        write
    }

    pub fn has_succeeded(&self) -> bool {
        self.0.get().is_some_and(Result::is_ok)
    }

    pub fn wait(&self) -> io::Result<()> {
        self.0.wait().clone().map_err(io::Error::other)
    }
}

impl Frozen {
    /// Writes all changes atomically. Blocks.
    fn write(self) -> io::Result<()> {
        let (db, damage) = (self.database.db(), &self.damage);
        let unreadable = |error| {
            damage.check_read(db, &error);
            io::Error::other(error)
        };
        let unwritable = |error| {
            damage.check_write(db, &error);
            io::Error::other(error)
        };
        let extent = change_log::read_extent(db).map_err(unreadable)?;
        self.database.begin_write(self.last);
        let rows = self.rows.all();
        let threads =
            |limits: LoadLimits| limits.threads(db.live_files().ok()?.len(), rows.bytes());
        if let Some(threads) = self.load.filter(|_| extent.is_none()).and_then(threads) {
            match Files::write(db, &rows, &self.others, threads) {
                Ok(files) => {
                    let _ingesting = self.database.ingesting.lock();
                    return files.ingest(db).map_err(unwritable);
                }
                Err(error) => {
                    tracing::warn!(%error, "cannot write table files; using the memtable")
                }
            }
        }
        let mut write = self.others;
        for prefix in rows.cleared() {
            if let Some(end) = successor(prefix) {
                write.delete_range(prefix, end.as_slice());
            }
        }
        for (key, value) in rows.changes() {
            match value {
                Some(value) => write.put(key, value),
                None => write.delete(key),
            }
        }
        change_log::update(db, &mut write, extent, &self.changed_keys).map_err(unreadable)?;
        db.write_opt(write, &options::write()).map_err(unwritable)
    }
}
