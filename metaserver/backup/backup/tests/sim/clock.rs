//! The wall clock of all clusters. It follows the paused time of the runtime on this thread.

use std::cell::Cell;

use tokio::time::Instant;

const START_MS: i64 = 1_800_000_000_000;

thread_local! {
    static STARTED: Cell<Option<Instant>> = const { Cell::new(None) };
}

/// Starts the clock again, so that a schedule does not depend on the one before it.
pub fn reset() {
    STARTED.set(Some(Instant::now()));
}

pub fn now_ms() -> i64 {
    let started = STARTED.get().unwrap_or_else(Instant::now);
    STARTED.set(Some(started));
    START_MS + started.elapsed().as_millis() as i64
}
