use proptest::prelude::*;

use super::*;

const BLOCK: Block = Block { id: LAST_RESERVED_BLOCK + 1, generation_stamp: 1002, length: 5 };

/// Returns safe replicas in these racks. Their storages have the numbers from 1 on.
fn holders(racks: &str) -> Vec<Holder> {
    let holder = |(number, rack): (u32, char)| Holder {
        datanode: number as usize,
        storage: StorageNumber::new(number).unwrap(),
        kind: StorageKind::Disk,
        replica: Replica {
            block: BLOCK.id,
            generation_stamp: 1002,
            length: 5,
            state: ReplicaState::Finalized,
        },
        standing: Standing {
            rack: rack.to_string().into(),
            service: Service::InService,
            is_live: true,
            is_stale: false,
            is_verified: true,
        },
        is_deleting: false,
        is_given_up: false,
        is_moved: false,
        lot: number.into(),
    };
    (1..).zip(racks.chars()).map(holder).collect()
}

/// Like [`holders`], on the storage types with these initials.
fn typed(racks: &str, kinds: &str) -> Vec<Holder> {
    let all = [StorageKind::Disk, StorageKind::Ssd, StorageKind::Archive];
    let kinds = kinds.chars().map(|initial| all["DSA".find(initial).unwrap()]);
    holders(racks).into_iter().zip(kinds).map(|(holder, kind)| Holder { kind, ..holder }).collect()
}

fn numbers(holders: Vec<&Holder>) -> Vec<u32> {
    holders.iter().map(|holder| holder.storage.get()).collect()
}

fn deleted(replication: u16, holders: &[Holder], needs_room: bool) -> Vec<u32> {
    numbers(surplus(&BLOCK, replication, StoragePolicy::Hot, holders, needs_room).delete)
}

#[test]
fn excess_replicas_are_drawn_by_lot_but_two_racks_remain() {
    assert_eq!(deleted(2, &holders("aaaa"), false), [1, 2]);
    assert_eq!(deleted(2, &holders("abbb"), false), [2, 3]);
}

#[test]
fn the_balancer_chooses_the_excess_replica_unless_one_rack_would_remain() {
    for (racks, expected) in [("aaa", 3), ("abc", 3), ("aab", 1)] {
        let mut holders = holders(racks);
        holders[2].is_moved = true;
        assert_eq!(deleted(2, &holders, false), [expected], "{racks}");
    }
}

#[test]
fn replicas_of_unwanted_types_are_deleted_first_but_two_racks_remain() {
    for (policy, racks, kinds, expected) in [
        (StoragePolicy::Hot, "aaaa", "DADS", &[2, 4][..]),
        (StoragePolicy::OneSsd, "aaaa", "SSDD", &[1, 3]),
        (StoragePolicy::Warm, "aaa", "DAA", &[2]),
        (StoragePolicy::Cold, "aab", "AAD", &[1]),
        (StoragePolicy::Cold, "aa", "DD", &[]),
    ] {
        let holders = typed(racks, kinds);
        assert_eq!(
            numbers(surplus(&BLOCK, 2, policy, &holders, false).delete),
            expected,
            "{kinds}"
        );
    }
}

#[test]
fn corrupt_replicas_are_replaced_first_unless_they_are_in_the_way() {
    let mut holders = holders("aaa");
    holders[0].replica.state = ReplicaState::Damaged;
    holders[1].replica.length = 4;
    assert!(deleted(3, &holders, false).is_empty());
    assert_eq!(deleted(3, &holders, true), [1]);
    assert_eq!(deleted(1, &holders, false), [1, 2]);
}

#[test]
fn shortages_have_the_priorities_of_hdfs() {
    let of = |racks, replication| shortage(&BLOCK, replication, &holders(racks), true);
    assert_eq!(of("a", 3), Some((2, Priority::LastReplica)));
    assert_eq!(of("ab", 10), Some((8, Priority::VeryLow)));
    assert_eq!(of("ab", 3), Some((1, Priority::Low)));
    assert_eq!(of("aaa", 3), Some((1, Priority::Misplaced)));
    assert_eq!((of("aab", 3), of("a", 1)), (None, None));
}

