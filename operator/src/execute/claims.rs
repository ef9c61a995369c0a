//! Keeps the volumes of claims that are deleted.

use k8s_openapi::api::core::v1::{PersistentVolume, PersistentVolumeClaim};
use kube::api::{Api, Patch, PatchParams};
use kube::{Client, ResourceExt};
use serde_json::json;

use super::context::StepContext;
use crate::error::{Error, ErrorContext};
use crate::fetch::datanodes::{FetchedDataNodes, is_retired};
use crate::fetch::volume_of;
use crate::names;
use crate::validate::ValidatedCluster;

/// Makes the volume of a claim outlast the claim. Returns its name, if it exists.
pub async fn retain(
    client: &Client,
    claim: &PersistentVolumeClaim,
) -> Result<Option<String>, Error> {
    let Some(volume) = volume_of(client, claim).await? else { return Ok(None) };
    let (name, spec) = (volume.name_any(), volume.spec.unwrap_or_default());
    // A claim can name any volume, also one of another Kubernetes namespace.
    if spec.claim_ref.is_none_or(|bound| bound.uid != claim.uid()) {
        return Ok(None);
    }
    if spec.persistent_volume_reclaim_policy.as_deref() != Some("Retain") {
        let volumes: Api<PersistentVolume> = Api::all(client.clone());
        let patch = json!({ "spec": { "persistentVolumeReclaimPolicy": "Retain" } });
        volumes.patch(&name, &PatchParams::default(), &Patch::Merge(&patch)).await.context(
            || format!("setting the reclaim policy of PersistentVolume {name} to Retain"),
        )?;
    }
    Ok(Some(name))
}

/// Retains the volumes of the DataNodes' deleted claims, and records the failures. Such a volume
/// would be deleted as soon as its pod ends, so this waits for no answer of a server.
pub async fn retain_deleted(
    client: &Client,
    cluster: &ValidatedCluster,
    fetched: &mut FetchedDataNodes,
) {
    let pods = fetched.pods_in_sets(cluster);
    for claim in fetched.claims.iter().filter(|claim| claim.metadata.deletion_timestamp.is_some()) {
        let name = claim.name_any();
        // The other claims belong to DataNodes that were removed because no block needs them.
        if names::datanodes::split_claim(&name).is_some_and(|(_, pod)| pods.contains(pod))
            && !is_retired(claim)
            && let Err(error) = retain(client, claim).await
        {
            fetched.retain_errors.insert(name, error.user_message());
        }
    }
}

/// The end of an event's message that names retained volumes.
pub fn retained_note(volumes: &[String]) -> String {
    match volumes {
        [] => String::new(),
        _ => format!(" These PersistentVolumes are retained: {}.", volumes.join(", ")),
    }
}

/// Sets or removes [`names::KEEPS_FILES`] on the claim of a server, unless others made the claim.
pub async fn mark(context: StepContext<'_>, pod: &str, keeps_files: bool) -> Result<(), Error> {
    let name = names::claim(pod);
    let Some(claim) = context.fetched.claims.iter().find(|claim| claim.name_any() == name) else {
        return Ok(());
    };
    let claims: Api<PersistentVolumeClaim> =
        Api::namespaced(context.client.clone(), &context.cluster.namespace);
    let annotations = json!({ names::KEEPS_FILES: keeps_files.then_some("true") });
    let patch = json!({ "metadata": { "uid": claim.uid(), "annotations": annotations } });
    claims
        .patch_metadata(&name, &PatchParams::default(), &Patch::Merge(&patch))
        .await
        .context(|| format!("annotating PersistentVolumeClaim {name}"))?;
    Ok(())
}
