//! Evictions and rollouts that cost disks, alone and together with faults.

use proptest::prelude::*;

use super::disks::World;
use super::simulator::{blocks, leader};
use crate::decide::Reason;
use crate::decide::datanodes::evictions::Evictions;
use crate::decide::datanodes::next;
use crate::view::datanodes::DataNodesView;

/// Machines and racks.
const APART: [(u32, u32); 3] = [(0, 0), (1, 0), (2, 0)];
const SHARED_MACHINE: [(u32, u32); 3] = [(0, 0), (0, 0), (1, 0)];
const TWO_RACKS: [(u32, u32); 5] = [(0, 0), (0, 0), (1, 0), (2, 1), (3, 1)];
const NONE: [usize; 0] = [];

fn restarted(world: &World) -> usize {
    world.nodes.iter().filter(|n| n.pod.is_none_or(|pod| pod.template == world.template)).count()
}

fn release(world: &mut World, n: usize) {
    world.nodes[n].pod.as_mut().unwrap().released = true;
    world.reconcile();
}

fn drain(world: &mut World, n: usize) -> bool {
    world.nodes[n].is_cordoned = true;
    world.reconcile();
    world.evict(n, true)
}

fn delete_claims_and_roll(world: &mut World) {
    world.nodes.iter_mut().for_each(|node| node.is_claim_deleted = true);
    world.template += 1;
    world.run_without_copies();
}

#[test]
fn relaxed_budgets_release_a_last_replica_but_not_a_deleted_claim() {
    let mut world = World::new(&APART, &[1, 3]);
    for is_deleted in [false, true] {
        world.nodes[0].is_claim_deleted = is_deleted;
        let view = world.view();
        let evictions = Evictions::new(&view);
        assert!(evictions.hold.is_some());
        assert_eq!(evictions.may_relax(&view), !is_deleted);
    }
}

#[test]
fn the_next_eviction_waits_for_the_copies_with_and_without_an_operator() {
    for is_old in [false, true] {
        let mut world = World::new(&APART, &[3, 2]);
        world.is_old = is_old;
        assert!(world.evict(0, true));
        world.start(0);
        assert_eq!(world.evictable(), NONE);
        world.crash(1);
        assert_eq!(world.evictable(), NONE);
        world.run_without_copies();
        assert_eq!(world.evictable(), NONE);
        world.settle();
        assert_eq!(world.evictable().is_empty(), is_old);
        world.is_old = false;
        world.reconcile();
        assert_eq!(world.evictable(), [0, 1, 2]);
    }
}

#[test]
fn an_old_leader_holds_the_eviction_of_local_replicas_but_no_rollout() {
    let mut world = World::new(&APART, &[1, 1]);
    (world.is_old, world.template) = (true, 1);
    world.settle();
    assert_eq!((restarted(&world), world.evictable()), (3, vec![2]));
    let mut view = world.view();
    assert!(Evictions::new(&view).hold.unwrap().message.contains("before 0.3.0"));
    view.nodes[1].local_to = None;
    assert_eq!(Evictions::new(&view).candidates, [1, 2].into());
    release(&mut world, 0);
    assert_eq!(world.evictable(), [0, 2]);
}

#[test]
fn only_a_released_datanode_is_evicted_while_its_next_pod_is_refused() {
    let mut view = World::new(&APART, &[3]).view();
    view.replacement_refused = true;
    assert_eq!(Evictions::new(&view).candidates, [].into());
    view.nodes[1].disruption_allowed = true;
    assert_eq!(Evictions::new(&view).candidates, [1].into());
}

#[test]
fn no_eviction_is_allowed_while_the_counts_may_be_wrong() {
    let healthy = World::new(&APART, &[3]).view();
    let changes: [fn(&mut DataNodesView); 8] = [
        |view| view.leader = None,
        |view| view.authoritative = false,
        |view| blocks(view).paused = true,
        |view| leader(view).blocks = None,
        |view| leader(view).checking = true,
        |view| leader(view).datanodes[0].reported = false,
        |view| {
            let elsewhere = metafs_admin_api::DatanodeStatus { live: true, ..Default::default() };
            leader(view).datanodes.push(elsewhere);
        },
        |view| {
            let mut other = leader(view).clone();
            other.datanodes[0].uuid = "with new disks".into();
            view.servers.insert("demo-1".into(), other);
        },
    ];
    for (number, change) in changes.iter().enumerate() {
        let mut view = healthy.clone();
        change(&mut view);
        assert_eq!(Evictions::new(&view).candidates, [].into(), "change {number}");
    }
}

