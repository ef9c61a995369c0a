//! Reads the state of the workers from their Deployment and its pods.

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;

use super::pods::pod_view;
use crate::apply::AppliedObjects;
use crate::fetch::workers::FetchedWorkers;
use crate::validate::ValidatedCluster;
use crate::view::workers::WorkersView;

pub fn observe(
    cluster: &ValidatedCluster,
    fetched: &FetchedWorkers,
    applied: &AppliedObjects,
    now: Timestamp,
) -> Option<WorkersView> {
    let deployment = applied.workers.as_ref().or(fetched.deployment.as_ref());
    let status = deployment.and_then(|live| {
        live.status.as_ref().filter(|status| status.observed_generation == live.metadata.generation)
    });
    let mut conditions = status.iter().flat_map(|status| status.conditions.iter().flatten());
    let failure = conditions.find(|each| each.type_ == "ReplicaFailure" && each.status == "True");
    let pods = fetched.pods.iter().map(|pod| (pod.name_any(), pod_view(pod, None, now)));
    Some(WorkersView {
        wanted: cluster.workers()?.replicas.into(),
        pods: pods.filter(|(_, pod)| !pod.terminating).collect(),
        is_rolled_out: status.is_some_and(|status| status.updated_replicas == status.replicas),
        error: applied.workers_error.clone().or_else(|| failure?.message.clone()),
    })
}
