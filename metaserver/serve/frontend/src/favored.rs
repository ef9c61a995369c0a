//! Finds the DataNodes that a writer prefers (`DatanodeManager.getDatanodeDescriptor`).

use std::net::IpAddr;
use std::time::{Duration, Instant};

use futures::future::join_all;
use metafs_datanodes::Datanodes;
use tokio::time::timeout;

use crate::host_names::HostNames;

/// Limit of the names that count for one block. HBase sends three.
const MAX_NAMES: usize = 32;

/// How long a writer waits for the resolver. A later answer serves its next block.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Resolves the favored nodes of writers.
#[derive(Default)]
pub struct FavoredNodes(HostNames);

impl FavoredNodes {
    /// Returns the address of a DataNode for each name, and leaves out hosts without one.
    pub async fn resolve(&self, datanodes: &Datanodes, names: &[String]) -> Vec<String> {
        let searches = names.iter().take(MAX_NAMES).map(|name| self.find(datanodes, name));
        join_all(searches).await.into_iter().flatten().collect()
    }

    async fn find(&self, datanodes: &Datanodes, name: &str) -> Option<String> {
        let (host, port) = split(name);
        let ip = host.parse::<IpAddr>().ok().map(|ip| ip.to_canonical());
        let canonical = ip.map_or_else(|| host.to_owned(), |ip| ip.to_string());
        let named = datanodes.address_on(&[canonical], port, Instant::now());
        if named.is_some() || ip.is_some() {
            return named;
        }
        let addresses = timeout(TIMEOUT, self.0.addresses(host)).await.ok()??;
        let addresses = Vec::from_iter(addresses.iter().map(IpAddr::to_string));
        datanodes.address_on(&addresses, port, Instant::now())
    }
}

/// Returns the host and the port. Java writes all groups of an IPv6 address, and no brackets.
fn split(name: &str) -> (&str, Option<u32>) {
    let parts = name.rsplit_once(':').filter(|_| name.parse::<IpAddr>().is_err());
    let with_port = parts.and_then(|(host, port)| Some((host, Some(port.parse().ok()?))));
    let (host, port) = with_port.unwrap_or((name, None));
    (host.trim_matches(['[', ']']), port)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_group_of_an_address_is_no_port() {
        assert_eq!(["::1", "[::1]"].map(split), [("::1", None); 2]);
        assert_eq!(split("[::1]:7"), ("::1", Some(7)));
        assert_eq!(split("0:0:0:0:0:0:0:1:7"), ("0:0:0:0:0:0:0:1", Some(7)));
    }
}
