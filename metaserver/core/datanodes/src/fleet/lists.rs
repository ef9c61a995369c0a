//! Lists of DataNodes by a key.

use std::collections::HashMap;
use std::hash::Hash;

use super::Index;

/// Each list is sorted, and none is empty.
#[derive(Debug)]
pub(super) struct Lists<K, V = Index>(HashMap<K, Vec<V>>);

impl<K, V> Default for Lists<K, V> {
    fn default() -> Self {
        Self(HashMap::new())
    }
}

impl<K: Eq + Hash, V: Copy + Ord> Lists<K, V> {
    pub fn get(&self, key: &K) -> &[V] {
        self.0.get(key).map(Vec::as_slice).unwrap_or_default()
    }

    /// Counts the lists.
    pub fn count(&self) -> usize {
        self.0.len()
    }

    pub fn lengths(&self) -> impl Iterator<Item = usize> {
        self.0.values().map(Vec::len)
    }

    pub fn insert(&mut self, key: K, entry: V) {
        let list = self.0.entry(key).or_default();
        if let Err(at) = list.binary_search(&entry) {
            list.insert(at, entry);
        }
    }

    pub fn remove(&mut self, key: &K, entry: V) {
        let Some(list) = self.0.get_mut(key) else { return };
        if let Ok(at) = list.binary_search(&entry) {
            list.remove(at);
        }
        if list.is_empty() {
            self.0.remove(key);
        }
    }
}
