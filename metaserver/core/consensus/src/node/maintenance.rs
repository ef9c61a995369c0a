//! Flushes the state machine and purges the log.
//!
//! This limits the log entries that a restart must replay, and the size of the log on disk. For
//! openraft the flush is the building of a snapshot: see [`crate::machine::adapter`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use openraft::async_runtime::{Instant as _, WatchReceiver};
use tokio::time::MissedTickBehavior;

use crate::fatal::Fatal;
use crate::log::LogStore;
use crate::machine::adapter::Raft;
use crate::machine::tracked::TrackedMachine;
use crate::net::{Context, SnapshotTransfer};

use super::status::Metrics;
use super::{ClusterError, Node};

/// Limits of the log and of the unflushed part of the state machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogLimits {
    /// Unflushed entries at which the state machine is flushed. A restart replays about as many.
    pub unflushed_entries: u64,
    /// Like `unflushed_entries`, in bytes.
    pub unflushed_bytes: u64,
    /// Entries that are always kept for followers that are away, unless they fill the volume.
    pub kept_entries: u64,
    /// Like `kept_entries`, in bytes.
    pub kept_bytes: u64,
    /// Maximum bytes of entries kept for a member that restarts, if the volume has room to spare.
    ///
    /// Up to this, the log is as large as `kept_bytes` or as a snapshot, whichever is larger. All
    /// members keep it, because a rolling restart changes the leader.
    pub restart_bytes: u64,
    /// Bytes of entries kept for a follower that is connected but slow, or that receives a
    /// snapshot.
    ///
    /// More are kept while they are smaller than two snapshots. Beyond that, a snapshot is faster.
    pub slow_follower_bytes: u64,
}

impl Default for LogLimits {
    fn default() -> Self {
        Self {
            unflushed_entries: 50_000,
            unflushed_bytes: 32 << 20,
            kept_entries: 100_000,
            kept_bytes: 256 << 20,
            restart_bytes: 2 << 30,
            slow_follower_bytes: 2 << 30,
        }
    }
}

/// Maximum time for which applied entries stay unflushed.
const MAX_UNFLUSHED_AGE: Duration = Duration::from_secs(300);

const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// What the decision about a purge depends on. All indexes are inclusive.
#[derive(Clone, Copy, Debug)]
struct LogState {
    purged: u64,
    last: u64,
    /// Approximate size of an entry in bytes.
    entry_bytes: u64,
    /// Last index that is durable in the state machine.
    flushed: u64,
    /// See [`LogStore::unreadable`].
    unreadable: Option<u64>,
    /// Lowest index that a connected follower has reached, or will reach with its snapshot.
    slowest_follower: Option<u64>,
    /// Approximate size of a snapshot in bytes.
    snapshot_bytes: u64,
    /// Maximum size of the log in bytes, so that it does not fill the volume.
    available_bytes: u64,
}

/// Returns the index up to which the log is purged, if a purge is worthwhile. Pure.
///
/// A follower that has not reached this index gets a snapshot.
fn purge_target(log: LogState, limits: &LogLimits) -> Option<u64> {
    if log.unreadable.is_some_and(|index| index <= log.flushed) {
        return Some(log.flushed);
    }
    let keep = |entries: u64| log.last.saturating_sub(entries);
    let entries = |bytes: u64| bytes.min(log.available_bytes) / log.entry_bytes.max(1);
    let kept = limits.kept_entries.min(entries(limits.kept_bytes));
    // Half of what is left beside two snapshots, for which a member may need the room.
    let spare = log.available_bytes.saturating_sub(log.snapshot_bytes);
    let for_restart = limits.kept_bytes.max(log.snapshot_bytes).min(limits.restart_bytes);
    let mut target = keep(kept.max(entries(for_restart.min(spare))));
    if let Some(slowest) = log.slowest_follower {
        let bytes = limits.slow_follower_bytes.max(log.snapshot_bytes.saturating_mul(2));
        target = target.min(slowest.max(keep(entries(bytes))));
    }
    let target = target.min(log.flushed);
    // Each purge costs a write, so it must free a twentieth of the kept entries.
    (target > log.purged + kept / 20).then_some(target)
}

/// Returns the lowest index that a connected follower has reached, or will reach with its snapshot.
///
/// A follower is connected if it has answered within `timeout`.
fn slowest_follower(
    metrics: &Metrics,
    sending: &BTreeMap<u64, SnapshotTransfer>,
    timeout: Duration,
) -> Option<u64> {
    let contacts = metrics.heartbeat.iter().flatten();
    let connected: BTreeSet<u64> = contacts
        .filter(|(_, at)| at.is_some_and(|at| at.elapsed() < timeout))
        .map(|(id, _)| *id)
        .collect();
    let followers = metrics.replication.iter().flatten().filter(|(id, _)| **id != metrics.id);
    followers
        .filter_map(|(id, matched)| match sending.get(id) {
            Some(snapshot) => Some(snapshot.index),
            None => matched.filter(|_| connected.contains(id)).map(|id| id.index),
        })
        .min()
}

