//! Executes the housekeeping tasks.

use k8s_openapi::api::core::v1::Pod;
use kube::api::{Api, Patch, PatchParams};
use metafs_admin_api::LogLevel;
use metafs_crds::{MetadataCluster, RESTORE_ROLES_ANNOTATION};
use metafs_namespace::settings::DatanodeSettings;
use serde_json::{Value, json};
use tracing::warn;

use super::context::{StepContext, TaskErrors, leader, member, record};
use super::format::lock;
use super::{claims, continuation};
use crate::apply::server_side::apply_once;
use crate::decide::Housekeeping;
use crate::error::{Error, ErrorContext};
use crate::names::{self, datanodes::SERVERS};
use crate::validate::ValidatedCluster;
use crate::{build, cluster_secret};

/// Executes housekeeping. The rejection says why the servers reject the settings.
pub async fn execute_housekeeping(context: StepContext<'_>, tasks: &[Housekeeping]) -> TaskErrors {
    let mut errors = TaskErrors::default();
    let paused = context.cluster.paused;
    for task in tasks.iter().filter(|task| !paused || task.runs_while_paused()) {
        let result = match task {
            Housekeeping::PutSettings => put_settings(context).await,
            Housekeeping::SetLogLevel { pod } => set_log_level(context, pod).await,
            Housekeeping::AcceptImage => accept_image(context).await,
            Housekeeping::Lock { format } => lock(context, *format).await,
            Housekeeping::RestoreRoles => restore_roles(context).await,
            Housekeeping::RecordClaims { claims } => {
                record(context, &[(cluster_secret::CLAIMS, &cluster_secret::format_claims(claims))])
                    .await
            }
            Housekeeping::RecordRefused { survivor } => {
                continuation::record_refused(context, *survivor).await
            }
            Housekeeping::HaltFormer { pod, successor } => {
                continuation::halt(context, pod, successor).await
            }
            Housekeeping::MarkClaim { pod, keeps_files } => {
                claims::mark(context, pod, *keeps_files).await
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
            if let (Housekeeping::PutSettings, Some(why)) = (task, error.rejection()) {
                errors.rejection = Some(why);
            } else {
                errors.other.get_or_insert_with(|| error.user_message());
            }
            let ValidatedCluster { name, namespace, .. } = context.cluster;
            warn!(cluster = name, namespace, ?task, %error, "housekeeping failed; retrying");
        }
    }
    errors
}

async fn put_settings(context: StepContext<'_>) -> Result<(), Error> {
    let (mut settings, _) = context.cluster.settings_at(context.view.format());
    // Only a new generation resets forced roles.
    if let Some(present) = &context.view.leader_settings {
        settings.forced_roles.clone_from(&present.forced_roles);
    }
    leader(context)?.put_settings_with_move(&settings).await?;
    Ok(())
}

async fn accept_image(context: StepContext<'_>) -> Result<(), Error> {
    let record = build::upgrade::record(context.cluster, &context.cluster.declared_image);
    apply_once(context.client, &record).await.map(drop)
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
