//! Lets only what is read again soon into a table of decoded values.
//!
//! In a large namespace, most values are read once. They would displace those that many calls need,
//! and freeing them later costs more than decoding them.

use std::sync::atomic::{AtomicU16, Ordering};

/// A few bits of the hashes that were read lately.
pub(super) struct Admission(Box<[AtomicU16]>);

impl Admission {
    /// Remembers about as many reads as the table has `items`.
    pub fn new(items: usize) -> Self {
        Self((0..items.max(1)).map(|_| AtomicU16::new(0)).collect())
    }

    /// Records a read that the table could not answer. Returns whether there was one before.
    pub fn is_repeated(&self, hash: u64) -> bool {
        self.0[(hash >> 16) as usize % self.0.len()].swap(hash as u16, Ordering::Relaxed)
            == hash as u16
    }
}
