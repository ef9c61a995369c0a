//! Refuses a target time at which the cluster time may have differed from the real time.
//!
//! Batches carry the cluster time, so such a target would give the state of another time.

use metafs_types::{RestoreWindow, moment};

use crate::meta::Meta;
use crate::retry::Retrier;
use crate::store::Store;
use crate::timeline;

/// The words after a target with which the user says that it is a cluster time.
const CLUSTER_TIME: &str = "cluster time";

/// A batch that is further ahead of this machine's clock is from the future, ms.
const TOLERANCE_MS: i64 = 60_000;

/// The time in a target, without the words that mark a cluster time.
pub fn time_of(text: &str) -> &str {
    text.trim_end().strip_suffix(CLUSTER_TIME).unwrap_or(text)
}

/// Checks a target: its text, and the time in the window that this means.
///
/// # Errors
/// Why it is refused. Damage is left to the caller, who reads the same rows next.
pub async fn check(
    store: &dyn Store,
    retrier: &Retrier,
    meta: &Meta,
    window: RestoreWindow,
    (text, time_ms): (&str, i64),
    now_ms: i64,
) -> Result<(), String> {
    let future_ms = now_ms.saturating_add(TOLERANCE_MS);
    let ends_in_future = time_ms <= now_ms && future_ms < window.latest_ms;
    if time_of(text) != text || (meta.safeguards.doubtful.is_empty() && !ends_in_future) {
        return Ok(());
    }
    let Ok(point) = timeline::at(store, retrier, meta, time_ms).await else { return Ok(()) };
    let mut since_ms = meta.safeguards.doubtful_since(&point.chain.cluster, time_ms);
    // An owner that never got a right clock has recorded nothing. Its next batch shows the jump.
    if since_ms.is_none() && ends_in_future && point.last.time_ms < time_ms {
        let newest = timeline::at(store, retrier, meta, future_ms).await;
        let is_last = newest.is_ok_and(|newest| newest.last.position == point.last.position);
        since_ms = is_last.then_some(point.last.time_ms);
    }
    let Some(since) = since_ms.map(moment::show) else { return Ok(()) };
    Err(format!(
        "The state at {} is not known: after {since}, a wrong clock put the time of the cluster \
         in doubt. Choose that time or an earlier one, or omit the time for the latest state. \
         To use a time as the cluster recorded it, such as a modification time, add the words \
         \"{CLUSTER_TIME}\" to it. The backup has the cluster times {}",
        moment::show(time_ms),
        moment::show_window(window),
    ))
}
