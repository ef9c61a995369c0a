//! A read-write lock of which each reader has its own part.

use std::fmt;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::{MappedRwLockReadGuard, RwLock, RwLockReadGuard, RwLockWriteGuard};

use crate::PerThread;

/// A read-write lock for a value that is read much more often than it is changed.
///
/// Each thread that reads keeps a reference to the value, behind a lock of its own. A writer takes
/// all references back. So a thread needs the shared lock only for its first read after a write.
///
/// A thread must not read twice at once: the second read could wait for a writer that waits for the
/// first.
#[derive(Default)]
pub struct ShardedLock<T: Send + Sync> {
    shared: RwLock<Arc<T>>,
    references: PerThread<RwLock<Option<Arc<T>>>>,
    /// Set while a writer takes the references back. New reads then wait, so that it cannot starve.
    has_writer: AtomicBool,
}

pub type ReadGuard<'a, T> = MappedRwLockReadGuard<'a, T>;

pub struct WriteGuard<'a, T: Send + Sync> {
    lock: &'a ShardedLock<T>,
    /// Has the only reference.
    shared: RwLockWriteGuard<'a, Arc<T>>,
}

impl<T: Send + Sync> ShardedLock<T> {
    pub fn new(value: T) -> Self {
        Self {
            shared: RwLock::new(Arc::new(value)),
            references: PerThread::default(),
            has_writer: AtomicBool::new(false),
        }
    }

    pub fn read(&self) -> ReadGuard<'_, T> {
        let own = self.references.own();
        if !self.has_writer.load(Ordering::Relaxed)
            && let Ok(value) = RwLockReadGuard::try_map(own.read(), Option::as_deref)
        {
            return value;
        }
        let shared = self.shared.read();
        *own.write() = Some(shared.clone());
        RwLockReadGuard::map(own.read(), |own| own.as_deref().expect("no writer has come since"))
    }

    pub fn write(&self) -> WriteGuard<'_, T> {
        let guard = WriteGuard { lock: self, shared: self.shared.write() };
        guard.take_references();
        guard
    }
}

impl<T: Send + Sync> WriteGuard<'_, T> {
    /// Waits for the reads in progress.
    fn take_references(&self) {
        if Arc::strong_count(&self.shared) > 1 {
            self.lock.has_writer.store(true, Ordering::Relaxed);
            self.lock.references.all().for_each(|reference| *reference.write() = None);
            self.lock.has_writer.store(false, Ordering::Relaxed);
        }
    }

    /// Lets the threads that wait for the lock go first, and then has it again.
    pub fn bump(&mut self) {
        RwLockWriteGuard::bump(&mut self.shared);
        self.take_references();
    }

    /// Releases the lock to the threads that wait for it, even if this one asks again at once.
    pub fn unlock_fair(self) {
        RwLockWriteGuard::unlock_fair(self.shared);
    }
}

impl<T: Send + Sync> Deref for WriteGuard<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.shared
    }
}

impl<T: Send + Sync> DerefMut for WriteGuard<'_, T> {
    fn deref_mut(&mut self) -> &mut T {
        Arc::get_mut(&mut self.shared).expect("the writer has taken all references back")
    }
}

impl<T: Send + Sync> fmt::Debug for ShardedLock<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ShardedLock").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use std::thread;

    use super::*;

    #[test]
    fn only_the_first_read_after_a_write_needs_the_shared_lock() {
        let lock = ShardedLock::new(0);
        for value in 1..3 {
            *lock.write() = value;
            assert_eq!(*lock.read(), value);
            // If the next read needed it, the test would not end.
            let _shared = lock.shared.write();
            assert_eq!(*lock.read(), value);
        }
    }

    #[test]
    fn writer_waits_for_a_read_in_progress_and_goes_before_new_ones() {
        let lock = ShardedLock::new(0);
        thread::scope(|scope| {
            let read = lock.read();
            scope.spawn(|| *lock.write() = 1);
            while !lock.has_writer.load(Ordering::Relaxed) {
                thread::yield_now();
            }
            scope.spawn(|| assert_eq!(*lock.read(), 1));
            assert_eq!(*read, 0);
        });
    }

    /// Readers are short-lived threads, so that some start during a write.
    #[test]
    fn readers_see_all_finished_writes_and_no_others() {
        const WRITES: u32 = 2_000;
        let lock = ShardedLock::new([0, 0]);
        let write = || {
            for _ in 0..WRITES {
                let mut pair = lock.write();
                pair.bump();
                pair[0] += 1;
                thread::yield_now();
                pair[1] += 1;
                pair.unlock_fair();
            }
        };
        let read = |seen: u32| {
            let [first, second] = *lock.read();
            assert!(first == second && first >= seen, "{first} and {second} after {seen}");
            first
        };
        let read_in_new_threads = || {
            let mut seen = 0;
            while seen < 2 * WRITES {
                let more = || (0..100).fold(seen, |seen, _| read(seen));
                seen = read(thread::scope(|scope| scope.spawn(more).join().unwrap()));
            }
        };
        thread::scope(|scope| {
            for _ in 0..2 {
                scope.spawn(write);
                scope.spawn(read_in_new_threads);
            }
        });
    }
}
