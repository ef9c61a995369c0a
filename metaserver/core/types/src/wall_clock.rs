//! The clock of this machine. No replicated command may read it.

use std::time::UNIX_EPOCH;

/// Returns the time in milliseconds since the epoch. It is never negative.
pub fn now_ms() -> i64 {
    UNIX_EPOCH.elapsed().map_or(0, |since| i64::try_from(since.as_millis()).unwrap_or(i64::MAX))
}
