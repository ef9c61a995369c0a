//! Reconciles a deleted resource: observes it, and does what [`verdict`] says.

use std::time::Duration;

use futures::future::join_all;
use k8s_openapi::api::core::v1::{ConfigMap, Service};
use kube::api::PostParams;
use kube::core::ObjectMeta;
use kube::{Api, Client, Resource, ResourceExt};
use metafs_admin_api::Status;
use metafs_crds::MetadataCluster;
use tracing::warn;

use super::context::Context;
use super::last_drain::{self, LastDrain};
use super::{anchor, last_upload, namespace_deletion};
use crate::build::services;
use crate::decide::deletion::{Deletion, Stage, Verdict, Wish, is_orphaned, verdict};
use crate::error::{Error, ErrorContext};
use crate::events::{self, ClusterEvent};
use crate::fetch::{self, FetchedObjects};
use crate::finalize::{self, Progress};
use crate::names::{self, Group};
use crate::observe::AdminClients;
use crate::ownership::is_managed;
use crate::validate::{ValidatedCluster, fallback, validate};

const STATUS_TIMEOUT: Duration = Duration::from_secs(2);

struct Observed {
    /// The resource as it is now.
    resource: MetadataCluster,
    cluster: ValidatedCluster,
    fetched: FetchedObjects,
    deletion: Deletion,
}

/// Continues the deletion of a resource.
///
/// The resource may vanish meanwhile, and a new one may get its name.
/// Objects of the new resource are not deleted.
///
/// # Errors
/// [`Error::Kubernetes`]
pub async fn reconcile(context: &Context, deleted: &MetadataCluster) -> Result<Progress, Error> {
    if !finalize::has_finalizer(deleted) {
        return Ok(Progress::Done);
    }
    let (client, namespace) = (&context.client, deleted.namespace().unwrap_or_default());
    if let Some(time) = finalize::namespace_deleted_at(client, &namespace).await? {
        Box::pin(namespace_deletion::settle(context, &namespace, time)).await?;
        return Ok(Progress::Done);
    }
    let Some(observed) = Box::pin(observe(context, deleted)).await? else {
        return Ok(Progress::Done);
    };
    let progress = Box::pin(act(context, &observed)).await?;
    if progress == Progress::Done {
        if !observed.deletion.is_orphaned {
            anchor::release(client, &observed.resource).await?;
        }
        finalize::set_finalizer(client, &observed.resource.metadata, false).await?;
    }
    Ok(progress)
}

/// Returns `None` if the resource is gone.
async fn observe(
    Context { client, settings, .. }: &Context,
    deleted: &MetadataCluster,
) -> Result<Option<Box<Observed>>, Error> {
    let (name, namespace) = (deleted.name_any(), deleted.namespace().unwrap_or_default());
    let record = fetch::upgrade::record(client, &namespace, &name).await?;
    let cluster = validate(deleted, settings, record.clone())
        .ok()
        .or_else(|| fallback::last_accepted(deleted, settings, &record))
        .or_else(|| fallback::valid_part(deleted, settings, &record));
    let Some(cluster) = cluster else {
        // Its name is invalid, so the operator has made nothing for it.
        return finalize::set_finalizer(client, &deleted.metadata, false).await.map(|()| None);
    };
    let mut fetched = Box::pin(fetch::fetch(client, &namespace, &name, None)).await?;
    fetched.datanodes = Box::pin(fetch::datanodes::fetch(client, &cluster)).await?;
    fetched.security = fetch::security::fetch(client, &cluster).await?;
    let mut witnesses = fetch_witnesses(client, &namespace, &name).await?;
    witnesses.extend(fetched.voter_set.as_ref().map(|set| set.metadata.clone()));
    witnesses.extend(anchor::released(client, deleted).await?);
    let Some(resource) = finalize::live_resource(client, deleted).await? else { return Ok(None) };

    // If the resource has never used the volumes, no object shows how it was deleted.
    let may_be_orphaned = witnesses.is_empty()
        && !fetched.claims.is_empty()
        && record.accepted.is_some()
        && record.accepted_for(&resource).is_none();
    let stage = fetched.secret.as_ref().and_then(|own| Stage::read(&own.metadata, &resource));
    let deletion = Deletion {
        wish: Wish::of(&resource, &record, stage),
        stage,
        is_orphaned: may_be_orphaned
            || is_orphaned(deleted, &witnesses)
            || is_orphaned(&resource, &[]),
        runs: runs(&cluster, &fetched),
    };
    Ok(Some(Box::new(Observed { resource, cluster, fetched, deletion })))
}

