//! Deletes the volumes of a deleted resource, if its spec asks for this.
//!
//! A finalizer keeps the resource until the operator has deleted the pods, then the volumes and the
//! Secret. Only objects that the operator made are deleted. A resource without the finalizer needs
//! nothing: Kubernetes deletes the objects that it owns, and volumes and Secret stay.

use kube::api::{Api, DeleteParams, Patch, PatchParams};
use kube::{Client, ResourceExt};
use metafs_crds::{MetadataCluster, VolumeRetention};

use crate::error::{Error, ErrorContext};
use crate::fetch::fetch;
use crate::names;
use crate::ownership::delete;

/// Progress of the deletion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    /// Pods still exist.
    Waiting,
    Done,
}

/// Whether the resource has the operator's finalizer.
pub fn has_finalizer(resource: &MetadataCluster) -> bool {
    resource.finalizers().iter().any(|name| name == names::FINALIZER)
}

/// Adds or removes the finalizer according to the spec. Returns whether it changed.
///
/// # Errors
/// [`Error::Kubernetes`]
pub async fn ensure_finalizer(client: &Client, resource: &MetadataCluster) -> Result<bool, Error> {
    let wanted = resource.spec.volume_retention == VolumeRetention::Delete;
    if wanted == has_finalizer(resource) {
        return Ok(false);
    }
    set_finalizer(client, resource, wanted).await?;
    Ok(true)
}

async fn set_finalizer(
    client: &Client,
    resource: &MetadataCluster,
    wanted: bool,
) -> Result<(), Error> {
    let name = resource.name_any();
    let mut finalizers: Vec<&str> = resource
        .finalizers()
        .iter()
        .map(String::as_str)
        .filter(|name| *name != names::FINALIZER)
        .collect();
    if wanted {
        finalizers.push(names::FINALIZER);
    }
    let patch = serde_json::json!({
        "metadata": { "finalizers": finalizers, "resourceVersion": resource.resource_version() },
    });
    api(client, resource)?
        .patch_metadata(&name, &PatchParams::default(), &Patch::Merge(&patch))
        .await
        .context(|| format!("writing the finalizer of MetadataCluster {name}"))?;
    Ok(())
}

fn api(client: &Client, resource: &MetadataCluster) -> Result<Api<MetadataCluster>, Error> {
    Ok(Api::namespaced(client.clone(), &namespace(resource)?))
}

fn namespace(resource: &MetadataCluster) -> Result<String, Error> {
    resource
        .namespace()
        .ok_or_else(|| Error::MissingField { object: resource.name_any(), field: "namespace" })
}

/// Reads a deleted resource again. While its finalizer exists, no new resource can have the name.
/// So if the resource is returned, it owns all objects that were fetched before.
///
/// # Errors
/// [`Error::Kubernetes`]
pub async fn live_resource(
    client: &Client,
    resource: &MetadataCluster,
) -> Result<Option<MetadataCluster>, Error> {
    let name = resource.name_any();
    let live = api(client, resource)?.get_opt(&name).await;
    let live = live.context(|| format!("reading MetadataCluster {name}"))?;
    Ok(live.filter(|live| live.uid() == resource.uid() && has_finalizer(live)))
}

