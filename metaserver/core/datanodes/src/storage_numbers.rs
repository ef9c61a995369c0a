//! Gives storages the numbers under which [`ReplicaMap`](crate::replicas::ReplicaMap) knows them.

use crate::fleet::Index;
use crate::replicas::{MAX_STORAGE_NUMBER, StorageNumber};

/// A storage of a DataNode.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct StorageId {
    /// The UUID of the DataNode.
    pub datanode: String,
    /// The index that the DataNode had. Another one may have it now.
    pub index: Index,
    pub storage: String,
}

#[derive(Debug, Default)]
pub(crate) struct StorageNumbers {
    /// The storages with the numbers from 1 on. Free numbers keep their last one.
    storages: Vec<StorageId>,
    free: Vec<StorageNumber>,
}

impl StorageNumbers {
    /// Returns a number for a storage; `None`: all are in use.
    pub fn assign(&mut self, id: StorageId) -> Option<StorageNumber> {
        if let Some(number) = self.free.pop() {
            self.storages[index(number)] = id;
            return Some(number);
        }
        let Some(number) = number_after(self.storages.len()) else {
            tracing::warn!(?id, "there are too many storages; the replicas of one are ignored");
            return None;
        };
        self.storages.push(id);
        Some(number)
    }

    /// Frees numbers that have no replicas any more.
    pub fn free(&mut self, numbers: &[StorageNumber]) {
        self.free.extend(numbers);
    }

    /// Returns the storage that got a number last.
    pub fn storage(&self, number: StorageNumber) -> Option<&StorageId> {
        self.storages.get(index(number))
    }
}

/// Values for some storages. A lookup is fast enough for each replica of a scan.
#[derive(Debug)]
pub(crate) struct ByStorage<T>(Vec<Option<T>>);

impl<T> ByStorage<T> {
    pub fn get(&self, number: StorageNumber) -> Option<&T> {
        self.0.get(index(number))?.as_ref()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl<T> FromIterator<(StorageNumber, T)> for ByStorage<T> {
    fn from_iter<I: IntoIterator<Item = (StorageNumber, T)>>(entries: I) -> Self {
        let mut values = Vec::new();
        for (number, value) in entries {
            values.resize_with(values.len().max(index(number) + 1), || None);
            values[index(number)] = Some(value);
        }
        Self(values)
    }
}

/// Returns the next number when so many were given out.
fn number_after(used: usize) -> Option<StorageNumber> {
    StorageNumber::new(u32::try_from(used + 1).ok().filter(|next| *next <= MAX_STORAGE_NUMBER)?)
}

fn index(number: StorageNumber) -> usize {
    number.get() as usize - 1
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(storage: usize) -> StorageId {
        StorageId { datanode: "uuid".into(), index: 0, storage: storage.to_string() }
    }

    #[test]
    fn all_numbers_are_used_once_and_again_when_they_are_free() {
        let mut numbers = StorageNumbers::default();
        for storage in 1..=70_000 {
            let number = numbers.assign(id(storage)).unwrap();
            assert_eq!(number.get() as usize, storage);
        }
        let number = StorageNumber::new(77).unwrap();
        numbers.free(&[number]);
        assert_eq!(numbers.assign(id(0)), Some(number));
        assert_eq!(numbers.storage(number), Some(&id(0)));
        assert_eq!(numbers.assign(id(0)), StorageNumber::new(70_001));
    }

    #[test]
    fn numbers_end_at_24_bits() {
        assert_eq!(number_after((1 << 24) - 2), StorageNumber::new(MAX_STORAGE_NUMBER));
        assert_eq!(number_after((1 << 24) - 1), None);
    }
}
