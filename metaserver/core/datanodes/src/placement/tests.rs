use std::cell::Cell;
use std::net::Ipv4Addr;

use metafs_namespace::blocks::Target;
use metafs_namespace::settings::Service;
use metafs_namespace::storage_policy::StoragePolicy;
use metafs_types::{Machine, MachinesUpdate};
use proptest::prelude::*;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::*;
use crate::reservations::Purpose;
use crate::{Registration, STALE_AFTER, StorageKind};

const RS_6_3: Striping = Striping { policy: 1, data: 6, parity: 3, cell: 1 << 20 };

struct Described {
    registration: Registration,
    rack: String,
    transfers: u32,
    is_stale: bool,
    storages: Vec<StorageReport>,
}

fn ip(number: u8) -> IpAddr {
    Ipv4Addr::new(10, 0, 0, number).into()
}

/// Creates DataNodes with the numbers from 0 on, each on the rack with the given number.
fn datanodes(racks: &[u8]) -> Vec<Described> {
    let datanode = |(number, rack): (u8, &u8)| Described {
        registration: Registration {
            uuid: number.to_string(),
            ip: ip(number),
            host_name: format!("dn-{number}"),
            data_port: 9866,
            http_port: 9864,
            https_port: 0,
            rpc_port: 9867,
            version: "3.4.2".into(),
        },
        rack: format!("/rack-{rack}"),
        transfers: 0,
        is_stale: false,
        storages: vec![StorageReport::default()],
    };
    (0..).zip(racks).map(datanode).collect()
}

fn writer(number: u8, replicas: usize) -> Request {
    Request { replicas, writer: Some(ip(number)), ..Request::default() }
}

fn group(number: u8) -> Request {
    Request { striping: Some(RS_6_3), ..writer(number, 9) }
}

/// Registers the DataNodes, and returns the time at which the stale ones have become stale.
fn registered(datanodes: &[Described]) -> (State, Instant) {
    let start = Instant::now();
    let (mut state, now) = (State::new(start), start + STALE_AFTER);
    for own in datanodes {
        let (uuid, seen) = (&own.registration.uuid, if own.is_stale { start } else { now });
        state.register(own.registration.clone(), seen).unwrap();
        state.heartbeat(uuid, own.storages.clone(), own.transfers, 0, seen).unwrap();
        state.datanodes.get_mut(uuid).unwrap().rack = own.rack.as_str().into();
    }
    (state, now)
}

/// Returns the numbers of the chosen DataNodes.
fn choose(request: &Request, datanodes: &[Described], seed: u64) -> Vec<u8> {
    let (state, now) = registered(datanodes);
    let chosen = state.choose(request, &|_| true, &mut StdRng::seed_from_u64(seed), now);
    chosen.iter().map(|own| own.datanode.registration.uuid.parse().unwrap()).collect()
}

fn sorted(mut numbers: Vec<u8>) -> Vec<u8> {
    numbers.sort_unstable();
    numbers
}

#[test]
fn a_group_is_spread_over_the_racks_as_evenly_as_their_datanodes_allow() {
    let cases: [(&[usize], &[usize]); 5] = [
        (&[12], &[9]),
        (&[20, 3, 3], &[3, 3, 3]),
        (&[9, 9, 1], &[1, 4, 4]),
        (&[30, 5, 5, 5], &[2, 2, 2, 3]),
        (&[3; 12], &[1; 9]),
    ];
    for (seed, (sizes, expected)) in (0..40).zip(cases.into_iter().cycle()) {
        let racks = Vec::from_iter((0..).zip(sizes).flat_map(|(rack, size)| vec![rack; *size]));
        let mut all = datanodes(&racks);
        all.last_mut().unwrap().transfers = 1000;
        let chosen = choose(&group(1), &all, seed);
        let used = sorted(chosen.iter().map(|own| racks[usize::from(*own)]).collect());
        let mut counts = Vec::from_iter(used.chunk_by(|a, b| a == b).map(<[_]>::len));
        counts.sort_unstable();
        assert_eq!((chosen[0], &counts[..]), (1, expected));
    }
}

#[test]
fn a_group_avoids_overloaded_datanodes_beside_a_small_rack() {
    let mut all = datanodes(&[0, 0, 0, 0, 0, 1, 1, 1, 1, 2]);
    all[0].transfers = 1000;
    assert_eq!(sorted(choose(&group(0), &all, 1)), Vec::from_iter(1..10));
}

