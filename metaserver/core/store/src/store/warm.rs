//! Warms the cache in the background: after the start, and whenever it was cleared.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use metafs_namespace::RowsError;
use parking_lot::Mutex;

use super::Store;
use crate::disk::OnMiss;

/// Number of entries that are read from one version of the rows. Larger rounds need fewer seeks,
/// but more of their rows count as changed.
const ROUND: usize = 8192;

/// Each batch of a bulk load clears the cache, so warming waits for a pause of this length.
const PAUSE: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct Warming {
    thread: Mutex<Option<JoinHandle<()>>>,
    is_on: AtomicBool,
    /// The [`crate::cache::Cache::cleared`] for which nothing is left to do.
    finished: Mutex<Option<u64>>,
}

impl Warming {
    /// Waits until the thread has exited.
    pub fn stop(&self) {
        self.is_on.store(false, Ordering::Release);
        if let Some(handle) = self.thread.lock().take() {
            handle.thread().unpark();
            let _ = handle.join();
        }
    }
}

fn run(store: &Weak<Store>, mut seen: u64) {
    while let Some(store) = store.upgrade().filter(|it| it.warming.is_on.load(Ordering::Acquire)) {
        let cleared = store.cache_cleared();
        if cleared == seen && store.is_warming() {
            if let Err(error) = store.warm(cleared) {
                tracing::warn!(%error, "could not warm the cache of rows");
            }
            *store.warming.finished.lock() = Some(cleared);
        }
        seen = cleared;
        drop(store);
        thread::park_timeout(PAUSE);
    }
}

impl Store {
    /// Starts the thread that fills the free room of the cache. It exits when the store is closed.
    pub fn start_warming(self: &Arc<Self>) {
        let (store, cleared) = (Arc::downgrade(self), self.cache_cleared());
        if self.warming.is_on.swap(true, Ordering::AcqRel) {
            return;
        }
        match thread::Builder::new().name("warm-cache".into()).spawn(move || run(&store, cleared)) {
            Ok(handle) => *self.warming.thread.lock() = Some(handle),
            Err(error) => {
                tracing::warn!(%error, "could not start to warm the cache of rows");
                self.warming.stop();
            }
        }
    }

    /// Waits until that thread has exited.
    pub fn stop_warming(&self) {
        self.warming.stop();
    }

    /// Whether the cache is being warmed, or is about to be.
    pub fn is_warming(&self) -> bool {
        let finished = *self.warming.finished.lock();
        self.warming.is_on.load(Ordering::Acquire) && finished != Some(self.cache_cleared())
    }

    pub(crate) fn cached_bytes(&self) -> usize {
        self.applied.read().cache.packed_bytes()
    }

    fn cache_cleared(&self) -> u64 {
        self.applied.read().cache.cleared()
    }

    fn warm(&self, cleared: u64) -> Result<(), RowsError> {
        let is_on = || self.warming.is_on.load(Ordering::Acquire);
        let mut after = Vec::new();
        while self.cache_cleared() == cleared && self.damage().is_none() {
            match self.with_version(OnMiss::Bypass, |rows| rows.preload(&after, ROUND, &is_on))? {
                Some(last) => after = last,
                None => break,
            }
        }
        Ok(())
    }
}
