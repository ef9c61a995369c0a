//! What must hold in a world at all times, and what must hold once its faults have ended.

use std::collections::BTreeSet;

use bytes::Bytes;
use metafs_datanodes::ReplicaState;
use metafs_namespace::block_backup::Lookup;
use metafs_namespace::blocks::FileBlock;
use metafs_namespace::settings::Service;
use metafs_namespace::storage_policy::StoragePolicy;
use metafs_namespace::{MemoryRows, View};

use super::blocks;
use super::site::Site;
use super::store::Name;
use super::striped_clients::{expected_object, parts};
use super::world::World;
use crate::datanode;
use crate::faults::DATANODES;

fn require(holds: bool, problem: impl FnOnce() -> String) -> Result<(), String> {
    if holds { Ok(()) } else { Err(problem()) }
}

impl World {
    /// The bytes of a block that a restore of these rows gets from the store.
    fn saved(&self, rows: &MemoryRows, id: u64) -> Bytes {
        let view = View::new(rows).unwrap();
        let stored = view.block_by_id(id).unwrap();
        stored.map(|own| self.store.saved(&view.eras().unwrap(), &own.block)).unwrap_or_default()
    }

    /// No replica and no object has wrong bytes, and the marks tell the truth.
    pub fn check_blocks(&mut self, at: usize) {
        let (eras, Site { cluster, marked, .. }) = (self.sites[at].eras(), &mut self.sites[at]);
        for row in blocks(cluster) {
            let FileBlock { block, mark, .. } = row;
            for part in parts(block) {
                for bytes in cluster.datanodes.iter().filter_map(|datanode| datanode.read(part)) {
                    assert!(cluster.written[&part.id].starts_with(&bytes), "wrong bytes: {row:?}");
                }
            }
            let saved = self.store.saved(&eras, &row);
            let expected = expected_object(&cluster.written, block);
            assert!(expected.starts_with(&saved), "wrong bytes: {row:?}");
            let valid = mark.map_or(0, |mark| mark.valid);
            if valid > block.length {
                assert!(row.is_open(), "a mark is longer than its block: {row:?}");
                self.marked_ahead.insert(block.id);
            }
            // A recovery drops flushed bytes that neither the replicas nor the store still have.
            let may_shrink = self.marked_ahead.contains(&block.id)
                && self.removed.iter().any(|name| name.piece.block == block.id);
            let before = marked.insert(block.id, valid);
            assert!(before <= Some(valid) || may_shrink, "a mark has shrunk: {row:?}");
            let is_explained =
                |name: &Name| self.store.objects.contains_key(name) || self.removed.contains(name);
            assert!(Name::marked(&eras, &row).iter().all(is_explained), "a mark is wrong: {row:?}");
            // A truncation may have dropped the piece that is gone.
            if let Some(mark) = mark.filter(|mark| mark.is_damaged) {
                let era = eras.all[mark.era as usize].name;
                let names = Name::marked(&eras, &row);
                let is_cause = |name: &Name| {
                    let is_own = (name.era, name.piece.block) == (era, names[0].piece.block);
                    names.contains(name) || (is_own && name.piece.start >= mark.valid)
                };
                assert!(self.removed.iter().any(is_cause), "a mark is not damaged: {row:?}");
            }
        }
    }

