//! A Bloom filter of the names in new directories. Pure.
//!
//! A command that creates a name first looks it up, and RocksDB needs several microseconds to find
//! nothing. Most names are created in new directories. This filter has seen all entries of those,
//! so it needs no scan at the start. When it is full, a new generation takes the next directories.
//! The one before it remains for the directories that may still be in use.

use metafs_namespace::keys;

use crate::place::Place;

/// Size of a generation in words: 2 MiB.
const WORDS: usize = 1 << 18;

/// With this many names, about one lookup in 200 goes to RocksDB in vain.
const MAX_NAMES: usize = 4 * WORDS;

/// Identifies some directory entries as certainly absent.
pub(crate) struct NameFilter {
    /// Newest first.
    generations: Vec<Generation>,
    /// No directory from this id on has an entry.
    empty_from: u64,
}

struct Generation {
    /// It has all entries of the directories from this id to that of the next generation.
    first: u64,
    words: Vec<u64>,
    names: usize,
}

impl Generation {
    fn new(first: u64) -> Self {
        Self { first, words: vec![0; WORDS], names: 0 }
    }
}

/// Returns the word for an entry, and its bits in that word.
fn position(parent: u64, name: &[u8]) -> (usize, u64) {
    let hash = Place::new(parent, name).hash;
    let bits = (0..4).fold(0, |bits, number| bits | 1 << ((hash >> (6 * number)) % 64));
    ((hash >> 32) as usize % WORDS, bits)
}

impl NameFilter {
    /// Creates the filter for rows in which no directory from the id `empty_from` on has an entry.
    pub fn new(empty_from: u64) -> Self {
        Self { generations: vec![Generation::new(empty_from)], empty_from }
    }

    pub fn is_absent(&self, parent: u64, name: &[u8]) -> bool {
        self.generations.iter().find(|found| found.first <= parent).is_some_and(|generation| {
            let (word, bits) = position(parent, name);
            generation.words[word] & bits != bits
        })
    }

    /// Adds the key of a row that was written. Ignores rows of other tables.
    pub fn insert(&mut self, key: &[u8]) {
        let Some(parent) = keys::dentry_parent(key) else { return };
        let Some(generation) = self.generations.iter_mut().find(|g| g.first <= parent) else {
            return;
        };
        let (word, bits) = position(parent, keys::dentry_name(key));
        generation.words[word] |= bits;
        generation.names += 1;
        self.empty_from = self.empty_from.max(parent.saturating_add(1));
        if self.generations[0].names >= MAX_NAMES {
            self.generations.truncate(1);
            self.generations.insert(0, Generation::new(self.empty_from));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn most_new_names_are_absent_and_added_names_never_are() {
        let mut filter = NameFilter::new(10);
        assert!(!filter.is_absent(9, b"in an older directory"));
        let count = 2 * MAX_NAMES as u64 + 5_000;
        let entry = |number: u64| (10 + number / 1000, format!("{}", number % 1000).into_bytes());
        let entries = || (0..count).map(entry);
        let mut absent = 0;
        for (parent, name) in entries() {
            absent += u64::from(filter.is_absent(parent, &name));
            filter.insert(&keys::dentry(parent, &name));
        }
        assert!(absent > count * 99 / 100, "{absent} of {count}");
        assert!(filter.generations.len() == 2 && filter.generations[0].names < 5_000);
        let is_covered = |number| filter.is_absent(entry(number).0, b"another name");
        assert!(!is_covered(0) && is_covered(count - 10_000), "only the oldest ones are dropped");
        assert!(entries().all(|(parent, name)| !filter.is_absent(parent, &name)));
    }
}
