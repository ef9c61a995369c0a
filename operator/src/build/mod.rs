//! Step 3: builds the Kubernetes objects of a cluster from its [`ValidatedCluster`]. Pure.

pub mod config_map;
pub mod datanodes;
pub mod discovery;
pub mod network_policy;
pub mod pdb;
pub mod pod;
pub mod secret;
pub mod service_account;
pub mod services;
pub mod stateful_set;
pub mod tablestore_secret;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{ConfigMap, Service, ServiceAccount};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use kube::core::ObjectMeta;

use crate::error::Error;
use crate::fetch::FetchedObjects;
use crate::names::{self, Group};
use crate::validate::ValidatedCluster;

/// How many pods the StatefulSets have now. This can be more than the spec declares
/// ([`stateful_set::voter_pods`]).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PodCounts {
    pub voters: u32,
    pub read_replicas: u32,
    pub datanodes: u32,
}

impl PodCounts {
    pub fn new(cluster: &ValidatedCluster, fetched: &FetchedObjects) -> Self {
        let is_formed = fetched.record().cluster_id.is_some();
        let highest_claim = fetched.highest_claim(&cluster.name);
        let live = |group| fetched.live_replicas(group);
        Self {
            voters: stateful_set::voter_pods(
                cluster.replicas,
                live(Group::Voters),
                is_formed,
                highest_claim,
            ),
            read_replicas: stateful_set::read_replica_pods(
                cluster.read_replicas,
                live(Group::ReadReplicas),
            ),
            datanodes: fetched.datanodes.pod_count(cluster),
        }
    }
}

/// The objects that each reconcile applies. The cluster's Secret is not among them, because it is
/// created only once ([`secret`]).
#[derive(Clone, Debug)]
pub struct Objects {
    /// Account of the pods, without rights and without a token.
    pub service_account: ServiceAccount,
    /// Configuration of the servers.
    pub config: ConfigMap,
    /// Configuration for Hadoop clients.
    pub discovery: ConfigMap,
    /// DNS names of the pods.
    pub members: Service,
    /// Address of any ready voter.
    pub client: Service,
    /// Address of the active server.
    pub active: Service,
    /// Address of the observers.
    pub observers: Service,
    /// `None` if `spec.access.networkPolicy` is false.
    pub network_policy: Option<NetworkPolicy>,
    /// Lets a node drain evict one voter at a time.
    pub disruption_budget: PodDisruptionBudget,
    /// Pods and volumes of the voters.
    pub stateful_set: StatefulSet,
    /// `None` if there are no read replicas.
    pub read_replicas: Option<ReadReplicaObjects>,
    /// `None` without `spec.dataNodes`.
    pub datanodes: Option<datanodes::DataNodeObjects>,
}

/// The additional objects of read replicas.
#[derive(Clone, Debug)]
pub struct ReadReplicaObjects {
    /// Lets a node drain evict one read replica at a time.
    pub disruption_budget: PodDisruptionBudget,
    /// Pods and volumes of the read replicas.
    pub stateful_set: StatefulSet,
}

/// Builds all objects.
///
/// # Errors
/// [`Error::Serialize`]: the servers' configuration cannot be written.
pub fn objects(cluster: &ValidatedCluster, pods: PodCounts) -> Result<Objects, Error> {
    let config = config_map::build(cluster)?;
    let build_set = |group, pods| stateful_set::build(cluster, group, pods, &config.restart_hash);
    Ok(Objects {
        service_account: service_account::build(cluster),
        discovery: discovery::build(cluster, pods),
        members: services::members(cluster),
        client: services::client(cluster),
        active: services::active(cluster),
        observers: services::observers(cluster),
        network_policy: network_policy::build(cluster),
        disruption_budget: pdb::build(cluster, Group::Voters),
        stateful_set: build_set(Group::Voters, pods.voters),
        read_replicas: (pods.read_replicas > 0).then(|| ReadReplicaObjects {
            disruption_budget: pdb::build(cluster, Group::ReadReplicas),
            stateful_set: build_set(Group::ReadReplicas, pods.read_replicas),
        }),
        datanodes: datanodes::objects(cluster, pods),
        config: config.object,
    })
}

/// Builds the StatefulSet of a group with this number of pods.
///
/// # Errors
/// [`Error::Serialize`]
pub fn resized(cluster: &ValidatedCluster, group: Group, pods: u32) -> Result<StatefulSet, Error> {
    let hash = config_map::build(cluster)?.restart_hash;
    Ok(stateful_set::build(cluster, group, pods, &hash))
}

/// Metadata of an object that is deleted with the resource.
fn metadata(cluster: &ValidatedCluster, name: String) -> ObjectMeta {
    group_metadata(cluster, Group::Voters, name)
}

/// Metadata of an object of a group that is deleted with the resource.
fn group_metadata(cluster: &ValidatedCluster, group: Group, name: String) -> ObjectMeta {
    ObjectMeta {
        name: Some(name),
        namespace: Some(cluster.namespace.clone()),
        labels: Some(names::labels(&cluster.name, group)),
        owner_references: Some(vec![cluster.owner.clone()]),
        ..ObjectMeta::default()
    }
}
