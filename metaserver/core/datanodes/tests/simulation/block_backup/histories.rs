//! Random histories of a world.

use metafs_namespace::settings::BackupMode;
use metafs_namespace::storage_policy::StoragePolicy;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, IteratorRandom};
use rand::{RngExt, SeedableRng};

use super::site::{Role, Site, configure};
use super::striped_clients::is_group;
use super::world::{Luck, World};
use crate::clients::path;
use crate::cluster::SERVERS;
use crate::faults::{DATANODES, fault, for_seeds};

const MAX_LIVING: usize = 3;
/// With few blocks, more of the events meet in one.
const MAX_BLOCKS: usize = 8;

#[test]
fn no_stored_byte_is_lost_or_wrong_and_no_garbage_is_left() {
    for_seeds(60, |rng| history(false, rng));
}

#[test]
fn a_restore_to_the_complete_time_has_every_byte_that_was_flushed_before_it() {
    for_seeds(30, |rng| history_with_writers(false, rng));
}

#[test]
fn no_stored_group_is_lost_or_wrong_and_none_is_evicted() {
    for_seeds(4, |rng| history(true, rng));
}

#[test]
fn a_restore_to_the_complete_time_has_every_group_that_was_committed_before_it() {
    for_seeds(4, |rng| history_with_writers(true, rng));
}

fn history(has_groups: bool, rng: &mut StdRng) {
    let mut world = World::new([(); 2].map(|()| *[0, 10_000, 30_000].choose(rng).unwrap()));
    world.luck = Luck(Some(StdRng::from_rng(rng)));
    world.sites[0].has_groups = has_groups;
    // The sites and the blocks of the appends that wait for a replica.
    let mut appends = Vec::new();
    for _ in 0..400 {
        for at in world.living() {
            if shake(&mut world, at, rng) {
                appends.extend(client(&mut world.sites[at], rng).map(|id| (at, id)));
            }
        }
        appends.retain(|&(at, id)| {
            let site = &mut world.sites[at];
            let goes_on = site.is_writable() && site.cluster.stored(id).is_some();
            if goes_on && site.hold(id) {
                site.cluster.append(id, rng.random_bool(0.2));
                return false;
            }
            goes_on && rng.random_bool(0.95)
        });
        disturb(&mut world, rng);
        administer(&mut world, rng);
        world.run(1);
    }
    world.settle();
}

fn history_with_writers(has_groups: bool, rng: &mut StdRng) {
    let mut world = World::new([(); 2].map(|()| *[0, 0, 30_000].choose(rng).unwrap()));
    (world.luck, world.has_writers) = (Luck(Some(StdRng::from_rng(rng))), true);
    world.sites[0].has_groups = has_groups;
    for _ in 0..300 {
        for at in world.living() {
            if !shake(&mut world, at, rng) {
                continue;
            }
            let (may_remove, site) = (world.sites[at].may_remove(), &mut world.sites[at]);
            (0..3).for_each(|_| site.act(may_remove, rng));
            if may_remove && rng.random_bool(0.1) {
                site.accept_losses(&world.store);
            }
        }
        disturb(&mut world, rng);
        administer(&mut world, rng);
        world.step();
    }
    for site in world.sites.iter_mut().filter(|site| site.is_writable()) {
        site.end_rounds();
        site.close_files(rng);
        site.keep_snapshots(0);
        site.accept_losses(&world.store);
        // Only a full report shows the replicas that pipeline recoveries have left behind.
        site.cluster.datanodes.iter_mut().for_each(|datanode| datanode.kill());
    }
    world.backups.iter_mut().for_each(|backup| backup.points.clear());
    world.settle();
    if let Some(at) = world.sites.iter().position(|site| world.owns(site)) {
        world.sites[at].accept_losses(&world.store);
        world.check_advance_and_loss(at, rng);
    }
}

