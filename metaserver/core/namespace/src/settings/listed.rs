//! What the leader has last read from its host files and its topology.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use super::{DatanodeSettings, HostSettings, Service};

/// It is replicated, so a new leader needs no file and no script to agree with the former one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listed {
    /// `None` until a leader has read host files.
    pub hosts: Option<HostList>,
    /// By IP address.
    pub racks: BTreeMap<String, String>,
}

/// The content of the host files. Hosts are named as in [`DatanodeSettings::hosts`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostList {
    /// Unless it is empty, only these may register. It has no names, which a DataNode could claim.
    pub admitted: BTreeSet<String>,
    pub excluded: BTreeSet<String>,
    /// With the time at which the leader removes the entry, ms.
    pub maintenance: BTreeMap<String, u64>,
    /// The IP addresses of the names in the files, for a later time when a name does not resolve.
    pub addresses: BTreeMap<String, Vec<String>>,
}

impl Listed {
    /// Whether a DataNode may register that has these addresses, with and without its port.
    pub fn admits(&self, addresses: &[String]) -> bool {
        self.hosts.as_ref().is_none_or(|HostList { admitted, .. }| {
            admitted.is_empty() || addresses.iter().any(|own| admitted.contains(own))
        })
    }

    /// The state of a DataNode that has these names.
    pub fn service(&self, names: &[String]) -> Service {
        let Some(HostList { excluded, maintenance, .. }) = &self.hosts else {
            return Service::InService;
        };
        if names.iter().any(|name| maintenance.contains_key(name)) {
            Service::Maintenance
        } else if names.iter().any(|name| excluded.contains(name)) {
            Service::Decommission
        } else {
            Service::InService
        }
    }
}

impl DatanodeSettings {
    /// The names of the hosts in maintenance, including those of the host files.
    pub fn in_maintenance(&self) -> impl Iterator<Item = &String> {
        let own = self.hosts.iter().filter(|(_, host)| host.service == Service::Maintenance);
        let listed = self.listed.hosts.iter().flat_map(|list| {
            // The addresses of a name are listed too, and the DataNode may use another name.
            list.maintenance.keys().filter(|host| {
                let name = host.split(':').next().unwrap_or_default();
                list.addresses.get(name).is_none_or(Vec::is_empty)
            })
        });
        own.map(|(name, _)| name).chain(listed)
    }

    /// Replaces [`Self::listed`]. Where [`Self::hosts`] only repeats the former lists, as after a
    /// move from HDFS, it is cleared, so that it does not hide the change.
    pub fn relist(&mut self, listed: Listed) {
        let former = std::mem::replace(&mut *self.listed, listed);
        self.hosts.retain(|name, host| {
            let ip = name.parse::<SocketAddr>().map_or(name.clone(), |own| own.ip().to_string());
            host.rack.take_if(|rack| former.racks.get(&ip) == Some(&*rack));
            if host.service == former.service(&[name.clone(), ip]) {
                host.service = Service::InService;
            }
            *host != HostSettings::default()
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_listed_host_in_maintenance_goes_by_its_addresses_if_it_has_any() {
        let mut settings = DatanodeSettings::default();
        settings.listed.hosts = Some(HostList {
            maintenance: ["10.0.0.1:9866", "a:9866", "b"].map(|own| (own.into(), 1)).into(),
            addresses: [("a".into(), vec!["10.0.0.1".into()]), ("b".into(), vec![])].into(),
            ..Default::default()
        });
        assert_eq!(Vec::from_iter(settings.in_maintenance()), ["10.0.0.1:9866", "b"]);
    }

    #[test]
    fn new_lists_clear_only_the_entries_that_repeated_the_former_ones() {
        let host = HostSettings { rack: Some("/a".into()), service: Service::Decommission };
        let hosts = ["10.0.0.1:9866", "10.0.0.2"].map(|name| (name.to_owned(), host.clone()));
        let mut settings = DatanodeSettings { hosts: hosts.into(), ..Default::default() };
        settings.relist(Listed {
            hosts: Some(HostList { excluded: ["10.0.0.1".into()].into(), ..Default::default() }),
            racks: [("10.0.0.1".into(), "/a".into()), ("10.0.0.2".into(), "/b".into())].into(),
        });
        settings.relist(Listed::default());
        assert_eq!(settings.hosts, BTreeMap::from([("10.0.0.2".to_owned(), host)]));
    }
}
