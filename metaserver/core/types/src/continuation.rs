//! The id of a cluster that continues from one survivor of a lost majority.
//!
//! The id itself says where the cluster comes from. So every member, the backup and the operator
//! know it, in every format version.

use std::fmt;

use crate::node_id::NodeId;

/// The parts of such a cluster id. Its text form is the id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Continuation {
    /// A hash of the id with which the cluster was formed.
    origin: u64,
    /// When the administrator asked for it, ms since the epoch. Always above `former_ms`.
    time_ms: u64,
    /// That time of the former cluster; 0 if it continued no other.
    former_ms: u64,
    /// The node id that the survivor had in the former cluster.
    pub survivor: NodeId,
    /// The survivor had all that the former cluster committed up to this log index.
    pub index: u64,
}

impl Continuation {
    /// Continues the cluster with the id `former`. `now_ms` is the survivor's wall clock.
    pub fn new(former: &str, survivor: NodeId, index: u64, now_ms: i64) -> Self {
        let (origin, former_ms) = position(former);
        let time_ms = u64::try_from(now_ms).unwrap_or(0).max(former_ms.saturating_add(1));
        Self { origin, time_ms, former_ms, survivor, index }
    }

    /// Parses a cluster id; `None` if that cluster continues no other.
    pub fn of(cluster_id: &str) -> Option<Self> {
        let [origin, former, time, survivor, index] = cluster_id.split('-').collect::<Vec<_>>()[..]
        else {
            return None;
        };
        Some(Self {
            origin: u64::from_str_radix(origin, 16).ok()?,
            time_ms: time.parse().ok()?,
            former_ms: former.parse().ok()?,
            survivor: survivor.parse().ok()?,
            index: index.parse().ok()?,
        })
    }

    /// Whether this cluster has taken the place of `other`. Of all clusters with one origin, the
    /// one that was asked for last counts, whichever survivor it has.
    pub fn follows(&self, other: &str) -> bool {
        let (origin, time_ms) = position(other);
        let survivor = Self::of(other).map(|other| other.survivor);
        origin == self.origin && (time_ms, survivor) < (self.time_ms, Some(self.survivor))
    }

    /// Whether this cluster certainly has all that `former` committed up to `index`.
    pub fn includes(&self, former: &str, index: u64) -> bool {
        position(former) == (self.origin, self.former_ms) && index <= self.index
    }
}

impl fmt::Display for Continuation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { origin, time_ms, former_ms, survivor, index } = self;
        write!(f, "{origin:016x}-{former_ms}-{time_ms}-{survivor}-{index}")
    }
}

/// Returns the origin and the time of any cluster. The hash is FNV-1a, and must never change.
fn position(cluster_id: &str) -> (u64, u64) {
    let step = |hash: u64, byte: u8| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3);
    match Continuation::of(cluster_id) {
        Some(continuation) => (continuation.origin, continuation.time_ms),
        None => (cluster_id.bytes().fold(0xcbf2_9ce4_8422_2325, step), 0),
    }
}
