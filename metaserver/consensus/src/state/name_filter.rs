//! A Bloom filter of the names in new directories. Pure.
//!
//! A command that creates a name first looks it up, and RocksDB needs several microseconds to find
//! nothing. Most names are created in new directories. This filter has seen all entries of those,
//! so it needs no scan at the start. When it is full, it starts again with the next directory.

use metafs_namespace::keys;

use super::slots::hash_entry;

/// Size of the filter in words: 2 MiB.
const WORDS: usize = 1 << 18;

/// With this many names, about one lookup in 200 goes to RocksDB in vain.
const MAX_NAMES: usize = 4 * WORDS;

/// Identifies some directory entries as certainly absent.
pub(super) struct NameFilter {
    /// The filter has the entries of all directories from this id on.
    complete_from: u64,
    /// No directory from this id on has an entry.
    empty_from: u64,
    words: Vec<u64>,
    names: usize,
}

/// Returns the word for an entry, and its bits in that word.
fn position(parent: u64, name: &[u8]) -> (usize, u64) {
    let hash = hash_entry(parent, name);
    let bits = (0..4).fold(0, |bits, number| bits | 1 << ((hash >> (6 * number)) % 64));
    ((hash >> 32) as usize % WORDS, bits)
}

impl NameFilter {
    /// Creates the filter for rows in which no directory from the id `empty_from` on has an entry.
    pub fn new(empty_from: u64) -> Self {
        Self { complete_from: empty_from, empty_from, words: vec![0; WORDS], names: 0 }
    }

    pub fn is_absent(&self, parent: u64, name: &[u8]) -> bool {
        parent >= self.complete_from && {
            let (word, bits) = position(parent, name);
            self.words[word] & bits != bits
        }
    }

    /// Adds the key of a row that was written. Ignores rows of other tables.
    pub fn insert(&mut self, key: &[u8]) {
        let Some(parent) = keys::dentry_parent(key).filter(|id| *id >= self.complete_from) else {
            return;
        };
        let (word, bits) = position(parent, keys::dentry_name(key));
        self.words[word] |= bits;
        self.names += 1;
        self.empty_from = self.empty_from.max(parent.saturating_add(1));
        if self.names >= MAX_NAMES {
            *self = Self::new(self.empty_from);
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
        let count = MAX_NAMES as u64 + 5_000;
        let entry = |number: u64| (10 + number / 1000, format!("{}", number % 1000).into_bytes());
        let entries = || (0..count).map(entry);
        let mut absent = 0;
        for (parent, name) in entries() {
            absent += u64::from(filter.is_absent(parent, &name));
            filter.insert(&keys::dentry(parent, &name));
        }
        assert!(absent > count * 99 / 100, "{absent} of {count}");
        assert!(filter.names < 5_000, "the filter has not started again");
        assert!(entries().all(|(parent, name)| !filter.is_absent(parent, &name)));
    }
}
