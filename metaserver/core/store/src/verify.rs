//! Reads all rows of a checkpoint, and compares them with the checksum among them.
//!
//! RocksDB checks each block that it reads. The checksum also finds rows that were wrong or lost
//! before they got into a block. It is over the stored bytes, and so the same in all formats.

use std::panic::resume_unwind;
use std::path::Path;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;
use std::{io, thread};

use metafs_consensus::{OnProgress, Verdict};
use metafs_namespace::keys;
use metafs_namespace::state::State;
use parking_lot::Mutex;
use rocksdb::{DB, ReadOptions};

use crate::damage::is_unreadable;
use crate::options;

/// Bytes of rows that a thread reads before it records them. They take about a millisecond.
const STEP: usize = 256 << 10;

/// Time between two reports of the progress.
const INTERVAL: Duration = Duration::from_millis(2);

/// Limit of threads, because each keeps a file of each level open.
const MAX_THREADS: usize = 16;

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
    let cores = thread::available_parallelism().map_or(1, usize::from);
    let found = sum(&db, cores.min(MAX_THREADS), progress)?;
    if found == expected {
        return Ok(Verdict::Intact);
    }
    Ok(Verdict::Damaged(format!("the rows have checksum {found:032x} instead of {expected:032x}")))
}

/// What the threads share.
#[derive(Default)]
struct Work {
    /// The ranges of keys that no thread has taken: the first key, and the end unless it is open.
    ranges: Vec<(Vec<u8>, Option<Vec<u8>>)>,
    rows: u64,
    sum: u128,
    has_failed: bool,
}

/// Computes the checksum. Also reads the rows that it does not cover.
///
/// All threads wait while `progress` runs, so it can slow them down.
fn sum(db: &DB, threads: usize, progress: OnProgress<'_>) -> io::Result<u128> {
    let files = db.live_files().map_err(io::Error::other)?;
    let mut starts = vec![Vec::new()];
    starts.extend(files.into_iter().filter_map(|file| file.start_key));
    starts.sort_unstable();
    starts.dedup();
    let ends = starts.iter().skip(1).cloned().map(Some).chain([None]);
    let ranges = starts.iter().cloned().zip(ends).collect();
    let work = &Mutex::new(Work { ranges, ..Work::default() });
    let fail = |_: &io::Error| work.lock().has_failed = true;
    thread::scope(|scope| -> io::Result<()> {
        let (running, ended) = mpsc::channel::<()>();
        let mut readers = Vec::new();
        for running in std::iter::repeat_n(running, threads.min(starts.len())) {
            let reader =
                thread::Builder::new().name("verify".into()).spawn_scoped(scope, move || {
                    let _running = running;
                    read_ranges(db, work).map_err(io::Error::other).inspect_err(fail)
                });
            readers.push(reader.inspect_err(fail)?);
        }
        let mut reported: io::Result<()> = Ok(());
        while reported.is_ok() && ended.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout) {
            let mut work = work.lock();
            reported = progress(work.rows);
            work.has_failed |= reported.is_err();
        }
        for reader in readers {
            reader.join().unwrap_or_else(|panic| resume_unwind(panic))?;
        }
        reported
    })?;
    let Work { rows, sum, .. } = *work.lock();
    progress(rows)?;
    Ok(sum)
}

/// Reads ranges until none is left, or the work has failed.
fn read_ranges(db: &DB, work: &Mutex<Work>) -> Result<(), rocksdb::Error> {
    let (take, mut scratch) = (|| work.lock().ranges.pop(), Vec::new());
    while let Some((start, end)) = take() {
        let mut options = ReadOptions::default();
        options.fill_cache(false);
        if let Some(end) = end {
            options.set_iterate_upper_bound(end);
        }
        let mut iterator = db.raw_iterator_opt(options);
        iterator.seek(&start);
        while iterator.valid() {
            let (mut sum, mut rows, mut bytes) = (0_u128, 0_u64, 0);
            while bytes < STEP
                && let Some((key, value)) = iterator.item()
            {
                if keys::is_covered(key) {
                    sum = sum.wrapping_add(keys::row_hash(key, value, &mut scratch));
                }
                if rows.is_multiple_of(LOOKUP_EVERY) {
                    db.get_pinned(key)?;
                }
                rows += 1;
                bytes += key.len() + value.len();
                iterator.next();
            }
            let mut work = work.lock();
            if work.has_failed {
                return Ok(());
            }
            work.sum = work.sum.wrapping_add(sum);
            work.rows += rows;
        }
        iterator.status()?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_number_of_threads_reads_each_row_of_overlapping_files_once() {
        let dir = tempfile::TempDir::new().unwrap();
        let db = DB::open(&options::verification(), dir.path()).unwrap();
        for first in [0, 50, 100] {
            (first..first + 100).for_each(|id| db.put(keys::inode(id), b"row").unwrap());
            db.flush().unwrap();
        }
        let hashes = (0..200).map(|id| keys::row_hash(&keys::inode(id), b"row", &mut Vec::new()));
        let expected = hashes.fold(0, u128::wrapping_add);
        for threads in [1, 3, 9] {
            let mut rows = 0;
            let found = sum(&db, threads, &mut |read| {
                rows = read;
                Ok(())
            });
            assert_eq!((found.unwrap(), rows), (expected, 200));
        }
        let stopped = sum(&db, 3, &mut |_| Err(io::ErrorKind::Interrupted.into()));
        assert_eq!(stopped.unwrap_err().kind(), io::ErrorKind::Interrupted);
    }
}
