//! What the leader reports about the replicas that blocks cannot do without.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::PolicyInUse;

/// Shows which DataNodes could lose their disks without a loss of data.
///
/// A replica counts if it is readable, and its DataNode is live and is not being decommissioned.
/// A DataNode that has just stopped is still live.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
pub struct Redundancy {
    /// The lowest number of replicas among the readable blocks that have too few. Absent if no
    /// block has too few. An erasure-coded group counts its DataNodes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fewest_replicas: Option<u32>,
    /// The ids of the first blocks with that number of replicas.
    pub under_replicated: Vec<u64>,
    /// The ids of the first missing blocks.
    pub missing: Vec<u64>,
    /// For each DataNode that has the last replica of any block: the id of the first such block,
    /// by the DataNode's UUID. A group counts for each DataNode that it cannot lose.
    pub last_replicas: BTreeMap<String, u64>,
    /// Each block with several replicas has at least three, and each group can lose two DataNodes.
    pub survives_two: bool,
    /// Each block with several replicas has them in several racks, and each group can lose a rack.
    pub survives_rack: bool,
    /// For each DataNode that must keep running: the first group that clients could not read or
    /// write without it, by the DataNode's UUID.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub groups_without_spare: BTreeMap<String, NeededGroup>,
    /// The erasure coding policies of all groups.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub policies: Vec<PolicyInUse>,
}

/// An erasure-coded group that needs a DataNode.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct NeededGroup {
    /// The id of the group. Hadoop prints it as a signed number.
    pub id: u64,
    /// The path of its file, if the group is being written.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub open_file: Option<String>,
}