#[test]
fn a_group_gets_stale_datanodes_only_if_too_few_others_are_left_for_its_data() {
    for (answering, expected) in [(6, 6), (5, 9), (0, 9)] {
        let mut all = datanodes(&[0; 10]);
        all[answering..].iter_mut().for_each(|own| own.is_stale = true);
        let chosen = choose(&group(0), &all, 1);
        assert_eq!(chosen.len(), expected);
        assert!(chosen[..answering].iter().all(|own| usize::from(*own) < answering));
    }
}

#[test]
fn a_group_uses_a_fallback_type_only_to_survive_the_loss_of_a_rack() {
    let types = Types { policy: StoragePolicy::AllSsd, ..Types::default() };
    let request = Request { types, ..group(0) };
    for racks_with_ssd in 1..=3 {
        let mut all = datanodes(&Vec::from_iter((0..90).map(|number| number / 9)));
        let with_ssd = 9 * racks_with_ssd;
        all[..with_ssd].iter_mut().for_each(|own| own.storages[0].kind = StorageKind::Ssd);
        let chosen = choose(&request, &all, 1);
        let on_ssd = chosen.iter().filter(|own| usize::from(**own) < with_ssd).count();
        assert_eq!((chosen.len(), on_ssd), (9, 3 * racks_with_ssd));
    }
}

#[test]
fn writer_has_the_first_replica_and_others_are_random() {
    let datanodes = datanodes(&[0; 5]);
    let chosen: HashSet<Vec<u8>> =
        (0..200).map(|seed| choose(&writer(3, 2), &datanodes, seed)).collect();
    assert_eq!(chosen, HashSet::from([0, 1, 2, 4].map(|second| vec![3, second])));
    let elsewhere: HashSet<Vec<u8>> =
        (0..200).map(|seed| choose(&writer(99, 1), &datanodes, seed)).collect();
    assert_eq!(elsewhere.len(), 5);
}

#[test]
fn writer_is_the_last_resort_if_it_is_avoided() {
    let datanodes = datanodes(&[0; 3]);
    for seed in 0..20 {
        let request = Request { avoid_writer: true, ..writer(1, 2) };
        assert_eq!(sorted(choose(&request, &datanodes, seed)), [0, 2]);
        let request = Request { replicas: 3, ..request };
        assert_eq!(choose(&request, &datanodes, seed)[2], 1);
    }
}

#[test]
fn excluded_and_full_datanodes_are_never_chosen() {
    let mut datanodes = datanodes(&[0; 6]);
    datanodes[4].storages.clear();
    let request = Request {
        existing: vec!["0".into(), "unknown".into()],
        excluded: vec!["2".into()],
        ..writer(2, 9)
    };
    for seed in 0..20 {
        assert_eq!(sorted(choose(&request, &datanodes, seed)), [1, 3, 5]);
    }
}

#[test]
fn stale_and_overloaded_datanodes_are_chosen_only_if_there_is_no_other() {
    let mut datanodes = datanodes(&[0; 4]);
    datanodes[0].is_stale = true;
    datanodes[0].transfers = 1000;
    // The average without the stale one is 40.
    (datanodes[1].transfers, datanodes[2].transfers, datanodes[3].transfers) = (90, 20, 10);
    assert_eq!(sorted(choose(&writer(1, 2), &datanodes, 1)), [2, 3]);
    assert_eq!(sorted(choose(&writer(1, 4), &datanodes, 1)), [1, 2, 3]);
    for loads in [(60, 20, 10), (9, 0, 0)] {
        (datanodes[1].transfers, datanodes[2].transfers, datanodes[3].transfers) = loads;
        assert_eq!(choose(&writer(1, 1), &datanodes, 1), [1]);
    }
    datanodes.truncate(1);
    assert_eq!(choose(&writer(1, 4), &datanodes, 1), [0]);
}

#[test]
fn favored_datanodes_come_first_in_their_order() {
    let datanodes = datanodes(&[0; 6]);
    let favored = ["dn-4:9866", "10.0.0.2", "dn-3:1", "10.0.0.5:9866"].map(String::from).into();
    let request = Request { favored, ..writer(0, 4) };
    for seed in 0..20 {
        assert_eq!(choose(&request, &datanodes, seed)[..3], [4, 2, 5]);
    }
}