/// Continues the deletion of a resource.
///
/// A watch may report a resource that does not exist any more, while a new one has its name.
/// Objects of the new resource are not deleted.
///
/// # Errors
/// [`Error::Kubernetes`]
pub async fn finalize(client: &Client, resource: &MetadataCluster) -> Result<Progress, Error> {
    if !has_finalizer(resource) {
        return Ok(Progress::Done);
    }
    let (name, namespace) = (resource.name_any(), namespace(resource)?);
    let fetched = fetch(client, &namespace, &name, None).await?;
    let Some(resource) = live_resource(client, resource).await? else { return Ok(Progress::Done) };
    if resource.spec.volume_retention == VolumeRetention::Delete {
        let sets = [&fetched.voter_set, &fetched.read_replica_set];
        // While a StatefulSet exists, its controller creates missing volumes again.
        let waiting = sets.iter().any(|set| set.is_some()) || !fetched.pods.is_empty();
        for set in sets.into_iter().flatten() {
            delete(client, set, DeleteParams::background()).await?;
        }
        // If a StatefulSet was being replaced, its pods have no owner, and Kubernetes keeps them.
        for pod in fetched.pods.iter().filter(|pod| pod.owner_references().is_empty()) {
            delete(client, pod, DeleteParams::default()).await?;
        }
        if waiting {
            return Ok(Progress::Waiting);
        }
        for claim in &fetched.claims {
            delete(client, claim, DeleteParams::default()).await?;
        }
        if let Some(secret) = &fetched.secret {
            delete(client, secret, DeleteParams::default()).await?;
        }
    }
    set_finalizer(client, &resource, false).await?;
    Ok(Progress::Done)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::build::{PodCounts, objects, secret};
    use crate::fake_api::FakeApi;
    use crate::validate::tests::{resource, valid};
    use k8s_openapi::api::apps::v1::StatefulSet;
    use k8s_openapi::api::core::v1::{Pod, Secret};
    use metafs_crds::MetadataClusterSpec;
    use serde_json::json;

    /// Returns an API server with a cluster whose volumes are deleted with it, and its resource.
    fn cluster() -> (FakeApi, MetadataCluster) {
        let api = FakeApi::default();
        let spec = MetadataClusterSpec {
            volume_retention: VolumeRetention::Delete,
            ..MetadataClusterSpec::default()
        };
        let mut resource = resource(spec.clone());
        resource.finalizers_mut().push(names::FINALIZER.into());
        api.put::<MetadataCluster>(&resource);
        let cluster = valid(spec);
        let objects =
            objects(&cluster, PodCounts { voters: 3, read_replicas: 0, datanodes: 0 }).unwrap();
        api.put::<StatefulSet>(&objects.stateful_set);
        api.put::<Secret>(&secret::build(&cluster, "key"));
        (api, resource)
    }

    #[tokio::test]
    async fn objects_of_a_new_resource_with_the_same_name_are_not_deleted() {
        let (api, resource) = cluster();
        let client = api.client();
        let mut gone = resource.clone();
        gone.metadata.uid = Some("another".into());
        assert_eq!(finalize(&client, &gone).await.unwrap(), Progress::Done);
        assert_eq!(api.writes(), [""; 0]);

        assert_eq!(finalize(&client, &resource).await.unwrap(), Progress::Waiting);
        assert_eq!(api.writes(), ["DELETE statefulsets/demo"]);
        assert_eq!(finalize(&client, &resource).await.unwrap(), Progress::Done);
        let last = ["DELETE secrets/demo-cluster", "PATCH metadataclusters/demo"];
        assert_eq!(api.writes(), last);
    }

    #[tokio::test]
    async fn pods_without_a_stateful_set_are_deleted_too() {
        let (api, resource) = cluster();
        let labels = names::managed_selector("demo");
        let metadata = json!({ "name": "demo-0", "namespace": "data", "labels": labels });
        api.put::<Pod>(&json!({ "metadata": metadata }));
        assert_eq!(finalize(&api.client(), &resource).await.unwrap(), Progress::Waiting);
        assert_eq!(api.writes(), ["DELETE statefulsets/demo", "DELETE pods/demo-0"]);
    }

    #[tokio::test]
    async fn volumes_stay_if_the_user_changes_the_retention_during_the_deletion() {
        let (api, resource) = cluster();
        api.change::<MetadataCluster>("demo", |live| {
            live["spec"]["volumeRetention"] = "Retain".into();
        });
        assert_eq!(finalize(&api.client(), &resource).await.unwrap(), Progress::Done);
        assert_eq!(api.writes(), ["PATCH metadataclusters/demo"]);
    }
}
