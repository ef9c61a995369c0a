//! Describes DataNodes to clients outside the cluster's network.

use std::net::IpAddr;

use metafs_datanodes::{External, Registration, Route};

use crate::request::Call;

impl Call<'_> {
    /// Whether the client has connected to the port for outside clients.
    pub(crate) fn is_outside(&self) -> bool {
        self.server.limits.external_port == Some(self.client.local().port())
    }

    /// The address near which replicas are placed and read.
    pub(crate) fn position(&self) -> IpAddr {
        let peer = self.client.peer().ip();
        if self.is_outside() { self.backend().datanodes().outside_position(peer) } else { peer }
    }

    /// Returns a DataNode with the name and the ports that this client reaches. Port 0 is closed.
    pub(crate) fn reachable(&self, datanode: &Registration) -> Registration {
        self.reachable_in(&self.backend().datanodes().external(), datanode)
    }

    /// Like [`Self::reachable`], without a lock.
    pub(crate) fn reachable_in(
        &self,
        external: &External,
        datanode: &Registration,
    ) -> Registration {
        let datanode = datanode.clone();
        match external.route(&datanode.host_name) {
            _ if !self.is_outside() => datanode,
            Route::Direct => datanode,
            Route::Pending => Registration { http_port: 0, https_port: 0, ..datanode },
            Route::Through(address) => Registration {
                ip: address.host.parse().unwrap_or(datanode.ip),
                host_name: address.host.clone(),
                data_port: address.data.into(),
                http_port: address.web.into(),
                https_port: address.https.into(),
                rpc_port: address.rpc.into(),
                ..datanode
            },
        }
    }
}
