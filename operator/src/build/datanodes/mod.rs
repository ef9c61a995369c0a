//! The objects of the DataNodes. All have the name of their StatefulSet.

mod config_map;
mod pod;
#[cfg(test)]
mod tests;

pub use config_map::restart_hash;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{ConfigMap, Service};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use metafs_crds::{DataNodeStorage, DataNodes};

use super::metadata::datanode_metadata;
use super::network_policy::{allow, allow_workers, ingress_policy, numbers, pods_with};
use super::pod_counts::PodCounts;
use super::services;
use super::stateful_set::{claim_template, set_spec};
use super::templates::{self, PodKind};
use crate::names::datanodes as names;
use crate::validate::ValidatedCluster;

#[derive(Clone, Debug)]
pub struct DataNodeObjects {
    pub config: ConfigMap,
    /// DNS names of the pods.
    pub service: Service,
    /// `None` if the cluster neither wants nor needs one.
    pub network_policy: Option<NetworkPolicy>,
    pub stateful_set: StatefulSet,
}

/// Builds all objects. `None`: the cluster declares no DataNodes.
pub fn objects(cluster: &ValidatedCluster, pods: PodCounts) -> Option<DataNodeObjects> {
    let spec = &cluster.datanodes.as_ref()?.spec;
    let selector = || names::selector(&cluster.name);
    let has_policy = cluster.access.network_policy || cluster.security.needs_policies;
    Some(DataNodeObjects {
        config: config_map::build(cluster, spec, pods),
        service: templates::service(
            cluster,
            services::headless(
                datanode_metadata(cluster),
                selector(),
                &cluster.security.datanode_ports(),
            ),
        ),
        network_policy: has_policy.then(|| network_policy(cluster)),
        stateful_set: stateful_set(cluster, spec, pods.datanodes),
    })
}

/// Builds the StatefulSet with this number of pods.
pub fn stateful_set(cluster: &ValidatedCluster, spec: &DataNodes, pods: u32) -> StatefulSet {
    let DataNodeStorage { disks, size, storage_class_name } = &spec.storage;
    let claims = (0..*disks).map(|disk| {
        let labels = names::labels(&cluster.name);
        claim_template(&names::disk(disk), labels, storage_class_name.clone(), size.clone())
    });
    let set = StatefulSet {
        metadata: datanode_metadata(cluster),
        spec: Some(set_spec(
            pods,
            names::stateful_set(&cluster.name),
            names::selector(&cluster.name),
            pod::template(cluster, spec),
            claims.collect(),
        )),
        ..StatefulSet::default()
    };
    templates::stateful_set(cluster, PodKind::DataNode, set)
}

/// Admits DataNodes, servers, workers and clients. `spec.access.monitoring` opens nothing, because
/// the port with a DataNode's metrics also serves files.
fn network_policy(cluster: &ValidatedCluster) -> NetworkPolicy {
    let selector = names::selector(&cluster.name);
    let own = [selector.clone(), crate::names::cluster_selector(&cluster.name)].map(pods_with);
    let ports = numbers(&cluster.security.datanode_ports());
    // Without Kerberos, a DataNode believes the user name in each call except for data transfer.
    let is_without_kdc = cluster.security.needs_policies;
    let for_clients = if is_without_kdc { vec![names::DATA_PORT] } else { ports.clone() };
    let rules = [
        allow(Some(&own), &ports),
        allow(cluster.access.clients.as_deref(), &for_clients),
        allow_workers(cluster, names::DATA_PORT),
    ];
    ingress_policy(datanode_metadata(cluster), selector, rules)
}
