//! Lets the backup catch up before the volumes of a deleted resource are deleted too.

use std::time::Duration;

use futures::future::join_all;
use k8s_openapi::jiff::Timestamp;
use kube::{Resource, ResourceExt};
use metafs_admin_api::{Status, UploadPhase};
use metafs_crds::MetadataCluster;

use super::context::Context;
use crate::convert::time_since;
use crate::error::Error;
use crate::events::{self, ClusterEvent};
use crate::fetch::{self, fetch};
use crate::finalize::has_finalizer;
use crate::metrics::ClusterLabels;
use crate::observe::AdminClients;
use crate::validate::{fallback, validate};

/// A store that does not answer delays the deletion by this time.
const MAX_WAIT: Duration = Duration::from_secs(30);
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);

/// Whether the deletion must wait for the upload of earlier changes.
///
/// # Errors
/// [`Error::Kubernetes`]
pub async fn is_pending(
    context: &Context,
    ClusterLabels { namespace, name }: &ClusterLabels,
    resource: &MetadataCluster,
) -> Result<bool, Error> {
    let deleted = resource.meta().deletion_timestamp.as_ref().filter(|_| has_finalizer(resource));
    let Some(deleted) = deleted.map(|time| time.0) else { return Ok(false) };
    let client = &context.client;
    let record = fetch::upgrade::record(client, namespace, name).await?;
    let cluster = validate(resource, &context.settings, record.clone())
        .ok()
        .or_else(|| fallback::last_accepted(resource, &context.settings, &record))
        .or_else(|| fallback::valid_part(resource, &context.settings, &record));
    let Some(cluster) = cluster.filter(|cluster| cluster.backup.is_some()) else {
        return Ok(false);
    };
    let mut fetched = fetch(client, namespace, name, None).await?;
    if fetched.voter_set.is_none() {
        return Ok(false);
    }
    fetched.security = fetch::security::fetch(client, &cluster).await?;
    let admin = &AdminClients::new(&cluster, &fetched);
    let servers = join_all(fetched.pods.iter().map(|pod| async move {
        admin.client(&pod.name_any(), STATUS_TIMEOUT).ok()??.status().await.ok()
    }));
    if !servers.await.iter().flatten().any(|server| is_behind(server, deleted)) {
        return Ok(false);
    }
    if time_since(Some(deleted), Timestamp::now()) < MAX_WAIT {
        return Ok(true);
    }
    let message = "The cluster is deleted although its backup lacks the newest changes.";
    let event = ClusterEvent::warning("DeletedAheadOfBackup", "Delete", message);
    events::publish(&context.recorder, &resource.object_ref(&()), &[event]).await;
    Ok(false)
}

/// Whether a server has yet to upload changes from before the second `deleted` ended.
fn is_behind(server: &Status, deleted: Timestamp) -> bool {
    let Some(backup) = server.backup.as_ref().filter(|backup| !backup.closed) else { return false };
    backup.upload.as_ref().is_some_and(|upload| match upload.phase {
        UploadPhase::Starting | UploadPhase::TakingOver | UploadPhase::Backfill => true,
        UploadPhase::Tailing => {
            upload.checkpoint_index < server.applied_index
                && upload.checkpoint_time_ms / 1000 <= deleted.as_second()
        }
        UploadPhase::WaitingForOwner | UploadPhase::Fenced | UploadPhase::BackupExists => false,
    })
}
