//! Clusters that restore, copy and take over each other's backups.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use metafs_backup::BlockObjects;
use metafs_backup::status::Moment;
use metafs_namespace::MemoryRows;
use metafs_namespace::settings::BackupMode;
use rand::RngExt;
use rand::rngs::StdRng;

use super::garbage::Request;
use super::sentence::{Oracle, Sentence};
use super::site::{Role, Site, configure};
use super::store::{Name, Store};
use super::writers::Promises;
use crate::restores::restore_with;

/// Decides what is late or lost. Without random numbers, nothing is.
#[derive(Default)]
pub struct Luck(pub Option<StdRng>);

impl Luck {
    pub fn allows(&mut self, probability: f64) -> bool {
        self.0.as_mut().is_none_or(|rng| rng.random_bool(probability))
    }
}

/// The activities that stand still.
#[derive(Default)]
pub struct Stalls {
    pub journals: bool,
    /// Former owners do not notice that they are fenced.
    pub fences: bool,
    pub workers: bool,
    pub searches: bool,
    pub deletions: bool,
}

/// A state in a journal.
pub struct State {
    pub chain: u64,
    pub at: Moment,
    pub rows: MemoryRows,
    pub written: BTreeMap<u64, Bytes>,
    pub promises: Promises,
    /// See [`Site::trusts_from`].
    pub trusts_from: u64,
}

#[derive(Default)]
pub struct Backup {
    /// The journal of its owner.
    pub chain: u64,
    objects: BlockObjects,
    /// What a restore can choose from, the oldest first.
    pub states: Vec<Rc<State>>,
    /// The journals of former owners are kept until then.
    replaced_until_ms: i64,
    /// The eras that its owners have opened.
    pub eras: BTreeSet<u64>,
    /// Its complete times since the last withdrawal, the oldest first.
    pub points: Vec<Sentence>,
}

#[derive(Default)]
pub struct World {
    pub now_ms: i64,
    /// The retention of the journal, and that of objects.
    retentions_ms: [i64; 2],
    pub luck: Luck,
    pub stalls: Stalls,
    pub store: Store,
    pub sites: Vec<Site>,
    pub backups: Vec<Backup>,
    /// The requests of searches for garbage that are under way, with their sites.
    pub requests: Vec<(usize, Request)>,
    /// The objects that a fault has destroyed.
    pub destroyed: BTreeSet<Name>,
    /// The objects that were ever destroyed or deleted.
    pub removed: BTreeSet<Name>,
    /// The open blocks whose marks have had more bytes than their writers had recorded.
    pub marked_ahead: BTreeSet<u64>,
    /// Whether its clients are those of [`super::writers`].
    pub has_writers: bool,
    pub oracle: Oracle,
}

impl World {
    /// Starts with one cluster, which owns one backup.
    pub fn new(retentions_ms: [i64; 2]) -> Self {
        let (sites, backups) = (vec![Site::new(0, Role::Owner)], vec![Backup::default()]);
        let mut world = Self { retentions_ms, sites, backups, ..Self::default() };
        world.take_over(0);
        world.run(3);
        world
    }

    pub fn owns(&self, site: &Site) -> bool {
        site.role == Role::Owner && self.backups[site.backup].chain == site.chain
    }

    pub fn living(&self) -> Vec<usize> {
        (0..self.sites.len()).filter(|at| self.sites[*at].role != Role::Gone).collect()
    }

    /// Starts a drill with empty disks, and returns its number. Its log starts at `index`.
    pub fn restore(&mut self, backup: usize, state: &State, index: u64) -> usize {
        let mut site = Site::new(backup, Role::Drill(state.at.time_ms));
        let cluster = &mut site.cluster;
        (cluster.index, cluster.ahead_ms) = (index, self.now_ms);
        restore_with(cluster, &state.rows, |new| {
            configure(new, backup, BackupMode::Recovery, true)
        });
        cluster.written = state.written.clone();
        cluster.promised = state.written.keys().map(|id| (*id, (0, 0))).collect();
        (site.trusts_from, site.promises) = (state.trusts_from, state.promises.inherited());
        site.has_groups = self.sites[0].has_groups;
        self.sites.push(site);
        self.sites.len() - 1
    }

    /// Copies a backup without its objects, and returns the number of the copy.
    pub fn copy(&mut self, backup: usize) -> usize {
        let Backup { objects, states, .. } = &self.backups[backup];
        let (objects, states) = (objects.clone(), states.clone());
        self.backups.push(Backup { objects, states, ..Backup::default() });
        self.backups.len() - 1
    }

