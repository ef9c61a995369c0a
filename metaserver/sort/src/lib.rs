//! Sorts changes of rows by key in bounded memory, and keeps the last one of each key.
//!
//! When the memory is full, its changes go to a temporary file as one sorted *pile*. At the end all
//! piles are merged. A change is the length of its key, 0 for a deletion or else the length of the
//! value plus 1, the key and the value. The lengths are u32.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::fs::File;
use std::io::{self, BufRead, BufReader, BufWriter, Cursor, Read, Seek, Write};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::sync::Arc;

/// Size of the buffer of each pile.
const BUFFER: usize = 16 << 10;

/// The file leaves this much free, and at least its own size: a server may share the disk.
const RESERVE: u64 = 256 << 20;

/// Size of the two lengths.
const LENGTHS: usize = 8;

/// Where a change is in memory.
struct Entry {
    /// The first bytes of the key, which decide most comparisons.
    head: (u64, u64),
    start: usize,
    key_length: u32,
    length: u32,
}

/// Collects changes, the oldest first.
pub struct Sorter {
    memory: usize,
    directory: PathBuf,
    changes: Vec<u8>,
    entries: Vec<Entry>,
    piles: Vec<FileRange>,
    repeated: Option<Vec<u8>>,
}

impl Sorter {
    /// Keeps up to `memory` bytes, and the rest in a file without a name in `directory`.
    pub fn new(memory: usize, directory: PathBuf) -> Self {
        let (changes, entries, piles) = Default::default();
        Self { memory, directory, changes, entries, piles, repeated: None }
    }

    /// Adds a change; `None` is a deletion.
    pub fn push(&mut self, key: &[u8], value: Option<&[u8]>) -> io::Result<()> {
        if self.changes.len() + size_of_val(&self.entries[..]) > self.memory {
            self.spill().map_err(|error| {
                let directory = self.directory.display();
                io::Error::other(format!("cannot sort rows in {directory}: {error}"))
            })?;
        }
        let (start, key_length) = (self.changes.len(), key.len() as u32);
        self.changes.extend(key_length.to_le_bytes());
        self.changes.extend(value.map_or(0, |value| value.len() as u32 + 1).to_le_bytes());
        self.changes.extend(key);
        self.changes.extend(value.unwrap_or_default());
        let mut head = [0; 16];
        head.iter_mut().zip(key).for_each(|(to, from)| *to = *from);
        let (head, length) = (u128::from_be_bytes(head), (self.changes.len() - start) as u32);
        let head = ((head >> 64) as u64, head as u64);
        self.entries.push(Entry { head, start, key_length, length });
        Ok(())
    }

    pub fn finish(mut self) -> io::Result<Sorted> {
        let mut newest = Vec::with_capacity(self.changes.len());
        self.write_pile(&mut newest)?;
        let mut sorted = Sorted { repeated: self.repeated, ..Sorted::default() };
        for pile in self.piles {
            sorted.add(Box::new(BufReader::with_capacity(BUFFER, pile)))?;
        }
        sorted.add(Box::new(Cursor::new(newest)))?;
        Ok(sorted)
    }

    fn spill(&mut self) -> io::Result<()> {
        let (file, start) = match self.piles.last() {
            Some(last) => (last.file.clone(), last.range.end),
            None => (Arc::new(tempfile::tempfile_in(&self.directory)?), 0),
        };
        let disk = rustix::fs::fstatvfs(&file)?;
        let free = disk.f_bavail.saturating_mul(disk.f_frsize);
        if free < start.max(RESERVE) + 2 * self.changes.len() as u64 {
            return Err(io::Error::other(format!("only {} MiB are free", free >> 20)));
        }
        let mut out = BufWriter::with_capacity(16 * BUFFER, file.clone());
        self.write_pile(&mut out)?;
        out.flush()?;
        self.piles.push(FileRange { file, range: start..out.stream_position()? });
        Ok(())
    }

    fn write_pile(&mut self, out: &mut dyn Write) -> io::Result<()> {
        let key = |e: &Entry| &self.changes[e.start + LENGTHS..][..e.key_length as usize];
        self.entries.sort_unstable_by(|a, b| {
            a.head.cmp(&b.head).then_with(|| key(a).cmp(key(b)).then(b.start.cmp(&a.start)))
        });
        self.entries.dedup_by(|a, b| {
            let is_same = a.head == b.head && key(a) == key(b);
            if is_same {
                self.repeated.get_or_insert_with(|| key(a).to_vec());
            }
            is_same
        });
        for entry in self.entries.drain(..) {
            out.write_all(&self.changes[entry.start..][..entry.length as usize])?;
        }
        self.changes.clear();
        Ok(())
    }
}

