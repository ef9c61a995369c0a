//! A lock that long work shares fairly with calls.
//!
//! Releasing it between slices of the work is not enough. A call takes the lock once for each block
//! of its answer, and would wait for a slice each time. So long work pauses when a call has waited.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::{FairMutex, FairMutexGuard, RwLock, RwLockReadGuard, RwLockWriteGuard};

const MAX_PAUSE: Duration = Duration::from_millis(2);

/// The number of cores that this process may use.
pub(crate) static CORES: LazyLock<usize> =
    LazyLock::new(|| std::thread::available_parallelism().map_or(1, usize::from));

#[derive(Debug)]
pub(crate) struct SlicedLock<T> {
    value: RwLock<T>,
    /// Held for a slice and its pause, so that a call waits for one slice at most.
    turn: FairMutex<()>,
    /// A turn for each core. A further slice would hold the lock while it waits for a core.
    parallel_turns: Box<[FairMutex<()>]>,
    /// How often a call has waited.
    delays: AtomicU64,
}

impl<T> SlicedLock<T> {
    pub fn new(value: T) -> Self {
        let parallel_turns = (0..*CORES).map(|_| FairMutex::new(())).collect();
        Self {
            value: RwLock::new(value),
            turn: FairMutex::new(()),
            parallel_turns,
            delays: AtomicU64::new(0),
        }
    }

    pub fn read(&self) -> RwLockReadGuard<'_, T> {
        self.value.try_read().unwrap_or_else(|| self.contended().read())
    }

    pub fn write(&self) -> RwLockWriteGuard<'_, T> {
        self.value.try_write().unwrap_or_else(|| self.contended().write())
    }

    fn contended(&self) -> &RwLock<T> {
        self.delays.fetch_add(1, Ordering::Relaxed);
        &self.value
    }

    /// Runs a slice of long work. Call it on a thread that may block, and without the lock.
    pub fn read_slice<R>(&self, work: impl FnOnce(&T) -> R) -> R {
        self.in_turn(self.turn.lock(), || work(&self.value.read()))
    }

    /// Like [`Self::read_slice`].
    pub fn write_slice<R>(&self, work: impl FnOnce(&mut T) -> R) -> R {
        self.in_turn(self.turn.lock(), || {
            let mut value = self.value.write();
            let result = work(&mut value);
            RwLockWriteGuard::unlock_fair(value);
            result
        })
    }

    /// Like [`Self::read_slice`], but each core may run one at the same time.
    pub fn parallel_slice<R>(&self, work: impl FnOnce(&T) -> R) -> R {
        let turns = &self.parallel_turns;
        let any: usize = rand::random_range(0..turns.len());
        let turn = turns.iter().find_map(FairMutex::try_lock).unwrap_or_else(|| turns[any].lock());
        self.in_turn(turn, || work(&self.value.read()))
    }

    fn in_turn<R>(&self, _turn: FairMutexGuard<'_, ()>, work: impl FnOnce() -> R) -> R {
        let (start, delays) = (Instant::now(), self.delays.load(Ordering::Relaxed));
        let result = work();
        if self.delays.load(Ordering::Relaxed) != delays {
            std::thread::sleep(start.elapsed().min(MAX_PAUSE));
        }
        result
    }
}
