//! Finds the address of each external Service.

use std::collections::BTreeSet;

use k8s_openapi::api::core::v1::Service;
use kube::ResourceExt;
use metafs_admin_api::ExternalAddress;
use metafs_crds::{External, ExternalType};

use crate::build::PodCounts;
use crate::endpoints::{Endpoint, Kind};
use crate::fetch::FetchedObjects;
use crate::names::datanodes::HostNames;
use crate::names::{self, external};
use crate::validate::ValidatedCluster;
use crate::validate::external::{POD, is_host};

/// Returns all that the cluster exposes.
pub fn endpoints(cluster: &ValidatedCluster, fetched: &FetchedObjects) -> Vec<Endpoint> {
    let Some(spec) = &cluster.external else { return Vec::new() };
    let hosts = HostNames::new(&cluster.name, &cluster.namespace, &cluster.cluster_domain);
    let mut all = vec![(names::active_service(&cluster.name), Kind::Active)];
    let servers = PodCounts::new(cluster, fetched).servers(&cluster.name);
    all.extend(servers.into_iter().map(|name| (name, Kind::Server)));
    all.extend(
        datanodes(cluster, fetched)
            .into_iter()
            .map(|pod| (pod.clone(), Kind::DataNode { host_name: hosts.host(&pod) })),
    );

    let exposes_admin = super::exposes_admin(cluster, fetched);
    let endpoint = |(name, kind): (String, Kind)| {
        let live = fetched.external.services.get(&external::service(&name));
        let node = node(fetched, &name, &kind, live);
        let host = match &spec.host {
            Some(host) => Some(host.replace(POD, &name)),
            None => node.and_then(|node| fetched.external.nodes.get(node)).cloned(),
        };
        let address = live.and_then(|live| address(spec, live, host));
        let exposes_admin = exposes_admin && kind == Kind::Server;
        let admin_port =
            live.filter(|_| exposes_admin).and_then(|live| port(spec, live, external::ADMIN));
        Endpoint { node: node.cloned(), name, kind, address, exposes_admin, admin_port }
    };
    all.into_iter().map(endpoint).collect()
}

/// Missing pods count too, so that a DataNode keeps its Service while its pod is replaced.
fn datanodes(cluster: &ValidatedCluster, fetched: &FetchedObjects) -> BTreeSet<String> {
    let wanted = cluster.datanodes.iter().flat_map(|all| &all.pools).flat_map(|pool| {
        let set = names::datanodes::pool_set(&cluster.name, pool.name());
        (0..pool.pods).map(move |ordinal| names::pod(&set, ordinal))
    });
    fetched.datanodes.pods.iter().map(ResourceExt::name_any).chain(wanted).collect()
}

/// Every node passes connections on. A server keeps its node for as long as that is ready, because
/// clients have copies of its address. A DataNode has its own node, which saves a hop.
fn node<'a>(
    fetched: &'a FetchedObjects,
    name: &str,
    kind: &Kind,
    live: Option<&'a Service>,
) -> Option<&'a String> {
    let is_ready = |node: &&String| fetched.external.nodes.contains_key(*node);
    let pods = fetched.pods.iter().chain(&fetched.datanodes.pods);
    let pods =
        pods.filter(|pod| *kind == Kind::Active || pod.metadata.name.as_deref() == Some(name));
    let own = pods.filter_map(|pod| pod.spec.as_ref()?.node_name.as_ref()).find(is_ready);
    let former = live.and_then(|live| live.annotations().get(external::NODE)).filter(is_ready);
    if matches!(kind, Kind::DataNode { .. }) { own.or(former) } else { former.or(own) }
}

fn address(spec: &External, live: &Service, mut host: Option<String>) -> Option<ExternalAddress> {
    if spec.type_ == ExternalType::LoadBalancer {
        let ingress = live.status.as_ref()?.load_balancer.as_ref()?.ingress.as_ref()?.first()?;
        host = host.or_else(|| ingress.hostname.clone()).or_else(|| ingress.ip.clone());
    }
    let [rpc, web, https, data] =
        ["rpc", "web", "https", "data"].map(|name| port(spec, live, name).unwrap_or(0));
    Some(ExternalAddress { host: host.filter(|host| is_host(host))?, rpc, web, https, data })
}

fn port(spec: &External, live: &Service, name: &str) -> Option<u16> {
    let ports = live.spec.as_ref()?.ports.as_ref()?;
    let port = ports.iter().find(|port| port.name.as_deref() == Some(name))?;
    let is_balanced = spec.type_ == ExternalType::LoadBalancer;
    u16::try_from(if is_balanced { port.port } else { port.node_port? }).ok()
}
