//! Where clients and DataNodes are, and what peers outside the cluster's network can reach.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use metafs_types::{ExternalAddress, ExternalAddresses, MachinesUpdate};

use super::Datanodes;
use crate::locality::{Machines, MachinesError};

/// The addresses for outside peers.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct External {
    /// The name of this server.
    pub own: String,
    pub addresses: ExternalAddresses,
}

/// How an outside peer reaches a DataNode.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Route<'a> {
    /// At the address with which it has registered.
    Direct,
    Through(&'a ExternalAddress),
    /// Not yet.
    Pending,
}

impl External {
    pub fn route(&self, host_name: &str) -> Route<'_> {
        match self.addresses.data_nodes.get(host_name) {
            Some(address) => address.as_ref().map_or(Route::Pending, Route::Through),
            None => Route::Direct,
        }
    }
}

impl Datanodes {
    /// # Errors
    /// The update does not continue the known version, or is too large. Nothing changes then.
    pub fn update_machines(&self, update: MachinesUpdate) -> Result<(), MachinesError> {
        if update.base.is_some() {
            let mut state = self.state.write();
            state.machines.apply(update)?;
            state.assign_machines();
            return Ok(());
        }
        // A whole table is built and dropped without the lock.
        let mut machines = Machines::default();
        machines.apply(update)?;
        let mut state = self.state.write();
        std::mem::swap(&mut state.machines, &mut machines);
        state.assign_machines();
        Ok(())
    }

    /// Returns the address near which an outside client is. A known machine has only passed its
    /// connection on, and must not attract the first replicas of all such clients.
    pub fn outside_position(&self, peer: IpAddr) -> IpAddr {
        if self.state.read().machines.get(peer).is_some() {
            Ipv4Addr::UNSPECIFIED.into()
        } else {
            peer
        }
    }

    pub fn external(&self) -> Arc<External> {
        self.state.read().external.clone()
    }

    pub fn set_external(&self, external: External) {
        let pending = external.addresses.data_nodes.iter().filter(|(_, own)| own.is_none());
        let pending = Vec::from_iter(pending.map(|(host, _)| host.clone()));
        let state = &mut *self.state.write();
        (state.external, state.pending_hosts) = (Arc::new(external), pending);
    }

    /// Records whether a DataNode has registered at the port for outside peers.
    pub fn set_outside(&self, uuid: &str, is_outside: bool) {
        if let Some(datanode) = self.state.write().datanodes.get_mut(uuid) {
            datanode.is_outside = is_outside;
        }
    }

    pub fn is_outside(&self, uuid: &str) -> bool {
        self.state.read().datanodes.get(uuid).is_some_and(|datanode| datanode.is_outside)
    }

    pub fn has_outside(&self) -> bool {
        self.counts(Instant::now()).outside > 0
    }

    /// Returns the UUIDs of the DataNodes whose route is [`Route::Pending`].
    pub fn unreachable_from_outside(&self) -> Vec<String> {
        let state = self.state.read();
        let named = state.pending_hosts.iter().flat_map(|host| state.datanodes.named(host));
        let all = named.map(|datanode| &datanode.registration);
        let pending = all.filter(|own| state.external.route(&own.host_name) == Route::Pending);
        pending.map(|own| own.uuid.clone()).collect()
    }

    /// Returns the IP address of a DataNode, and for how long this server has known it there.
    pub fn address_of(&self, uuid: &str, now: Instant) -> Option<(IpAddr, Duration)> {
        let state = self.state.read();
        let datanode = state.datanodes.get(uuid)?;
        Some((datanode.registration.ip, now.saturating_duration_since(datanode.at_address_since)))
    }
}
