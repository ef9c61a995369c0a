//! Applies or removes the objects of the workers. They have no state, so Kubernetes rolls them out.

use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use kube::ResourceExt;
use kube::api::{Api, DeleteParams, Patch, PatchParams};
use serde_json::json;

use super::apply_policy;
use super::security::refresh_files;
use super::server_side::Applier;
use crate::build::workers::WorkerObjects;
use crate::error::{Error, ErrorContext};
use crate::fetch::workers::FetchedWorkers;
use crate::names;
use crate::ownership::{delete, delete_if_managed};
use crate::validate::ValidatedCluster;

/// Returns the Deployment as it is now, if one is wanted.
pub async fn apply(
    applier: &Applier,
    cluster: &ValidatedCluster,
    fetched: &FetchedWorkers,
    objects: Option<&WorkerObjects>,
    credentials_version: Option<&str>,
) -> Result<Option<Box<Deployment>>, Error> {
    let Some(WorkerObjects { network_policy, disruption_budget, deployment }) = objects else {
        return remove(applier, cluster, fetched).await.map(|()| None);
    };
    if let Some(version) = credentials_version {
        refresh_files(&applier.client, &fetched.pods, names::CREDENTIALS_VERSION, version).await;
    }
    apply_policy(applier, cluster, &deployment.name_any(), network_policy.as_ref()).await?;
    applier.ensure(disruption_budget).await?;
    Ok(Some(Box::new(applier.apply(deployment).await?)))
}

/// The NetworkPolicy stays until the pods have ended. The Deployment is deleted last, because its
/// existence shows that this is not finished.
async fn remove(
    applier: &Applier,
    cluster: &ValidatedCluster,
    fetched: &FetchedWorkers,
) -> Result<(), Error> {
    let Some(live) = fetched.deployment.as_deref() else { return Ok(()) };
    let (client, namespace, name) = (&applier.client, &cluster.namespace, live.name_any());
    if live.spec.as_ref().is_some_and(|spec| spec.replicas != Some(0)) {
        let patch = json!({ "metadata": { "uid": live.uid() }, "spec": { "replicas": 0 } });
        Api::<Deployment>::namespaced(client.clone(), namespace)
            .patch(&name, &PatchParams::default(), &Patch::Merge(patch))
            .await
            .context(|| format!("scaling Deployment {name} to 0"))?;
    } else if fetched.pods.is_empty() {
        apply_policy(applier, cluster, &name, None).await?;
        let params = DeleteParams::default();
        delete_if_managed::<PodDisruptionBudget>(client, namespace, &name, &cluster.name, params)
            .await?;
        delete(client, live, DeleteParams::background()).await?;
    }
    Ok(())
}
