//! Writes the status of a resource, and publishes events about its changes.

use std::time::Instant;

use k8s_openapi::api::core::v1::ObjectReference;
use kube::api::{Api, DynamicObject, Patch, PatchParams};
use kube::core::ApiResource;
use metafs_crds::{MetadataCluster, MetadataClusterStatus, condition};
use tracing::info;

use super::context::Context;
use crate::error::{Error, ErrorContext};
use crate::metrics::ClusterLabels;
use crate::triggers::COUNT_INTERVAL;
use crate::{events, names, status};

pub(super) struct StatusWriter<'a> {
    pub context: &'a Context,
    pub labels: &'a ClusterLabels,
    /// The resource, for events.
    pub reference: ObjectReference,
    pub previous: Option<&'a MetadataClusterStatus>,
}

impl StatusWriter<'_> {
    /// Writes the status if necessary ([`status::must_write`]). Returns whether it was written.
    pub async fn write(&self, status: &MetadataClusterStatus) -> Result<bool, Error> {
        let Self { context, labels, .. } = self;
        let is_ready =
            status.conditions.iter().any(|c| c.type_ == condition::READY && c.status == "True");
        context.metrics.set_ready(labels, Some(is_ready));
        let interval = context.settings.poll.min(COUNT_INTERVAL);
        let last_write = context.with_history(labels, |history| history.status_written);
        let numbers_due = last_write.is_none_or(|last| last.elapsed() >= interval);
        if !status::must_write(self.previous, status, numbers_due) {
            return Ok(false);
        }
        self.patch(status).await?;
        context.with_history(labels, |history| history.status_written = Some(Instant::now()));
        let events = status::events::changes(self.previous, status);
        for event in &events {
            info!(
                cluster = labels.name,
                namespace = labels.namespace,
                reason = event.reason,
                "{}",
                event.message
            );
        }
        events::publish(&context.recorder, &self.reference, &events).await;
        Ok(true)
    }

    async fn patch(&self, status: &MetadataClusterStatus) -> Result<(), Error> {
        let name = &self.labels.name;
        let kind = ApiResource::erase::<MetadataCluster>(&());
        let patch = serde_json::json!({
            "apiVersion": kind.api_version,
            "kind": kind.kind,
            "metadata": { "name": name },
            "status": status,
        });
        let params = PatchParams::apply(names::STATUS_MANAGER).force();
        untyped_resources(self.context, &self.labels.namespace)
            .patch_status(name, &params, &Patch::Apply(&patch))
            .await
            .context(|| format!("writing the status of MetadataCluster {name}"))?;
        Ok(())
    }
}

/// The resources as JSON, because their specs may be invalid.
pub(super) fn untyped_resources(context: &Context, namespace: &str) -> Api<DynamicObject> {
    let kind = ApiResource::erase::<MetadataCluster>(&());
    Api::namespaced_with(context.client.clone(), namespace, &kind)
}
