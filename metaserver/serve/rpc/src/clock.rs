//! The wall clock, for times that are shown and not stored.

use std::time::UNIX_EPOCH;

/// Returns the milliseconds since the epoch.
pub(crate) fn now_ms() -> u64 {
    UNIX_EPOCH.elapsed().map_or(0, |since| u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
}