struct FileRange {
    file: Arc<File>,
    range: Range<u64>,
}

impl Read for FileRange {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = (self.range.end - self.range.start).min(buffer.len() as u64);
        self.file.read_exact_at(&mut buffer[..length as usize], self.range.start)?;
        self.range.start += length;
        Ok(length as usize)
    }
}

/// The next change of a pile, without its value. The least key is first, then the newest pile.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Next {
    key: Reverse<Vec<u8>>,
    pile: usize,
    value_length: Option<u32>,
}

/// The last change of each key, in the order of the keys.
#[derive(Default)]
pub struct Sorted {
    piles: Vec<Box<dyn BufRead + Send>>,
    next: BinaryHeap<Next>,
    key: Vec<u8>,
    value: Vec<u8>,
    outdated: Vec<u8>,
    repeated: Option<Vec<u8>>,
}

impl Sorted {
    /// The key of the next change.
    pub fn peek(&self) -> Option<&[u8]> {
        self.next.peek().map(|next| &next.key.0[..])
    }

    /// A key with several changes. `None` is only certain after the last change.
    pub fn repeated(&self) -> Option<&[u8]> {
        self.repeated.as_deref()
    }

    /// Takes the next change. Returns key and value, unless it is a deletion.
    pub fn pop(&mut self) -> io::Result<Option<(&[u8], &[u8])>> {
        let Some(Next { key, pile, value_length }) = self.next.pop() else { return Ok(None) };
        read(&mut self.piles[pile], value_length.unwrap_or(0), &mut self.value)?;
        let spare = std::mem::replace(&mut self.key, key.0);
        self.advance(pile, spare)?;
        while self.peek() == Some(&self.key)
            && let Some(old) = self.next.pop()
        {
            self.repeated.get_or_insert_with(|| self.key.clone());
            read(&mut self.piles[old.pile], old.value_length.unwrap_or(0), &mut self.outdated)?;
            self.advance(old.pile, old.key.0)?;
        }
        Ok(value_length.map(|_| (&self.key[..], &self.value[..])))
    }

    fn add(&mut self, pile: Box<dyn BufRead + Send>) -> io::Result<()> {
        self.piles.push(pile);
        self.advance(self.piles.len() - 1, Vec::new())
    }

    /// Reads the next key of a pile into the buffer `key`.
    fn advance(&mut self, pile: usize, mut key: Vec<u8>) -> io::Result<()> {
        let reader = &mut self.piles[pile];
        if !reader.fill_buf()?.is_empty() {
            let mut lengths = [[0; 4]; 2];
            reader.read_exact(lengths.as_flattened_mut())?;
            let [key_length, value] = lengths.map(u32::from_le_bytes);
            read(reader, key_length, &mut key)?;
            self.next.push(Next { key: Reverse(key), pile, value_length: value.checked_sub(1) });
        }
        Ok(())
    }
}

fn read(from: &mut impl Read, length: u32, to: &mut Vec<u8>) -> io::Result<()> {
    to.resize(length as usize, 0);
    from.read_exact(to)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn the_last_change_of_each_key_stays_in_any_memory(
            changes in prop::collection::vec(("(a{15})?[\\x00a]{0,3}", any::<Option<String>>()), 0..60),
            memory in 0..2_000_usize,
        ) {
            let mut sorter = Sorter::new(memory, std::env::temp_dir());
            for (key, value) in &changes {
                sorter.push(key.as_bytes(), value.as_deref().map(str::as_bytes))?;
                prop_assert!(sorter.changes.len() < memory + 200);
            }
            let mut sorted = sorter.finish()?;
            for (key, value) in &BTreeMap::from_iter(changes.clone()) {
                prop_assert_eq!(sorted.peek(), Some(key.as_bytes()));
                let expected = value.as_ref().map(|value| (key.as_bytes(), value.as_bytes()));
                prop_assert_eq!(sorted.pop()?, expected);
            }
            prop_assert_eq!(sorted.peek(), None);
            let count = |key: &[u8]| changes.iter().filter(|(other, _)| other.as_bytes() == key).count();
            match sorted.repeated() {
                Some(key) => prop_assert!(count(key) > 1),
                None => prop_assert!(changes.iter().all(|(key, _)| count(key.as_bytes()) == 1)),
            }
        }
    }
}
