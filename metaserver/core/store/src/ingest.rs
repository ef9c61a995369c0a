//! Writes the sorted rows of a restore or an import straight into table files.
//!
//! That saves the memtable and the compactions, which are most of the time of a restore. Each table
//! gets its own file, so that new rows overlap no older file and go to the last level.
//!
//! RocksDB adds all files of a call atomically. One has the applied index, as has every earlier
//! write, so RocksDB flushes those first. After a crash, the rows still match the applied index.

use std::path::{Path, PathBuf};

use metafs_namespace::rows::parallel::in_parallel;
use parking_lot::Mutex;
use rocksdb::{
    DB, Error, IngestExternalFileOptions, SstFileWriter, WriteBatch, WriteBatchIterator,
};

use crate::options::{self, CacheSizes};
use crate::pending::PendingRows;

/// Bytes of loaded rows at which they are written.
const SMALL_BYTES: usize = 6 << 20;

/// After so many writes, a load has larger files. Otherwise a large one would soon lack room.
const SMALL_WRITES: usize = 32;

/// Limits of these larger writes. The smallest rows reach this number in [`SMALL_BYTES`] too.
const LARGE_BYTES: usize = 32 << 20;
const LARGE_ROWS: usize = 400_000;

/// The rows of a write and the next ones take so many times the bytes of a write in memory.
const MEMORY_FACTOR: u64 = 6;

/// What a load may use of the machine.
#[derive(Clone, Copy)]
pub(crate) struct LoadLimits {
    /// Bytes of a large write. Its memory is that of the cache, which a load keeps empty.
    large_bytes: usize,
    /// Files that are written at the same time, each by a thread.
    threads: usize,
    /// The files of a load are smaller than those of compactions, and reads are slow if not all
    /// files can stay open.
    max_files: usize,
}

impl LoadLimits {
    pub fn new(sizes: CacheSizes) -> Self {
        let half = |number: i32| (number.unsigned_abs() as usize / 2).max(1);
        let bytes = usize::try_from(sizes.rows / MEMORY_FACTOR).unwrap_or(usize::MAX);
        Self {
            large_bytes: bytes.clamp(SMALL_BYTES, LARGE_BYTES),
            threads: half(sizes.background_jobs),
            max_files: half(sizes.open_files),
        }
    }

    /// Whether so many `rows` and `bytes` must be written, after so many earlier `writes` of loads.
    pub fn is_full(self, writes: usize, rows: usize, bytes: usize) -> bool {
        if writes < SMALL_WRITES {
            return bytes >= SMALL_BYTES;
        }
        bytes >= self.large_bytes || rows >= LARGE_ROWS
    }

    /// Returns the number of threads that write `bytes` into a database with so many `files`.
    /// `None`: it has no room for more files.
    pub fn threads(self, files: usize, bytes: usize) -> Option<usize> {
        // Each thread has its own file, and the largest loads need the room for large ones.
        let most = if files < self.max_files / 2 { self.threads } else { 1 };
        (files < self.max_files).then(|| (bytes / SMALL_BYTES).clamp(1, most))
    }
}

/// A key, and its value unless the row is deleted.
type Row<'a> = (&'a [u8], Option<&'a [u8]>);

/// The rows of a batch; `None`: deleted.
#[derive(Default)]
struct BatchRows(Vec<(Vec<u8>, Option<Vec<u8>>)>);

impl WriteBatchIterator for BatchRows {
    fn put(&mut self, key: &[u8], value: &[u8]) {
        self.0.push((key.to_vec(), Some(value.to_vec())));
    }

    fn delete(&mut self, key: &[u8]) {
        self.0.push((key.to_vec(), None));
    }
}

/// Table files that the database does not have yet.
pub(crate) struct Files(Vec<PathBuf>);

impl Files {
    /// Writes `rows`, and then those of `meta`, whose tables come after theirs.
    pub fn write(
        db: &DB,
        rows: &PendingRows,
        meta: &WriteBatch,
        threads: usize,
    ) -> Result<Self, Error> {
        let mut last = BatchRows::default();
        meta.iterate(&mut last);
        last.0.sort();
        let last = Vec::from_iter(last.0.iter().map(|(key, value)| (&key[..], value.as_deref())));
        Self::write_in_parts(db, &Vec::from_iter(rows.changes()), &last, threads)
    }

