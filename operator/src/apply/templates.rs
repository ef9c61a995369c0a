//! Gives existing claims and pods the labels and annotations of their templates.
//!
//! The pods get them before their restart, because a policy that demands a label also refuses
//! updates of a pod without it: that of its role, and that of its owner when the StatefulSet is
//! replaced.

use std::fmt::Debug;

use k8s_openapi::NamespaceResourceScope;
use kube::api::{Api, Patch, PatchParams};
use kube::{Client, Resource, ResourceExt};
use metafs_crds::spec::templates::MetadataTemplate;
use serde::de::DeserializeOwned;
use tracing::warn;

use crate::build::templates::{PodKind, metadata_patch};
use crate::error::{Error, ErrorContext};
use crate::fetch::FetchedObjects;
use crate::ownership::ignore_missing;
use crate::validate::ValidatedCluster;

/// Returns whether all pods have their metadata.
///
/// # Errors
/// [`Error::Kubernetes`]: a claim cannot be changed.
pub async fn apply(
    client: &Client,
    cluster: &ValidatedCluster,
    fetched: &FetchedObjects,
) -> Result<bool, Error> {
    let (templates, mut is_complete) = (&cluster.templates, true);
    for (kind, pods) in
        [(PodKind::Server, &fetched.pods), (PodKind::DataNode, &fetched.datanodes.pods)]
    {
        let Some(template) = templates.pods.get(&kind) else { continue };
        for pod in pods {
            if let Err(error) = update(client, pod, &template.metadata).await {
                is_complete = false;
                let ValidatedCluster { name, namespace, .. } = cluster;
                warn!(cluster = name, namespace, %error, "a pod gets its labels only with its restart");
            }
        }
    }
    for claim in fetched.claims.iter().chain(&fetched.datanodes.claims) {
        update(client, claim, &templates.claims).await?;
    }
    Ok(is_complete)
}

async fn update<K>(client: &Client, live: &K, template: &MetadataTemplate) -> Result<(), Error>
where
    K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>
        + Clone
        + Debug
        + DeserializeOwned,
{
    let Some(patch) = metadata_patch(live.meta(), template) else { return Ok(()) };
    let api: Api<K> = Api::namespaced(client.clone(), &live.namespace().unwrap_or_default());
    let name = live.name_any();
    let result = api.patch_metadata(&name, &PatchParams::default(), &Patch::Merge(patch)).await;
    ignore_missing(result.map(drop))
        .context(|| format!("applying spec.templates to {} {name}", K::kind(&())))
}
