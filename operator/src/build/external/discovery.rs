//! The configuration for outside peers: that for pods, with other addresses.

use k8s_openapi::api::core::v1::ConfigMap;

use crate::build::config_map::host;
use crate::build::{PodCounts, discovery};
use crate::endpoints::{Endpoint, Kind};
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
    let mut object =
        discovery::config_map(cluster, names::external::discovery(&cluster.name), &config);
    let admin = Some(admin_servers(cluster)).filter(|lines| !lines.is_empty());
    let admin = admin.map(|lines| (names::external::ADMIN_SERVERS.to_owned(), lines));
    object.data.get_or_insert_default().extend(admin);
    Some(object)
}

/// For `metactl --access-dir`: the address that each member advertises, and its external one.
fn admin_servers(cluster: &ValidatedCluster) -> String {
    let line = |Endpoint { name, address, admin_port, .. }: &Endpoint| {
        let external = format!("{}:{}", address.as_ref()?.url_host(), (*admin_port)?);
        Some(format!("{}:{} {external}\n", host(cluster, name), names::ADMIN_PORT))
    };
    cluster.endpoints.iter().filter_map(line).collect()
}
