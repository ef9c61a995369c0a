//! Drains a deleted cluster into its backup and then deletes the DataNodes' volumes, if
//! `spec.dataNodes.deleteVolumesAfterDrain` asks for this.

use std::time::Duration;

use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use k8s_openapi::jiff::Timestamp;
use kube::api::DeleteParams;
use kube::{Resource, ResourceExt};
use metafs_admin_api::{ClientError, ErrorCode, Role, Status};
use metafs_crds::{MetadataCluster, VolumeRetention};
use metafs_namespace::features::BLOCK_BACKUP;
use tracing::warn;

use super::context::Context;
use super::status_writer::StatusWriter;
use crate::decide::datanodes::deletion::{self, Next};
use crate::error::Error;
use crate::events::{self, ClusterEvent};
use crate::metrics::ClusterLabels;
use crate::names::datanodes::HostNames;
use crate::observe::AdminClients;
use crate::ownership::delete;
use crate::validate::ValidatedCluster;
use crate::view::passive;
use crate::{fetch, finalize, status};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Takes the next step. Returns whether the deletion must wait for the drain.
///
/// # Errors
/// [`Error::Kubernetes`]
pub async fn is_pending(
    context: &Context,
    resource: &MetadataCluster,
    cluster: &ValidatedCluster,
    admin: &AdminClients,
    servers: &[Status],
) -> Result<bool, Error> {
    if !is_requested(resource) {
        return Ok(false);
    }
    let client = &context.client;
    let mut claims = fetch::datanodes::fetch(client, cluster).await?.claims;
    claims.retain(|claim| claim.metadata.deletion_timestamp.is_none());
    let live = finalize::live_resource(client, resource).await?;
    let Some(resource) = live.filter(|live| is_requested(live) && !claims.is_empty()) else {
        return Ok(false);
    };
    let event = match drain(admin, servers, &hosts(cluster, &claims)).await? {
        Next::StartDrain | Next::Wait => {
            return report_wait(context, &resource, cluster).await.map(|()| true);
        }
        Next::KeepVolumes(why) => {
            let message = format!("The volumes of the DataNodes stay, because {why}.");
            ClusterEvent::warning("DataNodeVolumesKept", "Delete", message)
        }
        Next::DeleteVolumes => {
            // Kubernetes removes each claim when its pod has ended with the resource.
            for claim in &claims {
                delete(client, claim, DeleteParams::default()).await?;
            }
            let message = "The backup contains every file. Deleted the volumes of the DataNodes.";
            ClusterEvent::normal("DataNodeVolumesDeleted", "Delete", message)
        }
    };
    events::publish(&context.recorder, &resource.object_ref(&()), &[event]).await;
    Ok(false)
}

fn is_requested(MetadataCluster { spec, .. }: &MetadataCluster) -> bool {
    spec.volume_retention == VolumeRetention::Delete
        && spec.data_nodes.as_ref().is_some_and(|own| own.delete_volumes_after_drain == Some(true))
}

/// The host name of the DataNode of each claim.
fn hosts(cluster: &ValidatedCluster, claims: &[PersistentVolumeClaim]) -> Vec<String> {
    let hosts = HostNames::new(&cluster.name, &cluster.namespace, &cluster.cluster_domain);
    let host = |claim: String| hosts.host(claim.split_once('-').map_or(&claim, |(_, pod)| pod));
    claims.iter().map(ResourceExt::name_any).map(host).collect()
}

/// Asks the leader, and starts the drain if none runs.
async fn drain(admin: &AdminClients, servers: &[Status], hosts: &[String]) -> Result<Next, Error> {
    let term = servers.iter().map(|server| server.term).max();
    let leads = |server: &&Status| server.role == Role::Active && Some(server.term) == term;
    let Some(leader) = servers.iter().find(leads) else { return Ok(Next::Wait) };
    if !leader.format_version.has(BLOCK_BACKUP) {
        return Ok(Next::KeepVolumes("the format version is too low for a drain".into()));
    }
    if passive::cause(leader).is_some() {
        return Ok(Next::KeepVolumes("a cluster that moves from or to HDFS cannot drain".into()));
    }
    let name = &leader.own.name;
    let Some(client) = admin.client(name, REQUEST_TIMEOUT)? else { return Ok(Next::Wait) };
    let step = async {
        let next = deletion::next(leader.backup.as_ref(), &client.datanodes().await?, hosts);
        if next == Next::StartDrain {
            client.set_draining(true).await?;
        }
        Ok::<_, ClientError>(next)
    };
    Ok(step.await.unwrap_or_else(|error| match error.api_error() {
        Some(answer) if answer.code == ErrorCode::Conflict => {
            Next::KeepVolumes(format!("the leader refuses a drain ({})", answer.message))
        }
        _ => {
            warn!(leader = name, %error, "a request for the drain failed; retrying");
            Next::Wait
        }
    }))
}

async fn report_wait(
    context: &Context,
    resource: &MetadataCluster,
    ValidatedCluster { namespace, name, .. }: &ValidatedCluster,
) -> Result<(), Error> {
    let message = "The deletion waits until a leader reports that the backup contains every file. \
                   `metactl status` shows the progress. To keep the volumes of the DataNodes \
                   instead, set spec.dataNodes.deleteVolumesAfterDrain to false.";
    let (previous, reference) = (resource.status.as_ref(), resource.object_ref(&()));
    let generation = resource.meta().generation.unwrap_or_default();
    let status =
        status::stalled(generation, "WaitingForDrain", message.into(), previous, Timestamp::now());
    let labels = &ClusterLabels { namespace: namespace.clone(), name: name.clone() };
    StatusWriter { context, labels, reference, previous }.write(&status).await.map(drop)
}
