//! Reads all rows of a checkpoint, and compares them with the checksum among them.
//!
//! RocksDB checks each block that it reads. The checksum also finds rows that were wrong or lost
//! before they got into a block. It is over the stored bytes, and so the same in all formats.

use std::io;
use std::path::Path;

use metafs_consensus::{OnProgress, Verdict};
use metafs_namespace::keys;
use metafs_namespace::state::State;
use rocksdb::{DB, ReadOptions};

use crate::damage::is_unreadable;
use crate::options;

/// Bytes of rows between two reports of the progress. They take about a millisecond.
const STEP: usize = 256 << 10;

/// Rows between two lookups. Only those read the filters, of which each has thousands of keys.
const LOOKUP_EVERY: u64 = 512;

pub(crate) fn checkpoint(dir: &Path, progress: OnProgress<'_>) -> io::Result<Verdict> {
    match compare(dir, progress) {
        Err(error) if is_unreadable(&error.to_string()) => Ok(Verdict::Damaged(error.to_string())),
        result => result,
    }
}

fn compare(dir: &Path, progress: OnProgress<'_>) -> io::Result<Verdict> {
    let db =
        DB::open_for_read_only(&options::verification(), dir, false).map_err(io::Error::other)?;
    let state = db.get(keys::STATE_KEY).map_err(io::Error::other)?;
    let expected = match state.map(|row| keys::decode::<State>(keys::STATE_KEY, &row)).transpose() {
        Ok(state) => state.map_or(0, |state| state.checksum),
        Err(error) => return Ok(Verdict::Damaged(error.to_string())),
    };
    let found = sum(&db, progress)?;
    if found == expected {
        return Ok(Verdict::Intact);
    }
    Ok(Verdict::Damaged(format!("the rows have checksum {found:032x} instead of {expected:032x}")))
}

/// Computes the checksum. Also reads the rows that it does not cover.
fn sum(db: &DB, progress: OnProgress<'_>) -> io::Result<u128> {
    let mut options = ReadOptions::default();
    options.fill_cache(false);
    let mut iterator = db.raw_iterator_opt(options);
    let (mut sum, mut rows, mut bytes, mut scratch) = (0_u128, 0_u64, 0, Vec::new());
    iterator.seek_to_first();
    while let Some((key, value)) = iterator.item() {
        if keys::is_covered(key) {
            sum = sum.wrapping_add(keys::row_hash(key, value, &mut scratch));
        }
        if rows.is_multiple_of(LOOKUP_EVERY) {
            db.get_pinned(key).map_err(io::Error::other)?;
        }
        rows += 1;
        bytes += key.len() + value.len();
        if bytes >= STEP {
            progress(rows)?;
            bytes = 0;
        }
        iterator.next();
    }
    iterator.status().map_err(io::Error::other)?;
    progress(rows)?;
    Ok(sum)
}