impl Node {
    /// Flushes the state machine now, and purges the log except for its last `keep` entries.
    ///
    /// Openraft delays the purge of entries that it still needs.
    pub async fn compact(&self, keep: u64) -> Result<(), ClusterError> {
        let stopped = |e: &dyn std::error::Error| ClusterError::Stopped(self.fatal_reason_or(e));
        let applied = self.applied_index();
        let mut flushed = self.machine.watch_flushed();
        self.raft.trigger().snapshot().await.map_err(|e| stopped(&e))?;
        flushed
            .wait_for(|meta| meta.last_log_id.map_or(0, |id| id.index) >= applied)
            .await
            .map_err(|e| stopped(&e))?;
        // Openraft only purges entries of flushes that it knows of, which takes a moment.
        self.raft
            .wait(Some(self.timings.request_timeout()))
            .metrics(|m| m.snapshot.map_or(0, |id| id.index) >= applied, "flushed")
            .await
            .map_err(|e| ClusterError::Unavailable(e.to_string()))?;
        match applied.checked_sub(keep) {
            Some(upto) => self.raft.trigger().purge_log(upto).await.map_err(|e| stopped(&e)),
            None => Ok(()),
        }
    }
}

/// The maintenance task of a node.
pub(super) struct Maintenance {
    pub raft: Raft,
    pub log: LogStore,
    pub machine: Arc<TrackedMachine>,
    pub context: Arc<Context>,
    pub limits: LogLimits,
    pub fatal: Fatal,
}

impl Maintenance {
    /// Runs until the task is aborted or Raft has stopped.
    pub(super) async fn run(self) {
        let mut tick = tokio::time::interval(CHECK_INTERVAL);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut last_clean = Instant::now();
        loop {
            tick.tick().await;
            let (entries, bytes) = self.machine.unflushed();
            if entries == 0 {
                last_clean = Instant::now();
            } else if entries >= self.limits.unflushed_entries
                || bytes >= self.limits.unflushed_bytes
                || last_clean.elapsed() >= MAX_UNFLUSHED_AGE
                || self.log.unreadable() > self.machine.flushed().last_log_id.map(|id| id.index)
            {
                let before = self.machine.flushed().last_log_id;
                if let Err(error) = self.raft.trigger().snapshot().await {
                    return self.fatal.raft_has_stopped(error.to_string()).await;
                }
                let started = Instant::now();
                while self.machine.flushed().last_log_id == before
                    && started.elapsed() < 60 * CHECK_INTERVAL
                {
                    tick.tick().await;
                }
                last_clean = Instant::now();
            }
            // Also without a flush: a follower that the last purge has waited for may be gone now.
            let state = self.log_state().await;
            if let Some(target) = state.and_then(|state| purge_target(state, &self.limits)) {
                tracing::debug!(target, "purging the log");
                if let Err(error) = self.raft.trigger().purge_log(target).await {
                    return self.fatal.raft_has_stopped(error.to_string()).await;
                }
                // Ends the append streams of slow followers, which would otherwise delay the purge.
                self.context.purge_target.raise(target);
            }
        }
    }

