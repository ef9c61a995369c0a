//! Reconciles a resource with `spec.stopped`: observes it, and ends the pods of its [`Stage`].
//!
//! No other change of the spec is accepted or applied until the start. The start is an ordinary
//! reconcile, which finds the sizes of the StatefulSets from the volume claims.

use std::time::Duration;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::jiff::Timestamp;
use kube::runtime::controller::Action;
use kube::{Resource, ResourceExt};
use metafs_admin_api::{Role, Status};
use metafs_crds::MetadataCluster;
use metafs_namespace::settings::TablestoreMode;

use super::context::Context;
use super::deletion::ask_servers;
use super::status_writer::StatusWriter;
use super::{anchor, namespace_deletion};
use crate::convert::time_since;
use crate::decide::format;
use crate::decide::stop::{Stage, Stop, stage};
use crate::error::Error;
use crate::execute::{end_pods, retain_deleted, retain_stopped};
use crate::fetch::{self, FetchedObjects};
use crate::finalize;
use crate::metrics::ClusterLabels;
use crate::observe::AdminClients;
use crate::status::stop::{self as stop_status, Report};
use crate::validate::invalid::{Invalid, Rejection};
use crate::validate::{ValidatedCluster, fallback, validate};

const WHILE_STOPPING: Duration = Duration::from_secs(1);
/// Time after its grace period from which a deleted pod counts as held by a lost node.
const UNCONFIRMED_AFTER: Duration = Duration::from_secs(30);

/// Whether this module is in charge. A pause holds a stop up, but does not hide one that is done.
pub fn is_requested(resource: &MetadataCluster) -> bool {
    resource.spec.stopped == Some(true)
        && (!resource.spec.paused || resource.status.as_ref().is_some_and(stop_status::is_stopped))
}

/// Returns `None` if the operator cannot manage the cluster. An ordinary reconcile says why.
///
/// # Errors
/// [`Error::Kubernetes`]
pub async fn reconcile(
    context: &Context,
    labels: &ClusterLabels,
    resource: &MetadataCluster,
    unreadable: Option<&Invalid>,
) -> Result<Option<Action>, Error> {
    let Context { client, settings, .. } = context;
    let ClusterLabels { namespace, name } = labels;
    let record = fetch::upgrade::record(client, namespace, name).await?;
    let declared = validate(resource, settings, record.clone()).map(Box::new);
    let rejection = unreadable.or(declared.as_ref().err()).map(Rejection::from);
    let cluster = fallback::last_accepted(resource, settings, &record)
        .map(Box::new)
        .or(declared.ok())
        .or_else(|| fallback::valid_part(resource, settings, &record).map(Box::new));
    let Some(cluster) = cluster else { return Ok(None) };
    let mut fetched = Box::pin(fetch_objects(context, &cluster)).await?;
    if format::too_new(fetched.lock).is_some() {
        return Ok(None);
    }
    // `spec.volumeRetention` applies at once, because the deletion may come before the start.
    Box::pin(anchor::reconcile(client, resource, &cluster)).await?;
    if finalize::ensure_finalizer(client, resource).await? {
        return Ok(Some(Action::await_change()));
    }
    Box::pin(namespace_deletion::catch_up(context, namespace, &fetched)).await;
    retain_deleted(client, &cluster, &mut fetched.datanodes).await;
    Box::pin(retain_stopped(client, &cluster, &fetched)).await;
    context.triggers.forget(labels);
    context.locality.inform(labels, None);

    let previous = resource.status.as_ref();
    let now = Timestamp::now();
    let waited = stop_status::waited(previous, now);
    let leader = match waited {
        Some(_) => Box::pin(ask_leader(&cluster, &fetched)).await,
        None => None,
    };
    let leader = leader.as_ref();
    let stage = stage(observe(&cluster, &fetched, leader, waited, now));
    let pods = fetched.pods.iter().chain(other_pods(&fetched));
    let unconfirmed = pods.filter(|pod| is_unconfirmed(pod, now)).map(Pod::name_any).collect();
    let report = Report { stage, leader, unconfirmed, rejection };
    let mut status = Box::new(stop_status::status(&cluster, &report, previous, now));
    if fetched.voter_set.is_none() && fetched.claims.is_empty() {
        status.storage_size = Some("0".into());
    }
    // The status comes first: only a running leader knows what the backup lacks.
    let writer = StatusWriter { context, labels, reference: resource.object_ref(&()), previous };
    Box::pin(writer.write(&status)).await?;
    if !resource.spec.paused {
        Box::pin(end_pods(client, &fetched, stage)).await?;
    }
    context.with_history(labels, |history| history.failures = 0);
    Ok(Some(Action::requeue(if stage == Stage::Stopped { settings.poll } else { WHILE_STOPPING })))
}