    fn write_in_parts(
        db: &DB,
        rows: &[Row<'_>],
        last: &[Row<'_>],
        threads: usize,
    ) -> Result<Self, Error> {
        let parts = rows.chunks(rows.len().div_ceil(threads).max(1)).chain([last]);
        let contents =
            Vec::from_iter(parts.flat_map(|part| part.chunk_by(|a, b| a.0.first() == b.0.first())));
        let path = |number| db.path().join(format!("ingest-{number}"));
        let files = Self((0..contents.len()).map(path).collect());
        let jobs = Mutex::new(files.0.iter().zip(contents));
        let work = |_| {
            let next = || jobs.lock().next();
            std::iter::from_fn(next).try_for_each(|(path, rows)| write_file(path, rows))
        };
        in_parallel("write-rows", 0..threads, work).into_iter().collect::<Result<(), _>>()?;
        drop(jobs);
        Ok(files)
    }

    /// Moves the files into the database, durably.
    pub fn ingest(self, db: &DB) -> Result<(), Error> {
        let mut options = IngestExternalFileOptions::default();
        options.set_move_files(true);
        db.ingest_external_file_opts(&options, self.0.iter().collect())
    }
}

fn write_file(path: &Path, rows: &[Row<'_>]) -> Result<(), Error> {
    // After a crash, this may be a second link to a file of the database.
    let _ = std::fs::remove_file(path);
    let options = options::verification();
    let mut file = SstFileWriter::create(&options);
    file.open(path)?;
    for (key, value) in rows {
        match value {
            Some(value) => file.put(key, value)?,
            None => file.delete(key)?,
        }
    }
    file.finish()
}

impl Drop for Files {
    fn drop(&mut self) {
        for path in &self.0 {
            let _ = std::fs::remove_file(path);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn writes_grow_with_the_load_as_far_as_the_memory_of_the_cache_allows() {
        let largest_write = |cache: u64, writes| {
            let limits = LoadLimits::new(CacheSizes { rows: cache << 20, ..CacheSizes::DEFAULT });
            (1..).find(|mib| limits.is_full(writes, 1, mib << 20)).unwrap()
        };
        assert_eq!(largest_write(4096, SMALL_WRITES - 1), 6);
        assert_eq!([8, 96, 4096].map(|cache| largest_write(cache, SMALL_WRITES)), [6, 16, 32]);
        assert!(LoadLimits::new(CacheSizes::DEFAULT).is_full(SMALL_WRITES, LARGE_ROWS, 1));
    }

    #[test]
    fn several_threads_share_a_large_write_while_there_is_much_room() {
        let sizes = CacheSizes { background_jobs: 8, open_files: 4000, ..CacheSizes::DEFAULT };
        let threads = |files, mib: usize| LoadLimits::new(sizes).threads(files, mib << 20);
        assert_eq!([1, 12, 32].map(|mib| threads(0, mib)), [Some(1), Some(2), Some(4)]);
        assert_eq!([999, 1000, 2000].map(|files| threads(files, 32)), [Some(4), Some(1), None]);
    }

    #[test]
    fn each_thread_and_each_table_get_their_own_files_which_have_all_rows() {
        let dir = tempfile::tempdir().unwrap();
        let db = DB::open(&options::database(CacheSizes::DEFAULT), dir.path()).unwrap();
        let keys = Vec::from_iter((0..90).map(|number: u8| [number / 45, number]));
        let rows = Vec::from_iter(keys.iter().map(|key| (&key[..], Some(&key[1..]))));
        let last = (&[9][..], Some(&b"applied"[..]));
        Files::write_in_parts(&db, &rows, &[last], 3).unwrap().ingest(&db).unwrap();
        let mut sizes = Vec::from_iter(db.live_files().unwrap().iter().map(|it| it.num_entries));
        sizes.sort_unstable();
        assert_eq!(sizes, [1, 15, 15, 30, 30]);
        let stored = Vec::from_iter(db.iterator(rocksdb::IteratorMode::Start).map(Result::unwrap));
        let stored = stored.iter().map(|(key, value)| (&key[..], Some(&value[..])));
        assert!(stored.eq(rows.into_iter().chain([last])));
    }
}
