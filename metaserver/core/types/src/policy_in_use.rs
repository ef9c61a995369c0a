//! Decides whether the DataNodes and racks suffice for an erasure coding policy that files use.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{AdminState, DatanodeStatus};

/// An erasure coding policy of which groups exist.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PolicyInUse {
    /// The id that `hdfs ec -listPolicies` shows.
    pub id: u8,
    /// A name such as `RS-6-3-1024k`.
    pub name: String,
    /// Number of data blocks in a full group.
    pub data: u8,
    /// Number of parity blocks in a group.
    pub parity: u8,
}

impl PolicyInUse {
    /// Follows a shortage, because no listing shows these files.
    pub const DELETED_FILES_COUNT: &str =
        "Deleted files count too, while the trash, a snapshot or undelete keeps them.";

    fn width(&self) -> usize {
        usize::from(self.data) + usize::from(self.parity)
    }

    /// Explains why so many DataNodes are too few, if they are.
    pub fn lack_of_datanodes(&self, count: usize) -> Option<String> {
        let (name, width) = (&self.name, self.width());
        (count < width).then(|| {
            format!(
                "Files with the erasure coding policy {name} need {width} DataNodes, but the \
                 cluster is left with {count}."
            )
        })
    }

    /// Explains why the DataNodes or their racks are too few, if they are. As with replicas, a
    /// cluster in a single rack is not expected to survive the loss of that rack.
    pub fn shortage(&self, datanodes: &[DatanodeStatus]) -> Option<String> {
        let stays = |own: &&DatanodeStatus| match own.admin_state {
            AdminState::InService => own.live,
            AdminState::EnteringMaintenance | AdminState::InMaintenance => true,
            AdminState::Decommissioning | AdminState::Decommissioned => false,
        };
        let mut racks = BTreeMap::<&str, usize>::new();
        for own in datanodes.iter().filter(stays) {
            *racks.entry(&own.rack).or_default() += 1;
        }
        let (name, width, parity) = (&self.name, self.width(), usize::from(self.parity));
        let room: usize = racks.values().map(|size| parity.min(*size)).sum();
        self.lack_of_datanodes(racks.values().sum()).or_else(|| {
            (racks.len() > 1 && room < width).then(|| {
                format!(
                    "Files with the erasure coding policy {name} may not survive the loss of a \
                     rack: they need {width} DataNodes with at most {parity} in each rack."
                )
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_policy_needs_a_datanode_for_each_index_and_racks_that_it_can_lose() {
        let policy = PolicyInUse { id: 2, name: "RS-3-2-1024k".into(), data: 3, parity: 2 };
        let node =
            |rack: char| DatanodeStatus { rack: rack.into(), live: true, ..Default::default() };
        let shortage = |racks: &str, first| {
            let mut nodes = Vec::from_iter(racks.chars().map(node));
            nodes[0].admin_state = first;
            policy.shortage(&nodes)
        };
        assert_eq!(shortage("aaaaa", AdminState::InService), None);
        assert_eq!(shortage("aabbc", AdminState::InMaintenance), None);
        assert!(shortage("aabbc", AdminState::Decommissioning).unwrap().ends_with("left with 4."));
        for racks in ["aaabbb", "aaaabc"] {
            assert!(shortage(racks, AdminState::InService).unwrap().contains("loss of a rack"));
        }
    }
}
