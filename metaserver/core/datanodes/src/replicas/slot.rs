//! The replicas of a usual block, in 21 bytes.

use std::num::NonZeroU32;

use crate::{Replica, ReplicaState};

/// Identifies a storage.
pub type StorageNumber = NonZeroU32;

/// The highest number that fits into a slot.
pub const MAX_STORAGE_NUMBER: u32 = (1 << 24) - 1;

/// A storage's number in a slot, little-endian.
pub(super) type Place = [u8; 3];

pub(super) const FREE: Place = [0; 3];

pub(super) type Entry = (StorageNumber, Replica);

/// A kind of slot. The default is empty.
pub(super) trait Packed: Copy + Default + 'static {
    /// The table has all replicas, and the slot has none.
    const IN_TABLE: Self;

    /// The place of a replica's slot in the pages. It rises with the id.
    fn key(block: u64) -> u64;

    fn is_in_table(&self) -> bool;

    fn is_empty(&self) -> bool;

    fn entries(self, key: u64) -> impl Iterator<Item = Entry>;

    /// Adds a replica. Returns whether its storage had none; `None`: it does not fit.
    fn insert(&mut self, entry: Entry) -> Option<bool>;

    /// Returns whether the slot had the replica.
    fn remove(&mut self, block: u64, storage: StorageNumber) -> bool;
}

/// Up to three replicas of one version of a block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Slot {
    /// Little-endian, as the length.
    stamp: [u8; 7],
    length: [u8; 4],
    /// `None`: the table has all replicas of the block, and this slot has none.
    state: Option<ReplicaState>,
    /// Those in use come first.
    storages: [Place; 3],
}

/// Returns the low bytes of a number; `None` if it needs more.
pub(super) fn narrow<const N: usize>(number: u64) -> Option<[u8; N]> {
    number.to_le_bytes().first_chunk().copied().filter(|_| number >> (8 * N) == 0)
}

pub(super) fn widen<const N: usize>(low: [u8; N]) -> u64 {
    let mut bytes = [0; 8];
    bytes[..N].copy_from_slice(&low);
    u64::from_le_bytes(bytes)
}

pub(super) fn number([low, middle, high]: Place) -> Option<StorageNumber> {
    StorageNumber::new(u32::from_le_bytes([low, middle, high, 0]))
}

impl Default for Slot {
    fn default() -> Self {
        Self { state: Some(ReplicaState::Finalized), ..Self::IN_TABLE }
    }
}

impl Slot {
    pub fn storages(self) -> impl Iterator<Item = StorageNumber> {
        self.storages.into_iter().map_while(number)
    }
}

impl Packed for Slot {
    const IN_TABLE: Self = Self { stamp: [0; 7], length: [0; 4], state: None, storages: [FREE; 3] };

    fn key(block: u64) -> u64 {
        block
    }

    fn is_in_table(&self) -> bool {
        self.state.is_none()
    }

    fn is_empty(&self) -> bool {
        self.storages[0] == FREE && !self.is_in_table()
    }

    fn entries(self, block: u64) -> impl Iterator<Item = Entry> {
        let (generation_stamp, length) = (widen(self.stamp), widen(self.length));
        let state = self.state.unwrap_or_default();
        let replica = Replica { block, generation_stamp, length, state };
        self.storages().map(move |storage| (storage, replica))
    }

    fn insert(&mut self, (storage, replica): Entry) -> Option<bool> {
        let version =
            (narrow(replica.generation_stamp)?, narrow(replica.length)?, Some(replica.state));
        if !self.is_empty() && (self.stamp, self.length, self.state) != version {
            return None;
        }
        let storage: Place = narrow(u64::from(storage.get()))?;
        if self.storages.contains(&storage) {
            return Some(false);
        }
        *self.storages.iter_mut().find(|place| **place == FREE)? = storage;
        (self.stamp, self.length, self.state) = version;
        Some(true)
    }

    fn remove(&mut self, _block: u64, storage: StorageNumber) -> bool {
        let before = self.storages;
        let mut kept = before.into_iter().filter(|at| number(*at) != Some(storage));
        self.storages = std::array::from_fn(|_| kept.next().unwrap_or(FREE));
        self.storages != before
    }
}
