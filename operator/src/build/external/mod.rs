//! The Services for peers outside Kubernetes.

mod addresses;
mod discovery;
#[cfg(test)]
mod tests;

pub use addresses::endpoints;
pub use discovery::config_map;
use k8s_openapi::api::core::v1::{Service, ServicePort, ServiceSpec};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use kube::ResourceExt;
use metafs_config::ExternalConfig;
use metafs_crds::{External, ExternalType};
use serde_json::json;

use super::hash::hash;
use super::metadata::metadata;
use super::security::pods::server_hash;
use crate::endpoints::{self, Endpoint, Kind};
use crate::fetch::FetchedObjects;
use crate::names::{self, Group, external};
use crate::validate::external::POD;
use crate::validate::{MAX_READ_REPLICAS, ValidatedCluster};

const POD_NAME_LABEL: &str = "statefulset.kubernetes.io/pod-name";

/// The content of [`external::FILE`].
pub fn file(cluster: &ValidatedCluster) -> String {
    json!(endpoints::addresses(&cluster.endpoints)).to_string()
}

/// The value of [`external::VERSION`].
pub fn version(cluster: &ValidatedCluster) -> String {
    hash(&file(cluster))
}

/// Whether the Services must admit no client, because a pod does not authenticate clients yet.
pub fn is_closed(cluster: &ValidatedCluster, fetched: &FetchedObjects) -> bool {
    let mut pods = fetched.pods.iter().chain(&fetched.datanodes.pods);
    let is_secure = cluster.security.spec.authenticates()
        && pods.all(|pod| pod.annotations().contains_key(names::AUTHENTICATION));
    !is_secure && cluster.external.iter().all(|spec| spec.allow_unauthenticated != Some(true))
}

pub fn wants_admin(cluster: &ValidatedCluster) -> bool {
    cluster.external.as_ref().is_some_and(|spec| spec.admin_api == Some(true))
}

/// The admin API opens when all pods demand a certificate. It stays open during later rollouts,
/// because no pod gets a weaker configuration before it is closed.
fn exposes_admin(cluster: &ValidatedCluster, fetched: &FetchedObjects) -> bool {
    if !wants_admin(cluster) || !cluster.security.requires_certificate() {
        return false;
    }
    let hash = server_hash(cluster);
    fetched
        .external
        .services
        .values()
        .flat_map(open_ports)
        .any(|port| port == i32::from(names::ADMIN_PORT))
        || fetched
            .pods
            .iter()
            .all(|pod| pod.annotations().get(names::SECURITY_HASH) == hash.as_ref())
}

pub fn services(cluster: &ValidatedCluster, fetched: &FetchedObjects) -> Vec<Service> {
    let Some(spec) = &cluster.external else { return Vec::new() };
    let is_closed = is_closed(cluster, fetched);
    cluster.endpoints.iter().map(|endpoint| service(cluster, spec, endpoint, is_closed)).collect()
}

/// Whether `live` admits connections to pods or ports that `wanted` does not.
pub fn exposes_more(live: &Service, wanted: &Service) -> bool {
    let allowed = open_ports(wanted);
    open_ports(live).iter().any(|port| !allowed.contains(port))
}

fn open_ports(service: &Service) -> Vec<i32> {
    let is_open =
        |spec: &&ServiceSpec| spec.selector.iter().all(|all| !all.contains_key(external::CLOSED));
    let ports = service.spec.iter().filter(is_open).flat_map(|spec| spec.ports.iter().flatten());
    ports.map(|port| port.port).collect()
}

fn service(
    cluster: &ValidatedCluster,
    spec: &External,
    endpoint: &Endpoint,
    is_closed: bool,
) -> Service {
    let Endpoint { name, kind, node, .. } = endpoint;
    let mut selector = match kind {
        Kind::Active => names::role_selector(&cluster.name, names::role::ACTIVE),
        Kind::Server => names::cluster_selector(&cluster.name),
        Kind::DataNode { .. } => names::datanodes::selector(&cluster.name),
    };
    selector.extend((*kind != Kind::Active).then(|| (POD_NAME_LABEL.into(), name.clone())));
    selector.extend(is_closed.then(|| (external::CLOSED.into(), "true".into())));
    let type_ = if spec.type_ == ExternalType::NodePort { "NodePort" } else { "LoadBalancer" };
    let policy = if spec.preserve_client_addresses == Some(true) { "Local" } else { "Cluster" };
    let ranges = &spec.load_balancer_source_ranges;
    let mut service = Service {
        metadata: metadata(cluster, external::service(name)),
        spec: Some(ServiceSpec {
            type_: Some(type_.into()),
            selector: Some(selector),
            ports: Some(ports(cluster, endpoint)),
            // The servers decide who is used, as they do inside Kubernetes.
            publish_not_ready_addresses: Some(*kind != Kind::Active),
            external_traffic_policy: Some(policy.into()),
            load_balancer_class: spec.load_balancer_class.clone(),
            load_balancer_source_ranges: (!ranges.is_empty()).then(|| ranges.clone()),
            ..ServiceSpec::default()
        }),
        status: None,
    };
    service.labels_mut().insert(external::CLUSTER.into(), cluster.name.clone());
    let declared =
        spec.annotations.iter().map(|(key, value)| (key.clone(), value.replace(POD, name)));
    let node = node.clone().map(|node| (external::NODE.into(), node));
    service.annotations_mut().extend(declared.chain(node));
    super::templates::service(cluster, service)
}

fn ports(cluster: &ValidatedCluster, endpoint: &Endpoint) -> Vec<ServicePort> {
    let security = &cluster.security;
    let mut ports = match endpoint.is_datanode() {
        // Without Kerberos, a DataNode checks tokens only on this port.
        true if security.needs_policies => vec![("data", names::datanodes::DATA_PORT)],
        true => security.datanode_ports(),
        false => security.client_ports(),
    };
    ports.extend(endpoint.exposes_admin.then_some((external::ADMIN, names::ADMIN_PORT)));
    let port = |(name, port): (&str, u16)| {
        let target = match port {
            names::RPC_PORT => ExternalConfig::RPC_PORT,
            names::WEB_PORT | names::HTTPS_PORT => ExternalConfig::WEB_PORT,
            _ => port,
        };
        ServicePort {
            name: Some(name.into()),
            port: port.into(),
            node_port: fixed_node_port(cluster, endpoint, port),
            target_port: Some(IntOrString::Int(target.into())),
            protocol: Some("TCP".into()),
            ..ServicePort::default()
        }
    };
    ports.into_iter().map(port).collect()
}

fn fixed_node_port(cluster: &ValidatedCluster, endpoint: &Endpoint, port: u16) -> Option<i32> {
    const MAX_VOTERS: u32 = 9;
    let first = cluster.external.as_ref()?.first_node_port?;
    let ordinal =
        |group| names::ordinal(&names::stateful_set(&cluster.name, group), &endpoint.name);
    let slot = match endpoint.kind {
        Kind::Active => 0,
        _ => {
            1 + ordinal(Group::Voters)
                .or_else(|| Some(MAX_VOTERS + ordinal(Group::ReadReplicas)?))?
        }
    };
    let offset = match port {
        names::RPC_PORT => 3 * slot,
        names::WEB_PORT => 3 * slot + 1,
        names::HTTPS_PORT => 3 * slot + 2,
        // These follow all ports for clients. NAME-active has none.
        names::ADMIN_PORT => 3 * (1 + MAX_VOTERS + MAX_READ_REPLICAS) + slot.checked_sub(1)?,
        _ => return None,
    };
    i32::try_from(u32::from(first) + offset).ok()
}