async fn fetch_objects(
    Context { client, .. }: &Context,
    cluster: &ValidatedCluster,
) -> Result<Box<FetchedObjects>, Error> {
    let mut fetched =
        Box::pin(fetch::fetch(client, &cluster.namespace, &cluster.name, None)).await?;
    fetched.datanodes = Box::pin(fetch::datanodes::fetch(client, cluster)).await?;
    fetched.workers = Box::pin(fetch::workers::fetch(client, cluster)).await?;
    fetched.security = fetch::security::fetch(client, cluster).await?;
    Ok(Box::new(fetched))
}

async fn ask_leader(cluster: &ValidatedCluster, fetched: &FetchedObjects) -> Option<Status> {
    let servers = ask_servers(&AdminClients::new(cluster, fetched), fetched).await;
    servers.into_iter().filter(|own| own.role == Role::Active).max_by_key(|own| own.term)
}

fn observe<'a>(
    cluster: &ValidatedCluster,
    fetched: &FetchedObjects,
    leader: Option<&'a Status>,
    waited: Option<Duration>,
    now: Timestamp,
) -> Stop<'a> {
    let wants_pods = |set: &StatefulSet| set.spec.iter().any(|spec| spec.replicas != Some(0));
    let counts = |pod: &Pod| !is_unconfirmed(pod, now);
    let mode = cluster.backup.as_ref().map(|backup| backup.settings.mode);
    Stop {
        waited,
        uploads: mode == Some(TablestoreMode::AsyncUpload) && fetched.record().cluster_id.is_some(),
        leader,
        has_servers: fetched.server_sets().any(wants_pods) || fetched.pods.iter().any(counts),
        has_other_pods: fetched.datanodes.sets.iter().any(wants_pods)
            || fetched.workers.wanting_pods().is_some()
            || other_pods(fetched).any(counts),
    }
}

fn other_pods(fetched: &FetchedObjects) -> impl Iterator<Item = &Pod> {
    fetched.datanodes.pods.iter().chain(&fetched.workers.pods).chain(fetched.running_balancer())
}

