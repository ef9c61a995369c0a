//! Applies or removes the objects for outside peers.

use k8s_openapi::api::core::v1::{ConfigMap, Service};
use kube::api::{Api, DeleteParams, Patch, PatchParams};
use kube::{Client, ResourceExt};
use serde_json::json;

use super::security::refresh_files;
use super::server_side::Applier;
use crate::build::{PodCounts, external};
use crate::error::{Error, ErrorContext};
use crate::fetch::FetchedObjects;
use crate::names;
use crate::ownership::{delete, delete_if_managed, ignore_missing};
use crate::validate::ValidatedCluster;

/// Returns why an object is refused. The cluster does not depend on these objects.
///
/// # Errors
/// Also if a Service cannot be closed. No pod may then get a weaker configuration.
pub async fn apply(
    applier: &Applier,
    cluster: &ValidatedCluster,
    fetched: &FetchedObjects,
) -> Result<Option<String>, Error> {
    let (client, live) = (&applier.client, &fetched.external.services);
    let wanted = external::services(cluster, fetched);
    // The Services are deleted last, because their existence shows that this is not finished.
    if wanted.is_empty() && !live.is_empty() {
        let (name, params) = (names::external::discovery(&cluster.name), DeleteParams::default());
        delete_if_managed::<ConfigMap>(client, &cluster.namespace, &name, &cluster.name, params)
            .await?;
    }
    for service in live.values() {
        if wanted.iter().all(|other| other.metadata.name != service.metadata.name) {
            remove(client, service).await?;
        }
    }
    let mut first_error = None;
    let mut record = |result: Result<(), Error>, is_needed: bool| match result {
        Err(error) if !is_needed => {
            first_error.get_or_insert_with(|| error.user_message());
            Ok(())
        }
        other => other,
    };
    for service in &wanted {
        let closes =
            live.get(&service.name_any()).is_some_and(|live| external::exposes_more(live, service));
        record(applier.ensure(service).await, closes)?;
    }
    if let Some(discovery) = external::config_map(cluster, PodCounts::new(cluster, fetched)) {
        record(applier.ensure(&discovery).await, false)?;
    }
    Ok(first_error)
}

/// Closes a Service first, because the finalizer of a load balancer can keep it for long.
async fn remove(client: &Client, service: &Service) -> Result<(), Error> {
    if external::exposes_more(service, &Service::default()) {
        let (name, namespace) = (service.name_any(), service.namespace().unwrap_or_default());
        let selector = json!({ names::external::CLOSED: "true" });
        let patch =
            json!({ "metadata": { "uid": service.uid() }, "spec": { "selector": selector } });
        let api = Api::<Service>::namespaced(client.clone(), &namespace);
        let closed = api.patch(&name, &PatchParams::default(), &Patch::Merge(patch)).await;
        ignore_missing(closed.map(drop)).context(|| format!("closing Service {name}"))?;
    }
    delete(client, service, DeleteParams::default()).await
}

/// Makes the kubelets of the servers mount the present addresses at once.
pub async fn refresh(applier: &Applier, cluster: &ValidatedCluster, fetched: &FetchedObjects) {
    if cluster.external.is_some() {
        let version = external::version(cluster);
        refresh_files(&applier.client, &fetched.pods, names::external::VERSION, &version).await;
    }
}
