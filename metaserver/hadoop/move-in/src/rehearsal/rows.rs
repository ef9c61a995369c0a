//! Keeps the rows of a namespace in a temporary file, so that its size does not matter.

use std::fs::File;
use std::io::{self, Write};
use std::ops::{Bound, ControlFlow};
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use bytes::{BufMut as _, Bytes};
use metafs_namespace::export::{Header, Importer};
use metafs_namespace::{Format, Rows, RowsError};

/// Memory holds one key for so many bytes of rows.
const PAGE: usize = 4 << 10;

/// Rows that arrive in the order of their keys. Each has two lengths, its key and its value.
pub struct RowFile {
    file: File,
    /// The first key, the offset and the length of each written page.
    pages: Vec<(Box<[u8]>, u64, usize)>,
    last_page: Vec<u8>,
}

fn split_row(page: &[u8]) -> Option<(&[u8], &[u8], &[u8])> {
    let (key, rest) = page.split_first_chunk()?;
    let (value, rest) = rest.split_first_chunk()?;
    let (key, rest) = rest.split_at_checked(usize::from_ne_bytes(*key))?;
    let (value, rest) = rest.split_at_checked(usize::from_ne_bytes(*value))?;
    Some((key, value, rest))
}

impl RowFile {
    /// The file has no name, so nothing is left of it after a crash.
    fn create(directory: &Path) -> io::Result<Self> {
        let file = tempfile::tempfile_in(directory)?;
        Ok(Self { file, pages: Vec::new(), last_page: Vec::new() })
    }

    fn push(&mut self, key: &[u8], value: &[u8]) -> io::Result<()> {
        for part in [&key.len().to_ne_bytes()[..], &value.len().to_ne_bytes(), key, value] {
            self.last_page.put_slice(part);
        }
        if let Some((first, ..)) =
            split_row(&self.last_page).filter(|_| self.last_page.len() > PAGE)
        {
            let offset = self.pages.last().map_or(0, |(_, offset, length)| offset + *length as u64);
            self.file.write_all(&self.last_page)?;
            self.pages.push((first.into(), offset, self.last_page.len()));
            self.last_page.clear();
        }
        Ok(())
    }
}

/// Takes the bytes of an export, and makes a [`RowFile`] of them.
pub struct Loader {
    importer: Importer,
    rows: RowFile,
}

impl Loader {
    /// # Errors
    /// If no file can be created in `scratch`.
    pub fn new(scratch: &Path) -> io::Result<Self> {
        Ok(Self {
            importer: Importer::new(Format::NEWEST, 1 << 18),
            rows: RowFile::create(scratch)?,
        })
    }

    /// The header of the export, once that has arrived.
    pub fn header(&self) -> Option<&Header> {
        self.importer.header()
    }

    /// # Errors
    /// If the export is not complete.
    pub fn finish(mut self) -> io::Result<RowFile> {
        let last = self.importer.finish().map_err(io::Error::other)?;
        last.rows.iter().try_for_each(|(key, value)| self.rows.push(key, value))?;
        Ok(self.rows)
    }
}

impl Write for Loader {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let chunks = self.importer.push(bytes).map_err(io::Error::other)?;
        for (key, value) in chunks.iter().flat_map(|chunk| &chunk.rows) {
            self.rows.push(key, value)?;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Rows for RowFile {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RowsError> {
        let mut found = None;
        self.scan(key, Bound::Unbounded, &mut |first, value| {
            found = (first == key).then(|| Bytes::copy_from_slice(value));
            ControlFlow::Break(())
        })?;
        Ok(found)
    }

    fn scan(
        &self,
        prefix: &[u8],
        from: Bound<&[u8]>,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<(), RowsError> {
        let start = match from {
            Bound::Included(key) | Bound::Excluded(key) => key.max(prefix),
            Bound::Unbounded => prefix,
        };
        let first = self.pages.partition_point(|(key, ..)| **key <= *start).saturating_sub(1);
        let mut buffer = Vec::new();
        for place in self.pages[first..].iter().map(Some).chain([None]) {
            let mut page = &self.last_page[..];
            if let Some((_, offset, length)) = place {
                buffer.resize(*length, 0);
                let read = self.file.read_exact_at(&mut buffer, *offset);
                read.map_err(|error| RowsError::Storage(format!("a temporary file: {error}")))?;
                page = &buffer;
            }
            while let Some((key, value, rest)) = split_row(page) {
                page = rest;
                let is_wanted = key >= start && from != Bound::Excluded(key);
                if is_wanted && (!key.starts_with(prefix) || visit(key, value).is_break()) {
                    return Ok(());
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use metafs_namespace::MemoryRows;

    use super::*;

    fn scanned(rows: &impl Rows, prefix: &[u8], from: Bound<&[u8]>) -> Vec<(Vec<u8>, usize)> {
        let mut found = Vec::new();
        let mut visit = |key: &[u8], value: &[u8]| {
            found.push((key.to_vec(), value.len()));
            ControlFlow::Continue(())
        };
        rows.scan(prefix, from, &mut visit).unwrap();
        found
    }

    #[test]
    fn a_file_of_many_pages_answers_like_rows_in_memory() {
        let mut file = RowFile::create(&std::env::temp_dir()).unwrap();
        let mut memory = MemoryRows::default();
        for number in (0..400_u16).step_by(2) {
            let key = [(number / 100) as u8, (number % 100) as u8];
            let value = vec![7; usize::from(number) * 37 % 900];
            file.push(&key, &value).unwrap();
            memory.rows.insert(key.to_vec(), value.into());
        }
        assert!(file.pages.len() > 10 && !file.last_page.is_empty());
        for key in (0..5).flat_map(|table| (0..101).map(move |row| [table, row])) {
            assert_eq!(file.get(&key).unwrap(), memory.get(&key).unwrap());
            for from in [Bound::Included(&key[..]), Bound::Excluded(&key[..])] {
                assert_eq!(scanned(&file, &[2], from), scanned(&memory, &[2], from));
            }
        }
    }
}
