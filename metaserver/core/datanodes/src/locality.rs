//! How far a client is from a DataNode. Pure.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;

use metafs_types::{Machine, MachinesUpdate};

/// Limit of the addresses on all machines. Kubernetes supports 150,000 pods.
const MAX_ADDRESSES: usize = 500_000;

/// Limit of the length of a machine's name, zone and rack together, bytes.
const MAX_TEXT: usize = 1024;

/// Why an update of the machines was not applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MachinesError {
    #[error("the server has another version of the machines: send all of them")]
    OtherBase,
    #[error("at most {MAX_ADDRESSES} addresses, and {MAX_TEXT} bytes of names for each machine")]
    TooLarge,
}

/// The machines on which clients and DataNodes run.
#[derive(Debug, Default)]
pub(crate) struct Machines {
    version: Option<u32>,
    by_name: HashMap<String, Arc<Machine>>,
    by_address: HashMap<IpAddr, Arc<Machine>>,
}

impl Machines {
    pub fn apply(&mut self, update: MachinesUpdate) -> Result<(), MachinesError> {
        if update.base != self.version {
            return Err(MachinesError::OtherBase);
        }
        let kept = self.by_name.iter().filter(|(name, _)| !update.machines.contains_key(*name));
        let all = kept.map(|(_, machine)| &**machine).chain(update.machines.values());
        let is_long = |(name, Machine { zone, rack, .. }): (&String, &Machine)| {
            zone.iter().chain(rack).chain([name]).map(String::len).sum::<usize>() > MAX_TEXT
        };
        if all.map(|machine| machine.addresses.len()).sum::<usize>() > MAX_ADDRESSES
            || update.machines.iter().any(is_long)
        {
            return Err(MachinesError::TooLarge);
        }
        for former in update.machines.keys().filter_map(|name| self.by_name.remove(name)) {
            for address in &former.addresses {
                // Another machine may have taken the address.
                if self.by_address.get(address).is_some_and(|now| Arc::ptr_eq(now, &former)) {
                    self.by_address.remove(address);
                }
            }
        }
        for (name, machine) in
            update.machines.into_iter().filter(|(_, new)| !new.addresses.is_empty())
        {
            let machine = Arc::new(machine);
            self.by_address.extend(machine.addresses.iter().map(|ip| (*ip, machine.clone())));
            self.by_name.insert(name, machine);
        }
        self.version = Some(update.version);
        Ok(())
    }

    pub fn get(&self, address: IpAddr) -> Option<&Arc<Machine>> {
        self.by_address.get(&address)
    }
}

/// Where a client or a DataNode is.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Position<'a> {
    pub address: IpAddr,
    pub machine: Option<&'a Machine>,
    /// Empty if it is unknown.
    pub rack: &'a str,
}

/// A part of the network.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Area<'a> {
    Address(IpAddr),
    /// Only the identity of the machine counts.
    Machine(*const Machine),
    /// One rack, without those below it.
    Rack(&'a str),
    /// The racks at and below a path, in one zone or in all.
    Racks(Option<&'a str>, &'a str),
}

impl Area<'_> {
    pub const EVERYWHERE: Self = Self::Racks(None, "");
}

impl<'a> Position<'a> {
    pub fn distance(self, datanode: Position<'_>) -> Distance {
        match self.machine.zip(datanode.machine) {
            _ if datanode.address == self.address => Distance::SameAddress,
            Some((own, other)) if std::ptr::eq(own, other) => Distance::SameMachine,
            Some((own, other)) if own.zone.is_some() && own.zone == other.zone => {
                Distance::SameZone(self.levels_to(datanode.rack))
            }
            _ => Distance::Elsewhere(self.levels_to(datanode.rack)),
        }
    }

    /// Returns the areas that contain this position. Each adds the DataNodes of the next distance.
    pub fn areas(self) -> impl Iterator<Item = Area<'a>> {
        let (rack, zone) = (self.rack, self.machine.and_then(|own| own.zone.as_deref()));
        let racks = zone.map(Some).into_iter().chain([None]).flat_map(move |zone| {
            let ends = [rack.len()].into_iter().chain(rack.rmatch_indices('/').map(|(at, _)| at));
            ends.filter(|end| *end > 0).chain([0]).map(move |end| Area::Racks(zone, &rack[..end]))
        });
        let machine = self.machine.map(|own| Area::Machine(std::ptr::from_ref(own)));
        [Area::Address(self.address)].into_iter().chain(machine).chain(racks)
    }

    /// The levels of this rack that `other` does not share: 1 from /a/b to /a/c.
    fn levels_to(self, other: &str) -> usize {
        if self.rack.is_empty() {
            return 0;
        }
        let shared = self.rack.split('/').zip(other.split('/')).take_while(|(a, b)| a == b).count();
        self.rack.split('/').count() - shared
    }
}

/// The distance from a client to a DataNode, the shortest first. The numbers are levels of racks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Distance {
    SameAddress,
    SameMachine,
    SameZone(usize),
    Elsewhere(usize),
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ip(last: u8) -> IpAddr {
        [10, 0, 0, last].into()
    }

    fn update(base: Option<u32>, machines: &[(&str, &str, &[u8])]) -> MachinesUpdate {
        let machine = |&(name, zone, pods): &(&str, &str, &[u8])| {
            let addresses = pods.iter().copied().map(ip).collect();
            let rack = Some(format!("/{zone}/{name}"));
            (name.to_owned(), Machine { zone: Some(zone.into()), rack, addresses })
        };
        let version = base.map_or(1, |base| base + 1);
        MachinesUpdate { base, version, machines: machines.iter().map(machine).collect() }
    }

    #[test]
    fn the_own_machine_comes_before_the_rack_and_the_zone() {
        let mut known = Machines::default();
        let nodes = [("n1", "a", &[1, 2][..]), ("n2", "a", &[3]), ("n3", "b", &[4])];
        known.apply(update(None, &nodes)).unwrap();
        let position = |at: u8, rack: &'static str| Position {
            address: ip(at),
            machine: known.get(ip(at)).map(|own| &**own),
            rack,
        };
        let client = position(1, "/a/n1");
        let nearest_first = [
            (1, "/x"),
            (2, "/x"),
            (3, "/a/n1"),
            (3, "/a/n2"),
            (3, "/x"),
            (9, "/a/n9"),
            (4, "/b/n1"),
        ];
        let distances = nearest_first.map(|(at, rack)| client.distance(position(at, rack)));
        assert!(distances.is_sorted_by(|near, far| near < far), "{distances:?}");
    }

    #[test]
    fn an_address_stays_with_its_new_machine_when_the_former_one_drops_it() {
        let mut known = Machines::default();
        known.apply(update(None, &[("n1", "a", &[1, 2])])).unwrap();
        known.apply(update(Some(1), &[("n2", "b", &[1])])).unwrap();
        assert_eq!(known.apply(update(Some(1), &[])), Err(MachinesError::OtherBase));
        known.apply(update(Some(2), &[("n1", "a", &[])])).unwrap();
        assert_eq!(known.get(ip(1)).unwrap().zone.as_deref(), Some("b"));
        assert_eq!((known.by_name.len(), known.by_address.len()), (1, 1));
    }
}
