//! Random faults while clients write and delete groups, and the Balancer moves their blocks.

use std::collections::BTreeSet;

use metafs_types::striping::GroupId;
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, SliceRandom};

use super::model::{FULL, STRIPING};
use crate::cluster::Cluster;
use crate::faults::{disturb, for_seeds, heal};

#[test]
fn no_needed_internal_block_is_deleted_and_all_groups_heal() {
    for_seeds(4, |rng| {
        let mut cluster = Cluster::new(rng.random_range(5..9));
        cluster.has_slow_disks = rng.random();
        disturb(&mut cluster, client, rng);
        heal(&mut cluster);
        check_health(&cluster);
    });
}

fn client(cluster: &mut Cluster, rng: &mut StdRng) {
    let file = cluster.view().block_ids(0, 1000).unwrap().choose(rng).copied();
    let all = 0..cluster.datanodes.len();
    let mut running = Vec::from_iter(all.filter(|at| !cluster.datanodes[*at].is_down));
    running.shuffle(rng);
    running.truncate(rng.random_range(3..9).min(5));
    match (rng.random_range(0..10), file) {
        _ if running.len() < 3 => {}
        (0..2, Some(id)) => cluster.delete(id),
        (2..7, Some(id)) => cluster.double(id, rng.random_range(0..5), running[0]),
        _ => _ = cluster.write_group(rng.random_range(1..=FULL), &running),
    }
}

fn check_health(cluster: &Cluster) {
    let mut lost = 0;
    for &id in cluster.promised.keys().filter(|id| GroupId::of(**id).is_some()) {
        let holders = Vec::from_iter((id..id + 5).flat_map(|id| cluster.holders(id)));
        let Some(stored) = cluster.stored(id) else {
            assert!(holders.is_empty(), "the removed group {id} is on {holders:?}");
            continue;
        };
        let (length, places) = (stored.block.block.length, cluster.places(id));
        let good =
            STRIPING.indices(length).filter(|at| !places[usize::from(*at)].is_empty()).count();
        let has_losses = (id..id + 5).any(|id| cluster.promised[&id].1 > 0);
        if good < STRIPING.needed(length).into() && has_losses {
            lost += 1;
            continue;
        }
        let found = [good, holders.len(), BTreeSet::from_iter(&holders).len()];
        assert_eq!(found, [STRIPING.indices(length).count(); 3], "{stored:?} is on {places:?}");
    }
    let status = cluster.status();
    assert_eq!((status.missing, status.under_replicated), (lost, 0));
    assert_eq!((status.pending_copies, status.pending_deletions), (0, 0));
}
