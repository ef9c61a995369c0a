//! The storages of one DataNode, as its last heartbeat has described them.

use std::sync::Arc;

use xxhash_rust::xxh3::xxh3_64;

use crate::replicas::StorageNumber;
use crate::{Capacity, StorageKind, StorageReport};

const KINDS: usize = StorageKind::Nvdimm as usize + 1;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Storage {
    pub kind: StorageKind,
    /// `None`: its replicas are not recorded, because it has failed or there are too many storages.
    pub number: Option<StorageNumber>,
    /// Of its id, so that a search reads no other id.
    hash: u16,
}

#[derive(Debug, Default)]
pub(crate) struct Storages {
    /// In the order of their ids. All locations on the DataNode share them.
    reports: Arc<[StorageReport]>,
    /// One for each report.
    storages: Vec<Storage>,
    spaces: [Capacity; KINDS],
    /// The kinds of the storages that have not failed.
    kinds: [bool; KINDS],
}

impl Storages {
    /// Leaves out reports with the id of an earlier one.
    pub fn new(
        mut reports: Vec<StorageReport>,
        mut number: impl FnMut(&StorageReport) -> Option<StorageNumber>,
    ) -> Self {
        reports.sort_by(|a, b| a.storage.cmp(&b.storage));
        reports.dedup_by(|a, b| a.storage == b.storage);
        let (mut spaces, mut kinds) = ([Capacity::default(); KINDS], [false; KINDS]);
        for &StorageReport { kind, failed, capacity, used, remaining, .. } in &reports {
            let space = &mut spaces[kind as usize];
            *space = sum(*space, Capacity { capacity, used, remaining });
            kinds[kind as usize] |= !failed;
        }
        let storages = reports
            .iter()
            .map(|own| Storage { kind: own.kind, number: number(own), hash: hash(&own.storage) })
            .collect();
        Self { reports: reports.into(), storages, spaces, kinds }
    }

    pub fn reports(&self) -> &Arc<[StorageReport]> {
        &self.reports
    }

    pub fn values(&self) -> impl Iterator<Item = &Storage> {
        self.storages.iter()
    }

    pub fn get(&self, id: &str) -> Option<&Storage> {
        let (wanted, mut all) = (hash(id), self.storages.iter().zip(self.reports.iter()));
        all.find(|(own, report)| own.hash == wanted && report.storage == id).map(|(own, _)| own)
    }

    pub fn with_number(&self, number: StorageNumber) -> Option<&Storage> {
        self.values().find(|storage| storage.number == Some(number))
    }

    /// Whether one of this kind works.
    pub fn has(&self, kind: StorageKind) -> bool {
        self.kinds[kind as usize]
    }

    pub fn space(&self, kind: StorageKind) -> Capacity {
        self.spaces[kind as usize]
    }

    pub fn total(&self) -> Capacity {
        self.spaces.into_iter().fold(Capacity::default(), sum)
    }
}

fn hash(id: &str) -> u16 {
    xxh3_64(id.as_bytes()) as u16
}

fn sum(a: Capacity, b: Capacity) -> Capacity {
    Capacity {
        capacity: a.capacity.saturating_add(b.capacity),
        used: a.used.saturating_add(b.used),
        remaining: a.remaining.saturating_add(b.remaining),
    }
}
