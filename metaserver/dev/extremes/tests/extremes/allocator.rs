//! Counts the bytes that groups of threads allocate.

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::sync::atomic::{AtomicU64, Ordering};

pub struct Counter(AtomicU64);

/// For the threads that have joined no other counter.
pub static OTHERS: Counter = Counter(AtomicU64::new(0));

thread_local! {
    static OWN: Cell<Option<&'static Counter>> = const { Cell::new(None) };
}

impl Counter {
    pub fn start() -> &'static Self {
        Box::leak(Box::new(Self(AtomicU64::new(0))))
    }

    /// Counts the further allocations of this thread.
    pub fn join(&'static self) {
        OWN.set(Some(self));
    }

    pub fn bytes(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

struct Counting;

#[global_allocator]
static ALLOCATOR: Counting = Counting;

// SAFETY: `System` does the work. Counting neither allocates nor panics.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        OWN.get().unwrap_or(&OTHERS).0.fetch_add(layout.size() as u64, Ordering::Relaxed);
        // SAFETY: the caller has the same duties.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        // SAFETY: `System` has allocated it with this layout.
        unsafe { System.dealloc(pointer, layout) }
    }
}
