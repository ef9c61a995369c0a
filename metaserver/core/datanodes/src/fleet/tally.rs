//! Running totals of all DataNodes, and the lists from which the placement draws.
//!
//! A DataNode is counted again only when it has changed, or has become stale or dead.

use std::collections::BTreeSet;
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::time::Instant;

use metafs_namespace::block_ids::Counters;
use metafs_namespace::storage_type::StorageType;

use super::Index;
use super::lists::Lists;
use crate::Capacity;
use crate::StorageKind::{Archive, Disk, Nvdimm, Provided, Ssd};
use crate::datanode::Datanode;
use crate::locality::Area;
use crate::placement::largest_block;
use crate::reservations::Reservations;

/// Numbers of DataNodes, unless a field says otherwise.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DatanodeCounts {
    pub registered: usize,
    pub live: usize,
    /// Those that have named a storage.
    pub with_storages: usize,
    /// Disks of live DataNodes that are beyond a limit, so that their replicas are not recorded.
    pub ignored_disks: usize,
    pub in_service: usize,
    /// Those that have sent no full report since their last registration.
    pub unreported: usize,
    /// Those in service that are not stale.
    pub(crate) answering: usize,
    /// The transfers of the answering ones.
    pub(crate) transfers: usize,
    /// Those that are not stale, and have sent no full report.
    pub(crate) awaited: usize,
    /// Live ones with ARCHIVE.
    pub(crate) with_archive: usize,
    pub(crate) replaced: usize,
    pub(crate) outside: usize,
}

impl DatanodeCounts {
    fn of(datanode: &Datanode, now: Instant) -> Self {
        let (is_live, is_stale) = (datanode.is_live(now), datanode.is_stale(now));
        let is_answering = datanode.is_in_service(now) && !is_stale;
        Self {
            registered: 1,
            live: is_live.into(),
            with_storages: datanode.storages.values().next().is_some().into(),
            ignored_disks: if is_live { datanode.ignored_disks } else { 0 },
            in_service: datanode.is_in_service(now).into(),
            unreported: (!datanode.is_reported).into(),
            answering: is_answering.into(),
            transfers: if is_answering { datanode.transfers as usize } else { 0 },
            awaited: (!is_stale && !datanode.is_known).into(),
            with_archive: (is_live && datanode.storages.has(Archive)).into(),
            replaced: datanode.is_replaced.into(),
            outside: datanode.is_outside.into(),
        }
    }

    fn with_change(&self, old: &Self, new: &Self) -> Self {
        let next = |field: fn(&Self) -> usize| field(self) - field(old) + field(new);
        Self {
            registered: next(|own| own.registered),
            live: next(|own| own.live),
            with_storages: next(|own| own.with_storages),
            ignored_disks: next(|own| own.ignored_disks),
            in_service: next(|own| own.in_service),
            unreported: next(|own| own.unreported),
            answering: next(|own| own.answering),
            transfers: next(|own| own.transfers),
            awaited: next(|own| own.awaited),
            with_archive: next(|own| own.with_archive),
            replaced: next(|own| own.replaced),
            outside: next(|own| own.outside),
        }
    }
}

/// A sum of capacities that no report can overflow.
#[derive(Debug, Default)]
pub(crate) struct Space([u128; 3]);

impl Space {
    pub fn get(&self) -> Capacity {
        let [capacity, used, remaining] = self.0.map(|sum| u64::try_from(sum).unwrap_or(u64::MAX));
        Capacity { capacity, used, remaining }
    }

    fn change(&mut self, old: Capacity, new: Capacity) {
        let [old, new] =
            [old, new].map(|own| [own.capacity, own.used, own.remaining].map(u128::from));
        self.0 = [0, 1, 2].map(|field: usize| self.0[field] - old[field] + new[field]);
    }
}

/// A DataNode in a list. All lists of a storage type have the same order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Listed {
    /// The largest block that it has room for, [`rounded`].
    room: u64,
    pub index: Index,
}

/// Rounds down to eight significant bits. Usual block sizes stay exact, and few heartbeats move a
/// DataNode in its lists.
fn rounded(bytes: u64) -> u64 {
    let dropped = bytes.max(1).ilog2().saturating_sub(7);
    (bytes >> dropped) << dropped
}

/// What one DataNode adds to the tally.
#[derive(Debug, Default)]
struct Share {
    counts: DatanodeCounts,
    live_space: Capacity,
    space_in_service: Capacity,
    highest: Counters,
    rack: Option<Arc<str>>,
    lists: Vec<(u64, Listed)>,
    valid_from: Option<Instant>,
    valid_until: Option<Instant>,
}

#[derive(Debug, Default)]
pub(crate) struct Tally {
    pub counts: DatanodeCounts,
    pub live_space: Space,
    pub space_in_service: Space,
    /// The highest block id and generation stamp that live DataNodes have reported.
    pub highest: Counters,
    racks: Lists<Arc<str>>,
    /// By a hash, so that a lookup allocates nothing.
    lists: Lists<u64, Listed>,
    hasher: RandomState,
    /// By index.
    shares: Vec<Share>,
    changed: BTreeSet<Index>,
    /// Callers read the clock before they get the lock, so their times can also go back.
    valid_from: BTreeSet<(Instant, Index)>,
    valid_until: BTreeSet<(Instant, Index)>,
}

