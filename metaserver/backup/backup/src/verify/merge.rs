//! Merges a journal with its base backup, adds up the checksum, and writes the export.
//!
//! All work for each row of the namespace is here. It blocks. Nothing is generic, so that programs
//! that are compiled without optimisation get optimised code.

use std::io::{self, Write};

use bytes::Bytes;
use metafs_namespace::RowsError;
use metafs_namespace::export::Writer;
use metafs_namespace::keys::{self, row_hash, table};
use metafs_sort::{Sorted, Sorter};

use super::error::Stop;
use crate::frame::{DamagedRow, read_commit, read_part, read_segment};
use crate::store::{Area, Key, Row};

/// Bytes of an export that are written at a time.
const WRITE_SIZE: usize = 256 << 10;

/// An export that is being written.
pub struct Export {
    pub writer: Writer,
    pub out: Box<dyn Write + Send>,
}

/// The first step, which takes the rows of the journal.
pub struct Journal {
    /// Without an export, it has the hashes of the rows in place of their values.
    sorter: Sorter,
    sum: Sum,
}

impl Journal {
    pub fn new(sorter: Sorter, export: Option<Export>) -> Self {
        Self { sorter, sum: Sum { export, ..Sum::default() } }
    }

    /// Adds a part or a commit row.
    pub fn add(mut self, key: Key, row: &Row) -> Result<Self, Stop> {
        let changes = match key.area {
            Area::Part => read_part(key, row)?,
            _ => read_commit(key, row)?.1,
        };
        for change in &changes {
            match change.value.as_deref() {
                Some(value) if self.sum.export.is_none() => {
                    let hash = row_hash(&change.key, value, &mut self.sum.scratch);
                    self.sorter.push(&change.key, Some(&hash.to_le_bytes()))?;
                }
                value => self.sorter.push(&change.key, value)?,
            }
        }
        Ok(self)
    }

    pub fn finish(self) -> Result<Merge, Stop> {
        Ok(Merge { journal: self.sorter.finish()?, sum: self.sum, last_key: Bytes::new() })
    }
}

/// The second step, which takes the rows of the base backup.
pub struct Merge {
    journal: Sorted,
    sum: Sum,
    last_key: Bytes,
}

impl Merge {
    /// Adds the next row of the base backup.
    pub fn add(mut self, key: Key, row: &Row) -> Result<Self, Stop> {
        for change in read_segment(key, row)? {
            let Some(value) = change.value.filter(|_| change.key > self.last_key) else {
                return Err(DamagedRow::new(key, "does not continue the base backup").into());
            };
            while self.journal.peek().is_some_and(|next| *next < *change.key) {
                self.take_change()?;
            }
            if self.journal.peek() != Some(&change.key) {
                self.sum.add_row(&change.key, &value)?;
            }
            self.last_key = change.key;
        }
        Ok(self)
    }

    /// Returns the number of rows if they have the checksum. Only then does the export get its end.
    pub fn finish(mut self, expected: u128) -> Result<u64, Stop> {
        while self.journal.peek().is_some() {
            self.take_change()?;
        }
        let Sum { rows, checksum, has_blocks, has_block_pool, export, scratch: _ } = self.sum;
        if checksum != expected {
            let what = format!("its rows have checksum {checksum:032x} instead of {expected:032x}");
            return Err(Stop::Mismatch(what));
        }
        if has_blocks && !has_block_pool {
            return Err(Stop::Mismatch("it has blocks, but no block pool".into()));
        }
        if let Some(Export { writer, mut out }) = export {
            let rest = writer.finish().map_err(invalid)?;
            out.write_all(&rest).and_then(|()| out.flush()).map_err(unwritten)?;
        }
        Ok(rows)
    }

    fn take_change(&mut self) -> Result<(), Stop> {
        match self.journal.pop()? {
            Some((key, value)) if self.sum.export.is_some() => self.sum.add_row(key, value)?,
            Some((key, hash)) => {
                let hash = hash.try_into().map_err(io::Error::other)?;
                self.sum.add_hash(key, u128::from_le_bytes(hash));
            }
            None => {}
        }
        Ok(())
    }
}

/// Takes the rows of the namespace in order.
#[derive(Default)]
struct Sum {
    rows: u64,
    checksum: u128,
    has_blocks: bool,
    /// The checksum does not cover the block pool.
    has_block_pool: bool,
    export: Option<Export>,
    scratch: Vec<u8>,
}

impl Sum {
    fn add_row(&mut self, key: &[u8], value: &[u8]) -> Result<(), Stop> {
        let hash = row_hash(key, value, &mut self.scratch);
        self.add_hash(key, hash);
        if let Some(Export { writer, out }) = &mut self.export {
            writer.push(key, value).map_err(invalid)?;
            if writer.bytes().len() >= WRITE_SIZE {
                out.write_all(writer.bytes()).map_err(unwritten)?;
                writer.bytes().clear();
            }
        }
        Ok(())
    }

    fn add_hash(&mut self, key: &[u8], hash: u128) {
        self.rows += 1;
        self.has_blocks |= key.first() == Some(&table::BLOCK);
        self.has_block_pool |= key == keys::BLOCK_POOL_KEY;
        if keys::is_covered(key) {
            self.checksum = self.checksum.wrapping_add(hash);
        }
    }
}

fn invalid(error: RowsError) -> Stop {
    Stop::Mismatch(error.to_string())
}

fn unwritten(error: io::Error) -> io::Error {
    io::Error::other(format!("cannot write the export: {error}"))
}