#[test]
fn a_last_replica_on_a_local_disk_holds_only_its_datanode_until_a_person_releases_it() {
    let mut world = World::new(&APART, &[1, 3]);
    assert_eq!(world.evictable(), [1, 2]);
    let mut view = world.view();
    assert!(Evictions::new(&view).hold.unwrap().message.contains("blk_0"));
    view.nodes[0].local_to = None;
    assert_eq!(Evictions::new(&view).hold, None);
    world.crash(0);
    assert!(!drain(&mut world, 0));
    world.time_out(0);
    assert!(!drain(&mut world, 0));
    release(&mut world, 0);
    assert_eq!(world.evictable(), [0]);
}

#[test]
fn no_eviction_takes_the_second_replica_after_an_unseen_loss_of_a_held_datanode() {
    let mut world = World::new(&APART, &[1, 2, 2, 2]);
    world.end_pod(0, true);
    world.start(0);
    assert_eq!(world.evictable(), NONE);

    let mut world = World::new(&APART, &[1, 2, 2, 2]);
    release(&mut world, 1);
    assert_eq!(world.evictable(), [1]);
}

#[test]
fn lost_blocks_and_unreachable_replications_are_named_and_hold_up_nothing() {
    let mut world = World::new(&APART, &[1, 10]);
    world.end_pod(0, true);
    world.template += 1;
    world.settle();
    assert_eq!((restarted(&world), world.evictable()), (3, vec![0, 1, 2]));
    let notes = Evictions::new(&world.view()).notes;
    assert!(notes[0].contains("blk_0") && notes[1].contains("blk_1"), "{notes:?}");
    (world.is_old, world.template) = (true, 2);
    world.settle();
    assert_eq!(restarted(&world), 3);
}

#[test]
fn released_datanodes_go_one_at_a_time_although_no_copy_succeeds() {
    let mut world = World::new(&APART, &[3]);
    world.end_pod(0, true);
    world.run_without_copies();
    release(&mut world, 1);
    release(&mut world, 2);
    assert_eq!(world.evictable(), [1, 2]);
    assert!(world.evict(1, false));
    world.reconcile();
    assert_eq!(world.evictable(), NONE);
    world.run_without_copies();
    assert_eq!(world.evictable(), [2]);
    world.template += 1;
    world.run_without_copies();
    assert_eq!(restarted(&world), 1);
}

#[test]
fn a_drain_takes_all_datanodes_of_a_machine_or_rack_if_each_block_is_elsewhere_too() {
    for (places, replication, drained) in
        [(&APART[..], 3, 1), (&SHARED_MACHINE, 3, 2), (&SHARED_MACHINE, 2, 1), (&TWO_RACKS, 2, 3)]
    {
        let mut world = World::new(places, &[replication; 5]);
        let count = (0..places.len()).filter(|n| drain(&mut world, *n)).count();
        assert_eq!(count, drained, "{places:?}, {replication}");
    }
}

#[test]
fn a_dead_datanode_whose_replicas_are_replaced_holds_up_no_drain() {
    let mut world = World::new(&APART, &[2]);
    world.crash(0);
    world.time_out(0);
    assert!(world.copy(0));
    world.reconcile();
    assert_eq!(world.evictable(), [1, 2]);
    assert!(drain(&mut world, 0));
}

#[test]
fn a_dead_datanode_stays_while_its_neighbour_may_have_lost_the_other_replica() {
    let mut world = World::new(&SHARED_MACHINE[..2], &[2]);
    world.crash(0);
    world.time_out(0);
    world.end_pod(1, true);
    assert!(!drain(&mut world, 0));
}

#[test]
fn a_rollout_after_deleted_claims_waits_for_the_copies() {
    for is_old in [false, true] {
        let mut world = World::new(&APART, &[3, 2]);
        world.is_old = is_old;
        delete_claims_and_roll(&mut world);
        assert_eq!(restarted(&world), 1);
        world.settle();
        assert_eq!((restarted(&world), world.copies_of(0), world.copies_of(1)), (3, 3, 2));
    }
}