impl Tally {
    /// Counts the DataNodes in service of each rack.
    pub fn rack_sizes(&self) -> impl Iterator<Item = usize> {
        self.racks.lengths()
    }

    /// Counts the racks of the DataNodes in service.
    pub fn racks(&self) -> usize {
        self.racks.count()
    }

    /// Returns the stale or the other DataNodes in service that have a working storage of a type
    /// with so much room. Some may have up to 1% less, or reservations since their last heartbeat.
    pub fn list(
        &self,
        area: Area<'_>,
        storage_type: StorageType,
        is_stale: bool,
        room: u64,
    ) -> &[Listed] {
        let (list, room) = (self.lists.get(&self.key(area, storage_type, is_stale)), rounded(room));
        &list[list.partition_point(|own| own.room < room)..]
    }

    /// Returns both lists of the whole cluster.
    pub fn all(&self, storage_type: StorageType, room: u64) -> [&[Listed]; 2] {
        [false, true].map(|is_stale| self.list(Area::EVERYWHERE, storage_type, is_stale, room))
    }

    fn key(&self, area: Area<'_>, storage_type: StorageType, is_stale: bool) -> u64 {
        self.hasher.hash_one((area, storage_type as u8, is_stale))
    }

    pub(super) fn mark_changed(&mut self, index: Index) {
        self.changed.insert(index);
    }

    pub(super) fn next_outdated(&self, now: Instant) -> Option<Index> {
        let early = self.valid_from.last().filter(|(from, _)| now < *from);
        let late = self.valid_until.first().filter(|(until, _)| now >= *until);
        self.changed.first().copied().or(early.or(late).map(|(_, index)| *index))
    }

    pub(super) fn update(
        &mut self,
        datanodes: &[Option<Datanode>],
        reservations: &Reservations,
        now: Instant,
    ) {
        self.shares.resize_with(datanodes.len(), Share::default);
        let mut has_lost_highest = false;
        while let Some(index) = self.next_outdated(now) {
            self.changed.remove(&index);
            let old = std::mem::take(&mut self.shares[index]);
            let new = datanodes[index]
                .as_ref()
                .map(|own| self.share(own, reservations, now))
                .unwrap_or_default();
            has_lost_highest |= old.highest.lead(new.highest) > 0
                && (old.highest.block == self.highest.block
                    || old.highest.stamp == self.highest.stamp);
            self.change(index, &old, &new);
            self.shares[index] = new;
        }
        if has_lost_highest {
            let all = self.shares.iter().map(|share| share.highest);
            self.highest = all.fold(Counters::default(), Counters::max);
        }
    }

    fn share(&self, datanode: &Datanode, reservations: &Reservations, now: Instant) -> Share {
        let mut share = Share {
            counts: DatanodeCounts::of(datanode, now),
            valid_from: datanode.deadlines().filter(|time| *time <= now).max(),
            valid_until: datanode.deadlines().filter(|time| *time > now).min(),
            ..Share::default()
        };
        if datanode.is_live(now) {
            (share.live_space, share.highest) = (datanode.storages.total(), datanode.highest);
        }
        if datanode.is_in_service(now) {
            (share.space_in_service, share.rack) = (share.live_space, Some(datanode.rack.clone()));
            let is_stale = datanode.is_stale(now);
            for kind in [Disk, Ssd, Archive, Provided, Nvdimm] {
                if let Some(own) = kind.storage_type().filter(|_| datanode.storages.has(kind)) {
                    let reserved = reservations.bytes(datanode.index, own);
                    let room = rounded(largest_block(datanode.storages.reports(), own, reserved));
                    let listed = Listed { room, index: datanode.index };
                    let areas = datanode.position().areas().chain([Area::Rack(&datanode.rack)]);
                    share.lists.extend(areas.map(|area| (self.key(area, own, is_stale), listed)));
                }
            }
        }
        share
    }

    fn change(&mut self, index: Index, old: &Share, new: &Share) {
        self.counts = self.counts.with_change(&old.counts, &new.counts);
        self.live_space.change(old.live_space, new.live_space);
        self.space_in_service.change(old.space_in_service, new.space_in_service);
        self.highest = self.highest.max(new.highest);
        if old.rack != new.rack {
            old.rack.iter().for_each(|rack| self.racks.remove(rack, index));
            new.rack.iter().for_each(|rack| self.racks.insert(rack.clone(), index));
        }
        if old.lists != new.lists {
            old.lists.iter().for_each(|(key, listed)| self.lists.remove(key, *listed));
            new.lists.iter().for_each(|(key, listed)| self.lists.insert(*key, *listed));
        }
        for (times, old, new) in [
            (&mut self.valid_from, old.valid_from, new.valid_from),
            (&mut self.valid_until, old.valid_until, new.valid_until),
        ] {
            if let Some(time) = old {
                times.remove(&(time, index));
            }
            times.extend(new.map(|time| (time, index)));
        }
    }
}
