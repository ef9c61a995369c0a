//! The replicas of a usual block, in 18 bytes.

use std::num::NonZeroU16;

use crate::{Replica, ReplicaState};

/// Identifies a storage.
pub type StorageNumber = NonZeroU16;

pub(super) type Entry = (StorageNumber, Replica);

/// Up to three replicas of one version of a block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Slot {
    /// Little-endian, as the length.
    stamp: [u8; 7],
    length: [u8; 4],
    /// `None`: the table has all replicas of the block, and this slot has none.
    state: Option<ReplicaState>,
    /// Those in use come first.
    storages: [Option<StorageNumber>; 3],
}

/// Returns the low bytes of a number; `None` if it needs more.
fn narrow<const N: usize>(number: u64) -> Option<[u8; N]> {
    number.to_le_bytes().first_chunk().copied().filter(|_| number >> (8 * N) == 0)
}

fn widen<const N: usize>(low: [u8; N]) -> u64 {
    let mut bytes = [0; 8];
    bytes[..N].copy_from_slice(&low);
    u64::from_le_bytes(bytes)
}

impl Default for Slot {
    fn default() -> Self {
        Self { state: Some(ReplicaState::Finalized), ..Self::IN_TABLE }
    }
}

impl Slot {
    pub const IN_TABLE: Self =
        Self { stamp: [0; 7], length: [0; 4], state: None, storages: [None; 3] };

    pub fn is_in_table(&self) -> bool {
        self.state.is_none()
    }

    pub fn is_empty(&self) -> bool {
        self.storages[0].is_none() && !self.is_in_table()
    }

    pub fn entries(self, block: u64) -> impl Iterator<Item = Entry> {
        let (generation_stamp, length) = (widen(self.stamp), widen(self.length));
        let state = self.state.unwrap_or_default();
        let replica = Replica { block, generation_stamp, length, state };
        self.storages.into_iter().flatten().map(move |storage| (storage, replica))
    }

    pub fn storages(&self) -> impl Iterator<Item = StorageNumber> {
        self.storages.iter().map_while(|storage| *storage)
    }

    /// Adds a replica. Returns whether its storage had none; `None`: it does not fit.
    pub fn insert(&mut self, (storage, replica): Entry) -> Option<bool> {
        let version =
            (narrow(replica.generation_stamp)?, narrow(replica.length)?, Some(replica.state));
        if !self.is_empty() && (self.stamp, self.length, self.state) != version {
            return None;
        }
        if self.storages.contains(&Some(storage)) {
            return Some(false);
        }
        *self.storages.iter_mut().find(|place| place.is_none())? = Some(storage);
        (self.stamp, self.length, self.state) = version;
        Some(true)
    }

    pub fn retain(&mut self, mut keep: impl FnMut(StorageNumber) -> bool) {
        let mut kept = self.storages.into_iter().flatten().filter(|storage| keep(*storage));
        self.storages = [kept.next(), kept.next(), kept.next()];
    }
}
