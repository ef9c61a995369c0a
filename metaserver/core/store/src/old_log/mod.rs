//! Moves the log of a volume of format 1 or 2 from RocksDB into segments.
//!
//! That database has the column family `meta` with single values, and `entries`. A row there has
//! one entry in format 1, and the byte [`RUN`] and several entries in format 2. Its key is the
//! index of the last one. Commands of format 1 get a mark, because they follow other rules.
//!
//! The log may have filled the volume. So the files of the database are deleted as soon as their
//! entries are copied, and the conversion continues after a crash where it has stopped.

#[cfg(test)]
mod tests;

use std::fs;
use std::io;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use metafs_consensus::codec;
use metafs_consensus::identity::{Identity, sync_dir};
use metafs_consensus::log::appender::{Appender, EncodedEntries};
use metafs_consensus::log::record::State;
use metafs_consensus::log::segments::{EXTENSION, Segments, corrupt};
use metafs_consensus::types::{Entry, LogId};
use openraft::EntryPayload;
use rocksdb::{ColumnFamily, DB, DBRecoveryMode, Direction, IteratorMode, Options};
use serde::de::DeserializeOwned;

use crate::command::mark_format_1;

/// While this file of RocksDB exists, the conversion is not complete.
const CURRENT: &str = "CURRENT";
/// [`CURRENT`] has this name while the files of the database are deleted.
const UPGRADED: &str = "UPGRADED";

const RUN: u8 = 0;

/// Bytes of entries in a record. A read loads whole records.
const RECORD_SIZE: usize = 128 << 10;

/// Number of records after which the copied files are deleted.
const RECORDS_IN_STEP: usize = 32;

/// Converts the log if it is in RocksDB. This must precede any other use of the log.
pub fn convert_old_log(volume: &Arc<Identity>) -> io::Result<()> {
    let dir = Identity::log_dir(volume.dir());
    let (current, upgraded) = (dir.join(CURRENT), dir.join(UPGRADED));
    if current.try_exists()? {
        tracing::info!("converting the Raft log to the new format");
        convert(&open(&dir)?, &mut Appender::open(Segments::list(volume.clone())?, None)?)?;
        fs::rename(&current, &upgraded)?;
        sync_dir(&dir)?;
    }
    if upgraded.try_exists()? {
        for file in fs::read_dir(&dir)? {
            let path = file?.path();
            let is_segment = path.extension().is_some_and(|extension| extension == EXTENSION);
            if path.is_file() && !is_segment && path != upgraded {
                fs::remove_file(path)?;
            }
        }
        sync_dir(&dir)?;
        fs::remove_file(&upgraded)?;
    }
    Ok(())
}

fn open(dir: &Path) -> io::Result<DB> {
    let mut options = Options::default();
    // A crash may have left an incomplete record at the end. Any other damage is an error.
    options.set_wal_recovery_mode(DBRecoveryMode::TolerateCorruptedTailRecords);
    options.set_max_open_files(metafs_consensus::log::MAX_OPEN_FILES);
    options.set_disable_auto_compactions(true);
    options.create_missing_column_families(true);
    let families = ["entries", "meta"].map(|name| (name, options.clone()));
    DB::open_cf_with_opts(&options, dir, families).map_err(io::Error::other)
}

fn convert(db: &DB, log: &mut Appender) -> io::Result<()> {
    let family = |name| db.cf_handle(name).ok_or_else(|| corrupt(format!("{name} is missing")));
    let value = |key: &str| db.get_cf(family("meta")?, key).map_err(io::Error::other);
    log.state = State {
        last: log.state.last,
        purged: decode("purged log id", value("purged")?)?,
        committed: decode("committed log id", value("committed")?)?,
        vote: decode("vote", value("vote")?)?,
        high_water: value("high-water")?.unwrap_or_default(),
    };
    let entries = family("entries")?;
    loop {
        let has_more = copy_step(db, entries, log)?;
        log.sync()?;
        if !has_more {
            return Ok(());
        }
        let copied = [0, log.state.end().saturating_sub(1)].map(u64::to_be_bytes);
        db.delete_file_in_range_cf(entries, copied[0], copied[1]).map_err(io::Error::other)?;
    }
}

/// Copies the next entries. Returns false after the last one.
fn copy_step(db: &DB, family: &ColumnFamily, log: &mut Appender) -> io::Result<bool> {
    let (start, purged) =
        (log.state.start().max(log.state.end()), log.state.purged.map(LogId::from));
    let from = IteratorMode::From(&start.to_be_bytes(), Direction::Forward);
    let (mut next, mut unsynced, mut records) = (start, 0, 0);
    for row in db.iterator_cf(family, from) {
        let row = Bytes::from(row.map_err(io::Error::other)?.1);
        let mut entries = match row.first() {
            Some(&RUN) => codec::decode_entries(row.slice(1..))?,
            _ => vec![entry_of_format_1(row)?],
        };
        entries.retain(|entry| entry.log_id.index >= start && Some(entry.log_id) > purged);
        for entry in &entries {
            if entry.log_id.index != next {
                return Err(corrupt(format!("log entry {next} is missing")));
            }
            next += 1;
        }
        for part in EncodedEntries::split(&entries)? {
            log.append(&part)?;
            unsynced += part.bytes.len();
        }
        if unsynced >= RECORD_SIZE {
            (unsynced, records) = (0, records + 1);
            if records == RECORDS_IN_STEP {
                return Ok(true);
            }
            log.sync()?;
        }
    }
    Ok(false)
}

fn entry_of_format_1(row: Bytes) -> io::Result<Entry> {
    let mut entry = codec::decode_entry(row)?;
    if let EntryPayload::Normal(command) = &mut entry.payload {
        mark_format_1(&mut command.0);
    }
    Ok(entry)
}

fn decode<T: DeserializeOwned>(what: &'static str, row: Option<Vec<u8>>) -> io::Result<Option<T>> {
    Ok(row.map(|row| codec::decode(what, &row)).transpose()?)
}
