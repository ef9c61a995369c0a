//! Stores the rows of the namespace in RocksDB. It is the state machine of `metafs-consensus`.
//!
//! The rules of the file system are in `metafs-namespace`: this crate passes it the committed
//! commands, and stores the changed rows that it returns.
//!
//! - `store`: applies batches, and admits readers. Start reading here.
//! - [`command`]: the bytes of a command in the log.
//! - `rows`: reads rows. `cache` is in front of it, and `name_filter` saves lookups of new names.
//! - `disk`: tells reads of memory from those that wait for a file.
//! - `current`, `pending`: the changes that RocksDB does not have yet. `write` gives them to it.
//! - `database`, `options`, `metrics`: RocksDB.
//! - `change_log`, `reply_packs`: the changed keys for the backup; the rows of the retry cache.
//! - `event_log`: the recent events, for inotify and `metactl events`.
//! - `verify`, `damage`: find damaged rows, and remember them.
//! - `old_log`: converts the Raft log of formats 1 and 2, which is in RocksDB too.

mod cache;
mod change_log;
pub mod command;
mod current;
mod damage;
mod database;
mod disk;
mod event_log;
mod ingest;
mod metrics;
mod name_filter;
mod old_log;
mod options;
mod pending;
mod place;
pub mod reply;
mod reply_packs;
mod rows;
mod spread;
mod store;
mod verify;
mod write;

pub use metrics::StoreMetrics;
pub use old_log::convert_old_log;
pub use options::{CacheSizes, database as database_options};
pub use reply_packs::BYTES_PER_REPLY;
pub use rows::{SnapshotRows, io_error};
pub use store::{RetryCacheSize, Store};

/// Maximum number of files that the log and a store of the default sizes keep open.
pub const OPEN_FILES: usize =
    (metafs_consensus::log::MAX_OPEN_FILES + options::MIN_OPEN_FILES).unsigned_abs() as usize;
