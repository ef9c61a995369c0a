//! Step 5: asks every server for its status, and combines it with the state of its Kubernetes
//! objects. The result is a [`View`].

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::join_all;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{ContainerStatus, PersistentVolumeClaim, Pod, PodStatus};
use k8s_openapi::jiff::Timestamp;
use kube::{Client, ResourceExt};
use metafs_admin_api::{ClusterKey, Status};
use tracing::debug;

use crate::apply::AppliedObjects;
use crate::backup::spec::ValidatedTablestore;
use crate::convert::time_since;
use crate::datanodes::observe::observe as observe_datanodes;
use crate::error::Error;
use crate::fetch::FetchedObjects;
use crate::local_volumes::{self, UnreachableMember};
use crate::names::{self, Group};
use crate::resize;
use crate::validate::ValidatedCluster;
use crate::view::{MemberView, PodView, View, VolumeView};

/// Timeout for the status of a server.
pub(crate) const STATUS_TIMEOUT: Duration = Duration::from_secs(3);
/// Time for the scheduler before an unscheduled pod counts as stuck. A new node may be starting.
const SCHEDULING_TIMEOUT: Duration = Duration::from_secs(120);

/// Reasons of a waiting container whose image cannot be pulled.
const PULL_REASONS: [&str; 2] = ["ImagePullBackOff", "ErrImagePull"];
/// Other reasons of a waiting container that do not pass by themselves.
const STUCK_REASONS: [&str; 6] = [
    "ErrImageNeverPull",
    "InvalidImageName",
    "CrashLoopBackOff",
    "CreateContainerConfigError",
    "CreateContainerError",
    "RunContainerError",
];
/// Restarts after which a failing container counts as stuck.
const MAX_RESTARTS: i32 = 2;

/// Creates clients for the admin APIs of a cluster's servers.
#[derive(Clone, Debug)]
pub struct AdminClients {
    /// Host of each pod.
    hosts: BTreeMap<String, String>,
    key: ClusterKey,
}

impl AdminClients {
    /// Uses the addresses of the pods, because DNS names may be cached.
    pub fn new(pods: &[Pod], key: String) -> Self {
        let host = |pod: &Pod| {
            let ip = pod.status.as_ref()?.pod_ip.clone()?;
            Some((pod.name_any(), if ip.contains(':') { format!("[{ip}]") } else { ip }))
        };
        Self { hosts: pods.iter().filter_map(host).collect(), key: key.into() }
    }

    /// Creates a client for the server in a pod. Returns `None` if the pod has no address yet.
    ///
    /// # Errors
    /// [`Error::Admin`]
    pub fn client(
        &self,
        pod: &str,
        timeout: Duration,
    ) -> Result<Option<metafs_admin_api::Client>, Error> {
        let Some(host) = self.hosts.get(pod) else { return Ok(None) };
        let address = format!("{host}:{}", names::ADMIN_PORT);
        Ok(Some(metafs_admin_api::Client::new(address, self.key.clone(), timeout)?))
    }
}