#[test]
fn disk_with_the_most_room_is_chosen() {
    let disk = |name: &str, remaining| StorageReport {
        storage: name.into(),
        remaining,
        ..StorageReport::default()
    };
    let mut storages = [disk("a", 9), disk("b", 20), disk("c", 50), disk("d", 90)];
    storages[2].kind = StorageKind::Ssd;
    storages[3].failed = true;
    let choose = |block_size, scheduled| {
        let storage = choose_storage(storages.iter(), StorageType::Disk, block_size, scheduled);
        storage.map(|storage| storage.storage.as_str())
    };
    assert_eq!(choose(5, 0), Some("b"));
    assert_eq!(choose(5, 24), Some("b"));
    assert_eq!(choose(5, 25), None);
    // The disk with 9 bytes has no room for the block.
    assert_eq!(choose(10, 10), Some("b"));
    assert_eq!(choose(10, 11), None);
    assert_eq!(choose(u64::MAX, u64::MAX), None);
}

#[test]
fn additional_replica_completes_the_racks() {
    let datanodes = datanodes(&[0, 0, 0, 1, 1]);
    let existing = |uuids: &[&str]| Request {
        existing: uuids.iter().map(|uuid| (*uuid).into()).collect(),
        ..writer(0, 1)
    };
    for seed in 0..20 {
        assert!([3, 4].contains(&choose(&existing(&["0"]), &datanodes, seed)[0]));
        assert!([3, 4].contains(&choose(&existing(&["0", "1"]), &datanodes, seed)[0]));
        assert_eq!(choose(&existing(&["0", "3"]), &datanodes, seed), [4]);
    }
}

#[test]
fn no_rack_has_more_than_its_share() {
    let limits = [(0, 3), (1, 3), (2, 2), (3, 1), (3, 2), (3, 9), (10, 2)];
    let limits = limits.map(|(replicas, racks)| max_per_rack(replicas, racks));
    assert_eq!(limits, [0, 1, 1, 3, 2, 2, 6]);
}

#[test]
fn a_new_block_visits_few_datanodes_and_all_get_their_share() {
    for racks in [1, 2, 25, 250] {
        let racks = Vec::from_iter((0..250_u8).map(|number| number % racks));
        let (state, now) = registered(&datanodes(&racks));
        let (visits, mut rng) = (Cell::new(0_usize), StdRng::seed_from_u64(1));
        let is_fit = |_: &Datanode| {
            visits.set(visits.get() + 1);
            true
        };
        let mut used = HashSet::new();
        for request in [writer(7, 3), writer(255, 3)].iter().cycle().take(400) {
            let chosen = state.choose(request, &is_fit, &mut rng, now);
            assert_eq!(chosen.len(), 3);
            used.extend(chosen.into_iter().map(|own| own.datanode.registration.uuid));
        }
        assert!(visits.get() < 6 * 400 && used.len() > 220, "{visits:?}, {}", used.len());
    }
}

#[test]
fn visits_do_not_grow_with_full_datanodes_or_with_one_large_rack() {
    const BLOCK: u64 = 100 << 20;
    // The room of DataNode 30, which is alone in its rack, and of all others.
    for (alone, others, replicas) in
        [(0, BLOCK - 1, 0), (BLOCK, BLOCK - 1, 1), (BLOCK, BLOCK, 3), (BLOCK - 1, BLOCK, 3)]
    {
        let [few, many] = [70_u8, 250].map(|count| {
            let mut all = datanodes(&Vec::from_iter((0..count).map(|own| u8::from(own == 30))));
            for (number, own) in all.iter_mut().enumerate() {
                own.storages[0].remaining = if number == 30 { alone } else { others };
            }
            let (state, now) = registered(&all);
            let (visits, mut rng) = (Cell::new(0_usize), StdRng::seed_from_u64(1));
            let is_fit = |_: &Datanode| {
                visits.set(visits.get() + 1);
                true
            };
            let request = Request { block_size: BLOCK, ..writer(7, 3) };
            for _ in 0..50 {
                let chosen = state.choose(&request, &is_fit, &mut rng, now);
                assert_eq!(chosen.len(), replicas);
                let has_alone = chosen.iter().any(|own| own.datanode.registration.uuid == "30");
                assert_eq!(has_alone, alone == BLOCK);
            }
            visits.get()
        });
        assert!(many <= 2 * few, "{alone}, {others}: {few}, {many}");
    }
}

