//! Step 7: executes the decided step, and housekeeping.
//!
//! Each step can be repeated. If the operator dies in the middle, the next reconcile decides again
//! from what it observes.

use std::collections::BTreeSet;
use std::time::Duration;

use k8s_openapi::api::core::v1::{Pod, Secret};
use kube::api::{Api, DeleteParams, Patch, PatchParams, Preconditions};
use kube::{Client, ResourceExt};
use metafs_admin_api::{
    InitRequest, LearnerRequest, LogLevel, NodeId, TransferRequest, VotersRequest,
};
use metafs_crds::{MetadataCluster, RESTORE_ROLES_ANNOTATION};
use metafs_namespace::settings::DatanodeSettings;
use serde_json::{Value, json};
use tracing::warn;

use crate::applier::apply_once;
use crate::build::{self, secret};
use crate::datanodes::names::SERVERS;
use crate::decide::{Housekeeping, Step};
use crate::error::{Error, ErrorContext};
use crate::events::ClusterEvent;
use crate::fetch::FetchedObjects;
use crate::names;
use crate::observe::AdminClients;
use crate::ownership::{delete, ignore_missing};
use crate::validate::ValidatedCluster;
use crate::view::View;

/// Timeout for requests to the leader. A change of the voters needs two rounds of replication.
const ADMIN_TIMEOUT: Duration = Duration::from_secs(20);

/// What steps and housekeeping need.
#[derive(Clone, Copy)]
pub struct StepContext<'a> {
    pub client: &'a Client,
    pub cluster: &'a ValidatedCluster,
    pub fetched: &'a FetchedObjects,
    pub view: &'a View,
    pub admin: &'a AdminClients,
}

/// Executes a step, and returns events about it.
///
/// # Errors
/// The step failed, or its result is not known.
pub async fn execute(context: StepContext<'_>, step: &Step) -> Result<Vec<ClusterEvent>, Error> {
    let StepContext { client, cluster, fetched, .. } = context;
    let event = match step {
        Step::RecordFormation { nodes, cluster_id } => {
            let cluster_id = cluster_id.clone().unwrap_or_else(new_cluster_id);
            let fields =
                [(secret::CLUSTER_ID, cluster_id.as_str()), (secret::FORMED_OF, &node_list(nodes))];
            record(context, &fields).await?;
            return Ok(Vec::new());
        }
        Step::RecordRestore { lost, nodes } => {
            let cluster_id = new_cluster_id();
            let fields = [
                (secret::CLUSTER_ID, cluster_id.as_str()),
                (secret::FORMED_OF, &node_list(nodes)),
                (secret::STANDS_IN_FOR, lost),
            ];
            record(context, &fields).await?;
            let message = format!(
                "All volumes of cluster {lost} are lost. The new cluster {cluster_id} replaces it, \
                 and restores its backup."
            );
            ClusterEvent::warning("ClusterLost", "Form", message)
        }
        Step::AdoptClusterId { cluster_id } => {
            record(context, &[(secret::CLUSTER_ID, cluster_id)]).await?;
            let message = format!("The volumes belong to cluster {cluster_id}.");
            ClusterEvent::normal("ClusterFound", "Adopt", message)
        }
        Step::FormCluster { via, cluster_id, members } => {
            let request = InitRequest {
                format: None,
                cluster_id: cluster_id.clone(),
                members: members.clone(),
                settings: cluster.settings.clone(),
            };
            member(context, via)?.init(&request).await?;
            let message = format!("Formed cluster {cluster_id} with {} voters.", members.len());
            ClusterEvent::normal("Formed", "Form", message)
        }
        Step::AddLearner { node, member, replaces } => {
            let request = LearnerRequest { node_id: *node, member: member.clone() };
            leader(context)?.add_learner(&request).await?;
            let name = &member.name;
            let message = match replaces {
                Some(old) => format!(
                    "{name} has a new, empty volume (node {node}, before {old}) and receives the \
                     data."
                ),
                None => format!("Added {name} (node {node}). It receives the data."),
            };
            ClusterEvent::normal("MemberAdded", "ChangeMembers", message)
        }
        Step::SetVoters { voters, expected_membership_index, joining, leaving } => {
            let request = VotersRequest {
                voters: voters.clone(),
                expected_membership_index: Some(*expected_membership_index),
            };
            leader(context)?.set_voters(&request).await?;
            voters_event(joining, leaving, voters.len())
        }
        Step::RemoveLearner { node, name: _ } => {
            leader(context)?.remove_member(*node).await?;
            return Ok(Vec::new());
        }
        Step::TransferLeader { to, name: _ } => {
            leader(context)?.transfer_leader(&TransferRequest { to: Some(*to) }).await?;
            return Ok(Vec::new());
        }
        Step::Restart { pod, uid } => {
            delete_pod(client, cluster, pod, uid, false).await?;
            return Ok(Vec::new());
        }
        Step::MovePod { pod, uid, why } => {
            delete_pod(client, cluster, pod, uid, true).await?;
            let message =
                format!("Deleted pod {pod}: {why}. It starts on another node with its volume.");
            ClusterEvent::warning("PodMoved", "MovePod", message)
        }
        Step::ReplaceVolume { pod, claim_uid, pod_uid, force, why } => {
            // The claim is deleted first, so that the new pod cannot use it.
            if let Some(uid) = claim_uid {
                delete_claim(client, cluster, fetched, pod, uid).await?;
            }
            if let Some(uid) = pod_uid {
                delete_pod(client, cluster, pod, uid, *force).await?;
            }
            let message = format!(
                "Deleted pod and volume of {pod}: {why}. It starts again as a new member, and \
                 receives the data from the others."
            );
            ClusterEvent::warning("VolumeReplaced", "ReplaceVolume", message)
        }
        Step::DeleteVolume { pod, claim_uid } => {
            delete_claim(client, cluster, fetched, pod, claim_uid).await?;
            let message = format!("Deleted the volume of {pod}, which has left the cluster.");
            ClusterEvent::normal("VolumeDeleted", "DeleteVolume", message)
        }
        Step::Shrink { group, to } => {
            apply_once(client, &build::resized(cluster, *group, *to)?).await?;
            return Ok(Vec::new());
        }
        Step::DataNodes(step) => return crate::datanodes::execute::execute(context, step).await,
    };
    Ok(vec![event])
}