#[test]
fn half_a_truncation_continues_with_the_replicas_that_were_cut() {
    let mut holders = holders("aaa");
    (holders[1].replica.generation_stamp, holders[1].replica.length) = (1003, 3);
    assert_eq!(numbers(recoverable(&Block { length: 3, ..BLOCK }, &holders)), [2]);
}

#[test]
fn a_recovery_may_lose_acknowledged_data_only_if_no_live_datanode_has_it() {
    let mut holders = holders("a");
    (holders[0].replica.state, holders[0].replica.length) = (ReplicaState::BeingWritten, 0);
    assert_eq!([0, 4, 5].map(|found| has_more_data(&BLOCK, found, &holders)), [true, true, false]);
    assert!(!has_more_data(&Block { length: 0, ..BLOCK }, 0, &holders));
    holders[0].standing.is_live = false;
    assert!(!has_more_data(&BLOCK, 0, &holders));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(5000))]

    #[test]
    fn deletions_rely_only_on_replicas_without_a_flaw(
        racks in "[abc]{1,7}",
        flaws in prop::collection::vec(0..20, 7),
        replication in 1..5u16,
        needs_room: bool,
        kinds in "[DSA]{7}",
        policy in prop::sample::select(&StoragePolicy::ALL),
    ) {
        let mut holders = typed(&racks, &kinds);
        for (holder, flaw) in holders.iter_mut().zip(&flaws) {
            match flaw {
                0 => holder.replica.generation_stamp -= 1,
                1 => holder.replica.generation_stamp += 1,
                2 => holder.replica.length -= 1,
                3 => holder.replica.state = ReplicaState::Damaged,
                4 => holder.replica.state = ReplicaState::BeingWritten,
                5 => holder.is_deleting = true,
                6 => holder.standing.is_stale = true,
                7 => holder.standing.is_verified = false,
                8 => holder.standing.service = Service::Decommission,
                9 => holder.standing.service = Service::Maintenance,
                10 => holder.is_moved = true,
                _ => {}
            }
        }
        let flaw = |holder: &Holder| flaws[holder.storage.get() as usize - 1];
        let Surplus { delete, keep, .. } =
            surplus(&BLOCK, replication, policy, &holders, needs_room);
        prop_assert_eq!(delete.len(), deleted(replication, &holders, needs_room).len());
        prop_assert!(keep.iter().all(|holder| flaw(holder) >= 8 && !delete.contains(holder)));
        prop_assert!(delete.is_empty() || !keep.is_empty());
        if delete.iter().any(|holder| flaw(holder) >= 4) {
            prop_assert!(keep.iter().filter(|h| flaw(h) >= 10).count() >= replication.into());
            let had_racks = spans_racks(holders.iter().filter(|holder| flaw(holder) >= 10));
            prop_assert!(replication == 1 || spans_racks(keep.into_iter()) == had_racks);
        }
    }
}

#[test]
fn negative_ids_count_only_if_a_counter_can_have_given_them_out() {
    let (last_block, last_generation_stamp) = (BLOCK.id, 1002);
    let pool =
        BlockPool { last_block, last_generation_stamp, last_hdfs_group: 7, ..Default::default() };
    let group = |number| metafs_types::striping::GroupId::numbered(number).get();
    for (number, stamp, held_through, expected, highest_stamp) in [
        (7, 1002, 0, Origin::Own, 1002),
        (7, 1002, last_block, Origin::Held, 1002),
        (8, 1002, 0, Origin::Foreign, 1002),
        (8, 1003, 0, Origin::Future(group(8), 1003), 1003),
        (1 << 50, 1 << 50, 0, Origin::Future(group(1 << 50), 1 << 50), 1 << 50),
        // A random id of an old Hadoop.
        (1 << 50, 1001, 0, Origin::Foreign, 0),
    ] {
        let (mut all, pool) = (holders("a"), BlockPool { held_through, ..pool.clone() });
        (all[0].replica.block, all[0].replica.generation_stamp) = (group(number) + 3, stamp);
        assert_eq!(origin(&pool, &[], group(number), &all), expected);
        let stamps = (highest([&all[0].replica]).stamp, hdfs_group_stamp([&all[0].replica]));
        assert_eq!(stamps, if number <= 8 { (0, highest_stamp) } else { (highest_stamp, 0) });
    }
}
