//! The internal blocks of a usual group, in 84 bytes.

use metafs_types::striping::{GroupId, InternalId, MAX_WIDTH, block_number};

use super::slot::{Entry, FREE, Packed, Place, StorageNumber, narrow, number, widen};
use crate::Replica;
use crate::ReplicaState::{self, BeingWritten, Damaged, Finalized, WaitingForRecovery};

const STATES: [ReplicaState; 4] = [Finalized, BeingWritten, WaitingForRecovery, Damaged];

/// One replica.
#[derive(Clone, Copy, Debug, Default)]
struct Part {
    storage: Place,
    /// From the top: four bits for the index, and two each for the state and the length's position.
    tag: u8,
}

impl Part {
    fn index(self) -> u8 {
        self.tag >> 4
    }

    fn state(self) -> ReplicaState {
        STATES[usize::from((self.tag >> 2) & 3)]
    }

    fn length_at(self) -> usize {
        usize::from(self.tag & 3)
    }
}

/// Up to 16 replicas with one generation stamp. An index may have several.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct GroupSlot {
    stamp: [u8; 7],
    /// An internal block has all, a part or nothing of its cell in the last stripe.
    lengths: [[u8; 4]; 3],
    /// The number of parts in use. `u8::MAX`: the table has all replicas of the group.
    count: u8,
    /// Ordered by index.
    parts: [Part; MAX_WIDTH as usize],
}

impl GroupSlot {
    fn used(&self) -> &[Part] {
        self.parts.get(..usize::from(self.count)).unwrap_or_default()
    }

    fn position(&self, block: u64, storage: StorageNumber) -> Option<usize> {
        let index = InternalId::of(block)?.index();
        let is_same = |own: &Part| own.index() == index && number(own.storage) == Some(storage);
        self.used().iter().position(is_same)
    }

    /// `None`: it does not fit.
    fn with(mut self, (storage, replica): Entry) -> Option<Self> {
        let (stamp, length) =
            (narrow::<7>(replica.generation_stamp)?, narrow::<4>(replica.length)?);
        if self.count >= MAX_WIDTH || (self.count > 0 && stamp != self.stamp) {
            return None;
        }
        let is_free = |at: &usize| self.used().iter().all(|own| own.length_at() != *at);
        let known = self.lengths.iter().position(|own| *own == length);
        let length_at = known.or_else(|| (0..self.lengths.len()).find(is_free))?;
        let state = STATES.iter().position(|own| *own == replica.state)?;
        let index = InternalId::of(replica.block)?.index();
        let tag = (index << 4) | ((state << 2) | length_at) as u8;
        let at = self.used().partition_point(|own| own.index() <= index);
        self.parts[at..].rotate_right(1);
        self.parts[at] = Part { storage: narrow(u64::from(storage.get()))?, tag };
        self.lengths[length_at] = length;
        Some(Self { stamp, count: self.count + 1, ..self })
    }
}

impl Packed for GroupSlot {
    const IN_TABLE: Self = Self {
        stamp: [0; 7],
        lengths: [[0; 4]; 3],
        count: u8::MAX,
        parts: [Part { storage: FREE, tag: 0 }; MAX_WIDTH as usize],
    };

    fn key(block: u64) -> u64 {
        block_number(block)
    }

    fn is_in_table(&self) -> bool {
        self.count == u8::MAX
    }

    fn is_empty(&self) -> bool {
        self.count == 0
    }

    fn entries(self, key: u64) -> impl Iterator<Item = Entry> {
        let (group, count) = (GroupId::numbered(key), self.used().len());
        (0..count).filter_map(move |at| {
            let part = self.parts[at];
            let replica = Replica {
                block: group.internal(part.index()).get(),
                generation_stamp: widen(self.stamp),
                length: widen(self.lengths[part.length_at()]),
                state: part.state(),
            };
            Some((number(part.storage)?, replica))
        })
    }

    fn insert(&mut self, (storage, replica): Entry) -> Option<bool> {
        let mut others = *self;
        let is_new = !others.remove(replica.block, storage);
        *self = others.with((storage, replica))?;
        Some(is_new)
    }

    fn remove(&mut self, block: u64, storage: StorageNumber) -> bool {
        let Some(at) = self.position(block, storage) else { return false };
        self.parts[at..].rotate_left(1);
        self.count -= 1;
        true
    }
}
