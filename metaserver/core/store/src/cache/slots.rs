//! A fixed table with a slot for each hash of a directory entry. Each slot has its own lock.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};

pub(super) struct Slots<T> {
    /// Each content with its generation. Content of an earlier generation counts as empty.
    slots: Box<[Mutex<(u64, T)>]>,
    generation: AtomicU64,
    /// Whether any slot was ever filled.
    is_used: AtomicBool,
}

impl<T: Default> Slots<T> {
    pub fn new(count: u64) -> Self {
        let slots = (0..count.max(1)).map(|_| Mutex::default()).collect();
        Self { slots, generation: AtomicU64::new(0), is_used: AtomicBool::new(false) }
    }

    fn lock(&self, hash: u64) -> MappedMutexGuard<'_, T> {
        // Scales the hash to the number of slots without a division.
        let index = (u128::from(hash) * self.slots.len() as u128) >> 64;
        let mut slot = self.slots[index as usize].lock();
        let generation = self.generation.load(Ordering::Relaxed);
        if slot.0 != generation {
            *slot = (generation, T::default());
        }
        MutexGuard::map(slot, |(_, content)| content)
    }

    /// Returns a slot to read or to empty. `None`: all slots are empty.
    pub fn get(&self, hash: u64) -> Option<MappedMutexGuard<'_, T>> {
        self.is_used.load(Ordering::Relaxed).then(|| self.lock(hash))
    }

    /// Returns a slot to fill.
    pub fn fill(&self, hash: u64) -> MappedMutexGuard<'_, T> {
        if !self.is_used.load(Ordering::Relaxed) {
            self.is_used.store(true, Ordering::Relaxed);
        }
        self.lock(hash)
    }

    /// Empties all slots, in constant time. No other thread may use one meanwhile.
    pub fn clear(&self) {
        self.generation.fetch_add(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slots_are_empty_after_clear_and_can_be_filled_again() {
        let slots = Slots::<u8>::new(3);
        assert!(slots.get(0).is_none());
        for hash in [0, u64::MAX, 0] {
            *slots.fill(hash) = 7;
            assert_eq!(slots.get(hash).as_deref(), Some(&7));
            slots.clear();
            assert_eq!(slots.get(hash).as_deref(), Some(&0));
        }
    }
}
