//! Where clients are, and at which addresses they reach the cluster. None of it is replicated.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

/// Where peers outside the cluster's network reach a server or a DataNode. Port 0 is closed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExternalAddress {
    /// A DNS name or an IP address.
    pub host: String,
    /// The port for Hadoop RPC.
    #[serde(default)]
    pub rpc: u16,
    /// The port for WebHDFS.
    #[serde(default)]
    pub web: u16,
    /// The port for WebHDFS with TLS.
    #[serde(default)]
    pub https: u16,
    /// The port of a DataNode for the contents of blocks.
    #[serde(default)]
    pub data: u16,
}

impl ExternalAddress {
    /// The host as it stands before a port: an IPv6 address has brackets.
    pub fn url_host(&self) -> String {
        if self.host.contains(':') { format!("[{}]", self.host) } else { self.host.clone() }
    }
}

/// The file `external.addressesFile`, and the answer to `GET /v1/external`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ExternalAddresses {
    /// By the name of the server.
    pub servers: BTreeMap<String, ExternalAddress>,
    /// By the host name with which the DataNode registers. `None`: it has no address yet.
    pub data_nodes: BTreeMap<String, Option<ExternalAddress>>,
}

/// A machine with several IP addresses, such as a node of Kubernetes with its pods.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Machine {
    /// Its availability zone.
    pub zone: Option<String>,
    /// The rack that a DataNode on it would have.
    pub rack: Option<String>,
    /// The addresses of its clients and DataNodes.
    pub addresses: BTreeSet<IpAddr>,
}

/// The request `PUT /v1/machines`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MachinesUpdate {
    /// The version that the server must have. `None`: the update replaces all machines.
    pub base: Option<u32>,
    /// The version that the server has afterwards.
    pub version: u32,
    /// The changed machines by their names. One without addresses is removed.
    pub machines: BTreeMap<String, Machine>,
}
