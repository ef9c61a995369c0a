//! A set of block ids that needs less than a byte for each one if they are close to each other.

use std::collections::BTreeMap;

use metafs_types::striping::{block_number, row_id};

use crate::row::FIRST_GROUP;

#[derive(Clone, Debug, Default)]
pub struct BlockSet {
    /// A bit for each id, by id / 64. No word is 0.
    words: BTreeMap<u64, u64>,
    len: u64,
    groups: u64,
}

impl BlockSet {
    pub fn len(&self) -> u64 {
        self.len
    }

    /// Counts the ids of groups.
    pub fn groups(&self) -> u64 {
        self.groups
    }

    /// Replaces the ids of internal blocks by those of their groups.
    pub(crate) fn into_rows(mut self) -> Self {
        if self.groups > 0 {
            let internal =
                Self { words: self.words.split_off(&(FIRST_GROUP / 64)), ..Self::default() };
            self.len -= std::mem::take(&mut self.groups);
            self.extend(internal.from(0).map(row_id));
        }
        self
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub fn contains(&self, id: u64) -> bool {
        self.words.get(&(id / 64)).is_some_and(|word| word & bit(id) != 0)
    }

    pub fn insert(&mut self, id: u64) {
        self.insert_word(id / 64, bit(id));
    }

    pub fn insert_all(&mut self, other: &Self) {
        other.words.iter().for_each(|(index, bits)| self.insert_word(*index, *bits));
    }

    fn insert_word(&mut self, index: u64, bits: u64) {
        let word = self.words.entry(index).or_default();
        let added = u64::from((bits & !*word).count_ones());
        self.len += added;
        self.groups += if index >= FIRST_GROUP / 64 { added } else { 0 };
        *word |= bits;
    }

    /// Returns whether the set contained the id.
    pub fn remove(&mut self, id: u64) -> bool {
        self.remove_word(id / 64, bit(id))
    }

    pub fn remove_all(&mut self, other: &Self) {
        for (index, bits) in &other.words {
            self.remove_word(*index, *bits);
        }
    }

    fn remove_word(&mut self, index: u64, bits: u64) -> bool {
        let Some(word) = self.words.get_mut(&index).filter(|word| **word & bits != 0) else {
            return false;
        };
        let removed = u64::from((*word & bits).count_ones());
        self.len -= removed;
        self.groups -= if index >= FIRST_GROUP / 64 { removed } else { 0 };
        *word &= !bits;
        if *word == 0 {
            self.words.remove(&index);
        }
        true
    }

    /// Inserts or removes an id.
    pub fn set(&mut self, id: u64, is_member: bool) {
        if is_member {
            self.insert(id);
        } else {
            self.remove(id);
        }
    }

    pub fn last(&self) -> Option<u64> {
        self.words.last_key_value().map(|(index, word)| index * 64 + u64::from(word.ilog2()))
    }

    /// Returns the ids from `first` on, in order.
    pub fn from(&self, first: u64) -> impl Iterator<Item = u64> {
        let ids = |(&index, &word): (&u64, &u64)| {
            (index * 64..=index * 64 + 63).filter(move |id| word & bit(*id) != 0)
        };
        self.words.range(first / 64..).flat_map(ids).filter(move |id| *id >= first)
    }
}

fn bit(id: u64) -> u64 {
    1 << (id % 64)
}

impl Extend<u64> for BlockSet {
    fn extend<I: IntoIterator<Item = u64>>(&mut self, ids: I) {
        let mut ids = ids.into_iter().peekable();
        while let Some(first) = ids.next() {
            let mut bits = bit(first);
            while let Some(id) = ids.next_if(|id| id / 64 == first / 64) {
                bits |= bit(id);
            }
            self.insert_word(first / 64, bits);
        }
    }
}

/// Blocks that take turns in the order of their ids. So one that returns again and again does not
/// hold up the others.
#[derive(Debug, Default)]
pub(crate) struct BlockQueue {
    pub blocks: BlockSet,
    next: u64,
}

impl BlockQueue {
    /// Removes the next block. Those up to the number `preferred` take their turns before all others.
    pub fn take_one(&mut self, preferred: Option<u64>) -> Option<u64> {
        if let Some(last) = preferred {
            let first =
                |start| self.blocks.from(start).next().filter(|id| block_number(*id) <= last);
            let found =
                [self.next, self.next.max(FIRST_GROUP), 0, FIRST_GROUP].into_iter().find_map(first);
            self.next = found.unwrap_or(self.next);
        }
        self.take(1).pop()
    }

    /// Removes the next blocks.
    pub fn take(&mut self, limit: usize) -> Vec<u64> {
        let wrapped = self.blocks.from(0).take_while(|id| *id < self.next);
        let ids: Vec<u64> = self.blocks.from(self.next).chain(wrapped).take(limit).collect();
        for &id in &ids {
            self.blocks.remove(id);
            self.next = id.wrapping_add(1);
        }
        ids
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use metafs_types::striping::GroupId;
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_block_that_returns_to_the_queue_waits_for_the_others() {
        let mut queue = BlockQueue::default();
        queue.blocks.extend([1, 2, 300]);
        assert_eq!(queue.take(1), [1]);
        queue.blocks.insert(1);
        assert_eq!(queue.take(9), [2, 300, 1]);
        assert!(queue.blocks.is_empty());
    }

    #[test]
    fn a_preferred_block_does_not_wait_for_later_ones() {
        let mut queue = BlockQueue::default();
        queue.blocks.extend([1, 2, 300]);
        assert_eq!(queue.take_one(Some(2)), Some(1));
        queue.blocks.insert(1);
        assert_eq!([(); 3].map(|()| queue.take_one(Some(2))), [2, 1, 300].map(Some));
        let [early, late] = [3, 302].map(|number| GroupId::numbered(number).get());
        queue.blocks.extend([1, 301, early, late]);
        assert_eq!([(); 4].map(|()| queue.take_one(Some(3))), [early, 1, 301, late].map(Some));
    }

    proptest! {
        #[test]
        fn set_behaves_like_a_plain_one(
            steps in prop::collection::vec((prop_oneof![0..200u64, u64::MAX - 9..], any::<bool>()), 0..200),
            first in 0..200u64,
        ) {
            let (mut set, mut model) = (BlockSet::default(), BTreeSet::new());
            for (id, is_member) in steps {
                set.set(id, is_member);
                if is_member { model.insert(id) } else { model.remove(&id) };
                prop_assert_eq!(set.contains(id), is_member);
            }
            set.insert_all(&set.clone());
            let mut thirds = BlockSet::default();
            thirds.extend((0..200).step_by(3));
            set.remove_all(&thirds);
            model.retain(|id| *id >= 200 || !id.is_multiple_of(3));
            prop_assert_eq!(set.len(), model.len() as u64);
            prop_assert!(set.from(first).eq(model.range(first..).copied()));
            let rows = BTreeSet::from_iter(model.into_iter().map(row_id));
            let set = set.into_rows();
            prop_assert_eq!(set.len(), rows.len() as u64);
            prop_assert_eq!(set.groups(), rows.range(FIRST_GROUP..).count() as u64);
            prop_assert!(set.from(0).eq(rows));
        }
    }
}
