//! Orders of events that random histories seldom reach. The world checks its invariants meanwhile.

use metafs_namespace::blocks::BlockPool;
use metafs_namespace::command::BlockOp;
use metafs_namespace::keys;
use metafs_namespace::move_out::MoveOutOp;
use metafs_namespace::storage_policy::StoragePolicy;
use metafs_namespace::{Op, Settings};

use super::site::Role;
use super::world::World;
use crate::clients::path;

/// Returns a world with a stored block, whose only replica is on the first DataNode.
fn with_block() -> (World, u64) {
    let mut world = World::new([20_000; 2]);
    let id = world.sites[0].cluster.write(1, &[0], false);
    world.run(10);
    assert_eq!(world.store.objects.len(), 1);
    (world, id)
}

impl World {
    fn run_until(&mut self, holds: impl Fn(&Self) -> bool) {
        let deadline_ms = self.now_ms + 200_000;
        while !holds(self) {
            assert!(self.now_ms < deadline_ms, "the awaited state was not reached");
            self.run(1);
        }
    }

    fn replicas(&self, at: usize, id: u64) -> usize {
        self.sites[at].cluster.holders(id).len()
    }

    fn restore_latest(&mut self) -> usize {
        let state = self.backups[0].states.last().unwrap().clone();
        self.restore(0, &state, 1000)
    }

    fn evict(&mut self, at: usize, id: u64) {
        self.sites[at].set_policy(path(id), StoragePolicy::Cold);
        self.run_until(|world| world.replicas(at, id) == 0);
    }

    /// Takes a block up to the moment when a worker has read its object.
    fn start_eviction(&mut self, id: u64) {
        self.sites[0].set_policy(path(id), StoragePolicy::Cold);
        self.run_until(|world| world.store.checked.contains(&id));
    }
}

#[test]
fn a_late_deletion_of_the_former_owner_misses_an_evicted_block() {
    let (mut world, id) = with_block();
    let next = world.restore_latest();
    world.stalls.deletions = true;
    world.sites[0].cluster.delete(id);
    world.run(60);
    world.take_over(next);
    world.run_until(|world| world.replicas(next, id) == 1);
    world.evict(next, id);
    world.settle();
    assert_eq!((world.removed.len(), world.store.objects.len()), (1, 1));
}

#[test]
fn loads_that_fail_lose_nothing_and_are_repeated() {
    let (mut world, id) = with_block();
    world.evict(0, id);
    world.store.failing_loads = 3;
    world.sites[0].set_policy(path(id), StoragePolicy::Hot);
    world.run_until(|world| {
        assert_eq!((world.sites[0].cluster.status().missing, world.store.objects.len()), (0, 1));
        world.replicas(0, id) == 1
    });
    assert_eq!(world.store.failing_loads, 0);
    let cluster = &world.sites[0].cluster;
    assert_eq!(cluster.datanodes[cluster.holders(id)[0]].contents[&id], cluster.written[&id]);
}

#[test]
fn a_new_owner_dates_the_garbage_of_the_former_one_again() {
    let (mut world, id) = with_block();
    let next = world.restore_latest();
    world.sites[0].cluster.delete(id);
    world.run(10);
    world.stalls.searches = true;
    world.take_over(next);
    world.run(60);
    world.sites[next].cluster.delete(id);
    world.settle();
}

#[test]
fn a_fenced_cluster_has_its_replicas_before_the_new_owner_deletes_the_objects() {
    let (mut world, id) = with_block();
    world.evict(0, id);
    let next = world.restore_latest();
    world.take_over(next);
    world.sites[next].cluster.delete(id);
    world.run_until(|world| world.store.objects.is_empty());
    assert_eq!((world.sites[0].role, world.replicas(0, id)), (Role::Fenced, 1));
}

#[test]
fn paused_evictions_delete_no_replica_and_load_none_back() {
    let (mut world, evicted) = with_block();
    world.evict(0, evicted);
    let begun = world.sites[0].cluster.write(1, &[0], false);
    world.run(10);
    world.start_eviction(begun);
    let running = Settings::clone(&world.sites[0].cluster.view().settings().unwrap());
    let mut paused = running.clone();
    paused.backup.as_mut().unwrap().blocks.as_mut().unwrap().pause_evictions();
    world.sites[0].cluster.apply(Op::SetSettings(Box::new(paused))).unwrap();
    world.run(5);
    let new = world.sites[0].cluster.write(1, &[0], false);
    world.sites[0].set_policy(path(new), StoragePolicy::Cold);
    world.run(60);
    assert_eq!([evicted, begun, new].map(|id| world.replicas(0, id)), [0, 1, 1]);
    // A block that keeps its replicas is still copied.
    world.sites[0].cluster.set_replication(new, 2);
    world.run_until(|world| world.replicas(0, new) == 2);
    world.sites[0].cluster.apply(Op::SetSettings(Box::new(running))).unwrap();
    world.settle();
}

