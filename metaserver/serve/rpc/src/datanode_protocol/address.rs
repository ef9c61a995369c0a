//! Finds the address at which others reach a DataNode.
//!
//! That is the address of its connection, as in HDFS. A NAT or the sidecar of a service mesh hides
//! it, and then the DataNode's host name counts.

use std::net::IpAddr;
use std::time::{Duration, Instant};

use tokio::time::timeout;

use crate::call::Call;
use crate::error::RpcError;
use crate::proto::hdfs::DatanodeIdProto;

/// How long a registration waits for the resolver.
const REGISTRATION_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a heartbeat waits for it. A later answer serves the next heartbeat.
const HEARTBEAT_TIMEOUT: Duration = Duration::from_millis(50);

/// Returns the address of a DataNode that registers.
pub(super) async fn find(call: &Call<'_>, id: &DatanodeIdProto) -> Result<IpAddr, RpcError> {
    let ip = call.context.ip;
    if !is_hidden(call, id) {
        return Ok(ip);
    }
    let found = resolve(call, id, REGISTRATION_TIMEOUT).await;
    let best =
        found.into_iter().min_by_key(|other| (*other != ip, other.is_ipv6() != ip.is_ipv6()));
    best.ok_or_else(|| {
        RpcError::io(format!(
            "The DataNode connects through a proxy or a NAT, and the server finds no usable \
             address for its name {:.255}. Set dfs.datanode.hostname to an IP address or a DNS \
             name that servers, DataNodes and clients can reach",
            id.host_name.escape_debug().to_string(),
        ))
    })
}

/// Whether a DataNode must register again because its name has another address by now. The name
/// of a restarted pod keeps its former address for some seconds.
pub(super) async fn is_outdated(call: &Call<'_>, id: &DatanodeIdProto) -> bool {
    if !is_hidden(call, id) {
        return false;
    }
    let found = resolve(call, id, HEARTBEAT_TIMEOUT).await;
    let known = call.backend().datanodes().address_of(&id.datanode_uuid, Instant::now());
    !found.is_empty() && known.is_some_and(|(ip, _)| !found.contains(&ip))
}

fn is_hidden(call: &Call<'_>, id: &DatanodeIdProto) -> bool {
    call.is_outside() || is_sidecar(call.context.ip, call.context.local.ip(), &id.host_name)
}

/// Istio connects to the pod's address from 127.0.0.6 or ::6, and Linkerd from that address itself.
fn is_sidecar(peer: IpAddr, local: IpAddr, host_name: &str) -> bool {
    let is_istio = peer.is_loopback() || peer == IpAddr::from([0, 0, 0, 0, 0, 0, 0, 6]);
    !local.is_loopback() && (is_istio || peer == local && host_name.contains(".svc."))
}

async fn resolve(call: &Call<'_>, id: &DatanodeIdProto, limit: Duration) -> Vec<IpAddr> {
    let found = timeout(limit, call.server.datanode_names.addresses(&id.host_name)).await;
    found.ok().flatten().unwrap_or_default().iter().copied().filter(is_usable).collect()
}

/// A name must not lead servers and clients to their own machine, or to a service of its link.
fn is_usable(ip: &IpAddr) -> bool {
    let is_link_local = match ip {
        IpAddr::V4(ip) => ip.is_link_local(),
        IpAddr::V6(ip) => ip.is_unicast_link_local(),
    };
    !(is_link_local || ip.is_loopback() || ip.is_unspecified() || ip.is_multicast())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sidecar_is_told_from_a_datanode_on_the_same_machine() {
        let pod = "demo-datanode-0.demo-datanode.data.svc.cluster.local";
        for (peer, local, name, expected) in [
            ("127.0.0.6", "10.0.0.1", pod, true),
            ("::6", "fd00::1", pod, true),
            ("10.0.0.1", "10.0.0.1", pod, true),
            ("10.0.0.2", "10.0.0.1", pod, false),
            ("10.0.0.1", "10.0.0.1", "worker1", false),
            ("127.0.0.1", "127.0.0.2", "localhost", false),
        ] {
            assert_eq!(
                is_sidecar(peer.parse().unwrap(), local.parse().unwrap(), name),
                expected,
                "{peer} {name}"
            );
        }
    }
}
