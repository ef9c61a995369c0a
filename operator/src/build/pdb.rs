//! The PodDisruptionBudgets: a node drain evicts one server of each group at a time.

use std::collections::BTreeMap;

use k8s_openapi::api::policy::v1::{PodDisruptionBudget, PodDisruptionBudgetSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use kube::core::ObjectMeta;

use super::metadata::group_metadata;
use crate::names::{self, Group};
use crate::validate::ValidatedCluster;

/// Builds the PodDisruptionBudget of a group.
///
/// It limits the number of missing pods. A minimum of ready pods would not protect the quorum,
/// because new members are ready before they have a vote. A single server can be evicted too; its
/// volume moves with it.
pub fn build(cluster: &ValidatedCluster, group: Group) -> PodDisruptionBudget {
    let metadata = group_metadata(cluster, group, names::stateful_set(&cluster.name, group));
    one_at_a_time(metadata, names::group_selector(&cluster.name, group))
}

pub(super) fn one_at_a_time(
    metadata: ObjectMeta,
    selector: BTreeMap<String, String>,
) -> PodDisruptionBudget {
    PodDisruptionBudget {
        metadata,
        spec: Some(PodDisruptionBudgetSpec {
            selector: Some(LabelSelector {
                match_labels: Some(selector),
                ..LabelSelector::default()
            }),
            max_unavailable: Some(IntOrString::Int(1)),
            // The quorum does not depend on a pod that is not ready.
            unhealthy_pod_eviction_policy: Some("AlwaysAllow".into()),
            ..PodDisruptionBudgetSpec::default()
        }),
        ..PodDisruptionBudget::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::validate::tests::valid;
    use metafs_crds::MetadataClusterSpec;

    #[test]
    fn a_drain_evicts_one_server_of_a_group_at_a_time() {
        // While a cluster grows from three servers to seven, only three of the ready pods vote.
        let cluster = valid(MetadataClusterSpec { replicas: 7, ..Default::default() });
        for group in [Group::Voters, Group::ReadReplicas] {
            let budget = build(&cluster, group).spec.unwrap();
            assert_eq!(budget.max_unavailable, Some(IntOrString::Int(1)), "{group:?}");
            assert_eq!(budget.min_available, None, "{group:?}");
        }
    }
}
