//! Keys and options of the log's RocksDB, and the readers of its entries.
//!
//! The column family `entries` maps an index, big-endian, to the [`run`] that ends with this entry.
//! The column family `meta` has a few single values, such as the vote.

use std::io;
use std::ops::Deref;
use std::sync::Arc;

use rocksdb::{
    BlockBasedOptions, Cache, ColumnFamily, ColumnFamilyDescriptor, DB, DBCompressionType,
    DBRecoveryMode, Direction, IteratorMode, Options, ReadOptions,
};

use super::run;
use crate::identity::Identity;
use crate::types::Entry;

/// Column family of the entries.
pub const ENTRIES: &str = "entries";
/// Column family of the single values. Their keys follow.
pub const META: &str = "meta";
pub const VOTE: &[u8] = b"vote";
/// Key of the last known committed log id.
pub const COMMITTED: &[u8] = b"committed";
/// Key of the last purged log id. Entries up to this one may still exist, but are ignored.
pub const PURGED: &[u8] = b"purged";
/// Key of the high-water marks ([`crate::high_water`]).
pub const HIGH_WATER: &[u8] = b"high-water";

pub fn entry_key(index: u64) -> [u8; 8] {
    index.to_be_bytes()
}

/// A key and its value, as an iterator returns them.
type Row = Result<(Box<[u8]>, Box<[u8]>), rocksdb::Error>;

/// Decodes a row of [`ENTRIES`]. `place` describes it in an error of RocksDB.
fn decode(row: Row, place: impl std::fmt::Display) -> io::Result<Vec<Entry>> {
    let invalid = |message: String| io::Error::new(io::ErrorKind::InvalidData, message);
    let (key, value) = row.map_err(|e| invalid(format!("{place}: {e}")))?;
    let last = key[..].try_into().map_err(|_| {
        invalid(format!("the log holds a row with a malformed key ({} bytes)", key.len()))
    })?;
    run::decode(u64::from_be_bytes(last), value.into())
}

/// Reads all runs that end at `index` or later.
pub fn runs_from(db: &DB, index: u64) -> io::Result<impl Iterator<Item = io::Result<Vec<Entry>>>> {
    let mut options = ReadOptions::default();
    options.set_readahead_size(256 << 10);
    let from = IteratorMode::From(&entry_key(index), Direction::Forward);
    let rows = db.iterator_cf_opt(family(db, ENTRIES)?, options, from);
    Ok(rows.map(move |row| decode(row, format_args!("the log from entry {index} on"))))
}

/// Reads the first run of [`runs_from`]. The result is empty if there is none.
pub fn run_from(db: &DB, index: u64) -> io::Result<Vec<Entry>> {
    runs_from(db, index)?.next().unwrap_or(Ok(Vec::new()))
}

pub fn last_entry(db: &DB) -> io::Result<Option<Entry>> {
    let Some(row) = db.iterator_cf(family(db, ENTRIES)?, IteratorMode::End).next() else {
        return Ok(None);
    };
    Ok(decode(row, "the end of the log")?.pop())
}

/// Returns a column family.
pub fn family<'a>(db: &'a DB, name: &str) -> io::Result<&'a ColumnFamily> {
    db.cf_handle(name)
        .ok_or_else(|| io::Error::other(format!("the log has no column family {name}")))
}

/// The log's database. The volume stays locked while it is open.
pub struct LogDb {
    // Fields drop in this order: the database is closed before the volume is unlocked.
    db: DB,
    _volume: Arc<Identity>,
}

impl Deref for LogDb {
    type Target = DB;

    fn deref(&self) -> &DB {
        &self.db
    }
}

/// Maximum number of files that the log keeps open.
pub const MAX_OPEN_FILES: i32 = 64;

/// Opens the log's database, or creates it.
pub fn open(volume: Arc<Identity>) -> Result<LogDb, rocksdb::Error> {
    let path = Identity::log_dir(volume.dir());
    let mut options = Options::default();
    options.create_if_missing(true);
    options.create_missing_column_families(true);
    // A crash may leave an incomplete record at the end. Any other damage must be an error, not a
    // shorter log. For the same reason write-ahead files are not recycled, although that would make
    // an fsync a third faster: RocksDB could not distinguish damage from old content.
    options.set_wal_recovery_mode(DBRecoveryMode::TolerateCorruptedTailRecords);
    // There is only one writer, so no write has to wait for others to join it.
    options.set_enable_write_thread_adaptive_yield(false);
    options.set_allow_concurrent_memtable_write(false);
    options.set_max_background_jobs(2);
    options.set_max_open_files(MAX_OPEN_FILES);
    // Flushes the `meta` family from time to time. It is so small that it would otherwise never be
    // flushed, and would keep all old write-ahead files.
    options.set_max_total_wal_size(64 << 20);
    options.set_keep_log_file_num(3);
    options.set_max_log_file_size(1 << 20);
    options.set_stats_dump_period_sec(0);
    options.set_stats_persist_period_sec(0);

    let cache = Cache::new_lru_cache(4 << 20);
    let mut table = BlockBasedOptions::default();
    table.set_block_size(32 << 10);
    table.set_block_cache(&cache);
    table.set_cache_index_and_filter_blocks(true);

    let mut entries = Options::default();
    entries.set_block_based_table_factory(&table);
    entries.set_write_buffer_size(16 << 20);
    entries.set_max_write_buffer_number(4);
    entries.set_compression_type(DBCompressionType::None);
    // Files have disjoint ranges of indexes, so compaction only moves them down a level. A purge
    // deletes whole files. Nothing has to be rewritten.
    entries.set_level_compaction_dynamic_level_bytes(false);
    entries.set_level_zero_file_num_compaction_trigger(2);
    entries.set_max_bytes_for_level_base(4 << 30);
    entries.set_target_file_size_base(32 << 20);

    let mut meta = Options::default();
    meta.set_block_based_table_factory(&table);
    meta.set_write_buffer_size(1 << 20);
    meta.set_compression_type(DBCompressionType::None);

    let families =
        [ColumnFamilyDescriptor::new(ENTRIES, entries), ColumnFamilyDescriptor::new(META, meta)];
    let db = DB::open_cf_descriptors(&options, path, families)?;
    Ok(LogDb { db, _volume: volume })
}
