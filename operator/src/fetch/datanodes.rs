//! Fetches the existing objects of the DataNodes from Kubernetes.

use std::collections::BTreeMap;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use kube::api::{Api, ListParams};
use kube::{Client, ResourceExt};

use super::replicas::live_replicas;
use crate::error::{Error, ErrorContext};
use crate::names::datanodes as names;
use crate::names::format_selector;
use crate::ownership::is_managed;
use crate::validate::ValidatedCluster;
use crate::validate::datanodes::MAX_REPLICAS;

/// The existing objects that the operator made for DataNodes.
#[derive(Clone, Debug, Default)]
pub struct FetchedDataNodes {
    pub set: Option<StatefulSet>,
    pub pods: Vec<Pod>,
    pub claims: Vec<PersistentVolumeClaim>,
    /// Why the volumes of deleted claims are not retained, by the names of the claims.
    pub retain_errors: BTreeMap<String, String>,
}

/// Fetches the objects, if the cluster declares DataNodes.
///
/// # Errors
/// [`Error::Kubernetes`]
pub async fn fetch(client: &Client, cluster: &ValidatedCluster) -> Result<FetchedDataNodes, Error> {
    if cluster.datanodes.is_none() {
        return Ok(FetchedDataNodes::default());
    }
    let sets: Api<StatefulSet> = Api::namespaced(client.clone(), &cluster.namespace);
    let pods: Api<Pod> = Api::namespaced(client.clone(), &cluster.namespace);
    let claims: Api<PersistentVolumeClaim> = Api::namespaced(client.clone(), &cluster.namespace);
    let name = names::stateful_set(&cluster.name);
    let managed = ListParams::default().labels(&format_selector(&names::labels(&cluster.name)));
    let (set, pods, claims) =
        futures::join!(sets.get_opt(&name), pods.list(&managed), claims.list(&managed));
    let set = set.context(|| format!("reading StatefulSet {name}"))?;
    Ok(FetchedDataNodes {
        set: set.filter(|set| is_managed(&set.metadata, &cluster.name)),
        pods: pods.context(|| format!("listing the pods of {name}"))?.items,
        claims: claims.context(|| format!("listing the PersistentVolumeClaims of {name}"))?.items,
        retain_errors: BTreeMap::new(),
    })
}

impl FetchedDataNodes {
    /// The claims of a pod, including those that are being deleted.
    pub fn claims_of(&self, pod: &str) -> Vec<&PersistentVolumeClaim> {
        let is_own = |name: &str| name.split_once('-').is_some_and(|(_, rest)| rest == pod);
        self.claims
            .iter()
            .filter(|claim| claim.metadata.name.as_deref().is_some_and(is_own))
            .collect()
    }

    /// The number of pods for now. Surplus pods stay until they are decommissioned. Without a
    /// StatefulSet every kept volume gets a pod, because it may have the last replica of a block.
    pub fn pod_count(&self, cluster: &ValidatedCluster) -> u32 {
        let wanted = cluster.datanodes.as_ref().map_or(0, |datanodes| datanodes.replicas);
        let set = names::stateful_set(&cluster.name);
        let kept = self
            .claims
            .iter()
            .filter(|claim| claim.metadata.deletion_timestamp.is_none())
            .filter_map(|claim| names::claim_ordinal(&set, &claim.name_any()))
            .filter(|ordinal| *ordinal < MAX_REPLICAS)
            .max()
            .map_or(0, |ordinal| ordinal + 1);
        wanted.max(self.set.as_ref().and_then(live_replicas).unwrap_or(kept))
    }
}