/// Fetches the objects that only the resource owns.
async fn fetch_witnesses(
    client: &Client,
    namespace: &str,
    cluster: &str,
) -> Result<Vec<ObjectMeta>, Error> {
    let name = names::discovery(cluster);
    let map = Api::<ConfigMap>::namespaced(client.clone(), namespace).get_opt(&name).await;
    let map = map.context(|| format!("reading ConfigMap {name}"))?.map(|own| own.metadata);
    let name = names::observers_service(cluster);
    let service = Api::<Service>::namespaced(client.clone(), namespace).get_opt(&name).await;
    let service = service.context(|| format!("reading Service {name}"))?.map(|own| own.metadata);
    Ok(map.into_iter().chain(service).filter(|own| is_managed(own, cluster)).collect())
}

/// A foreground deletion has removed the witnesses, and `--cascade=orphan` may still follow.
async fn restore_witness(client: &Client, cluster: &ValidatedCluster) {
    let (api, service) = (
        Api::<Service>::namespaced(client.clone(), &cluster.namespace),
        services::observers(cluster),
    );
    // An apply would give an orphaned witness its owner back.
    if matches!(api.get_metadata_opt(&service.name_any()).await, Ok(None))
        && let Err(error) = api.create(&PostParams::default(), &service).await
    {
        let (cluster, namespace) = (&cluster.name, &cluster.namespace);
        warn!(cluster, namespace, %error, "the Service of the observers is not created again");
    }
}

fn runs(cluster: &ValidatedCluster, fetched: &FetchedObjects) -> bool {
    let datanodes = &fetched.datanodes;
    let pools_run = datanodes.pools(cluster).iter().all(|pool| {
        let set = names::datanodes::pool_set(&cluster.name, pool.name());
        datanodes.claims_in(&set).next().is_none()
            || datanodes.set(&set).is_some_and(|set| set.metadata.deletion_timestamp.is_none())
    });
    pools_run
        && fetched.live_replicas(Group::Voters) > Some(0)
        && fetched.record().cluster_id.is_some()
}

pub(super) async fn ask_servers(admin: &AdminClients, fetched: &FetchedObjects) -> Vec<Status> {
    if fetched.voter_set.is_none() {
        return Vec::new();
    }
    let servers = join_all(fetched.pods.iter().map(|pod| async move {
        admin.client(&pod.name_any(), STATUS_TIMEOUT).ok()??.status().await.ok()
    }));
    servers.await.into_iter().flatten().collect()
}

