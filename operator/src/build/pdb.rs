//! The PodDisruptionBudgets, which limit the pods that node drains evict.

use std::collections::BTreeMap;

use k8s_openapi::api::policy::v1::{PodDisruptionBudget, PodDisruptionBudgetSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, LabelSelectorRequirement};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use kube::core::ObjectMeta;

use super::metadata::{datanode_metadata, group_metadata, worker_metadata};
use crate::convert::count;
use crate::names::{self, Group};
use crate::validate::ValidatedCluster;

/// Builds the budget of a group of servers.
///
/// It limits the number of missing pods. A minimum of ready pods would not protect the quorum,
/// because new members are ready before they have a vote.
pub fn servers(cluster: &ValidatedCluster, group: Group, missing: usize) -> PodDisruptionBudget {
    let metadata = group_metadata(cluster, group, names::stateful_set(&cluster.name, group));
    // Without a quorum no voter is ready, and then their volumes are needed most.
    let guards_unready = group == Group::Voters && cluster.replicas > 1;
    let selector = select(names::group_selector(&cluster.name, group));
    budget(metadata, selector, guards_unready, max_unavailable(missing))
}

/// Builds the budget of the DataNodes with the label [`names::datanodes::EVICTABLE`]. It lets one
/// of `candidates` be evicted. The successor of that pod lacks the label, and does not count.
pub fn evictable_datanodes(cluster: &ValidatedCluster, candidates: usize) -> PodDisruptionBudget {
    let limit = match candidates.checked_sub(1) {
        Some(rest) => PodDisruptionBudgetSpec {
            min_available: Some(IntOrString::Int(count(rest))),
            ..PodDisruptionBudgetSpec::default()
        },
        None => max_unavailable(0),
    };
    // With a minimum of 0, Kubernetes would never evict a guarded pod that is not ready.
    budget(datanode_metadata(cluster), datanodes(cluster, "Exists"), candidates != 1, limit)
}

/// Builds the budget of all other DataNodes, which allows no eviction.
pub fn held_datanodes(cluster: &ValidatedCluster) -> PodDisruptionBudget {
    let name = Some(names::datanodes::held_budget(&cluster.name));
    let metadata = ObjectMeta { name, ..datanode_metadata(cluster) };
    budget(metadata, datanodes(cluster, "DoesNotExist"), true, max_unavailable(0))
}

/// Builds the budget of the workers. A reader knows two of them, so only one may go at a time.
pub fn workers(cluster: &ValidatedCluster) -> PodDisruptionBudget {
    let selector = select(names::workers::selector(&cluster.name));
    budget(worker_metadata(cluster), selector, false, max_unavailable(1))
}

fn select(labels: BTreeMap<String, String>) -> LabelSelector {
    LabelSelector { match_labels: Some(labels), match_expressions: None }
}

fn datanodes(cluster: &ValidatedCluster, operator: &str) -> LabelSelector {
    let key = names::datanodes::EVICTABLE.into();
    let label = LabelSelectorRequirement { key, operator: operator.into(), values: None };
    let all = select(names::datanodes::selector(&cluster.name));
    LabelSelector { match_expressions: Some(vec![label]), ..all }
}

fn max_unavailable(pods: usize) -> PodDisruptionBudgetSpec {
    let max_unavailable = Some(IntOrString::Int(count(pods)));
    PodDisruptionBudgetSpec { max_unavailable, ..PodDisruptionBudgetSpec::default() }
}

/// `guards_unready`: a pod that is not ready may be evicted only while the others meet the limit.
fn budget(
    metadata: ObjectMeta,
    selector: LabelSelector,
    guards_unready: bool,
    limit: PodDisruptionBudgetSpec,
) -> PodDisruptionBudget {
    let policy = if guards_unready { "IfHealthyBudget" } else { "AlwaysAllow" };
    let spec = PodDisruptionBudgetSpec {
        selector: Some(selector),
        unhealthy_pod_eviction_policy: Some(policy.into()),
        ..limit
    };
    PodDisruptionBudget { metadata, spec: Some(spec), status: None }
}