/// Observes the present state of a cluster.
///
/// # Errors
/// Nodes or volumes cannot be read.
pub async fn observe(
    client: &Client,
    cluster: &ValidatedCluster,
    fetched: &FetchedObjects,
    applied: &AppliedObjects,
    admin: &AdminClients,
) -> Result<View, Error> {
    let now = Timestamp::now();
    let voter_set = StatefulSetView::new(applied.voter_set.as_ref());
    let read_replica_set = StatefulSetView::new(applied.read_replica_set.as_ref());
    let voter_pods = voter_set.replicas.unwrap_or(cluster.replicas);
    let read_replica_pods = read_replica_set.replicas.unwrap_or(match &fetched.read_replica_set {
        Some(_) => cluster.read_replicas,
        // It was deleted, or there never was one.
        None => 0,
    });

    let name = &cluster.name;
    let ordinals = |group: Group, count: u32| {
        let set = names::stateful_set(name, group);
        let mut ordinals: BTreeSet<u32> = (0..count).collect();
        ordinals
            .extend(fetched.pods.iter().filter_map(|pod| names::ordinal(&set, &pod.name_any())));
        ordinals.extend(
            fetched.claims.iter().filter_map(|claim| names::claim_ordinal(&set, &claim.name_any())),
        );
        ordinals.into_iter().map(move |ordinal| (group, ordinal, names::pod(&set, ordinal)))
    };
    let all = ordinals(Group::Voters, cluster.replicas.max(voter_pods))
        .chain(ordinals(Group::ReadReplicas, cluster.read_replicas.max(read_replica_pods)));

    let revisions = [voter_set.revision, read_replica_set.revision];
    let members = join_all(all.map(|(group, ordinal, pod_name)| async move {
        let [of_voters, of_read_replicas] = revisions;
        let revision = match group {
            Group::Voters => of_voters,
            Group::ReadReplicas => of_read_replicas,
        };
        let pod = fetched.pods.iter().find(|pod| pod.name_any() == pod_name);
        let claim = fetched.claim_of(&pod_name);
        let ServerReport { server, server_error, log_filter } = match pod {
            Some(_) => request_status(admin, &pod_name).await,
            None => ServerReport::default(),
        };
        let pod_view = pod.map(|pod| pod_view(pod, revision, now));
        let (node_gone_for, volume_node_gone_for) = match (&server, &pod_view) {
            (None, view) if view.as_ref().is_none_or(|pod| !pod.ready || pod.terminating) => {
                let unready_for = view.as_ref().map_or(Duration::ZERO, |pod| pod.unready_for);
                let member = UnreachableMember { pod, claim, unready_for };
                local_volumes::nodes_gone_for(client, member, now).await?
            }
            _ => (None, None),
        };
        let volume = claim.map(|claim| volume_view(claim, volume_node_gone_for));
        Ok(MemberView {
            group,
            ordinal,
            name: pod_name,
            pod: pod_view,
            volume,
            node_gone_for,
            server,
            server_error,
            log_filter,
        })
    }))
    .await
    .into_iter()
    .collect::<Result<Vec<_>, Error>>()?;

    let view = View {
        cluster: name.clone(),
        voters_wanted: cluster.replicas,
        voter_pods,
        read_replicas_wanted: cluster.read_replicas,
        read_replica_pods,
        template_observed: voter_set.template_observed()
            && (read_replica_pods == 0 || read_replica_set.template_observed()),
        record: fetched.record(),
        restores_backup: cluster
            .tablestore
            .as_ref()
            .is_some_and(ValidatedTablestore::restores_backup),
        members,
        settings_generation: cluster.settings.generation,
        restore_roles: cluster.restore_roles,
        log_filter: cluster.log_level.clone(),
        node_loss_grace: cluster.node_loss_grace,
        credentials_version: applied.credentials_version.clone(),
        datanodes: None,
    };
    let set = applied.datanode_set.as_ref();
    let datanodes =
        observe_datanodes(client, cluster, &fetched.datanodes, set, admin, &view).await?;
    Ok(View { datanodes, ..view })
}

pub(crate) struct StatefulSetView<'a> {
    replicas: Option<u32>,
    /// Revision of the present pod template, if the StatefulSet controller has processed it.
    pub revision: Option<&'a str>,
}

impl<'a> StatefulSetView<'a> {
    pub fn new(set: Option<&'a StatefulSet>) -> Self {
        let replicas = set.and_then(|set| set.spec.as_ref()?.replicas);
        let status = set.and_then(|set| set.status.as_ref());
        let generation = set.and_then(|set| set.metadata.generation);
        Self {
            replicas: replicas.and_then(|n| u32::try_from(n).ok()),
            revision: status
                .filter(|status| status.observed_generation == generation)
                .and_then(|status| status.update_revision.as_deref()),
        }
    }

    pub fn template_observed(&self) -> bool {
        self.revision.is_some()
    }
}

/// What a server answered.
#[derive(Default)]
struct ServerReport {
    server: Option<Status>,
    server_error: Option<String>,
    log_filter: Option<String>,
}