async fn act(context: &Context, observed: &Observed) -> Result<Progress, Error> {
    let (client, Observed { resource, cluster, fetched, deletion }) = (&context.client, observed);
    let admin = &AdminClients::new(cluster, fetched);
    let has_backup = cluster.backup.is_some() || deletion.wish != Wish::Delete;
    let servers = if has_backup { ask_servers(admin, fetched).await } else { Vec::new() };
    let drain = LastDrain { context, resource, cluster, fetched, admin, servers: &servers };
    let verdict = match verdict(*deletion) {
        Verdict::Drain => Box::pin(drain.advance(deletion.stage)).await?,
        other => other,
    };
    let event = match verdict {
        Verdict::Drain => {
            if !resource.finalizers().iter().any(|name| name == "foregroundDeletion") {
                Box::pin(restore_witness(client, cluster)).await;
            }
            return Box::pin(drain.report_wait()).await.map(|()| Progress::Waiting);
        }
        Verdict::Delete { with_datanodes } => {
            if deletion.stage.is_none()
                && last_upload::is_pending(context, resource, &servers).await
            {
                return Ok(Progress::Waiting);
            }
            return Box::pin(finalize::delete_volumes(client, fetched, with_datanodes)).await;
        }
        Verdict::Retain => None,
        Verdict::Orphan => {
            let message = "The deleted resource does not own the objects of the cluster, as after \
                           --cascade=orphan. All pods and volumes stay.";
            Some(ClusterEvent::normal("Orphaned", "Delete", message))
        }
        Verdict::KeepAll(why) => {
            let message = format!(
                "The backup drain has not finished, because {why}. All volumes of the servers and \
                 the DataNodes stay, and a new MetadataCluster of this name uses them again."
            );
            // The operator may have stopped after it has deleted the volumes and the Secret.
            let any_stays =
                fetched.claims.iter().any(|own| own.meta().deletion_timestamp.is_none());
            any_stays.then(|| ClusterEvent::warning("DataNodeVolumesKept", "Delete", message))
        }
    };
    if let Some(leader) = drain.leader().filter(|_| deletion.stage.is_some()) {
        last_drain::cancel(admin, &leader.own.name).await;
    }
    events::publish(&context.recorder, &resource.object_ref(&()), event.as_slice()).await;
    Ok(Progress::Done)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use k8s_openapi::api::apps::v1::StatefulSet;
    use k8s_openapi::api::core::v1::{Pod, Secret};
    use metafs_crds::{MetadataClusterSpec, VolumeRetention};
    use serde_json::json;

    use super::*;
    use crate::build::{PodCounts, objects, secret};
    use crate::fake_api::FakeApi;
    use crate::validate::tests::{config, resource, valid};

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

    async fn step(api: &FakeApi, resource: &MetadataCluster) -> Progress {
        let context = Context::new(api.client(), config(), Arc::default(), Arc::default(), None);
        Box::pin(reconcile(&context, resource)).await.unwrap()
    }

    #[tokio::test]
    async fn objects_of_a_new_resource_with_the_same_name_are_not_deleted() {
        let (api, resource) = cluster();
        let mut gone = resource.clone();
        gone.metadata.uid = Some("another".into());
        assert_eq!(step(&api, &gone).await, Progress::Done);
        assert_eq!(api.writes(), [""; 0]);

        assert_eq!(step(&api, &resource).await, Progress::Waiting);
        assert_eq!(api.writes(), ["DELETE statefulsets/demo"]);
        assert_eq!(step(&api, &resource).await, Progress::Done);
        let last = ["DELETE secrets/demo-cluster", "PATCH metadataclusters/demo"];
        assert_eq!(api.writes(), last);
    }

    #[tokio::test]
    async fn pods_without_a_stateful_set_are_deleted_too() {
        let (api, resource) = cluster();
        let labels = names::managed_selector("demo");
        let metadata = json!({ "name": "demo-0", "namespace": "data", "labels": labels });
        api.put::<Pod>(&json!({ "metadata": metadata }));
        assert_eq!(step(&api, &resource).await, Progress::Waiting);
        assert_eq!(api.writes(), ["DELETE statefulsets/demo", "DELETE pods/demo-0"]);
    }

    #[tokio::test]
    async fn volumes_stay_if_the_user_changes_the_retention_during_the_deletion() {
        let (api, resource) = cluster();
        api.change::<MetadataCluster>("demo", |live| {
            live["spec"]["volumeRetention"] = "Retain".into();
        });
        assert_eq!(step(&api, &resource).await, Progress::Done);
        assert_eq!(api.writes(), ["PATCH metadataclusters/demo"]);
    }

    #[tokio::test]
    async fn nothing_is_deleted_while_the_garbage_collector_orphans_the_objects() {
        let (api, mut resource) = cluster();
        resource.finalizers_mut().push("orphan".into());
        assert_eq!(step(&api, &resource).await, Progress::Done);
        assert_eq!(api.writes(), ["POST events", "PATCH metadataclusters/demo"]);
    }
}
