//! Writes the sorted rows of a restore or an import straight into table files.
//!
//! That saves the memtable and the compactions, which are most of the time of a restore. Each table
//! gets its own file, so that new rows overlap no older file and go to the last level.
//!
//! RocksDB adds all files of a call atomically. One has the applied index, as has every earlier
//! write, so RocksDB flushes those first. After a crash, the rows still match the applied index.

use std::path::PathBuf;

use rocksdb::{
    DB, Error, IngestExternalFileOptions, SstFileWriter, WriteBatch, WriteBatchIterator,
};

use crate::options::{self, MIN_OPEN_FILES};

/// Number of rows between two pauses.
const ROWS_PER_STEP: usize = 512;

/// Whether more files may be added. They are smaller than those of compactions, and reads are slow
/// if not all files can stay open.
pub(crate) fn has_room(db: &DB) -> bool {
    db.live_files().is_ok_and(|files| files.len() < MIN_OPEN_FILES as usize / 2)
}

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
    /// Writes sorted `rows`, and then those of `meta`, whose tables come after theirs.
    pub fn write<'r>(
        db: &DB,
        rows: impl Iterator<Item = (&'r [u8], Option<&'r [u8]>)>,
        meta: &WriteBatch,
        pause: &dyn Fn(),
    ) -> Result<Self, Error> {
        let (mut files, mut last) = (Self(Vec::new()), BatchRows::default());
        files.add(db, rows, pause)?;
        meta.iterate(&mut last);
        last.0.sort();
        files.add(db, last.0.iter().map(|(key, value)| (&key[..], value.as_deref())), pause)?;
        Ok(files)
    }

    fn add<'r>(
        &mut self,
        db: &DB,
        rows: impl Iterator<Item = (&'r [u8], Option<&'r [u8]>)>,
        pause: &dyn Fn(),
    ) -> Result<(), Error> {
        let (options, mut rows) = (options::verification(), rows.enumerate().peekable());
        while let Some(table) = rows.peek().map(|(_, (key, _))| key.first()) {
            let path = db.path().join(format!("ingest-{}", self.0.len()));
            // After a crash, this may be a second link to a file of the database.
            let _ = std::fs::remove_file(&path);
            self.0.push(path.clone());
            let mut file = SstFileWriter::create(&options);
            file.open(path)?;
            while let Some((number, (key, value))) = rows.next_if(|(_, row)| row.0.first() == table)
            {
                if number % ROWS_PER_STEP == 0 {
                    pause();
                }
                match value {
                    Some(value) => file.put(key, value)?,
                    None => file.delete(key)?,
                }
            }
            file.finish()?;
        }
        Ok(())
    }

    /// Moves the files into the database, durably.
    pub fn ingest(self, db: &DB) -> Result<(), Error> {
        let mut options = IngestExternalFileOptions::default();
        options.set_move_files(true);
        db.ingest_external_file_opts(&options, self.0.iter().collect())
    }
}

impl Drop for Files {
    fn drop(&mut self) {
        for path in &self.0 {
            let _ = std::fs::remove_file(path);
        }
    }
}
