//! Limits the files that a server relays at the same time. Each has up to three connections.

use std::hash::{BuildHasher as _, RandomState};
use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

const TOTAL: usize = 64;
/// One user leaves some for the others.
const PER_USER: usize = 48;
/// Users whose names have the same hash share their limit.
const SHARES: usize = 64;

pub(crate) type Permit = [OwnedSemaphorePermit; 2];

pub(crate) struct Transfers {
    total: Arc<Semaphore>,
    shares: [Arc<Semaphore>; SHARES],
    hasher: RandomState,
}

impl Transfers {
    pub(crate) fn new() -> Self {
        let shares = std::array::from_fn(|_| Arc::new(Semaphore::new(PER_USER)));
        Self { total: Arc::new(Semaphore::new(TOTAL)), shares, hasher: RandomState::new() }
    }

    /// The caller limits the time.
    pub(crate) async fn admit(&self, user: &str) -> Option<Permit> {
        let share = self.shares[self.hasher.hash_one(user) as usize % SHARES].clone();
        Some([share.acquire_owned().await.ok()?, self.total.clone().acquire_owned().await.ok()?])
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    #[test]
    fn one_user_cannot_take_all_transfers() {
        let transfers = Transfers::new();
        let admit = |user: &str| transfers.admit(user).now_or_never().flatten();
        let own = Vec::from_iter((0..100).filter_map(|_| admit("ann")));
        let others = Vec::from_iter((0..100).filter_map(|n| admit(&n.to_string())));
        assert_eq!((own.len(), others.len()), (PER_USER, TOTAL - PER_USER));
    }
}