    /// `None`: the runtime shuts down.
    async fn log_state(&self) -> Option<LogState> {
        // Both may wait for a lock that is held during disk I/O.
        let (context, machine) = (self.context.clone(), self.machine.clone());
        let measure = move || ((context.space)(), machine.state().checkpoint_bytes());
        let (space, snapshot_bytes) = match tokio::task::spawn_blocking(measure).await {
            Ok(measured) => measured,
            Err(error) => std::panic::resume_unwind(error.try_into_panic().ok()?),
        };
        let sending = self.context.transfers.sending();
        // Keep this borrow short: it blocks openraft.
        let metrics = self.raft.metrics().borrow_watched().clone();
        let free = space.map_or(0, |space| space.free.saturating_sub(space.reserve()));
        Some(LogState {
            purged: self.log.purged().map_or(0, |id| id.index),
            last: self.log.last().map_or(0, |id| id.index),
            entry_bytes: self.log.entry_bytes(),
            // Openraft only purges entries of flushes that it knows of.
            flushed: metrics.snapshot.map_or(0, |id| id.index),
            unreadable: self.log.unreadable(),
            slowest_follower: slowest_follower(&metrics, &sending, self.context.request_timeout),
            snapshot_bytes,
            // Half of the available space. The rest is for the state machine and for snapshots.
            available_bytes: (self.log.disk_bytes() + free) / 2,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const LIMITS: LogLimits = LogLimits {
        unflushed_entries: 0,
        unflushed_bytes: 0,
        kept_entries: 100_000,
        kept_bytes: 256 << 20,
        restart_bytes: 0,
        slow_follower_bytes: 2 << 30,
    };

    const SMALL_ENTRIES: LogState = LogState {
        purged: 0,
        last: 500_000,
        entry_bytes: 200,
        flushed: 490_000,
        unreadable: None,
        slowest_follower: None,
        snapshot_bytes: 0,
        available_bytes: 100 << 30,
    };

    #[test]
    fn purge_respects_the_limits_of_entries_and_bytes() {
        let small = SMALL_ENTRIES;
        assert_eq!(purge_target(small, &LIMITS), Some(400_000));
        let large = LogState { last: 10_000, entry_bytes: 1 << 20, flushed: 10_000, ..small };
        assert_eq!(purge_target(large, &LIMITS), Some(10_000 - 256));
        assert_eq!(purge_target(LogState { flushed: 100, ..small }, &LIMITS), None);
        assert_eq!(purge_target(LogState { purged: 399_000, ..small }, &LIMITS), None);
    }

    /// The bytes that a long log keeps with the default limits, while no follower is slow.
    fn kept_bytes(snapshot_bytes: u64, available_bytes: u64) -> u64 {
        let (last, entry_bytes) = (100_000_000, 256);
        let log = LogState { last, flushed: last, entry_bytes, ..SMALL_ENTRIES };
        let log = LogState { snapshot_bytes, available_bytes, ..log };
        (last - purge_target(log, &LogLimits::default()).unwrap()) * entry_bytes
    }

    #[test]
    fn log_for_a_restart_grows_with_the_snapshot_within_limits() {
        assert_eq!(kept_bytes(60 << 20, 100 << 30), 256 << 20);
        assert_eq!(kept_bytes(1 << 30, 100 << 30), 1 << 30);
        assert_eq!(kept_bytes(50 << 30, 100 << 30), 2 << 30);
    }

    #[test]
    fn log_for_a_restart_gives_way_to_snapshots_and_to_a_full_volume() {
        assert_eq!(kept_bytes(1 << 30, 1124 << 20), 100 << 20);
        assert_eq!(kept_bytes(1 << 30, 1 << 30), 100_000 * 256);
        assert_eq!(kept_bytes(1 << 30, 1 << 20), 1 << 20);
    }

    #[test]
    fn few_entries_are_purged_if_they_are_large_or_fill_the_volume() {
        let large = LogState { last: 300, entry_bytes: 1 << 20, flushed: 300, ..SMALL_ENTRIES };
        assert_eq!(purge_target(large, &LIMITS), Some(300 - 256));
        assert_eq!(purge_target(LogState { purged: 40, ..large }, &LIMITS), None);
        let full = LogState { purged: 288, available_bytes: 10 << 20, ..large };
        assert_eq!(purge_target(full, &LIMITS), Some(290));
    }

    #[test]
    fn purge_keeps_a_limited_number_of_entries_for_a_slow_follower() {
        let slow = LogState { slowest_follower: Some(50_000), ..SMALL_ENTRIES };
        assert_eq!(purge_target(slow, &LIMITS), Some(50_000));
        // The follower needs more than 2 GiB, in entries of 20 KiB.
        let too_slow = LogState { entry_bytes: 20 << 10, ..slow };
        assert_eq!(purge_target(too_slow, &LIMITS), Some(500_000 - (2 << 30) / (20 << 10)));
        // A snapshot would be larger than these entries.
        let large_snapshot = LogState { snapshot_bytes: 10 << 30, ..too_slow };
        assert_eq!(purge_target(large_snapshot, &LIMITS), Some(50_000));
    }

    #[test]
    fn purge_keeps_fewer_entries_on_a_nearly_full_volume() {
        let slowest_follower = Some(50_000);
        let full = LogState { slowest_follower, available_bytes: 2_000_000, ..SMALL_ENTRIES };
        assert_eq!(purge_target(full, &LIMITS), Some(490_000));
    }

    #[test]
    fn unreadable_entry_is_purged_once_it_is_flushed_although_a_follower_needs_it() {
        let slow = LogState { slowest_follower: Some(10), ..SMALL_ENTRIES };
        let target = |index| purge_target(LogState { unreadable: Some(index), ..slow }, &LIMITS);
        assert_eq!((target(490_000), target(490_001)), (Some(490_000), None));
    }

    proptest! {
        #[test]
        fn purge_never_includes_unflushed_entries(
            purged in 0u64..1_000_000,
            more in 0u64..1_000_000,
            entry_bytes in 0u64..(1 << 30),
            flushed in 0u64..2_000_000,
            slowest_follower in prop::option::of(0u64..2_000_000),
            snapshot_bytes in any::<u64>(),
            available_bytes in any::<u64>(),
            restart_bytes in 0u64..(4 << 30),
        ) {
            let last = purged + more;
            let flushed = flushed.min(last);
            let log = LogState {
                purged,
                last,
                entry_bytes,
                flushed,
                unreadable: None,
                slowest_follower,
                snapshot_bytes,
                available_bytes,
            };
            if let Some(target) = purge_target(log, &LogLimits { restart_bytes, ..LIMITS }) {
                prop_assert!(target <= flushed && target <= last && target > purged);
            }
        }
    }
}
