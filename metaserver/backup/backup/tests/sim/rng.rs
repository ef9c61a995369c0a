//! Random numbers that are the same for the same seed.

use std::sync::Arc;

use metafs_backup::Random;
use parking_lot::Mutex;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

#[derive(Clone)]
pub struct SeededRng(Arc<Mutex<StdRng>>);

impl SeededRng {
    pub fn new(seed: u64) -> Self {
        Self(Arc::new(Mutex::new(StdRng::seed_from_u64(seed))))
    }

    /// A number from 0 to `n` - 1.
    pub fn below(&self, n: u64) -> u64 {
        self.0.lock().random_range(0..n.max(1))
    }

    pub fn one_in(&self, n: u64) -> bool {
        self.below(n) == 0
    }

    /// The same source for uploads and restores.
    pub fn random(&self) -> Random {
        let rng = self.clone();
        Random::new(move || rng.0.lock().random())
    }
}
