//! What the metadata row remembers so that an omitted setting or a wrong clock does no harm.

use std::ops::Range;
use std::time::Duration;

use metafs_format::{Feature, Format, form};
use serde::{Deserialize, Serialize};

use super::chain::Cluster;
use super::history::millis;

/// [`Safeguards`].
pub const SAFEGUARDS: Feature = Feature { format: Format::V5, name: "The safeguards of a backup" };

/// How long a replaced backup is kept if the settings do not say it.
pub const DEFAULT_REPLACED_RETENTION: Duration = Duration::from_secs(24 * 3600);

/// Above this number the oldest [`DoubtfulTimes`] are dropped: each heartbeat writes the list.
const MAX_DOUBTFUL: usize = 32;

/// A smaller difference between the leader's clock and the cluster time raises no doubt, ms.
const MAX_SKEW_MS: i64 = 10_000;
/// [`DoubtfulTimes::to_ms`] while the doubt lasts.
const OPEN: i64 = i64::MAX;

/// Two readings of the present time, in ms since the epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Clocks {
    /// The time that a change would get now.
    pub cluster_ms: i64,
    /// The clock of the leader's machine.
    pub wall_ms: i64,
}

/// The times after `from_ms` up to `to_ms`, in which the time of a cluster may have been wrong.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DoubtfulTimes {
    pub cluster_id: String,
    pub from_ms: i64,
    pub to_ms: i64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Safeguards {
    /// The replaced backups are kept at least this long, ms.
    pub replaced_keep_ms: u64,
    /// The oldest first.
    pub doubtful: Vec<DoubtfulTimes>,
}

form!(Safeguards);

impl Safeguards {
    /// Records the retention of replaced backups. The default shortens none that has begun, as it
    /// is also what settings without the field have.
    pub fn set_replaced_retention(&mut self, retention: Duration, has_replaced: bool) {
        if retention != DEFAULT_REPLACED_RETENTION || !has_replaced {
            self.replaced_keep_ms = millis(retention);
        }
    }

    /// Records a doubt from the time at which the clock is behind until it agrees again.
    ///
    /// Either the cluster time is ahead, or the clock is wrong and slows it. In the second case it
    /// is still behind after the clock is corrected. `trusted_ms` is the last time without doubt.
    pub fn compare_clocks(&mut self, cluster: &Cluster, clocks: Clocks, trusted_ms: i64) {
        let behind_ms = clocks.cluster_ms.saturating_sub(clocks.wall_ms);
        if behind_ms > MAX_SKEW_MS {
            self.add_doubtful(cluster, trusted_ms..OPEN);
        } else if behind_ms >= -MAX_SKEW_MS {
            for times in
                self.doubtful.iter_mut().filter(|t| t.cluster_id == cluster.id && t.to_ms == OPEN)
            {
                times.to_ms = clocks.cluster_ms.max(clocks.wall_ms);
            }
        }
    }

    fn add_doubtful(&mut self, cluster: &Cluster, Range { start, end }: Range<i64>) {
        match self.doubtful.last_mut() {
            Some(last) if last.cluster_id == cluster.id && start <= last.to_ms => {
                (last.from_ms, last.to_ms) = (last.from_ms.min(start), last.to_ms.max(end));
            }
            _ => {
                let cluster_id = cluster.id.clone();
                self.doubtful.push(DoubtfulTimes { cluster_id, from_ms: start, to_ms: end });
                self.doubtful.drain(..self.doubtful.len().saturating_sub(MAX_DOUBTFUL));
            }
        }
    }

    /// If a time of the cluster is doubtful: the last time before it that is not.
    pub fn doubtful_since(&self, cluster: &Cluster, time_ms: i64) -> Option<i64> {
        let mut own = self.doubtful.iter().filter(|times| times.cluster_id == cluster.id);
        Some(own.find(|times| times.from_ms < time_ms && time_ms <= times.to_ms)?.from_ms)
    }
}
