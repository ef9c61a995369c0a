//! What `spec.external` exposes.

use metafs_admin_api::{ExternalAddress, ExternalAddresses};

/// The target of an external Service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoint {
    /// The name of the pod, or NAME-active.
    pub name: String,
    pub kind: Kind,
    /// The node whose address the clients get.
    pub node: Option<String>,
    /// `None` until Kubernetes has assigned it.
    pub address: Option<ExternalAddress>,
    /// Whether the Service has the port of the admin API.
    pub exposes_admin: bool,
    /// That port at the host of `address`, once Kubernetes has assigned it.
    pub admin_port: Option<u16>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Kind {
    Active,
    Server,
    DataNode { host_name: String },
}

impl Endpoint {
    pub fn is_datanode(&self) -> bool {
        matches!(self.kind, Kind::DataNode { .. })
    }
}

/// Returns the addresses that the servers give out.
pub fn addresses(endpoints: &[Endpoint]) -> ExternalAddresses {
    let mut all = ExternalAddresses::default();
    for Endpoint { name, kind, address, .. } in endpoints.iter().cloned() {
        match kind {
            Kind::Active => {}
            Kind::Server => all.servers.extend(address.map(|address| (name, address))),
            Kind::DataNode { host_name } => all.data_nodes.extend([(host_name, address)]),
        }
    }
    all
}

/// Returns the hosts for the certificate of the DataNodes, or for that of the servers.
pub fn hosts(endpoints: &[Endpoint], of_datanodes: bool) -> std::collections::BTreeSet<String> {
    let own = endpoints.iter().filter(|endpoint| endpoint.is_datanode() == of_datanodes);
    own.filter_map(|endpoint| Some(endpoint.address.as_ref()?.host.clone())).collect()
}
