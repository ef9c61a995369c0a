//! State that many threads read at once, without writing to shared memory.
//!
//! Taking a read lock or cloning an `Arc` writes to a counter. If all threads do that for each
//! request, the counter moves from core to core, and each core waits for it. The types here give
//! each thread its own counter. See `docs/adr/0037-per-thread-state.md`.

mod cache;
mod lock;

use std::sync::Arc;

use thread_local::ThreadLocal;

pub use cache::ThreadCache;
pub use lock::{ReadGuard, ShardedLock, WriteGuard};

/// A value for each thread that asks for one. A new thread may get that of one that has ended.
#[derive(Debug, Default)]
pub struct PerThread<T: Send>(ThreadLocal<Aligned<T>>);

/// Keeps a value on cache lines of its own.
#[derive(Debug, Default)]
#[repr(align(128))]
struct Aligned<T>(T);

impl<T: Send + Default> PerThread<T> {
    /// Returns the value of the current thread.
    pub fn own(&self) -> &T {
        &self.0.get_or_default().0
    }
}

impl<T: Send + Sync> PerThread<T> {
    /// Returns the values of all threads.
    pub fn all(&self) -> impl Iterator<Item = &T> {
        self.0.iter().map(|value| &value.0)
    }
}

/// A constant of which each thread gets its own copy.
pub struct ThreadCopies<T: Send + Sync> {
    original: Arc<T>,
    copies: ThreadLocal<Arc<T>>,
}

impl<T: Send + Sync + Clone> ThreadCopies<T> {
    pub fn new(original: Arc<T>) -> Self {
        Self { original, copies: ThreadLocal::new() }
    }

    pub fn original(&self) -> &Arc<T> {
        &self.original
    }

    /// Returns the copy of the current thread.
    pub fn own(&self) -> Arc<T> {
        self.copies.get_or(|| Arc::new(T::clone(&self.original))).clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn thread_keeps_its_copy_and_shares_it_with_no_other() {
        let copies = ThreadCopies::new(Arc::new(7));
        let own = copies.own();
        let other = std::thread::scope(|scope| scope.spawn(|| copies.own()).join().unwrap());
        assert_eq!((*own, *other), (7, 7));
        assert!(Arc::ptr_eq(&own, &copies.own()));
        assert!(!Arc::ptr_eq(&own, &other) && !Arc::ptr_eq(&own, copies.original()));
    }
}