/// Requests status and log filter of the server in a pod. If it does not answer, the report is
/// empty.
async fn request_status(admin: &AdminClients, pod: &str) -> ServerReport {
    let client = match admin.client(pod, STATUS_TIMEOUT) {
        Ok(Some(client)) => client,
        Ok(None) => return ServerReport::default(),
        Err(error) => {
            debug!(pod, %error, "creating a client for the admin API failed");
            return ServerReport::default();
        }
    };
    let (status, level) = futures::join!(client.status(), client.log_level());
    let log_filter = level.ok().map(|level| level.filter);
    match status {
        Ok(server) => ServerReport { server: Some(server), server_error: None, log_filter },
        Err(error) => {
            debug!(pod, %error, "the server did not return its status");
            let server_error = error.api_error().map(|error| error.message.clone());
            ServerReport { server: None, server_error, log_filter }
        }
    }
}

pub(crate) fn pod_view(pod: &Pod, revision: Option<&str>, now: Timestamp) -> PodView {
    let status = pod.status.as_ref();
    let condition = |type_: &str| {
        status?.conditions.as_deref()?.iter().find(|condition| condition.type_ == type_)
    };
    let ready = condition("Ready");
    let changed = ready.and_then(|ready| ready.last_transition_time.as_ref());
    let created = pod.metadata.creation_timestamp.as_ref();
    let unchanged_for = time_since(changed.or(created).map(|time| time.0), now);
    let is_ready = ready.is_some_and(|ready| ready.status == "True");
    let is_running = |container: &ContainerStatus| {
        container.state.as_ref().is_some_and(|state| state.running.is_some())
    };
    let pod_revision = pod.labels().get("controller-revision-hash").map(String::as_str);
    PodView {
        uid: pod.uid().unwrap_or_default(),
        ready: is_ready,
        running: status
            .and_then(|status| status.container_statuses.as_ref())
            .is_some_and(|containers| containers.iter().any(is_running)),
        terminating: pod.metadata.deletion_timestamp.is_some(),
        outdated: revision.is_some_and(|revision| pod_revision != Some(revision)),
        unready_for: if is_ready { Duration::ZERO } else { unchanged_for },
        ready_for: if is_ready { unchanged_for } else { Duration::ZERO },
        role: pod.labels().get(names::ROLE).cloned(),
        credentials_version: pod.annotations().get(names::CREDENTIALS_VERSION).cloned(),
        start_error: start_error(pod, unchanged_for),
    }
}

/// Returns why a pod cannot start, for users.
fn start_error(pod: &Pod, unready_for: Duration) -> Option<String> {
    let status = pod.status.as_ref()?;
    if status.phase.as_deref() == Some("Failed") {
        let reason = status.message.as_deref().or(status.reason.as_deref());
        return Some(format!("the pod failed: {}", reason.unwrap_or("no reason given")));
    }
    scheduling_error(status, unready_for).or_else(|| {
        let containers = status.container_statuses.iter().flatten();
        containers.filter(|container| !container.ready).find_map(container_error)
    })
}

fn scheduling_error(status: &PodStatus, unready_for: Duration) -> Option<String> {
    let unscheduled = status.conditions.iter().flatten().find(|condition| {
        condition.type_ == "PodScheduled"
            && condition.status == "False"
            && unready_for >= SCHEDULING_TIMEOUT
    })?;
    let reason = unscheduled.message.as_deref().unwrap_or("no reason given");
    Some(format!("cannot be scheduled: {reason}"))
}

fn container_error(container: &ContainerStatus) -> Option<String> {
    let image = &container.image;
    // A crashing container also runs for a moment between two crashes.
    let last_exit = container.last_state.as_ref().and_then(|state| state.terminated.as_ref());
    let crash =
        last_exit.filter(|exit| exit.exit_code != 0 && container.restart_count >= MAX_RESTARTS);
    if let Some(exit) = crash {
        let log = || exit.message.as_deref().unwrap_or_default().trim().lines();
        // A DataNode prints a banner after the reason.
        let last_line = log().rfind(|line| line.contains("Exiting with status")).or(log().last());
        let reason = last_line.or(exit.reason.as_deref()).unwrap_or("no reason given");
        let reason: String = reason.chars().take(300).collect();
        return Some(format!(
            "image {image} keeps crashing with exit code {}: {reason}",
            exit.exit_code
        ));
    }
    let waiting = container.state.as_ref().and_then(|state| state.waiting.as_ref())?;
    match waiting.reason.as_deref()? {
        // The kubelet alternates between two reasons. This text stays the same.
        reason if PULL_REASONS.contains(&reason) => Some(format!("image {image} cannot be pulled")),
        reason if STUCK_REASONS.contains(&reason) => {
            let message = waiting.message.as_deref().unwrap_or_default();
            Some(format!("{reason} of image {image}: {message}"))
        }
        _ => None,
    }
}