    /// An owner deletes a last replica only if it and a restore get the same bytes from the store.
    pub fn check_deleted_replicas(&mut self, at: usize) {
        for replica in self.sites[at].cluster.deleted.replace(Vec::new()).unwrap() {
            let (site, id) = (&self.sites[at], replica.block);
            assert!(site.is_writable(), "a drill has deleted {replica:?}");
            let cluster = &site.cluster;
            let Some(row) = cluster.stored(id).map(|stored| stored.block) else { continue };
            if row.striping.is_some() {
                let was_good =
                    |own: &_| replica == datanode::replica(*own, ReplicaState::Finalized);
                let part = parts(row.block).into_iter().find(was_good);
                let is_kept = part.is_none_or(|part| cluster.has_part(part));
                assert!(is_kept || cluster.promised[&id].1 > 0, "{row:?} has lost {replica:?}");
                continue;
            }
            let was_last = replica.generation_stamp >= row.block.generation_stamp
                && !cluster.is_on_disks(row.block);
            // A fault may have destroyed the other copy after the leader had seen it.
            let is_excused = cluster.promised[&id].1 > 0
                || (self.is_unlucky(id) && self.store.checked.contains(&id));
            // The source of an unfinished copy still has its bytes.
            if !was_last || is_excused || row.copy_of().is_some() || !self.owns(site) {
                continue;
            }
            let content = &cluster.written[&id][..row.block.length as usize];
            let is_saved = |rows| self.saved(rows, id).starts_with(content);
            assert!(is_saved(&cluster.rows), "the last copy was evicted: {row:?}");
            let latest = self.backups[site.backup].states.last().unwrap();
            assert!(is_saved(&latest.rows), "a restore lacks an evicted block: {row:?}");
            let names = Name::marked(&site.eras(), &row);
            assert!(!names.is_empty(), "an evicted block has no mark: {row:?}");
            self.sites[at].relied_on.extend(names);
        }
    }

    /// The saved lengths of a block that the site `at` must not change by deleting its object: those
    /// of the owner of the era, and those of each state from the horizon on.
    pub fn owed_bytes(&self, at: usize, name: Name) -> Vec<usize> {
        let backup = self.backups.iter().find(|backup| backup.eras.contains(&name.era));
        let (backup, chain) =
            (backup.unwrap_or(&self.backups[self.sites[at].backup]), self.sites[at].chain);
        // After the loss of an object, a block may fall back on a former one that is being deleted.
        let id = name.piece.block;
        let is_twin = |other: &Name| {
            let overlaps = other.piece.start < name.piece.end && name.piece.start < other.piece.end;
            let stands_in = *other != name && overlaps && self.destroyed.contains(other);
            other.piece.block == id && (other.era != name.era || stands_in)
        };
        if self.is_unlucky(id) && self.removed.iter().any(is_twin) {
            return Vec::new();
        }
        let owner = self.sites.iter().filter(|site| site.chain == backup.chain && self.owns(site));
        let owner =
            owner.filter(|site| site.trusts_from <= chain || site.relied_on.contains(&name));
        let states = backup.states.iter().filter(|state| state.trusts_from <= chain);
        let all = owner.map(|site| &site.cluster.rows).chain(states.map(|state| &state.rows));
        all.map(|rows| self.saved(rows, id).len()).collect()
    }

    /// Ends all faults, and waits until each block has exactly its replicas and no garbage is left.
    pub fn settle(&mut self) {
        for state in self.backups.iter().flat_map(|backup| &backup.states) {
            let view = View::new(&state.rows).unwrap();
            for id in view.block_ids(0, usize::MAX).unwrap() {
                let block = view.block_by_id(id).unwrap().unwrap().block.block;
                let saved = self.saved(&state.rows, id);
                assert!(
                    expected_object(&state.written, block).starts_with(&saved),
                    "wrong bytes: {id} at {:?}",
                    state.at
                );
            }
        }
        (self.luck, self.stalls, self.store.is_down) = Default::default();
        for site in self.sites.iter_mut().filter(|site| site.is_writable()) {
            (site.is_slow, site.cluster.absent) = Default::default();
            for number in 0..DATANODES {
                site.cluster.datanodes[number].is_down = false;
                site.cluster.configure(number, |host| host.service = Service::InService);
            }
            for server in site.cluster.servers.iter_mut().filter(|own| own.outdated.is_some()) {
                server.manager = None;
            }
        }
        // The longest pause between the attempts of a recovery is 320 s.
        let deadline_ms = self.now_ms + 900_000;
        loop {
            self.living().into_iter().for_each(|at| self.sites[at].verify(&self.store));
            self.run(15);
            let check = |at| {
                self.check_replicas(&self.sites[at])?;
                self.check_garbage(&self.sites[at])
            };
            let Err(problem) = self.living().into_iter().try_for_each(check) else { return };
            assert!(self.now_ms < deadline_ms, "{problem}");
            self.delete_damaged_files();
        }
    }

