//! Step 3: builds the Kubernetes objects of a cluster from its [`ValidatedCluster`]. Pure.

pub mod config_map;
pub mod credentials;
pub mod datanodes;
pub mod discovery;
pub mod external;
mod hash;
mod metadata;
pub mod network_policy;
pub mod pdb;
pub mod pod;
mod pod_counts;
mod pod_identity;
pub mod rollback;
pub mod secret;
pub mod security;
pub mod service_account;
pub mod services;
pub mod stateful_set;
pub mod store_keys;
pub mod tablestore_secret;
pub mod templates;
pub mod upgrade;
pub mod workers;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{ConfigMap, Pod, Service, ServiceAccount};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use metafs_client_config::site;

use crate::error::Error;
use crate::names::Group;
use crate::validate::ValidatedCluster;

pub use self::pod_counts::PodCounts;

/// The objects that each reconcile applies. The cluster's Secret is not among them, because it is
/// created only once ([`secret`]). Nor are the budgets that depend on the observed state ([`pdb`]).
#[derive(Clone, Debug)]
pub struct Objects {
    /// Account of the pods, without rights and without a token.
    pub service_account: ServiceAccount,
    /// Configuration of the servers.
    pub config: ConfigMap,
    /// Configuration for Hadoop clients.
    pub discovery: ConfigMap,
    /// The accepted image and the kept fields.
    pub upgrade_record: ConfigMap,
    /// `None` if the declared image is accepted.
    pub image_check: Option<Pod>,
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
    /// Pods and volumes of the voters.
    pub stateful_set: StatefulSet,
    /// `None` if there are no read replicas.
    pub read_replicas: Option<ReadReplicaObjects>,
    /// `None` without `spec.dataNodes`.
    pub datanodes: Option<datanodes::DataNodeObjects>,
    /// `None` if the block backup has no workers of its own.
    pub workers: Option<Box<workers::WorkerObjects>>,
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
        upgrade_record: upgrade::record(cluster, &cluster.image),
        image_check: upgrade::image_check(cluster),
        members: templates::service(cluster, services::members(cluster)),
        client: templates::service(cluster, services::client(cluster)),
        active: templates::service(cluster, services::active(cluster)),
        observers: templates::service(cluster, services::observers(cluster)),
        network_policy: network_policy::build(cluster),
        stateful_set: build_set(Group::Voters, pods.voters),
        read_replicas: (pods.read_replicas > 0).then(|| ReadReplicaObjects {
            disruption_budget: pdb::servers(cluster, Group::ReadReplicas, 1),
            stateful_set: build_set(Group::ReadReplicas, pods.read_replicas),
        }),
        datanodes: datanodes::objects(cluster, pods),
        workers: workers::objects(cluster, &config.restart_hash),
        config: config.object,
    })
}
