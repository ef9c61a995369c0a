//! Checks "all files can be restored as of TIME" against what clients had flushed at that time.

use std::collections::BTreeMap;
use std::rc::Rc;

use bytes::Bytes;
use metafs_namespace::block_backup::ExceptionCause::{Unmeasured, Unreadable};
use metafs_namespace::block_backup::{Exceptions, Lookup};
use metafs_namespace::{MemoryRows, View};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::rounds::INTERVAL_MS;
use super::site::Role;
use super::world::{State, World};
use super::writers::{Contents, look_up};
use crate::clients::path;
use crate::faults::DATANODES;
use crate::restores::end_at_flushed;

/// A recorded time, and the state that a restore to it loads.
#[derive(Clone)]
pub struct Sentence {
    pub time_ms: i64,
    pub state: Rc<State>,
    pub exceptions: Exceptions,
}

#[derive(Default)]
pub struct Oracle {
    /// What clients had flushed, by the journal of their cluster and the time.
    flushed: BTreeMap<(u64, i64), Contents>,
    /// From this time on, the leader has repaired all damage, and there is no more.
    repaired_ms: Option<i64>,
}

#[test]
fn the_time_stays_fresh_when_a_datanode_dies_and_names_only_the_files_that_it_had() {
    let (mut world, rng) = (World::new([0; 2]), &mut StdRng::seed_from_u64(0));
    world.run(10);
    let cluster = &mut world.sites[0].cluster;
    let lost = [cluster.write(1, &[0], false), cluster.begin(1, &[0])];
    super::pieces::flush(cluster, lost[1]);
    cluster.write(2, &[0, 1], false);
    cluster.datanodes[0].kill();
    let start_ms = world.now_ms;
    while world.now_ms < start_ms + 6 * INTERVAL_MS {
        world.sites[0].cluster.write(1, &[rng.random_range(1..DATANODES)], false);
        world.run(1);
        world.advance_round(0);
        let age_ms = world.now_ms - world.shown(0).map_or(start_ms, |own| own.time_ms);
        assert!(age_ms < 2 * INTERVAL_MS, "the newest time is {age_ms} ms old");
    }
    let named =
        world.shown(0).unwrap().exceptions.named.into_iter().map(|own| (own.cause, own.path));
    assert_eq!(Vec::from_iter(named), [(Unmeasured, path(lost[1])), (Unreadable, path(lost[0]))]);
}

#[test]
fn the_complete_time_advances_beside_a_log_and_compactions_and_survives_the_loss_of_all_disks() {
    World::new([0; 2]).check_advance_and_loss(0, &mut StdRng::seed_from_u64(0));
}

impl World {
    /// Lets a second pass with rounds, and checks the sentence of each backup.
    pub fn step(&mut self) {
        self.living().into_iter().for_each(|at| self.sites[at].observe_open_files());
        self.run(1);
        for at in self.living() {
            let site = &self.sites[at];
            if site.is_writable() {
                self.oracle.flushed.insert((site.chain, self.now_ms), site.promises.contents());
                self.advance_round(at);
            }
        }
        for sentence in (0..self.backups.len()).filter_map(|backup| self.shown(backup)) {
            self.check_sentence(&sentence, &sentence.state.rows);
        }
    }

    /// Reads a file from the store alone. Also returns the blocks whose objects it may need.
    fn read(&self, rows: &MemoryRows, path: &str) -> (Bytes, Vec<u64>) {
        let view = View::new(rows).unwrap();
        let file = look_up(rows, path).unwrap_or_else(|| panic!("a restore lacks {path}"));
        let Some((_, row)) = file.last else { return Default::default() };
        let length = if file.under_construction { row.extent() } else { file.length };
        let source =
            row.copy_of().map(|source| view.block_by_id(source.id).unwrap().unwrap().block);
        let lookup = Lookup::of(&source.unwrap_or(row), false);
        let found = self.store.find(&view.eras().unwrap(), &lookup);
        let mut bytes = found.map(|(_, bytes)| bytes).unwrap_or_default();
        bytes.truncate(length as usize);
        (bytes, lookup.blocks())
    }

    /// `rows`: the restored namespace. Damage may shorten a file, but never change it.
    fn check_sentence(&self, sentence: &Sentence, rows: &MemoryRows) {
        let Sentence { time_ms, state, exceptions } = sentence;
        let last_block = |path: &str| {
            let (_, row) = look_up(&state.rows, path)?.last?;
            Some(row.copy_of().unwrap_or(row.block).id)
        };
        // A snapshot shares the blocks of a named file.
        let named = Vec::from_iter(exceptions.named.iter().filter_map(|own| last_block(&own.path)));
        let may_be_damaged = self.oracle.repaired_ms.is_none_or(|since| *time_ms < since);
        // Former owners owe nothing to one that has taken over with an expired state.
        let gone = if state.trusts_from > 1 { &self.removed } else { &self.destroyed };
        for (path, flushed) in &self.oracle.flushed[&(state.chain, *time_ms)] {
            let (bytes, blocks) = self.read(rows, path);
            let is_damaged =
                || may_be_damaged && gone.iter().any(|name| blocks.contains(&name.piece.block));
            let is_named = || last_block(path).is_some_and(|id| named.contains(&id));
            assert!(
                bytes.starts_with(flushed)
                    || (flushed.starts_with(&bytes) && (is_damaged() || is_named())),
                "{path} had {flushed:?} at {time_ms} ms, but a restore has {bytes:?}: {exceptions:?} {:?}",
                look_up(rows, path)
            );
        }
    }

    /// Starts a drill at a complete time, and returns its number.
    pub fn restore_complete(&mut self, backup: usize, state: &State) -> usize {
        let drill = self.restore(backup, state, state.at.index);
        end_at_flushed(&mut self.sites[drill].cluster, &state.rows);
        drill
    }

    /// Lets a healthy owner flush a log and replace a file each second, and then loses it.
    pub fn check_advance_and_loss(&mut self, at: usize, rng: &mut StdRng) {
        self.run(10);
        let (backup, start_ms) = (self.sites[at].backup, self.now_ms);
        self.oracle.repaired_ms = Some(start_ms + 1);
        let [log, table] = [(); 2].map(|()| self.sites[at].create(rng).unwrap());
        while self.now_ms < start_ms + 5 * INTERVAL_MS {
            let site = &mut self.sites[at];
            site.flush(&log, rng).unwrap();
            if site.may_remove() {
                site.replace(&table, rng);
            }
            self.step();
            let shown_ms = self.shown(backup).map_or(start_ms, |own| own.time_ms.max(start_ms));
            let age_ms = self.now_ms - shown_ms;
            assert!(age_ms <= 2 * INTERVAL_MS, "the complete time is {age_ms} ms old");
        }
        // The person has last seen a time that is a round old, so the store has later bytes.
        let sentence = self.shown(backup).unwrap();
        assert_eq!(sentence.exceptions, Exceptions::default());
        for _ in 0..INTERVAL_MS / 1000 {
            self.sites[at].flush(&log, rng).unwrap();
            self.step();
        }
        self.sites[at].role = Role::Gone;
        let next = self.restore_complete(backup, &sentence.state);
        self.take_over(next);
        self.run(30);
        let rows = &self.sites[next].cluster.rows;
        self.check_sentence(&sentence, rows);
        let restored = look_up(rows, &log).unwrap();
        assert!(!restored.under_construction, "the log is still open: {restored:?}");
        let known = sentence.state.promises.contents()[&log].len() as u64;
        assert!(restored.length <= known, "the log is ahead of its namespace: {restored:?}");
    }
}