#[test]
fn inherited_tiering_loads_no_warm_block_until_it_is_stated() {
    let (mut world, id) = with_block();
    world.sites[0].set_policy(path(id), StoragePolicy::Warm);
    world.run(30);
    let next = world.restore_latest();
    world.take_over(next);
    let stated = Settings::clone(&world.sites[next].cluster.view().settings().unwrap());
    let mut paused = stated.clone();
    paused.blocks_mut().unwrap().pause_evictions();
    world.sites[next].cluster.apply(Op::SetSettings(Box::new(paused))).unwrap();
    world.run(120);
    assert_eq!(world.replicas(next, id), 0);
    world.sites[next].cluster.apply(Op::SetSettings(Box::new(stated))).unwrap();
    world.run_until(|world| world.replicas(next, id) == 1);
}

#[test]
fn an_old_read_lets_no_replica_be_evicted() {
    let (mut world, id) = with_block();
    world.start_eviction(id);
    world.sites[0].cluster.manage(BlockOp::SetSafeMode(true));
    world.run(35);
    world.lose_object(0, id);
    world.sites[0].cluster.manage(BlockOp::SetSafeMode(false));
    world.settle();
    assert_eq!(world.store.objects.len(), 1);
}

#[test]
fn a_damaged_object_stops_the_eviction_of_other_blocks() {
    let (mut world, damaged) = with_block();
    world.evict(0, damaged);
    world.lose_object(0, damaged);
    world.sites[0].verify(&world.store);
    let id = world.sites[0].cluster.write(1, &[0], false);
    world.sites[0].set_policy(path(id), StoragePolicy::Cold);
    world.run(60);
    assert_eq!(world.replicas(0, id), 1);
    world.sites[0].cluster.delete(damaged);
    world.settle();
}

#[test]
fn an_append_at_any_moment_of_an_eviction_keeps_its_pipeline() {
    for (seconds, tier) in
        (0..15).flat_map(|seconds| [(seconds, StoragePolicy::Warm), (seconds, StoragePolicy::Cold)])
    {
        let (mut world, id) = with_block();
        world.sites[0].cluster.set_replication(id, 2);
        world.run_until(|world| world.replicas(0, id) == 2);
        world.sites[0].set_policy(path(id), tier);
        world.run(seconds);
        world.run_until(|world| world.sites[0].hold(id));
        let pipeline = world.sites[0].cluster.holders(id);
        for _ in 0..5 {
            world.run(1);
            let holders = world.sites[0].cluster.holders(id);
            assert!(pipeline.iter().all(|own| holders.contains(own)), "{tier:?} since {seconds} s");
        }
        world.sites[0].cluster.append(id, false);
        world.settle();
        let stored = world.store.objects.keys().map(|name| (name.piece.start, name.piece.end));
        assert_eq!(Vec::from_iter(stored), [(0, 100), (100, 200)]);
    }
}

#[test]
fn a_lost_deletion_is_not_repeated_for_an_object_that_is_known_as_damaged() {
    let (mut world, id) = with_block();
    world.sites[0].cluster.datanodes[1..].iter_mut().for_each(|other| other.kill());
    world.start_eviction(id);
    world.run_until(|world| world.sites[0].cluster.status().pending_deletions == 1);
    world.sites[0].cluster.heartbeat(0, 0, false);
    world.lose_object(0, id);
    world.sites[0].verify(&world.store);
    world.run_until(|world| world.sites[0].cluster.stored(id).unwrap().block.backed_up().is_none());
    world.store.is_down = true;
    world.run(60);
    assert_eq!(world.replicas(0, id), 1);
    world.settle();
}

#[test]
fn a_block_of_hdfs_is_not_evicted_until_the_move_is_finalized() {
    let (mut world, id) = with_block();
    let hold_through = |world: &mut World, held_through| {
        let cluster = &mut world.sites[0].cluster;
        let pool = BlockPool { held_through, ..cluster.view().block_pool().unwrap().unwrap() };
        cluster.rows.rows.insert(keys::BLOCK_POOL_KEY.into(), keys::encode(&pool).unwrap());
    };
    hold_through(&mut world, id);
    world.sites[0].set_policy(path(id), StoragePolicy::Cold);
    let later = world.sites[0].cluster.write(1, &[0], false);
    world.evict(0, later);
    world.run(60);
    assert_eq!(world.replicas(0, id), 1);
    hold_through(&mut world, 0);
    world.run_until(|world| world.replicas(0, id) == 0);
}

#[test]
fn the_way_back_loads_evicted_blocks_and_is_never_ready_while_one_lacks_a_replica() {
    // The preparation begins at each moment of an eviction, and after it.
    for (seconds, is_slow) in (0..12).flat_map(|seconds| [(seconds, false), (seconds, true)]) {
        let (mut world, id) = with_block();
        world.sites[0].set_policy(path(id), StoragePolicy::Cold);
        world.sites[0].is_slow[0] = is_slow;
        world.run(seconds);
        let cluster = &mut world.sites[0].cluster;
        crate::move_out::step(cluster, MoveOutOp::Prepare);
        let index = cluster.index;
        let is_ready = |world: &World| {
            let cluster = &world.sites[0].cluster;
            cluster.known().absent_blocks(index, cluster.now) == Some(Default::default())
        };
        assert!(!is_ready(&world));
        let mut was_ready = false;
        for second in 0..60 {
            world.sites[0].is_slow[0] &= second < 5;
            world.run(1);
            was_ready |= is_ready(&world);
            assert!(!was_ready || world.replicas(0, id) == 1, "{seconds} s, slow: {is_slow}");
        }
        assert!(was_ready);
    }
}
