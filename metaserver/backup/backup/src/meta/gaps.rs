//! The times in the window at which nothing was backed up, as in an outage of the store.
//!
//! The first batch afterwards has all changes at once, so the states in between are not known.

use metafs_format::{Feature, Format, form};
use metafs_types::moment;
use serde::{Deserialize, Serialize};

use super::Meta;

/// [`Gap`].
pub const GAPS: Feature = Feature { format: Format::V5, name: "A gap in a backup" };

/// Above this number the shortest gap is dropped: each heartbeat writes the whole list.
const MAX_GAPS: usize = 100;

/// The times between two that can be restored, in ms since the epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Gap {
    pub from_ms: i64,
    pub to_ms: i64,
}

form!(Gap);

impl Meta {
    /// Records a gap, and forgets those before the window. A repetition changes nothing.
    pub fn add_gap(&mut self, gap: Gap) {
        if !self.format.has(GAPS) {
            return;
        }
        let earliest_ms = self.earliest_ms().or(self.history.base_from_ms);
        self.gaps.retain(|known| *known != gap && Some(known.to_ms) > earliest_ms);
        self.gaps.push(gap);
        if self.gaps.len() > MAX_GAPS {
            let shortest = self.gaps.iter().copied().min_by_key(|g| g.to_ms.abs_diff(g.from_ms));
            self.gaps.retain(|known| Some(*known) != shortest);
        }
    }

    /// The gap that a time is in, joined with those that overlap its start.
    pub fn gap_at(&self, time_ms: i64) -> Option<Gap> {
        let gap = *self.gaps.iter().rfind(|gap| gap.from_ms < time_ms && time_ms < gap.to_ms)?;
        Some(Gap { from_ms: self.gap_at(gap.from_ms).unwrap_or(gap).from_ms, ..gap })
    }

    /// Refuses a time in a gap, and names the times around it.
    pub fn check_no_gap(&self, time_ms: i64) -> Result<i64, String> {
        let Some(Gap { from_ms, to_ms }) = self.gap_at(time_ms) else { return Ok(time_ms) };
        let [time, from, to] = [time_ms, from_ms, to_ms].map(moment::show);
        Err(format!(
            "The backup lacks the state at {time}, because nothing was backed up then. The last \
             good time is {from}, and the next one is {to}: choose one of them"
        ))
    }
}
