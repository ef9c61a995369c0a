//! A model of Kubernetes' eviction API and disruption controller, for one StatefulSet.

use k8s_openapi::api::policy::v1::PodDisruptionBudgetSpec;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Pod {
    pub id: u32,
    pub template: u32,
    /// False while it is pending.
    pub started: bool,
    pub ready: bool,
    pub labelled: bool,
    pub released: bool,
}

fn selects(budget: &PodDisruptionBudgetSpec, pod: &Pod) -> bool {
    let mut terms = budget.selector.iter().flat_map(|s| s.match_expressions.iter().flatten());
    terms.all(|term| (term.operator == "Exists") == pod.labelled)
}

/// Whether the API evicts a pod. `pods` has one entry for each ordinal of the StatefulSet.
pub fn allows(budgets: &[PodDisruptionBudgetSpec], pods: &[Option<Pod>], pod: &Pod) -> bool {
    let matching: Vec<_> = budgets.iter().filter(|budget| selects(budget, pod)).collect();
    let [budget] = matching[..] else { panic!("{pod:?} has {} budgets", matching.len()) };
    let number = |value: &i32| usize::try_from(*value).unwrap();
    let desired = match (&budget.max_unavailable, &budget.min_available) {
        (Some(IntOrString::Int(missing)), None) => pods.len().saturating_sub(number(missing)),
        (None, Some(IntOrString::Int(ready))) => number(ready),
        other => panic!("{other:?}"),
    };
    let healthy = pods.iter().flatten().filter(|pod| pod.ready && selects(budget, pod)).count();
    let frees_unready = budget.unhealthy_pod_eviction_policy.as_deref() == Some("AlwaysAllow")
        || (desired > 0 && healthy >= desired);
    !pod.started || healthy > desired || (!pod.ready && frees_unready)
}