    /// Makes a cluster writable, and the owner of its backup. The former owner runs on.
    pub fn take_over(&mut self, at: usize) {
        let chain = self.sites.iter().map(|site| site.chain).max().unwrap() + 1;
        let site = &mut self.sites[at];
        let backup = &mut self.backups[site.backup];
        if !backup.states.iter().any(|state| site.role == Role::Drill(state.at.time_ms)) {
            site.trusts_from = chain;
        }
        (site.role, site.chain, backup.chain) = (Role::Owner, chain, chain);
        backup.replaced_until_ms = self.now_ms + 2 * self.retentions_ms[0];
        configure(&mut site.cluster, site.backup, BackupMode::AsyncUpload, true);
    }

    /// Destroys one of the objects that the mark of a block names.
    pub fn lose_object(&mut self, at: usize, id: u64) {
        let site = &self.sites[at];
        let names = Name::marked(&site.eras(), &site.cluster.stored(id).unwrap().block);
        let Some(turn) = (self.now_ms as usize / 1000).checked_rem(names.len()) else { return };
        let name = names[turn];
        self.store.objects.remove(&name);
        self.removed.insert(name);
        self.destroyed.insert(name);
    }

    /// Whether a fault has destroyed an object of a block.
    pub fn is_unlucky(&self, id: u64) -> bool {
        self.destroyed.iter().any(|name| name.piece.block == id)
    }

    pub fn run(&mut self, seconds: u32) {
        for _ in 0..seconds {
            self.now_ms += 1000;
            for at in self.living() {
                self.sites[at].tick(&mut self.luck);
                self.check_deleted_replicas(at);
                if self.sites[at].role == Role::Owner {
                    self.keep_backup(at);
                }
                if self.now_ms % 5000 == 0 {
                    self.check_blocks(at);
                    self.start_search(at);
                }
            }
            for site in self.sites.iter_mut().filter(|_| !self.stalls.workers) {
                site.work(&mut self.store, &mut self.luck);
            }
            self.serve_requests();
        }
    }

    fn keep_backup(&mut self, at: usize) {
        if !self.owns(&self.sites[at]) {
            if !self.stalls.fences && self.luck.allows(0.1) {
                (self.sites[at].role, self.sites[at].uploaded) = (Role::Fenced, 0);
            }
            return;
        }
        if !self.stalls.journals && self.luck.allows(0.5) {
            self.extend_journal(at);
        }
        if self.luck.allows(0.5) {
            self.write_heartbeat(at);
        }
    }

    pub fn extend_journal(&mut self, at: usize) {
        let Site { cluster, backup, chain, trusts_from, uploaded, promises, .. } =
            &mut self.sites[at];
        if std::mem::replace(uploaded, cluster.index) != cluster.index {
            self.backups[*backup].states.push(Rc::new(State {
                chain: *chain,
                at: Moment { index: cluster.index, time_ms: self.now_ms },
                rows: cluster.rows.clone(),
                written: cluster.written.clone(),
                promises: promises.clone(),
                trusts_from: *trusts_from,
            }));
        }
    }

    fn write_heartbeat(&mut self, at: usize) {
        self.sites[at].pins = self.pins(&self.sites[at]);
        let (site, now_ms) = (&mut self.sites[at], self.now_ms);
        let (eras, [history_ms, keep_ms]) = (site.eras(), self.retentions_ms);
        let Backup { objects, states, eras: opened, replaced_until_ms, .. } =
            &mut self.backups[site.backup];
        let end = states.last().filter(|state| state.chain == site.chain).map(|state| state.at);
        if let Some((end, (_, last_ms))) = end.zip(site.heartbeat.as_ref()) {
            states.retain(|state| state.chain == site.chain || now_ms < *replaced_until_ms);
            let history = (states[0].chain == site.chain).then_some(history_ms as u64);
            objects.advance(Duration::from_millis((now_ms - last_ms) as u64), end, history);
            let promised_ms = (now_ms - history_ms.max(keep_ms)).max(0);
            assert!(objects.from_ms <= promised_ms, "the horizon is within a retention");
            states.retain(|state| state.chain != site.chain || state.at.time_ms >= objects.from_ms);
        }
        objects.include(&eras, Some(Duration::from_millis(keep_ms as u64)));
        objects.follow(site.chain, site.chain);
        let own = eras.all.iter().filter(|era| era.cluster == site.chain.to_string());
        opened.extend(own.map(|era| era.name));
        site.heartbeat = Some((objects.clone(), now_ms));
    }
}
