//! What the registry needs for host files and a topology.

use std::collections::BTreeSet;
use std::net::IpAddr;

use metafs_namespace::settings::HostList;

use super::Datanodes;

impl Datanodes {
    /// With host files, no DataNode can register until their content is known.
    pub fn new(has_host_files: bool) -> Self {
        let datanodes = Self::default();
        datanodes.state.write().has_host_files = has_host_files;
        datanodes
    }

    /// Gives [`Self::configure`] a list for the time in which the cluster has none.
    pub fn set_own_hosts(&self, hosts: HostList) {
        self.state.write().own_hosts = Some(hosts);
    }

    pub fn awaits_host_list(&self) -> bool {
        self.state.read().awaits_host_list()
    }

    /// Returns the IP addresses of all DataNodes, also of dead ones.
    pub fn ip_addresses(&self) -> BTreeSet<IpAddr> {
        self.state.read().datanodes.values().map(|own| own.registration.ip).collect()
    }
}