#[test]
fn a_volume_that_cannot_be_retained_holds_the_rollout_and_the_status_says_why() {
    let mut world = World::new(&APART, &[3]);
    world.may_retain = false;
    delete_claims_and_roll(&mut world);
    assert_eq!((restarted(&world), world.evictable()), (0, vec![]));
    world.crash(1);
    let decision = next(&world.view());
    assert_eq!((decision.step, decision.reason), (None, Reason::ClaimDeleted));
    assert!(decision.message.contains("patchPersistentVolumes"), "{}", decision.message);
}

#[test]
fn only_a_datanode_that_is_down_restarts_while_blocks_lack_replicas() {
    let mut world = World::new(&APART, &[3]);
    world.end_pod(0, true);
    world.start(0);
    world.template += 1;
    world.run_without_copies();
    assert_eq!(restarted(&world), 0);
    world.crash(1);
    world.reconcile();
    assert_eq!(world.nodes[1].pod, None);
}

#[derive(Clone, Copy, Debug)]
enum Event {
    Reconcile,
    Observe,
    Write,
    Start,
    Copy,
    Evict { loses_disk: bool },
    Cordon(bool),
    Crash,
    TimeOut,
    LoseDisk,
    DeleteClaim,
    ChangeTemplate,
}

fn event() -> impl Strategy<Value = Event> {
    prop_oneof![
        6 => Just(Event::Reconcile),
        4 => Just(Event::Observe),
        10 => Just(Event::Write),
        20 => Just(Event::Start),
        12 => Just(Event::Copy),
        10 => any::<bool>().prop_map(|loses_disk| Event::Evict { loses_disk }),
        4 => proptest::bool::weighted(0.3).prop_map(Event::Cordon),
        2 => Just(Event::Crash),
        3 => Just(Event::TimeOut),
        1 => Just(Event::LoseDisk),
        3 => Just(Event::DeleteClaim),
        1 => Just(Event::ChangeTemplate),
    ]
}

/// Loses a disk, if each block has a spare. One eviction may be allowed already, so the operator
/// has to see the loss in time if it was the last spare.
fn lose_disk(world: &mut World, n: usize) {
    let fewest = world.nodes[n].blocks.iter().filter_map(|block| world.spares_of(*block)).min();
    if fewest != Some(0) {
        world.end_pod(n, true);
    }
    if fewest == Some(1) {
        world.reconcile();
    }
}

proptest! {
    #[test]
    fn no_eviction_and_no_rollout_loses_a_block_and_both_go_on_in_the_end(
        places in proptest::sample::select(vec![&APART[..], &SHARED_MACHINE, &TWO_RACKS]),
        replication in proptest::collection::vec(1..5usize, 1..4),
        parity in proptest::option::of(1..3usize),
        may_retain in proptest::bool::weighted(0.8),
        events in proptest::collection::vec((event(), 0..30usize), 0..300),
    ) {
        let mut world = World::new(places, &replication);
        parity.into_iter().for_each(|parity| world.add_group(2, parity));
        let blocks = world.replication.len();
        world.may_retain = may_retain;
        for (event, number) in events {
            let n = number % places.len();
            match event {
                Event::Reconcile => world.reconcile(),
                Event::Observe => world.observe(),
                Event::Write => _ = world.write(),
                Event::Start => world.start(n),
                Event::Copy => _ = world.copy(number % blocks),
                Event::Evict { loses_disk } => _ = world.evict(n, loses_disk),
                Event::Cordon(is_cordoned) => world.nodes[n].is_cordoned = is_cordoned,
                Event::Crash => world.crash(n),
                Event::TimeOut => world.time_out(n),
                Event::LoseDisk => lose_disk(&mut world, n),
                Event::DeleteClaim => world.nodes[n].is_claim_deleted |= world.nodes[n].serves(),
                Event::ChangeTemplate => world.template += 1,
            }
            let lost = (0..blocks).find(|block| world.spares_of(*block).is_none());
            prop_assert_eq!(lost, None, "{:?} of {}: {:?}", event, n, world.nodes);
        }
        world.may_retain = true;
        world.nodes.iter_mut().for_each(|node| node.is_cordoned = false);
        world.replication.iter_mut().for_each(|replication| *replication += 1);
        world.settle();
        prop_assert_eq!((restarted(&world), world.evictable().len()), (places.len(), places.len()));
    }
}
