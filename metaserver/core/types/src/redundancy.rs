//! What the leader reports about the replicas that blocks cannot do without.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// Shows which DataNodes could lose their disks without a loss of data.
///
/// A replica counts if it is readable, and its DataNode is live and is not being decommissioned.
/// A DataNode that has just stopped is still live.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
pub struct Redundancy {
    /// The lowest number of replicas among the readable blocks that have too few. Absent if no
    /// block has too few.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fewest_replicas: Option<u32>,
    /// The ids of the first blocks with that number of replicas.
    pub under_replicated: Vec<u64>,
    /// The ids of the first missing blocks.
    pub missing: Vec<u64>,
    /// For each DataNode that has the last replica of any block: the id of the first such block,
    /// by the DataNode's UUID.
    pub last_replicas: BTreeMap<String, u64>,
    /// Each block with several replicas has at least three.
    pub survives_two: bool,
    /// Each block with several replicas has them in several racks.
    pub survives_rack: bool,
}