    /// A block that has lost its object and its replicas stops all evictions until it is deleted.
    fn delete_damaged_files(&mut self) {
        for site in self.sites.iter_mut().filter(|site| site.is_writable()) {
            if self.has_writers {
                site.accept_losses(&self.store);
                continue;
            }
            for row in blocks(&site.cluster) {
                let FileBlock { block, mark, .. } = row;
                if mark.is_some_and(|mark| mark.is_damaged)
                    && !self.store.has(&site.eras(), &row, true)
                    && !site.cluster.is_on_disks(block)
                {
                    site.cluster.delete(block.id);
                }
            }
        }
    }

    fn check_replicas(&self, site: &Site) -> Result<(), String> {
        let (cluster, eras, role) = (&site.cluster, site.eras(), site.role);
        let is_tiering = self.owns(site) && cluster.view().settings().unwrap().tiers_blocks();
        for row in blocks(cluster) {
            let block = row.block;
            let is_stored = self.store.has(&eras, &row, site.is_writable()) && !row.is_growing();
            if !site.is_writable() {
                let is_right = !row.is_finished() || cluster.known().is_in_store(&row) == is_stored;
                // A verification covers only marks, so a drill misses the removal of other objects.
                let ids = Lookup::of(&row, false).blocks();
                let is_of_source =
                    |name: &Name| name.piece.block != block.id && ids.contains(&name.piece.block);
                let is_unnoticed = !is_stored
                    && row.backed_up().is_none()
                    && self
                        .removed
                        .iter()
                        .any(|name| row.prefix().has(&name.piece) || is_of_source(name));
                require(is_right || is_unnoticed, || format!("a drill is wrong about {row:?}"))?;
                continue;
            }
            // The checks of all deletions have shown that only faults lose a block.
            if !is_stored && !cluster.is_on_disks(block) {
                continue;
            }
            let wanted = match row.tier {
                _ if row.striping.is_some() => 1,
                StoragePolicy::Cold if is_tiering => 0,
                StoragePolicy::Warm if is_tiering => 1,
                _ => cluster.stored(block.id).unwrap().replication.into(),
            };
            require(row.is_finished(), || format!("{role:?} has not finished {row:?}"))?;
            let mut used = BTreeSet::new();
            for part in parts(block) {
                let good = cluster.datanodes.iter().filter(|own| own.serves(part)).count();
                let all = cluster.holders(part.id);
                let is_apart = all.iter().all(|at| used.insert(*at));
                require(is_apart && (good, all.len()) == (wanted, wanted), || {
                    format!("{role:?} has {part} on {all:?}, {good} good of {wanted}: {row:?}")
                })?;
            }
            let is_own = is_stored && row.backed_up().is_some_and(|mark| eras.is_own(mark.era));
            require(is_own || !self.owns(site), || format!("no object: {row:?}"))?;
        }
        Ok(())
    }

    fn check_garbage(&self, site: &Site) -> Result<(), String> {
        if !self.owns(site) {
            return Ok(());
        }
        let (cluster, eras) = (&site.cluster, site.eras());
        for &id in cluster.datanodes.iter().flat_map(|datanode| datanode.disk.keys()) {
            require(cluster.stored(id).is_some(), || format!("a replica of {id} is left"))?;
        }
        let opened = &self.backups[site.backup].eras;
        for name in self.store.objects.keys().filter(|name| opened.contains(&name.era)) {
            let is_used =
                cluster.stored(name.piece.block).map(|own| own.block).is_some_and(|row| {
                    let era = row.backed_up().map(|mark| &eras.all[mark.era as usize]);
                    let open = era.filter(|era| era.last_stamp.is_none());
                    // The mark of an upload from before a truncation may still arrive.
                    let may_be_marked = open.is_none_or(|era| {
                        era.name == name.era && name.piece.end >= row.block.length
                    });
                    let has_bytes = row.prefix().has(&name.piece)
                        && (row.is_growing() || name.piece.start < row.block.length);
                    // The copy of a suspect block's pieces is named after their former line.
                    let is_copy = row.is_suspect() && eras.all.last().unwrap().name == name.era;
                    Name::marked(&eras, &row).contains(name)
                        || ((has_bytes || is_copy) && may_be_marked)
                });
            require(is_used, || format!("garbage is left: {name:?}"))?;
        }
        Ok(())
    }
}
