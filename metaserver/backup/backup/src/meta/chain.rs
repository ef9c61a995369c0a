//! The two halves of a backup, as the metadata row lists them: a base backup and a journal.

use serde::{Deserialize, Serialize};

use crate::frame::Position;
use crate::store::Key;

/// The identity of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Cluster {
    /// Unique id, which no other cluster ever gets.
    pub id: String,
    /// Name for messages.
    pub name: String,
}

/// The batches of one epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Run {
    pub epoch: u64,
    /// At least this number of batches is committed.
    pub committed: u64,
    /// The number of its last batch. A seal after it ends the run. `None`: the run is open.
    pub last: Option<u64>,
}

/// A journal without gaps.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Chain {
    /// Epoch of its first run.
    pub id: u64,
    /// The cluster whose history it holds.
    pub cluster: Cluster,
    /// The runs in order. Only the last one may be open.
    pub runs: Vec<Run>,
    /// The applied index of the cluster at the owner's last heartbeat. Its last entries may not be
    /// in the journal.
    pub applied: u64,
    /// The replicated time at the last heartbeat, in ms.
    pub time_ms: i64,
}

/// Consecutive rows of a base backup that one owner wrote.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Span {
    /// Epoch of the owner.
    pub epoch: u64,
    /// Number of the first row.
    pub first: u64,
    /// Number of rows.
    pub count: u64,
}

/// A base backup: all rows of the namespace, each as it was at some moment during the backfill.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BaseBackup {
    /// Random id.
    pub id: u128,
    /// Id of the chain with the changes since `start`.
    pub chain: u64,
    /// The last batch before the first row was read.
    pub start: Position,
    /// Changes in the chain up to `start`.
    pub start_changes: u64,
    /// Bytes that the chain occupies up to `start`.
    pub start_bytes: u64,
    /// Its rows in the store, ordered by the keys in them.
    pub spans: Vec<Span>,
    /// Number of rows of the namespace.
    pub rows: u64,
    /// Bytes that it occupies.
    pub bytes: u64,
    /// The highest applied index at which a row was read.
    pub newest: u64,
}

impl BaseBackup {
    /// The keys of its rows in the store, in the order in which they are read.
    pub fn keys(&self) -> std::vec::IntoIter<Key> {
        let of = |&Span { epoch, first, count }| {
            (first..first + count).map(move |number| Key::base(epoch, number))
        };
        Vec::from_iter(self.spans.iter().flat_map(of)).into_iter()
    }
}

impl Chain {
    /// The last batch; `None` if the chain is empty or its last run is open.
    pub fn end(&self) -> Option<Position> {
        let run = self.runs.iter().rev().find(|run| run.last != Some(0))?;
        run.last.map(|batch| Position { epoch: run.epoch, batch })
    }

    /// The batches after `start` in order, as (epoch, first, last). The chain must be closed.
    pub fn batches_after(&self, start: Position) -> Vec<(u64, u64, u64)> {
        let of = |run: &Run| {
            let first = if run.epoch == start.epoch { start.batch + 1 } else { 1 };
            let last = run.last.unwrap_or(run.committed);
            (run.epoch >= start.epoch && first <= last).then_some((run.epoch, first, last))
        };
        self.runs.iter().filter_map(of).collect()
    }

    /// The number of batches after `start`.
    pub fn count_after(&self, start: Position) -> u64 {
        self.batches_after(start).iter().map(|(_, first, last)| last - first + 1).sum()
    }

    /// The batch that is `n` batches after `start`, or the last one.
    pub fn nth_after(&self, start: Position, mut n: u64) -> Position {
        let mut at = start;
        for (epoch, first, last) in self.batches_after(start) {
            let steps = n.min(last - first + 1);
            if steps > 0 {
                (at, n) = (Position { epoch, batch: first + steps - 1 }, n - steps);
            }
        }
        at
    }

    /// If the journal from `start` on has the batch `at`: the last number that its run can have.
    pub fn last_of_run(&self, start: Position, at: Position) -> Option<u64> {
        let run = self.runs.iter().find(|run| run.epoch == at.epoch)?;
        Some(run.last.unwrap_or(u64::MAX)).filter(|last| at >= start && at.batch <= *last)
    }

    /// A closed copy with the runs from `start` on, as far as they are known to be committed.
    pub fn closed_from(&self, start: Position) -> Self {
        let close = |run: &Run| Run { last: run.last.or(Some(run.committed)), ..*run };
        let runs = self.runs.iter().filter(|run| run.epoch >= start.epoch).map(close).collect();
        Self { runs, cluster: self.cluster.clone(), ..*self }
    }

    /// The chain without the batches after `end`.
    pub fn ending_at(mut self, end: Position) -> Self {
        self.runs.retain(|run| run.epoch < end.epoch);
        self.runs.push(Run { epoch: end.epoch, committed: end.batch, last: Some(end.batch) });
        self
    }
}
