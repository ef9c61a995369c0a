//! The registered DataNodes, with indexes and totals, so that no call has to visit all of them.
//!
//! Each mutable access marks the DataNode as changed. So callers cannot forget to update a total.

mod lists;
mod tally;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Instant;

use parking_lot::{RwLock, RwLockReadGuard, RwLockWriteGuard};

use crate::Registration;
use crate::datanode::Datanode;
use crate::reservations::Reservations;
use lists::Lists;
pub use tally::DatanodeCounts;
pub(crate) use tally::{Listed, Tally};

/// Identifies a DataNode until it is removed.
pub(crate) type Index = usize;

#[derive(Debug, Default)]
pub(crate) struct Fleet {
    by_index: Vec<Option<Datanode>>,
    free: Vec<Index>,
    by_uuid: foldhash::HashMap<String, Index>,
    /// The same entries, only for iteration. A search in it reads a dozen scattered strings.
    ordered: BTreeMap<String, Index>,
    /// By each of [`Registration::names`] in lower case.
    by_name: Lists<String>,
    by_address: Lists<IpAddr>,
    tally: RwLock<Tally>,
}

impl Fleet {
    pub fn len(&self) -> usize {
        self.by_uuid.len()
    }

    pub fn is_empty(&self) -> bool {
        self.by_uuid.is_empty()
    }

    pub fn contains_key(&self, uuid: &str) -> bool {
        self.by_uuid.contains_key(uuid)
    }

    pub fn at(&self, index: Index) -> Option<&Datanode> {
        self.by_index.get(index)?.as_ref()
    }

    pub fn get(&self, uuid: &str) -> Option<&Datanode> {
        self.at(*self.by_uuid.get(uuid)?)
    }

    /// Returns the DataNodes with their UUIDs, in the order of these.
    pub fn iter(&self) -> impl Iterator<Item = (&String, &Datanode)> {
        self.ordered.iter().filter_map(|(uuid, index)| Some((uuid, self.at(*index)?)))
    }

    pub fn values(&self) -> impl Iterator<Item = &Datanode> {
        self.ordered.values().filter_map(|index| self.at(*index))
    }

    /// Finds DataNodes by a host name or an IP address, with or without the data port.
    pub fn named<'a>(&'a self, name: &str) -> impl Iterator<Item = &'a Datanode> + use<'a> {
        let indexes = self.by_name.get(&name.to_ascii_lowercase());
        indexes.iter().filter_map(move |index| self.at(*index))
    }

    /// Returns one of the DataNodes with this address.
    pub fn with_address(&self, address: IpAddr) -> Option<&Datanode> {
        self.at(*self.by_address.get(&address).first()?)
    }

    /// Returns the totals at a time. Drop the result before you ask again.
    pub fn tally(&self, reservations: &Reservations, now: Instant) -> RwLockReadGuard<'_, Tally> {
        let tally = self.tally.read();
        if tally.next_outdated(now).is_none() {
            return tally;
        }
        drop(tally);
        let mut tally = self.tally.write();
        tally.update(&self.by_index, reservations, now);
        RwLockWriteGuard::downgrade(tally)
    }

    /// Has a DataNode counted again, because its reservations have changed.
    pub fn recount(&mut self, index: Index) {
        self.tally.get_mut().mark_changed(index);
    }

    pub fn at_mut(&mut self, index: Index) -> Option<&mut Datanode> {
        Some(touch(self.tally.get_mut(), self.by_index.get_mut(index)?.as_mut()?))
    }

    pub fn get_mut(&mut self, uuid: &str) -> Option<&mut Datanode> {
        let index = *self.by_uuid.get(uuid)?;
        self.at_mut(index)
    }

    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut Datanode> {
        self.select_mut(|_| true)
    }

    /// Marks only the selected DataNodes as changed.
    pub fn select_mut(
        &mut self,
        is_selected: impl Fn(&Datanode) -> bool,
    ) -> impl Iterator<Item = &mut Datanode> {
        let tally = self.tally.get_mut();
        let selected = self.by_index.iter_mut().flatten().filter(move |own| is_selected(own));
        selected.map(move |datanode| touch(tally, datanode))
    }

    /// Adds a DataNode, or changes its registration. Nothing else may change that.
    pub fn register(&mut self, registration: Registration, now: Instant) -> &mut Datanode {
        let known = self.remove(&registration.uuid);
        // A known DataNode gets the index that it has just left.
        let index = self.free.pop().unwrap_or(self.by_index.len());
        if index == self.by_index.len() {
            self.by_index.push(None);
        }
        self.by_uuid.insert(registration.uuid.clone(), index);
        self.ordered.insert(registration.uuid.clone(), index);
        self.by_address.insert(registration.ip, index);
        for name in registration.names() {
            self.by_name.insert(name.to_ascii_lowercase(), index);
        }
        let mut datanode = known.unwrap_or_else(|| Datanode::new(index, registration.clone(), now));
        datanode.register(registration, now);
        touch(self.tally.get_mut(), self.by_index[index].insert(datanode))
    }

    pub fn remove(&mut self, uuid: &str) -> Option<Datanode> {
        let index = self.by_uuid.remove(uuid)?;
        self.ordered.remove(uuid);
        let datanode = self.by_index[index].take()?;
        self.free.push(index);
        self.by_address.remove(&datanode.registration.ip, index);
        for name in datanode.registration.names() {
            self.by_name.remove(&name.to_ascii_lowercase(), index);
        }
        self.tally.get_mut().mark_changed(index);
        Some(datanode)
    }
}

fn touch<'a>(tally: &mut Tally, datanode: &'a mut Datanode) -> &'a mut Datanode {
    tally.mark_changed(datanode.index);
    datanode.encoded.take();
    datanode
}
