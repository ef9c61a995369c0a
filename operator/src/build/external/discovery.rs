//! The configuration for outside peers: that for pods, with other addresses.

use k8s_openapi::api::core::v1::ConfigMap;

use crate::build::{PodCounts, discovery};
use crate::endpoints::Kind;
use crate::names;
use crate::validate::ValidatedCluster;

/// Builds the ConfigMap. `None`: half of the voters have no address, so the present one must stay.
pub fn config_map(cluster: &ValidatedCluster, pods: PodCounts) -> Option<ConfigMap> {
    let servers = cluster.endpoints.iter().filter(|endpoint| !endpoint.is_datanode());
    let servers = Vec::from_iter(servers.filter_map(|own| Some((own, own.address.as_ref()?))));
    let find = |name: &str| servers.iter().find(|(own, _)| own.name == name).map(|(_, at)| *at);
    // A server on a lost node must not keep the new addresses of the others from the clients.
    let voters = pods.servers(&cluster.name).into_iter().take(pods.voters as usize);
    if voters.filter(|name| find(name).is_some()).count() <= pods.voters as usize / 2 {
        return None;
    }
    let active = servers.iter().find(|(own, _)| own.kind == Kind::Active).map(|(_, at)| *at);
    let config = discovery::config(cluster, pods).outside(find, active);
    Some(discovery::config_map(cluster, names::external::discovery(&cluster.name), &config))
}
