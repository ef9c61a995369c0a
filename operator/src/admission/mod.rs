//! Asks the API server with a dry run whether it admits a pod.
//!
//! Priority classes, quotas and admission policies refuse pods, but not their StatefulSet. Without
//! the dry run, the operator would learn of a rejection only after it has deleted a pod.

mod quota;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{PersistentVolumeClaimVolumeSource, Pod, Volume};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::api::{Api, PostParams};
use kube::{Client, ResourceExt};

use crate::error::{Error, ErrorContext};
use crate::names;

/// Labels that the StatefulSet controller adds to those of the template.
const CONTROLLER_LABELS: [&str; 3] = [
    "controller-revision-hash",
    "statefulset.kubernetes.io/pod-name",
    "apps.kubernetes.io/pod-index",
];

/// Whether the pod belongs to the StatefulSet, and is not being deleted.
pub fn is_pod_of(set: &StatefulSet, pod: &Pod) -> bool {
    names::ordinal(&set.name_any(), &pod.name_any()).is_some()
        && pod.metadata.deletion_timestamp.is_none()
}

/// Returns the API server's message if it would refuse the pod with which `set` replaces `old`.
///
/// # Errors
/// [`Error::Kubernetes`]: the API server has not decided.
pub async fn rejection(
    client: &Client,
    set: &StatefulSet,
    old: &Pod,
) -> Result<Option<String>, Error> {
    let pods: Api<Pod> = Api::namespaced(client.clone(), &old.namespace().unwrap_or_default());
    let params = PostParams { dry_run: true, field_manager: None };
    let result = pods.create(&params, &replacement(set, old)).await;
    let Err(error) = result.context(|| format!("trying pod {} in a dry run", old.name_any()))
    else {
        return Ok(None);
    };
    read_failure(error, old)
}

/// Turns the error of a dry run into the result of [`rejection`].
///
/// # Errors
/// `error`, if it is no decision about the pod.
pub fn read_failure(error: Error, old: &Pod) -> Result<Option<String>, Error> {
    match error.api_status() {
        // The API server looks for the name only after it has admitted the pod.
        Some(status) if status.is_already_exists() => Ok(None),
        Some(status) if quota::fits_without(old, &status.message) => Ok(None),
        // The operator's own permissions say nothing about the pod.
        Some(status) if status.message.contains("cannot create resource") => Ok(None),
        // A webhook that is down fails good and bad pods alike.
        Some(status) if status.code >= 500 => Err(error),
        Some(status) if error.is_permanent() => Ok(Some(status.message.clone())),
        _ => Err(error),
    }
}

/// Builds the pod as the StatefulSet controller would.
fn replacement(set: &StatefulSet, old: &Pod) -> Pod {
    let (set, name) = (set.spec.clone().unwrap_or_default(), old.name_any());
    let mut metadata = set.template.metadata.unwrap_or_default();
    metadata.name = Some(name.clone());
    let labels = old.labels().clone().into_iter();
    let labels = labels.filter(|(key, _)| CONTROLLER_LABELS.contains(&key.as_str()));
    metadata.labels.get_or_insert_default().extend(labels);
    // Blocking the deletion of the owner can need a permission that the operator lacks.
    let owners = old.owner_references().iter().cloned();
    metadata.owner_references =
        Some(owners.map(|owner| OwnerReference { block_owner_deletion: None, ..owner }).collect());

    let mut spec = set.template.spec.unwrap_or_default();
    let claims = set.volume_claim_templates.iter().flatten().map(|claim| Volume {
        name: claim.name_any(),
        persistent_volume_claim: Some(PersistentVolumeClaimVolumeSource {
            claim_name: format!("{}-{name}", claim.name_any()),
            read_only: None,
        }),
        ..Volume::default()
    });
    spec.volumes.get_or_insert_default().extend(claims);
    (spec.hostname, spec.subdomain) = (Some(name), set.service_name);
    Pod { metadata, spec: Some(spec), status: None }
}
