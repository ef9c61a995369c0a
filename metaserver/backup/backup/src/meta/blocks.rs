//! What the metadata row knows of the block backup: its objects, and which states still need them.
//!
//! The [`Horizon`] moves only with the owner's heartbeat. So it stands still for a fenced owner,
//! and no clock can move it.

use std::time::Duration;

use metafs_format::form;
use metafs_namespace::block_backup::{Eras, Home};
use metafs_namespace::features::ADOPTION;
use metafs_namespace::settings::BlockPlace;
use serde::{Deserialize, Serialize};

use super::{Meta, Moment, millis};

/// How long objects outlast their blocks if no owner has stated it.
const DEFAULT_KEEP_MS: u64 = 24 * 3_600_000;
/// The horizon takes so many steps in the time of the retention.
const STEPS: u64 = 24;
/// Limits of the lists, which each heartbeat writes.
const MAX_STEPS: usize = 64;
const MAX_ERAS: usize = 256;
const MAX_FORMER: usize = 16;

/// No restore needs the objects of a state before this one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Horizon {
    /// Random, and new for each journal. Log indexes of two lineages cannot be compared.
    pub lineage: u64,
    /// A log index.
    pub index: u64,
}

/// A state that the horizon has not reached yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct HorizonStep {
    index: u64,
    time_ms: i64,
    /// Only the time in which the owner writes counts.
    age_ms: u64,
}

/// The objects of blocks that belong to a backup.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BlockObjects {
    /// Tells the backup from its copies, which do not own the objects.
    pub backup: String,
    pub place: BlockPlace,
    /// The names of the eras of all its owners, also of those that the namespace does not list.
    pub eras: Vec<u64>,
    /// The last stated retention.
    keep_ms: Option<u64>,
    /// The journal that the next two fields are about.
    chain: u64,
    pub horizon: Horizon,
    /// The oldest first.
    steps: Vec<HorizonStep>,
    /// An earlier state may lack objects: they have expired, or a person has accepted their loss.
    pub from_ms: i64,
    /// What it had at other addresses, and has not adopted. The oldest first.
    #[serde(skip)]
    pub former: Vec<FormerEras>,
}

/// Eras that a backup, or the original of a copy, had before its address changed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerEras {
    pub home: Home,
    pub eras: Vec<u64>,
}

form!(BlockObjects { 1 => place, 2 => former since ADOPTION });
form!(FormerEras { 1 => home });

impl BlockObjects {
    /// The last stated retention.
    pub fn retention_ms(&self) -> Option<u64> {
        self.keep_ms
    }

    /// The retention that applies.
    pub(super) fn kept_ms(&self) -> u64 {
        self.keep_ms.unwrap_or(DEFAULT_KEEP_MS)
    }

    pub fn home(&self) -> Home {
        Home { backup: self.backup.clone(), place: self.place.clone() }
    }

    /// Records the eras and the stated retention of an owner that uploads blocks.
    pub fn include(&mut self, eras: &Eras, keep: Option<Duration>) {
        let place = eras.configured.clone().unwrap_or_default();
        if self.backup != eras.backup || !self.place.is_same(&place) {
            let left = FormerEras { home: self.home(), eras: std::mem::take(&mut self.eras) };
            self.former.push(left);
        }
        (self.backup, self.place) = (eras.backup.clone(), place);
        self.keep_ms = keep.map(millis).or(self.keep_ms);
        self.take_back(eras);
        for era in eras.own() {
            self.eras.retain(|name| *name != era.name);
            self.eras.push(era.name);
        }
        self.eras.drain(..self.eras.len().saturating_sub(MAX_ERAS));
    }

    /// The eras that the namespace does not list follow those that it has adopted.
    fn take_back(&mut self, eras: &Eras) {
        let present = self.home();
        for FormerEras { home, eras: names } in &mut self.former {
            let is_adopted = home.is_same(&present)
                || eras.own().flat_map(|era| era.homes()).any(|had| had.is_same(home));
            let follows =
                |name: &mut u64| is_adopted && eras.foreign().all(|era| era.name != *name);
            for name in names.extract_if(.., follows) {
                if !self.eras.contains(&name) {
                    self.eras.insert(0, name);
                }
            }
        }
        self.former.retain(|former| !former.eras.is_empty());
        self.former.drain(..self.former.len().saturating_sub(MAX_FORMER));
    }

    /// Starts a lineage, unless the owner continues the journal of the present one.
    pub fn follow(&mut self, chain: u64, lineage: u64) {
        if self.chain != chain {
            (self.chain, self.horizon, self.steps) =
                (chain, Horizon { lineage, index: 0 }, Vec::new());
        }
    }

    /// Lets time pass. The journal reaches to `end`, and a restore can go back by `history_ms`.
    /// `None`: restores may need any state for now.
    pub fn advance(&mut self, more: Duration, end: Moment, history_ms: Option<u64>) {
        let keep_ms = self.kept_ms().max(history_ms.unwrap_or(0));
        for step in &mut self.steps {
            step.age_ms = step.age_ms.saturating_add(millis(more));
        }
        if self.steps.last().is_none_or(|last| last.age_ms >= keep_ms / STEPS) {
            self.steps.truncate(MAX_STEPS - 1);
            self.steps.push(HorizonStep { index: end.index, time_ms: end.time_ms, age_ms: 0 });
        }
        let is_over = |step: &&HorizonStep| history_ms.is_some() && step.age_ms >= keep_ms;
        let passed = self.steps.iter().take_while(is_over).count();
        for step in Vec::from_iter(self.steps.drain(..passed)) {
            let before_ms = self.from_ms;
            (self.horizon.index, self.from_ms) = (self.horizon.index.max(step.index), step.time_ms);
            self.accept_losses(before_ms, end);
        }
    }

    /// Stops promising the objects of the states before a time. The horizon stays, so it deletes
    /// nothing. A time after the journal's `end` is from a wrong clock, and would hide later losses.
    pub(crate) fn accept_losses(&mut self, until_ms: i64, end: Moment) {
        if until_ms <= end.time_ms {
            self.from_ms = self.from_ms.max(until_ms);
        }
    }
}

impl Meta {
    /// How far back restores go in the journal `chain`; `None`: they may read something else.
    pub fn history_of(&self, chain: u64) -> Option<u64> {
        let is_alone = self.replaced.is_empty()
            && self.base.as_ref().is_some_and(|base| base.chain == chain)
            && self.history.periods.iter().all(|period| period.chain.id == chain);
        // The way around damage is a restore to an earlier time.
        (is_alone && self.history.findings.damage.is_none()).then_some(self.history.retention_ms)
    }

    /// The first time from `time_ms` on whose files still have their objects.
    pub fn with_objects_from(&self, time_ms: i64) -> i64 {
        self.blocks.as_ref().map_or(time_ms, |blocks| blocks.from_ms.max(time_ms))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_acceptance_outlasts_earlier_steps_of_the_horizon_and_covers_no_future_time() {
        let (mut objects, end) = (BlockObjects::default(), Moment { index: 9, time_ms: 90 });
        objects.advance(Duration::ZERO, Moment { index: 1, time_ms: 10 }, Some(0));
        objects.accept_losses(50, end);
        objects.accept_losses(91, end);
        for expected in [(1, 50), (9, 90)] {
            objects.advance(Duration::from_millis(DEFAULT_KEEP_MS), end, Some(0));
            assert_eq!((objects.horizon.index, objects.from_ms), expected);
        }
    }
}
