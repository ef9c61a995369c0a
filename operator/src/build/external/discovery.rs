//! The configuration for outside peers: that for pods, with other addresses.

use k8s_openapi::api::core::v1::ConfigMap;

use crate::build::site::{Line, property};
use crate::build::{PodCounts, discovery};
use crate::endpoints::Kind;
use crate::names;
use crate::validate::ValidatedCluster;

/// Outside clients can be far away.
const CONNECT_TIMEOUT_MS: u32 = 2000;

/// Builds the ConfigMap. `None`: half of the voters have no address, so the present one must stay.
pub fn config_map(cluster: &ValidatedCluster, pods: PodCounts) -> Option<ConfigMap> {
    let servers = cluster.endpoints.iter().filter(|endpoint| !endpoint.is_datanode());
    let servers = Vec::from_iter(servers.filter_map(|own| Some((own, own.address.as_ref()?))));
    let find = |name: &str| servers.iter().find(|(own, _)| own.name == name);
    // A server on a lost node must not keep the new addresses of the others from the clients.
    let voters = pods.servers(&cluster.name).into_iter().take(pods.voters as usize);
    if voters.filter(|name| find(name).is_some()).count() <= pods.voters as usize / 2 {
        return None;
    }
    let translate = |line: Line| {
        let Line::Property(name, value) = line else { return Some(line) };
        let value = match name.split('.').collect::<Vec<_>>()[..] {
            ["dfs", "ha", "namenodes", _] => {
                Vec::from_iter(value.split(',').filter(|name| find(name).is_some())).join(",")
            }
            [
                "dfs",
                "namenode",
                kind @ ("rpc-address" | "http-address" | "https-address"),
                _,
                pod,
            ] => {
                let (_, address) = find(pod)?;
                let port = match kind {
                    "rpc-address" => address.rpc,
                    "http-address" => address.web,
                    _ => address.https,
                };
                (port != 0).then(|| format!("{}:{port}", address.url_host()))?
            }
            [.., "ipfailover", "virtual-address", _] => {
                let (_, address) = servers.iter().find(|(own, _)| own.kind == Kind::Active)?;
                format!("hdfs://{}:{}", address.url_host(), address.rpc)
            }
            ["ipc", "client", "connect", "timeout"] => CONNECT_TIMEOUT_MS.to_string(),
            ["dfs", "webhdfs", "socket", "connect-timeout"] => format!("{CONNECT_TIMEOUT_MS}ms"),
            _ => value,
        };
        Some(property(name, value))
    };
    let name = names::external::discovery(&cluster.name);
    Some(discovery::build_with(cluster, pods, name, &translate))
}