#[test]
fn a_new_block_visits_few_datanodes_if_nearly_all_are_stale() {
    for (answering, replicas) in [(0, 3), (1, 1), (3, 3)] {
        let mut all = datanodes(&[0; 250]);
        all.iter_mut().skip(answering).for_each(|own| own.is_stale = true);
        let ((state, now), visits) = (registered(&all), Cell::new(0_usize));
        let is_fit = |_: &Datanode| {
            visits.set(visits.get() + 1);
            true
        };
        let chosen = state.choose(&writer(7, 3), &is_fit, &mut StdRng::seed_from_u64(1), now);
        assert_eq!(chosen.len(), replicas);
        assert!(visits.get() < 30, "{answering}: {visits:?}");
    }
}

/// Registers DataNodes in one rack, each with so much room, and counts them.
fn uniform(count: usize, room: u64) -> (State, Instant) {
    let numbered = |number: usize| {
        let mut own = datanodes(&[0]).remove(0);
        own.registration.uuid = number.to_string();
        own.registration.host_name = format!("dn-{number}");
        own.storages[0].remaining = room;
        own
    };
    let (state, now) = registered(&Vec::from_iter((0..count).map(numbered)));
    assert_eq!(state.counts(now).in_service, count);
    (state, now)
}

/// Returns the UUIDs of the chosen DataNodes, and the number of visits.
fn visit(state: &State, request: &Request, are_fit: bool, now: Instant) -> (Vec<String>, usize) {
    let visits = Cell::new(0_usize);
    let is_fit = |_: &Datanode| {
        visits.set(visits.get() + 1);
        are_fit
    };
    let chosen = state.choose(request, &is_fit, &mut StdRng::seed_from_u64(1), now);
    state.lacking_type(request, &is_fit, now);
    (chosen.into_iter().map(|own| own.datanode.registration.uuid).collect(), visits.get())
}

#[test]
fn reserved_and_leaving_datanodes_are_not_visited_and_released_room_is_found() {
    let (mut state, now) = uniform(600, 150);
    for number in 0..300_u64 {
        let target = Target { datanode: number.to_string(), storage: String::new() };
        state.reserve(number, &[target], 100, Purpose::Write);
    }
    for own in state.datanodes.select_mut(|own| own.index >= 300) {
        own.service = Service::Decommission;
    }
    let request = Request { block_size: 100, ..writer(7, 1) };
    assert_eq!(visit(&state, &request, true, now), (vec![], 0));
    state.release(5, |_, _| true);
    assert_eq!(visit(&state, &request, true, now), (vec!["5".to_owned()], 1));
}

#[test]
fn visits_do_not_grow_with_datanodes_that_are_unfit_or_lack_one_byte() {
    const ROOM: u64 = 1 << 20;
    let [few, many] = [200, 800].map(|count| {
        let (mut state, now) = uniform(count, ROOM);
        state.has_types = true;
        [(ROOM, false), (ROOM + 1, true)].map(|(block_size, are_fit)| {
            visit(&state, &Request { block_size, ..writer(7, 3) }, are_fit, now)
        })
    });
    assert_eq!(few, many);
}

#[test]
fn the_only_datanode_that_is_not_excluded_is_found() {
    let (state, now) = uniform(800, 0);
    let excluded = (1..800).map(|number: usize| number.to_string()).collect();
    assert_eq!(visit(&state, &Request { excluded, ..writer(7, 1) }, true, now).0, ["0"]);
}

