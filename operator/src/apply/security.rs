//! Applies the Secrets of a [`Plan`].

use k8s_openapi::api::core::v1::{Pod, Secret};
use kube::api::{Api, Patch, PatchParams};
use kube::{Client, ResourceExt};
use serde_json::json;
use tracing::{debug, info};

use super::server_side::Applier;
use crate::build::security::Plan;
use crate::error::{Error, ErrorContext};
use crate::fetch::FetchedObjects;
use crate::names;
use crate::validate::ValidatedCluster;

/// Writes the Secrets, and puts the results into `fetched`.
///
/// # Errors
/// [`Error::ForeignObject`], [`Error::Kubernetes`]
pub async fn apply(
    applier: &Applier,
    cluster: &ValidatedCluster,
    plan: &Plan,
    fetched: &mut FetchedObjects,
) -> Result<(), Error> {
    let (client, namespace, params) = (&applier.client, &cluster.namespace, PatchParams::default());
    let mut version = None;
    for secret in &plan.secrets {
        let secret = applier.apply(secret).await?;
        info!(cluster = cluster.name, namespace, secret = secret.name_any(), "wrote a Secret");
        version = secret.resource_version();
        fetched.security.insert(secret.name_any(), secret);
    }
    if let Some(patch) = &plan.key_patch {
        let (name, secrets) =
            (names::secret(&cluster.name), Api::namespaced(client.clone(), namespace));
        let secret = secrets.patch(&name, &params, &Patch::Merge(patch)).await;
        let secret: Secret = secret.context(|| format!("changing the key in Secret {name}"))?;
        version = secret.resource_version();
        fetched.secret = Some(secret);
    }
    let Some(version) = version else { return Ok(()) };
    // The certificate of the DataNodes names their external addresses.
    let datanodes = cluster.external.as_ref().map(|_| &fetched.datanodes.pods);
    for pods in [&fetched.pods, &fetched.workers.pods].into_iter().chain(datanodes) {
        refresh_files(client, pods, names::FILES_VERSION, &version).await;
    }
    Ok(())
}

/// Annotates pods with the version of a Secret, so that their kubelets mount it at once.
pub(super) async fn refresh_files(client: &Client, pods: &[Pod], annotation: &str, version: &str) {
    let patch = Patch::Merge(json!({ "metadata": { "annotations": { annotation: version } } }));
    for pod in pods {
        if pod.annotations().get(annotation).is_some_and(|known| known == version) {
            continue;
        }
        let api: Api<Pod> = Api::namespaced(client.clone(), &pod.namespace().unwrap_or_default());
        let pod = pod.name_any();
        if let Err(error) = api.patch_metadata(&pod, &PatchParams::default(), &patch).await {
            debug!(pod, %error, "annotating failed; the pod gets its files within a minute");
        }
    }
}