fn new_cluster_id() -> String {
    uuid::Uuid::new_v4().to_string()
}

fn node_list(nodes: &BTreeSet<NodeId>) -> String {
    nodes.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
}

fn voters_event(joining: &[String], leaving: &[String], voters: usize) -> ClusterEvent {
    let (reason, message) = if !joining.is_empty() && joining == leaving {
        let message = format!("{} has a vote again, with its new volume.", joining.join(", "));
        ("MemberReplaced", message)
    } else if joining.is_empty() {
        let message = format!("{} left the cluster. It has {voters} voters.", leaving.join(", "));
        ("MemberRemoved", message)
    } else {
        let message = format!("{} joined the cluster. It has {voters} voters.", joining.join(", "));
        ("MemberJoined", message)
    };
    ClusterEvent::normal(reason, "ChangeMembers", message)
}

/// Executes housekeeping. Errors are logged, and the next reconcile tries again. Returns why the
/// servers reject the settings, if they do.
pub async fn execute_housekeeping(
    context: StepContext<'_>,
    tasks: &[Housekeeping],
) -> Option<String> {
    let mut settings_error = None;
    let paused = context.cluster.paused;
    for task in tasks.iter().filter(|task| !paused || task.runs_while_paused()) {
        let result = match task {
            Housekeeping::PutSettings => put_settings(context).await,
            Housekeeping::SetLogLevel { pod } => set_log_level(context, pod).await,
            Housekeeping::RestoreRoles => restore_roles(context).await,
            Housekeeping::RecordClaims { claims } => {
                record(context, &[(secret::CLAIMS, &secret::format_claims(claims))]).await
            }
            Housekeeping::LabelRole { pod, uid, role } => {
                let metadata = json!({ "uid": uid, "labels": { names::ROLE: role } });
                patch_pod_metadata(context, pod, metadata).await
            }
            Housekeeping::AnnotateCredentials { pod, uid, version } => {
                let annotations = json!({ names::CREDENTIALS_VERSION: version });
                let metadata = json!({ "uid": uid, "annotations": annotations });
                patch_pod_metadata(context, pod, metadata).await
            }
            Housekeeping::PutDataNodeSettings(settings) => {
                put_datanode_settings(context, settings).await
            }
            Housekeeping::AnnotateServers { pod, uid, servers } => {
                let metadata = json!({ "uid": uid, "annotations": { SERVERS: servers } });
                patch_pod_metadata(context, pod, metadata).await
            }
        };
        if let Err(error) = result {
            if *task == Housekeeping::PutSettings {
                settings_error = error.rejected_settings();
            }
            let ValidatedCluster { name, namespace, .. } = context.cluster;
            warn!(cluster = name, namespace, ?task, %error, "housekeeping failed; retrying");
        }
    }
    settings_error
}