/// Such a pod is not deleted by force, because it may still use its volume.
fn is_unconfirmed(pod: &Pod, now: Timestamp) -> bool {
    let deadline = pod.metadata.deletion_timestamp.as_ref();
    deadline.is_some_and(|end| time_since(Some(end.0), now) >= UNCONFIRMED_AFTER)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use k8s_openapi::api::core::v1::{PersistentVolume, PersistentVolumeClaim};
    use serde_json::json;

    use super::*;
    use crate::build::{PodCounts, objects};
    use crate::fake_api::FakeApi;
    use crate::names;
    use crate::validate::tests::{config, resource, valid};

    fn stopped_resource() -> FakeApi {
        let api = FakeApi::default();
        let spec = json!({ "stopped": true, "dataNodes": { "replicas": 2 } });
        api.put::<MetadataCluster>(&resource(serde_json::from_value(spec).unwrap()));
        api
    }

    /// Reconciles with a new operator. Returns the changes of other objects, and the column STATUS.
    async fn step(api: &FakeApi) -> (Vec<String>, String) {
        let context = Context::new(api.client(), config(), Arc::default(), Arc::default(), None);
        let labels = ClusterLabels { namespace: "data".into(), name: "demo".into() };
        let resource = serde_json::from_value(api.get::<MetadataCluster>("demo")).unwrap();
        Box::pin(reconcile(&context, &labels, &resource, None)).await.unwrap().unwrap();
        let mut writes = api.writes();
        writes.retain(|write| !write.contains("metadataclusters") && !write.contains("events"));
        let shown = &api.get::<MetadataCluster>("demo")["status"]["columns"]["status"];
        (writes, shown.as_str().unwrap().to_owned())
    }

    #[tokio::test]
    async fn a_resource_that_is_created_stopped_gets_no_objects() {
        assert_eq!(step(&stopped_resource()).await, (vec![], "Stopped".into()));
    }

    #[tokio::test]
    async fn a_stop_right_after_an_upgrade_retains_and_remembers_a_leaving_datanode() {
        let api = stopped_resource();
        let cluster = valid(serde_json::from_value(json!({ "dataNodes": {} })).unwrap());
        let built = objects(&cluster, PodCounts { voters: 3, read_replicas: 0, datanodes: 2 });
        api.put::<StatefulSet>(&built.unwrap().datanodes.unwrap().pools[0].stateful_set);
        // An operator of 0.4.0 is decommissioning the third DataNode, and has removed the fourth.
        api.change::<StatefulSet>("demo-datanode", |set| {
            set["metadata"]["annotations"] = json!({});
            set["spec"]["replicas"] = 3.into();
        });
        let claims = [0, 1, 2, 3].map(|ordinal| format!("disk0-demo-datanode-{ordinal}"));
        for name in &claims {
            let labels = names::datanodes::labels("demo");
            api.put::<PersistentVolumeClaim>(&json!({
                "metadata": { "name": name, "namespace": "data", "uid": name, "labels": labels },
                "spec": { "volumeName": name },
            }));
            api.put::<PersistentVolume>(&json!({
                "metadata": { "name": name },
                "spec": { "claimRef": { "uid": name }, "persistentVolumeReclaimPolicy": "Delete" },
            }));
        }

        step(&api).await;
        assert_eq!(step(&api).await.1, "Stopped");
        let policies = claims.map(|name| {
            api.get::<PersistentVolume>(&name)["spec"]["persistentVolumeReclaimPolicy"].clone()
        });
        assert_eq!(policies, ["Retain", "Retain", "Retain", "Delete"]);
        let fetched = Box::pin(fetch::datanodes::fetch(&api.client(), &cluster)).await.unwrap();
        assert_eq!(fetched.present_pods("demo-datanode"), 3);
    }

    #[tokio::test]
    async fn an_invalid_spec_and_a_lost_node_do_not_prevent_a_stop() {
        let api = stopped_resource();
        let cluster = valid(serde_json::from_value(json!({ "dataNodes": {} })).unwrap());
        let built = objects(&cluster, PodCounts { voters: 3, read_replicas: 0, datanodes: 2 });
        let built = built.unwrap();
        api.put::<StatefulSet>(&built.stateful_set);
        api.put::<StatefulSet>(&built.datanodes.unwrap().pools[0].stateful_set);
        api.put::<Pod>(&json!({ "metadata": {
            "name": "demo-0", "namespace": "data", "labels": names::managed_selector("demo"),
            "deletionTimestamp": "2999-01-01T00:00:00Z",
        }}));
        api.change::<MetadataCluster>("demo", |live| live["spec"]["observers"] = 3.into());

        assert_eq!(step(&api).await.0, ["PATCH statefulsets/demo"]);
        assert_eq!(step(&api).await, (vec![], "Stopping".into()));
        api.change::<Pod>("demo-0", |pod| {
            pod["metadata"]["deletionTimestamp"] = "2020-01-01T00:00:00Z".into();
        });
        assert_eq!(step(&api).await.0, ["PATCH statefulsets/demo-datanode"]);
        assert_eq!(step(&api).await, (vec![], "Stopped".into()));
        let status = api.get::<MetadataCluster>("demo")["status"].to_string();
        assert!(
            status.contains("these pods: demo-0.") && status.contains("InvalidSpec"),
            "{status}"
        );
    }
}
