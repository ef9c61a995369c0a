//! A lock that long work shares fairly with calls.
//!
//! Releasing it between slices of the work is not enough. A call takes the lock once for each block
//! of its answer, and would wait for a slice each time. So long work pauses when a call has waited.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use parking_lot::{Mutex, RwLock, RwLockReadGuard, RwLockWriteGuard};

const MAX_PAUSE: Duration = Duration::from_millis(2);

#[derive(Debug)]
pub(crate) struct SlicedLock<T> {
    value: RwLock<T>,
    /// Held for a slice and its pause, so that a call waits for one slice at most.
    turn: Mutex<()>,
    has_delayed: AtomicBool,
}

impl<T> SlicedLock<T> {
    pub fn new(value: T) -> Self {
        Self { value: RwLock::new(value), turn: Mutex::new(()), has_delayed: false.into() }
    }

    pub fn read(&self) -> RwLockReadGuard<'_, T> {
        self.value.try_read().unwrap_or_else(|| self.contended().read())
    }

    pub fn write(&self) -> RwLockWriteGuard<'_, T> {
        self.value.try_write().unwrap_or_else(|| self.contended().write())
    }

    fn contended(&self) -> &RwLock<T> {
        self.has_delayed.store(true, Ordering::Relaxed);
        &self.value
    }

    /// Runs a slice of long work. Call it on a thread that may block, and without the lock.
    pub fn read_slice<R>(&self, work: impl FnOnce(&T) -> R) -> R {
        self.in_turn(|| work(&self.value.read()))
    }

    /// Like [`Self::read_slice`].
    pub fn write_slice<R>(&self, work: impl FnOnce(&mut T) -> R) -> R {
        self.in_turn(|| {
            let mut value = self.value.write();
            let result = work(&mut value);
            RwLockWriteGuard::unlock_fair(value);
            result
        })
    }

    fn in_turn<R>(&self, work: impl FnOnce() -> R) -> R {
        let _turn = self.turn.lock();
        let start = Instant::now();
        let result = work();
        if self.has_delayed.swap(false, Ordering::Relaxed) {
            std::thread::sleep(start.elapsed().min(MAX_PAUSE));
        }
        result
    }
}
