//! Records how much of the log a state machine has applied and flushed.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use tokio::sync::watch;

use super::interface::{Pace, StateMachine};
use crate::codec::entry_size;
use crate::types::{Entry, LogId, Outcome, SnapshotMeta};

/// A state machine with its progress. All changes of the state go through this.
pub struct TrackedMachine {
    state: Arc<dyn StateMachine>,
    applied: watch::Sender<u64>,
    /// The last state that is certainly on disk.
    flushed: watch::Sender<SnapshotMeta>,
    /// What was applied since the start.
    applied_total: Total,
    /// The part of `applied_total` that is flushed.
    flushed_total: Total,
}

/// Counts log entries and their bytes. It only grows.
#[derive(Default)]
struct Total {
    entries: AtomicU64,
    bytes: AtomicU64,
}

impl Total {
    fn get(&self) -> (u64, u64) {
        (self.entries.load(Ordering::Relaxed), self.bytes.load(Ordering::Relaxed))
    }

    fn raise(&self, (entries, bytes): (u64, u64)) {
        self.entries.fetch_max(entries, Ordering::Relaxed);
        self.bytes.fetch_max(bytes, Ordering::Relaxed);
    }
}

impl TrackedMachine {
    /// `state` was just opened, so all that it has is durable.
    pub fn new(state: Arc<dyn StateMachine>) -> Self {
        let meta = state.meta();
        Self {
            state,
            applied: watch::Sender::new(meta.last_log_id.map_or(0, |id| id.index)),
            flushed: watch::Sender::new(meta),
            applied_total: Total::default(),
            flushed_total: Total::default(),
        }
    }

    pub fn state(&self) -> &Arc<dyn StateMachine> {
        &self.state
    }

    pub fn last_applied(&self) -> Option<LogId> {
        self.state.last_applied()
    }

    /// Watches the index of the last applied entry.
    pub fn applied(&self) -> watch::Receiver<u64> {
        self.applied.subscribe()
    }

    /// The index of the last applied entry; 0 if there is none.
    pub fn applied_index(&self) -> u64 {
        self.last_applied().map_or(0, |id| id.index)
    }

    /// The last state that is certainly on disk.
    pub fn flushed(&self) -> SnapshotMeta {
        self.flushed.borrow().clone()
    }

    /// Watches [`TrackedMachine::flushed`].
    pub fn watch_flushed(&self) -> watch::Receiver<SnapshotMeta> {
        self.flushed.subscribe()
    }

    /// The number of entries applied since the last flush, and their bytes.
    pub fn unflushed(&self) -> (u64, u64) {
        let (flushed, applied) = (self.flushed_total.get(), self.applied_total.get());
        (applied.0.saturating_sub(flushed.0), applied.1.saturating_sub(flushed.1))
    }

    /// See [`StateMachine::apply`].
    pub fn apply(&self, entries: &[Entry], pace: Pace<'_>) -> io::Result<Vec<Outcome>> {
        let outcomes = self.state.apply(entries, pace)?;
        let applied = &entries[..outcomes.len()];
        if let Some(last) = applied.last() {
            self.applied.send_replace(last.log_id.index);
            let bytes: usize = applied.iter().map(entry_size).sum();
            let total = self.applied_total.get();
            self.applied_total.raise((total.0 + applied.len() as u64, total.1 + bytes as u64));
        }
        Ok(outcomes)
    }

    /// Applies all `entries`, and calls `pause` between short steps. Blocks.
    pub fn apply_all(&self, entries: &[Entry], pause: &dyn Fn()) -> io::Result<Vec<Outcome>> {
        let mut outcomes = Vec::with_capacity(entries.len());
        while outcomes.len() < entries.len() {
            outcomes.extend(self.apply(&entries[outcomes.len()..], Pace::Blocking(pause))?);
        }
        Ok(outcomes)
    }

    /// See [`StateMachine::flush`].
    pub fn flush(&self) -> io::Result<SnapshotMeta> {
        let total = self.applied_total.get();
        let meta = self.state.flush()?;
        self.flushed_total.raise(total);
        self.flushed.send_if_modified(|flushed| {
            let newer = meta.last_log_id > flushed.last_log_id;
            if newer {
                *flushed = meta.clone();
            }
            newer
        });
        Ok(meta)
    }

    /// See [`StateMachine::install`].
    pub fn install(&self, dir: &Path, meta: &SnapshotMeta) -> io::Result<()> {
        self.state.install(dir, meta)?;
        self.flushed_total.raise(self.applied_total.get());
        self.flushed.send_replace(meta.clone());
        self.applied.send_replace(self.applied_index());
        Ok(())
    }
}
