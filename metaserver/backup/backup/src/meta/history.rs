//! The earlier base backups and journals that a retention keeps, as part of the metadata row.
//!
//! `docs/adr/0065-restore-to-a-time.md` explains the rules.

use std::time::Duration;

use metafs_format::{Feature, Format, form};
use serde::{Deserialize, Serialize};

use super::chain::{BaseBackup, Chain, Cluster};
use super::findings::Findings;

/// [`BackupHistory`], and the [`Target`] of a restore.
pub const HISTORY: Feature = Feature { format: Format::V4, name: "The history of a backup" };

/// Above this number, periods are joined: each heartbeat writes the whole list.
pub(super) const MAX_PERIODS: usize = 100;

/// A moment in a namespace's history.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Moment {
    /// Applied index.
    pub index: u64,
    /// Replicated time.
    pub time_ms: i64,
}

/// An earlier base backup, with its journal until the next base backup was complete.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Period {
    pub base: BaseBackup,
    /// All its runs are closed.
    pub chain: Chain,
    /// The earliest time that it restores, in ms.
    pub from_ms: i64,
    /// How long ago it ended, in ms. Only the time in which an owner writes counts.
    pub age_ms: u64,
    /// The age up to which it is kept, even by another cluster that starts with a shorter retention.
    pub keep_ms: u64,
    /// A verification found damage in it.
    pub damaged: bool,
}

impl Period {
    /// Extends the journal by that of `next`. Returns false if that does not continue it.
    fn extend(&mut self, next: &Self) -> bool {
        if !self.is_continued_by(next) {
            return false;
        }
        self.chain.runs.retain(|run| run.epoch < next.base.start.epoch);
        self.chain.runs.extend(&next.chain.runs);
        (self.chain.applied, self.chain.time_ms) = (next.chain.applied, next.chain.time_ms);
        (self.age_ms, self.keep_ms) = (next.age_ms, next.keep_ms);
        true
    }

    fn is_continued_by(&self, next: &Self) -> bool {
        let in_next = |end| next.chain.last_of_run(next.base.start, end).is_some();
        !self.damaged && self.chain.end().is_some_and(in_next)
    }
}

/// The time that a cluster went back to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Target {
    /// As the user wrote it.
    pub text: String,
    /// As the first leader understood it, in ms since the epoch.
    pub time_ms: i64,
    /// Id of the cluster that had the newest backup during the restore.
    pub successor_of: String,
    /// The backup had gone back to `text` before, so `time_ms` is that of its latest state.
    pub is_repeated: bool,
}

/// What the metadata row has from format 4 on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupHistory {
    /// The oldest one first.
    pub periods: Vec<Period>,
    /// The earliest time that the complete backup restores; `None`: only its journal tells.
    pub base_from_ms: Option<i64>,
    /// The last retention that an owner has stated, in ms.
    pub retention_ms: u64,
    /// The last restore to a time whose cluster has continued the backup.
    pub applied_target: Option<Target>,
    pub findings: Findings,
}

form!(Target);
form!(BackupHistory);

pub fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

impl BackupHistory {
    /// Whether a base backup is kept when the next one is complete. It is as long as an earlier
    /// one is, so that the window has no hole.
    pub fn is_kept(&self) -> bool {
        self.retention_ms > 0 || !self.periods.is_empty()
    }

    /// Sets the retention of the cluster that wrote the complete backup.
    pub fn set_retention(&mut self, cluster: &Cluster, retention: Duration) {
        self.retention_ms = millis(retention);
        for period in self.periods.iter_mut().filter(|p| p.chain.cluster.id == cluster.id) {
            period.keep_ms = self.retention_ms;
        }
    }

    /// Keeps all that is there for at least `retention`, as another cluster replaces it.
    pub fn hand_over(&mut self, retention: Duration) {
        self.retention_ms = self.retention_ms.max(millis(retention));
        for period in &mut self.periods {
            period.keep_ms = period.keep_ms.max(millis(retention));
        }
    }

    /// Adds the backup that was the complete one until now. `chain` must be closed.
    pub(super) fn retire(&mut self, base: &BaseBackup, chain: &Chain) {
        let from_ms = self.base_from_ms.take().unwrap_or(chain.time_ms);
        if !self.is_kept() {
            return;
        }
        if self.periods.len() >= MAX_PERIODS {
            self.join_shortest();
        }
        let (base, chain, keep_ms) = (base.clone(), chain.clone(), self.retention_ms);
        self.periods.push(Period { base, chain, from_ms, age_ms: 0, keep_ms, damaged: false });
    }

    /// Drops one base backup. Its times stay restorable from the one before it.
    fn join_shortest(&mut self) {
        let pairs = self.periods.iter().zip(self.periods.iter().skip(1)).enumerate();
        let shortest = pairs
            .filter(|(_, (first, next))| !next.damaged && first.is_continued_by(next))
            .min_by_key(|(_, (first, next))| next.chain.time_ms.saturating_sub(first.from_ms));
        if let Some((at, _)) = shortest
            && let Some([first, next]) = self.periods.get_mut(at..=at + 1)
            && first.extend(next)
        {
            self.periods.remove(at + 1);
        }
    }

    /// Records damage in a period. If it is only `in_base`, the period before it takes its times.
    pub fn mark_damaged(&mut self, base_id: u128, in_base: bool) {
        let mut before: Option<&mut Period> = None;
        for period in &mut self.periods {
            if period.base.id == base_id {
                period.damaged = true;
                if let Some(before) = before.filter(|_| in_base) {
                    before.extend(period);
                }
            }
            before = Some(period);
        }
    }

    /// Makes the periods `more` older than they are in `known`. A repetition changes nothing.
    pub fn age(&mut self, known: &[Period], more: Duration) {
        for period in &mut self.periods {
            let same = |known: &&Period| known.base == period.base && known.chain == period.chain;
            if let Some(age_ms) = known.iter().filter(same).map(|known| known.age_ms).min() {
                period.age_ms = age_ms.saturating_add(millis(more));
            }
        }
    }

    /// The number of periods at the start whose retention has ended.
    pub(super) fn expired(&self) -> usize {
        self.periods.iter().take_while(|p| p.age_ms >= p.keep_ms.max(self.retention_ms)).count()
    }
}
