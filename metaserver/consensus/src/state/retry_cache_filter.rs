//! Remembers in memory which calls the retry cache has answers for.
//!
//! The retry cache keeps the answers of calls that must happen at most once. Nearly every call is
//! new, and RocksDB would have to check the filters of every file to find that out. This set of
//! fingerprints answers most lookups. [`super::rows::Caches`] keeps it in step with the rows.
//!
//! The set starts empty, without a scan of the existing answers. Until their generations have
//! expired, after ten to twenty minutes, their calls are looked up in RocksDB.

use std::collections::BTreeMap;
use std::hash::BuildHasher as _;

use foldhash::HashMap;
use foldhash::quality::RandomState;
use metafs_namespace::keys;
use metafs_namespace::state::State;

/// Identifies some keys of the retry cache as certainly absent.
pub struct RetryCacheFilter {
    /// First generation whose answers are all in `fingerprints`.
    complete_from: u64,
    /// The answered calls of each generation; see [`RetryCacheFilter::position`].
    fingerprints: BTreeMap<u64, HashMap<u64, u64>>,
    /// Random, because clients choose the call ids that are hashed.
    hasher: RandomState,
}

impl Default for RetryCacheFilter {
    /// Creates a filter that never reports a key as absent.
    fn default() -> Self {
        Self {
            complete_from: u64::MAX,
            fingerprints: BTreeMap::new(),
            hasher: RandomState::default(),
        }
    }
}

impl RetryCacheFilter {
    /// Creates the filter for a database with these counters.
    pub fn new(counters: &State) -> Self {
        let current = counters.retry_cache.current;
        let complete_from = match counters.retry_cache.replies {
            0 => current,
            _ => current.saturating_add(1),
        };
        Self { complete_from, ..Self::default() }
    }

    /// Returns the fingerprint of a call, and its bit in the word of that fingerprint.
    ///
    /// The key ends with the number of the call. So 64 consecutive calls of a client share a word,
    /// which stays in the CPU's cache.
    fn position(&self, key: &[u8]) -> (u64, u64) {
        let (last, rest) = key.split_last().unwrap_or((&0, key));
        (self.hasher.hash_one((rest, last / 64)), 1 << (last % 64))
    }

    /// Whether `key` is a key of the retry cache and certainly absent.
    pub fn is_absent(&self, key: &[u8]) -> bool {
        match keys::retry_generation(key) {
            Some(generation) if generation >= self.complete_from => {
                let (fingerprint, bit) = self.position(key);
                let words = self.fingerprints.get(&generation);
                words.and_then(|words| words.get(&fingerprint)).is_none_or(|word| word & bit == 0)
            }
            _ => false,
        }
    }

    /// Adds the key of a row that was written. Ignores rows of other tables.
    pub fn insert(&mut self, key: &[u8]) {
        if let Some(generation) = keys::retry_generation(key) {
            let (fingerprint, bit) = self.position(key);
            let words = self.fingerprints.entry(generation).or_default();
            *words.entry(fingerprint).or_default() |= bit;
        }
    }

    /// Removes all keys under `prefix`, whose rows were deleted.
    pub fn remove_prefix(&mut self, prefix: &[u8]) {
        if let Some(generation) = keys::retry_generation(prefix) {
            self.fingerprints.remove(&generation);
        }
    }
}

#[cfg(test)]
mod tests {
    use metafs_namespace::{CallId, MemoryRows, read_state};

    use super::*;

    fn counters(current: u64, replies: u32) -> State {
        let mut counters = read_state(&MemoryRows::default()).unwrap();
        counters.retry_cache.current = current;
        counters.retry_cache.replies = replies;
        counters
    }

    fn key(generation: u64, call: i32) -> Vec<u8> {
        keys::retry(generation, CallId { client: [3; 16], call })
    }

    #[test]
    fn new_call_is_absent_until_it_is_answered() {
        let mut filter = RetryCacheFilter::new(&counters(4, 0));
        assert!(filter.is_absent(&key(4, 1)));
        filter.insert(&key(4, 1));
        assert!(!filter.is_absent(&key(4, 1)));
        assert!(filter.is_absent(&key(4, 2)));
        assert!(filter.is_absent(&key(5, 1)));
        filter.remove_prefix(&keys::retry_prefix(4));
        assert!(filter.is_absent(&key(4, 1)));
    }

    #[test]
    fn calls_that_share_a_word_are_distinguished() {
        let mut filter = RetryCacheFilter::new(&counters(4, 0));
        (0..1000).rev().step_by(3).for_each(|call| filter.insert(&key(4, call)));
        assert!((0..1000).all(|call| filter.is_absent(&key(4, call)) == (call % 3 != 0)));
    }

    #[test]
    fn calls_answered_before_the_start_are_never_reported_absent() {
        let mut filter = RetryCacheFilter::new(&counters(4, 1));
        filter.insert(&key(4, 1));
        for generation in [3, 4] {
            assert!(!filter.is_absent(&key(generation, 1)));
            assert!(!filter.is_absent(&key(generation, 2)));
        }
        assert!(filter.is_absent(&key(5, 2)));
        assert!(!RetryCacheFilter::default().is_absent(&key(5, 2)));
    }

    #[test]
    fn other_rows_are_never_reported_absent() {
        let filter = RetryCacheFilter::new(&counters(0, 0));
        for key in [keys::STATE_KEY, keys::SETTINGS_KEY, &keys::inode(7), b"\x00retry", b""] {
            assert!(!filter.is_absent(key));
        }
    }
}