fn volume_view(claim: &PersistentVolumeClaim, node_gone_for: Option<Duration>) -> VolumeView {
    VolumeView {
        uid: claim.uid().unwrap_or_default(),
        lost: claim.status.as_ref().and_then(|status| status.phase.as_deref()) == Some("Lost"),
        terminating: claim.metadata.deletion_timestamp.is_some(),
        capacity: resize::capacity(claim),
        provided: resize::provided(claim),
        node_gone_for,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn debug_output_does_not_show_the_key() {
        let admin = AdminClients { hosts: BTreeMap::new(), key: "secret".into() };
        assert!(!format!("{admin:?}").contains("secret"));
    }

    fn pod(status: serde_json::Value) -> Pod {
        serde_json::from_value(json!({
            "apiVersion": "v1", "kind": "Pod",
            "metadata": { "name": "demo-0", "uid": "u", "labels": { "controller-revision-hash": "a" } },
            "status": status,
        }))
        .unwrap()
    }

    #[test]
    fn the_error_explains_why_a_pod_cannot_start() {
        let waiting = |reason: &str, last: serde_json::Value| {
            let status = json!({ "containerStatuses": [{
                "name": "metaserver", "image": "x:1", "imageID": "", "ready": false, "restartCount": 0,
                "state": { "waiting": { "reason": reason, "message": "back-off" } }, "lastState": last,
            }]});
            start_error(&pod(status), Duration::ZERO)
        };
        for reason in ["ImagePullBackOff", "ErrImagePull"] {
            assert_eq!(waiting(reason, json!({})).as_deref(), Some("image x:1 cannot be pulled"));
        }
        let want = "InvalidImageName of image x:1: back-off";
        assert_eq!(waiting("InvalidImageName", json!({})).as_deref(), Some(want));
        assert_eq!(waiting("ContainerCreating", json!({})), None);
    }

    #[test]
    fn a_crashing_container_has_an_error_also_between_crashes() {
        let crashed = |restarts: i32, state: serde_json::Value, ready: bool| {
            let status = json!({ "containerStatuses": [{
                "name": "metaserver", "image": "x:1", "imageID": "", "ready": ready, "restartCount": restarts, "state": state,
                "lastState": { "terminated": { "exitCode": 2, "message": "starting\nbad config\n" } },
            }]});
            start_error(&pod(status), Duration::ZERO)
        };
        let want = Some("image x:1 keeps crashing with exit code 2: bad config");
        assert_eq!(
            crashed(3, json!({ "waiting": { "reason": "CrashLoopBackOff" } }), false).as_deref(),
            want
        );
        assert_eq!(crashed(3, json!({ "running": {} }), false).as_deref(), want);
        assert_eq!(crashed(3, json!({ "running": {} }), true), None);
        assert_eq!(crashed(1, json!({ "running": {} }), false), None);
    }

    #[test]
    fn an_unscheduled_pod_has_an_error_only_after_a_timeout() {
        let status = json!({ "conditions": [
            { "type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": "no node fits" },
        ]});
        assert_eq!(start_error(&pod(status.clone()), Duration::from_secs(10)), None);
        let stuck = start_error(&pod(status), Duration::from_secs(300));
        assert_eq!(stuck.as_deref(), Some("cannot be scheduled: no node fits"));
    }

    #[test]
    fn a_pod_is_outdated_only_against_a_known_revision() {
        let now = Timestamp::now();
        assert!(!pod_view(&pod(json!({})), None, now).outdated);
        assert!(!pod_view(&pod(json!({})), Some("a"), now).outdated);
        assert!(pod_view(&pod(json!({})), Some("b"), now).outdated);
    }
}