/// Lets something happen to a cluster. Returns true if it is the turn of its clients instead.
fn shake(world: &mut World, at: usize, rng: &mut StdRng) -> bool {
    let (site, server) = (&mut world.sites[at], rng.random_range(0..SERVERS));
    let datanode = rng.random_range(0..DATANODES);
    match rng.random_range(0..100) {
        0 => site.cluster.elect(server),
        1..3 => site.verify(&world.store),
        _ if !site.is_writable() || !site.cluster.is_cleared() => {}
        3..13 => site.is_slow[datanode] = rng.random_bool(0.15),
        13..33 => fault(&mut site.cluster, datanode, server, rng),
        33..73 => return true,
        _ => {}
    }
    false
}

/// Returns the block to which the client wants to append.
fn client(site: &mut Site, rng: &mut StdRng) -> Option<u64> {
    let ids = site.cluster.view().block_ids(0, usize::MAX).unwrap();
    let (replication, tier) = (rng.random_range(1..=3), *StoragePolicy::ALL.choose(rng).unwrap());
    match (rng.random_range(0..20), ids.choose(rng).copied()) {
        (0..5 | 12, Some(id)) if is_group(id) => {}
        (0..3, id @ Some(_)) => return id,
        (3..5, Some(id)) => _ = site.truncate(path(id), id),
        (5..11, Some(id)) => site.set_policy(path(id), tier),
        (11, _) => site.set_policy("/".into(), tier),
        (12, Some(id)) => site.cluster.set_replication(id, replication),
        (13..15, Some(id)) => site.cluster.delete(id),
        _ if site.has_groups && ids.len() < MAX_BLOCKS && rng.random() => {
            if let Some((id, _)) = site.cluster.stream_group(rng) {
                site.cluster.end_group(path(id), id, rng.random_bool(0.2));
            }
        }
        _ => {
            let running = (0..DATANODES).filter(|number| !site.cluster.datanodes[*number].is_down);
            let pipeline = running.sample(rng, replication.into());
            if ids.len() < MAX_BLOCKS && !pipeline.is_empty() {
                site.cluster.write(replication, &pipeline, rng.random_bool(0.1));
            }
        }
    }
    None
}

fn disturb(world: &mut World, rng: &mut StdRng) {
    match rng.random_range(0..100) {
        0..4 => world.stalls.journals = rng.random_bool(0.25),
        4..6 => world.stalls.fences = rng.random(),
        6..8 => world.stalls.deletions = rng.random(),
        8..11 => world.stalls.searches = rng.random_bool(0.3),
        11..21 => world.stalls.workers = rng.random_bool(0.1),
        21..31 => world.store.is_down = rng.random_bool(0.1),
        31 => {
            let at = *world.living().choose(rng).unwrap();
            let ids = world.sites[at].cluster.view().block_ids(0, usize::MAX).unwrap();
            ids.choose(rng).into_iter().for_each(|id| world.lose_object(at, *id));
        }
        _ => {}
    }
}

fn administer(world: &mut World, rng: &mut StdRng) {
    let living = world.living();
    let at = *living.choose(rng).unwrap();
    let (role, backup) = (world.sites[at].role, world.sites[at].backup);
    match (rng.random_range(0..200), role) {
        (0..3, _) if living.len() < MAX_LIVING => {
            let backup = if rng.random_bool(0.25) { world.copy(backup) } else { backup };
            let state = world.backups[backup].states.choose(rng).unwrap().clone();
            let drill = match world.shown(backup).filter(|_| rng.random_bool(0.5)) {
                Some(sentence) => world.restore_complete(backup, &sentence.state),
                None => world.restore(backup, &state, rng.random_range(0..=2 * state.at.index)),
            };
            if rng.random_bool(0.4) {
                world.take_over(drill);
            }
        }
        (3..11, Role::Drill(_)) => world.take_over(at),
        (11, _) | (12..18, Role::Fenced) if living.len() > 1 => world.sites[at].role = Role::Gone,
        (18..22, Role::Owner) => {
            let cluster = &mut world.sites[at].cluster;
            configure(cluster, backup, BackupMode::AsyncUpload, rng.random_bool(0.8));
        }
        _ => {}
    }
}