async fn put_settings(context: StepContext<'_>) -> Result<(), Error> {
    leader(context)?.put_settings(&context.cluster.settings).await?;
    Ok(())
}

async fn put_datanode_settings(
    context: StepContext<'_>,
    settings: &DatanodeSettings,
) -> Result<(), Error> {
    leader(context)?.put_datanode_settings(settings).await?;
    Ok(())
}

async fn set_log_level(context: StepContext<'_>, pod: &str) -> Result<(), Error> {
    let level = LogLevel { filter: context.cluster.log_level.clone() };
    member(context, pod)?.set_log_level(&level).await?;
    Ok(())
}

/// Resets forced roles, then removes the annotation that asked for it. If the operator dies in
/// between, the next reconcile repeats this without an effect.
async fn restore_roles(context: StepContext<'_>) -> Result<(), Error> {
    leader(context)?.clear_forced_roles().await?;
    let ValidatedCluster { name, namespace, .. } = context.cluster;
    let resources: Api<MetadataCluster> = Api::namespaced(context.client.clone(), namespace);
    let patch = json!({ "metadata": { "annotations": { RESTORE_ROLES_ANNOTATION: null } } });
    resources
        .patch_metadata(name, &PatchParams::default(), &Patch::Merge(&patch))
        .await
        .context(|| format!("removing an annotation of MetadataCluster {name}"))?;
    Ok(())
}

/// Changes labels or annotations of a pod, without a restart. The API server rejects the patch if
/// another pod has the name by now, because `metadata` has the uid.
async fn patch_pod_metadata(
    context: StepContext<'_>,
    pod: &str,
    metadata: Value,
) -> Result<(), Error> {
    let pods: Api<Pod> = Api::namespaced(context.client.clone(), &context.cluster.namespace);
    let patch = json!({ "metadata": metadata });
    pods.patch_metadata(pod, &PatchParams::default(), &Patch::Merge(&patch))
        .await
        .context(|| format!("changing the metadata of pod {pod}"))?;
    Ok(())
}

fn member(context: StepContext<'_>, pod: &str) -> Result<metafs_admin_api::Client, Error> {
    let no_address = || Error::MissingField { object: format!("pod {pod}"), field: "address" };
    context.admin.client(pod, ADMIN_TIMEOUT)?.ok_or_else(no_address)
}

fn leader(context: StepContext<'_>) -> Result<metafs_admin_api::Client, Error> {
    let name = context.view.leader().map(|leader| leader.member.name.clone());
    let no_leader = || Error::MissingField {
        object: format!("cluster {}", context.cluster.name),
        field: "leader",
    };
    member(context, &name.ok_or_else(no_leader)?)
}