/// Returns DataNodes with all kinds of racks, machines, storages, loads and states.
fn random_state(rng: &mut StdRng) -> (State, Instant) {
    let mut all = datanodes(&[0; 30][..rng.random_range(1..30_usize)]);
    let (racks, count) = (["/a/1", "/a/2", "/b/1", "/a", "/ab"], rng.random_range(1..=5_usize));
    for own in &mut all {
        own.rack = racks[rng.random_range(0..count)].to_owned();
        own.is_stale = rng.random_bool(0.1);
        own.transfers = if rng.random_bool(0.1) { 100 } else { 1 };
        own.storages = Vec::from([StorageKind::Disk, StorageKind::Ssd].map(|kind| StorageReport {
            storage: kind.name().into(),
            kind,
            failed: rng.random_bool(0.3),
            remaining: rng.random_range(0..5),
            ..StorageReport::default()
        }));
    }
    let (mut state, now) = registered(&all);
    // So that the next changes meet lists that exist.
    assert_eq!(state.counts(now).registered, all.len());
    let machine = |number: u8| {
        let zone = (number < 6).then(|| (number % 2).to_string());
        let rack = racks.get(usize::from(number)).map(|rack| (*rack).to_owned());
        let addresses = [number, number + 10, number + 30].into_iter().map(ip).collect();
        (number.to_string(), Machine { zone, rack, addresses })
    };
    let machines = (0..8).map(machine).collect();
    state.machines.apply(MachinesUpdate { base: None, version: 1, machines }).unwrap();
    state.assign_machines();
    for own in state.datanodes.select_mut(|own| own.index == 3) {
        own.service = Service::Decommission;
    }
    (state, now)
}

#[test]
fn a_search_finds_as_good_a_datanode_as_a_comparison_of_all() {
    use StorageType::{Disk, Ssd};
    for seed in 0..200 {
        let rng = &mut StdRng::seed_from_u64(seed);
        let (state, now) = random_state(rng);
        let mut some = |prefix: &str| {
            let numbers = (0..30).filter(|_| rng.random_bool(0.03));
            Vec::from_iter(numbers.map(|number| format!("{prefix}{number}")))
        };
        let (existing, excluded, favored) = (some(""), some(""), some("dn-"));
        let request = Request {
            block_size: 1,
            avoid_writer: rng.random_bool(0.2),
            striping: rng.random_bool(0.3).then_some(RS_6_3),
            existing,
            excluded,
            favored,
            ..writer(rng.random_range(0..40), rng.random_range(1..7))
        };
        let tally = state.tally(now);
        let is_fit = |_: &Datanode| true;
        let policy = Policy::new(&state, &tally, &request, &is_fit, now);
        for (demand, types) in [
            (Demand::Idle, [Ssd, Disk]),
            (Demand::Answering, [Disk, Disk]),
            (Demand::Stale, [Disk, Disk]),
        ] {
            let mut search = Search::new(&policy, demand);
            for _ in 0..request.replicas {
                let all = 0..state.datanodes.len();
                let usable = all.filter_map(|index| search.choice(index, types));
                let expected = usable.map(|own| search.preference(own.datanode)).min();
                let found = search.best(types, rng);
                assert_eq!(found.map(|own| search.preference(own.datanode)), expected, "{seed}");
                let Some(found) = found else { break };
                search.add(found);
            }
        }
    }
}

proptest! {
    #[test]
    fn a_block_finds_a_disk_up_to_the_listed_size(
        rooms in prop::collection::vec(0..20u64, 0..5),
        reserved in 0..40u64,
    ) {
        let disk = |remaining| StorageReport { remaining, ..StorageReport::default() };
        let disks = Vec::from_iter(rooms.into_iter().map(disk));
        let largest = largest_block(&disks, StorageType::Disk, reserved);
        for size in 1..21 {
            let chosen = choose_storage(disks.iter(), StorageType::Disk, size, reserved);
            prop_assert_eq!(chosen.is_some(), size <= largest);
        }
    }

    #[test]
    fn replicas_are_on_different_datanodes_and_on_two_racks(
        racks in prop::collection::vec(0..4u8, 1..12),
        writer_number in 0..12u8,
        replicas in 0..6usize,
        seed in any::<u64>(),
    ) {
        let chosen = choose(&writer(writer_number, replicas), &datanodes(&racks), seed);
        prop_assert_eq!(chosen.len(), replicas.min(racks.len()));
        let distinct: HashSet<&u8> = chosen.iter().collect();
        prop_assert_eq!(distinct.len(), chosen.len());
        if let Some(first) = chosen.first() && usize::from(writer_number) < racks.len() {
            prop_assert_eq!(*first, writer_number);
        }
        let chosen: Vec<u8> = chosen.iter().map(|number| racks[usize::from(*number)]).collect();
        let all: HashSet<&u8> = racks.iter().collect();
        if let [first, second, ..] = chosen[..] {
            prop_assert!(first != second || all.len() == 1);
        }
        if let [_, second, third, ..] = chosen[..] {
            let on_second = racks.iter().filter(|rack| **rack == second).count();
            prop_assert!(second == third || on_second == 1);
        }
    }
}
