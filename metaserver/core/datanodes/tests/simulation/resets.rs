//! Takes the namespace back in time, while the DataNodes keep their blocks.

use std::collections::{BTreeMap, BTreeSet};

use metafs_namespace::command::BlockOp;
use metafs_namespace::{Format, MemoryRows, Rows};
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, IteratorRandom};

use crate::cluster::{Cluster, SERVERS, Server};
use crate::faults::for_each_seed;

const DATANODES: usize = 3;

/// Returns a cluster that was reset, and a lost block on DataNode 0, which is down.
fn after_reset(format: Format) -> (Cluster, u64) {
    let mut cluster = Cluster::with_format(2, format);
    cluster.write(1, &[1], false);
    cluster.back_up();
    let lost = cluster.write(1, &[0], false);
    cluster.datanodes[0].kill();
    cluster.roll_back();
    (cluster, lost)
}

#[test]
fn a_report_of_a_newer_block_stops_the_counters_before_the_manager_has_checked_it() {
    for format in [Format::V3, Format::V4] {
        let (mut cluster, lost) = after_reset(format);
        cluster.datanodes[0].is_down = false;
        cluster.heartbeat(0, cluster.leader, true);
        assert!(!cluster.is_cleared());
        cluster.force_exit();
        assert!(cluster.write(1, &[0], false) > lost);
    }
}

#[test]
fn a_late_datanode_starts_safe_mode_although_the_counters_have_passed_its_blocks() {
    let (mut cluster, lost) = after_reset(Format::V4);
    let new = cluster.write(1, &[1], false);
    cluster.manage(BlockOp::DeleteOrphans);
    cluster.datanodes[0].is_down = false;
    cluster.run(30);
    assert_eq!((cluster.status().from_future, cluster.is_cleared()), (1, false));
    cluster.force_exit();
    cluster.run(30);
    assert_eq!((cluster.status().orphaned, cluster.is_cleared()), (1, true));
    cluster.import(&cluster.rows.clone());
    cluster.run(30);
    assert_eq!((cluster.status().orphaned, cluster.commands), (1, 0));
    cluster.manage(BlockOp::DeleteOrphans);
    cluster.run(5);
    assert_eq!([lost, new].map(|id| cluster.holders(id).len()), [0, 1]);
}

#[test]
fn a_wrong_clock_deletes_neither_a_needed_replica_nor_one_that_the_namespace_has_lost() {
    for days in [-4, 4] {
        let (mut cluster, lost) = after_reset(Format::V5);
        cluster.ahead_ms = days * 86_400_000;
        cluster.elect(cluster.leader);
        cluster.datanodes[0].is_down = false;
        cluster.run(100);
        assert_eq!(cluster.holders(lost), [0]);
        assert_eq!(cluster.commands, 0);
    }
}

#[test]
fn the_state_id_passes_that_of_the_lost_leader_with_or_without_safe_mode() {
    for is_late in [false, true] {
        let (mut cluster, _) = after_reset(Format::V4);
        let lost = cluster.rows.state().unwrap().state_id_base + cluster.index;
        cluster.datanodes[0].is_down = is_late;
        cluster.run(5);
        if !cluster.is_cleared() {
            cluster.force_exit();
        }
        assert!(cluster.rows.state().unwrap().state_id_base > lost);
    }
}

#[test]
fn no_id_is_used_twice_and_no_lost_block_is_deleted_or_silently_changed() {
    for_each_seed(run);
}

/// A namespace, with what the model knows about its past.
#[derive(Clone)]
struct Volume {
    rows: MemoryRows,
    /// The blocks that it has given out.
    own: BTreeSet<u64>,
}

fn run(rng: &mut StdRng) {
    let mut cluster = Cluster::new(DATANODES);
    let mut own = BTreeSet::new();
    let mut copies = vec![Volume { rows: cluster.rows.clone(), own: own.clone() }];
    // The replicas of blocks that the present namespace has not given out.
    let mut lost = BTreeMap::new();
    // The blocks whose only replica has other bytes than the present namespace means.
    let mut changed = BTreeMap::new();
    // The generation stamp of each block before its latest truncation.
    let mut truncated = BTreeMap::new();
    for _ in 0..80 {
        let (datanode, server) = (rng.random_range(0..DATANODES), rng.random_range(0..SERVERS));
        let file = cluster.view().block_ids(0, 1000).unwrap().into_iter().choose(rng);
        match (rng.random_range(0..20), file) {
            (0..5, _) if !cluster.datanodes[datanode].is_down && cluster.is_cleared() => {
                own.insert(cluster.write(1, &[datanode], false));
            }
            (5..7, Some(id)) => {
                if let Some(stamp) = truncate_and_append(&mut cluster, id) {
                    truncated.insert(id, stamp);
                }
            }
            (7, Some(id)) => cluster.delete(id),
            (8..10, _) => copies.push(Volume { rows: cluster.rows.clone(), own: own.clone() }),
            (10..12, _) => {
                (0..DATANODES).for_each(|number| cluster.work(number, true));
                cluster.datanodes[datanode].kill();
                let copy = copies.choose(rng).unwrap().clone();
                if rng.random() {
                    cluster.import(&copy.rows)
                } else {
                    cluster.reset(copy.rows)
                }
                own = copy.own;
                let ids = cluster.promised.keys().filter(|id| !own.contains(id));
                lost = ids.map(|id| (*id, cluster.holders(*id))).collect();
                changed = truncated.clone();
                changed
                    .retain(|id, stamp| final_stamp(&cluster, *id).is_some_and(|at| at <= *stamp));
            }
            (12..16, _) => cluster.datanodes[datanode].is_down = false,
            (16, _) => {
                cluster.servers[server] = Server::default();
                cluster.elect(server);
            }
            (17.., _) => cluster.force_exit(),
            _ => {}
        }
        cluster.run(rng.random_range(0..6));
        for (id, holders) in &lost {
            assert_eq!(cluster.holders(*id), *holders, "the lost block {id}");
        }
        for (id, stamp) in &changed {
            let is_adopted = final_stamp(&cluster, *id).is_some_and(|now| now > *stamp);
            assert!(!is_adopted || cluster.view().is_cut_back(*id).unwrap(), "{id} has changed");
        }
    }
}

/// Returns the generation stamp of a block whose length is final.
fn final_stamp(cluster: &Cluster, id: u64) -> Option<u64> {
    let stored = cluster.stored(id)?.block;
    (!stored.is_being_written()).then_some(stored.block.generation_stamp)
}

/// Replaces the last byte of a block. Returns its former generation stamp if that has worked.
fn truncate_and_append(cluster: &mut Cluster, id: u64) -> Option<u64> {
    let block = cluster.stored(id)?.block.block;
    cluster.datanodes.iter().find(|datanode| datanode.serves(block))?;
    cluster.truncate(id);
    cluster.run(5);
    cluster.append(id, false);
    (cluster.stored(id)?.block.block.length > block.length).then_some(block.generation_stamp)
}