/// Writes fields of the cluster's Secret, unless it has changed since it was read. So two operators
/// can never both record a formation.
async fn record(context: StepContext<'_>, fields: &[(&str, &str)]) -> Result<(), Error> {
    let name = names::secret(&context.cluster.name);
    let version = context.fetched.secret.as_ref().and_then(ResourceExt::resource_version);
    let no_version =
        || Error::MissingField { object: format!("Secret {name}"), field: "resourceVersion" };
    let data: serde_json::Map<String, Value> =
        fields.iter().map(|(key, value)| ((*key).to_owned(), (*value).into())).collect();
    let patch = json!({
        "metadata": { "resourceVersion": version.ok_or_else(no_version)? },
        "stringData": data,
    });
    let secrets: Api<Secret> = Api::namespaced(context.client.clone(), &context.cluster.namespace);
    secrets
        .patch(&name, &PatchParams::default(), &Patch::Merge(&patch))
        .await
        .context(|| format!("writing Secret {name}"))?;
    Ok(())
}

/// Deletes a pod, unless another one has the name by now. `force`: without the confirmation of its
/// node.
pub(crate) async fn delete_pod(
    client: &Client,
    cluster: &ValidatedCluster,
    name: &str,
    uid: &str,
    force: bool,
) -> Result<(), Error> {
    let pods: Api<Pod> = Api::namespaced(client.clone(), &cluster.namespace);
    let exactly = Preconditions { uid: Some(uid.to_owned()), resource_version: None };
    let params = DeleteParams {
        grace_period_seconds: force.then_some(0),
        preconditions: Some(exactly),
        ..DeleteParams::default()
    };
    ignore_missing(pods.delete(name, &params).await.map(drop))
        .context(|| format!("deleting pod {name}"))
}

/// Deletes the volume claim of a pod, unless others made it.
async fn delete_claim(
    client: &Client,
    cluster: &ValidatedCluster,
    fetched: &FetchedObjects,
    pod: &str,
    uid: &str,
) -> Result<(), Error> {
    let claim = fetched.claims.iter().find(|claim| claim.uid().as_deref() == Some(uid));
    let foreign =
        || Error::ForeignClaim { claim: names::claim(pod), cluster: cluster.name.clone() };
    delete(client, claim.ok_or_else(foreign)?, DeleteParams::default()).await
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake_api::FakeApi;
    use crate::fetch::fetch;
    use crate::resize::resize_claims;
    use crate::validate::tests::valid;
    use k8s_openapi::api::core::v1::PersistentVolumeClaim;
    use metafs_crds::MetadataClusterSpec;

    #[tokio::test]
    async fn a_volume_claim_of_others_is_neither_resized_nor_deleted() {
        let api = FakeApi::default();
        let (client, cluster) = (api.client(), valid(MetadataClusterSpec::default()));
        let managed = json!(names::managed_selector("demo"));
        api.put::<Pod>(&json!({ "metadata": { "name": "demo-0", "labels": managed } }));
        api.put::<PersistentVolumeClaim>(&json!({
            "metadata": { "name": "data-demo-0", "namespace": "data", "uid": "u" },
            "spec": { "resources": { "requests": { "storage": "5Gi" } }, "volumeName": "v" },
            "status": { "capacity": { "storage": "5Gi" } },
        }));

        let fetched = fetch(&client, "data", "demo", None).await.unwrap();
        assert!(fetched.claims.is_empty());
        assert!(fetched.claim_of("demo-0").is_some());
        resize_claims(&client, &cluster, &fetched).await.unwrap();
        let error = delete_claim(&client, &cluster, &fetched, "demo-0", "u").await.unwrap_err();
        assert!(matches!(error, Error::ForeignClaim { .. }), "{error}");
        assert_eq!(api.writes(), [""; 0]);

        // The user follows the advice in the message.
        api.change::<PersistentVolumeClaim>("data-demo-0", |claim| {
            claim["metadata"]["labels"] = managed;
        });
        let fetched = fetch(&client, "data", "demo", None).await.unwrap();
        resize_claims(&client, &cluster, &fetched).await.unwrap();
        delete_claim(&client, &cluster, &fetched, "demo-0", "u").await.unwrap();
        let claim = "persistentvolumeclaims/data-demo-0";
        assert_eq!(api.writes(), [format!("PATCH {claim}"), format!("DELETE {claim}")]);
    }
}
