use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::Arc;

use metafs_namespace::blocks::Block;
use metafs_namespace::settings::{HostList, HostSettings, Service};
use metafs_types::{MAX_DATANODE_DISKS, MAX_DATANODES};
use proptest::prelude::*;
use rand::{RngExt, SeedableRng};

use super::*;
use crate::state::block;
use crate::{ReplicaFinder, ReplicaState, StorageReport, placement};

const DEAD_AFTER: Duration = Duration::from_secs(630);
const TIMEOUT: Duration = Duration::from_millis(300);

fn registration(uuid: &str) -> Registration {
    Registration {
        uuid: uuid.into(),
        ip: Ipv4Addr::LOCALHOST.into(),
        host_name: format!("host-{uuid}"),
        data_port: 9866,
        http_port: 9864,
        https_port: 0,
        rpc_port: 9867,
        version: "3.4.2".into(),
    }
}

fn disk(storage: &str) -> StorageReport {
    StorageReport {
        storage: storage.into(),
        capacity: 1000,
        used: 100,
        remaining: 900,
        ..StorageReport::default()
    }
}

fn heartbeat(storages: &[&str]) -> Heartbeat {
    Heartbeat { storages: storages.iter().map(|id| disk(id)).collect(), ..Heartbeat::default() }
}

/// Registers DataNodes, each with a storage of the same name.
fn registered(uuids: &[&str], now: Instant) -> Datanodes {
    let datanodes = Datanodes::default();
    for uuid in uuids {
        datanodes.register(registration(uuid), now).unwrap();
        datanodes.heartbeat(uuid, heartbeat(&[uuid]), now).unwrap();
    }
    datanodes
}

fn replica(id: u64) -> Replica {
    Replica { block: id, generation_stamp: 1001, length: 5, state: ReplicaState::Finalized }
}

fn report(datanodes: &Datanodes, uuid: &str, storage: &str, id: u64, event: ReplicaEvent) {
    let state = match event {
        ReplicaEvent::Receiving => ReplicaState::BeingWritten,
        _ => ReplicaState::Finalized,
    };
    let events = [(Replica { state, ..replica(id) }, event)];
    datanodes.incremental_report(uuid, storage, StorageKind::Disk, &events).unwrap();
}

fn full_report(
    datanodes: &Datanodes,
    uuid: &str,
    storage: &str,
    replicas: impl IntoIterator<Item = Replica>,
) -> Result<(), FullReportError> {
    datanodes.full_report(uuid, storage, StorageKind::Disk, replicas.into_iter().map(Ok))
}

/// Returns the UUIDs of the DataNodes that have a replica.
fn locations(datanodes: &Datanodes, id: u64, now: Instant) -> Vec<String> {
    let locations = datanodes.locations(&block(&replica(id)), now);
    locations.into_iter().map(|location| location.datanode.registration.uuid).collect()
}

#[test]
fn unknown_datanodes_have_to_register() {
    let (datanodes, now) = (Datanodes::default(), Instant::now());
    assert_eq!(datanodes.heartbeat("a", heartbeat(&["a"]), now), Err(NotRegistered));
    let events = [(replica(1), ReplicaEvent::Received)];
    let incremental = datanodes.incremental_report("a", "a", StorageKind::Disk, &events);
    assert_eq!(incremental, Err(NotRegistered));
    let full = full_report(&datanodes, "a", "a", [replica(1)]);
    assert_eq!(full, Err(FullReportError::NotRegistered(NotRegistered)));
    assert_eq!(datanodes.datanode("a", now), None);
}

#[test]
fn dead_datanodes_have_to_register_and_report_again() {
    let start = Instant::now();
    let datanodes = registered(&["a"], start);
    datanodes.finish_report("a", 0);
    let stale = start + DEAD_AFTER - Duration::from_secs(1);
    datanodes.heartbeat("a", heartbeat(&["a"]), stale).unwrap();
    let dead = stale + DEAD_AFTER;
    // The first answer may be lost.
    for _ in 0..2 {
        assert_eq!(datanodes.heartbeat("a", heartbeat(&["a"]), dead), Err(NotRegistered));
    }
    datanodes.register(registration("a"), dead).unwrap();
    datanodes.heartbeat("a", heartbeat(&["a"]), dead).unwrap();
    let info = datanodes.datanode("a", dead).unwrap();
    assert!(info.is_live && !info.is_reported);
}

#[test]
fn datanode_keeps_its_replicas_when_it_moves() {
    let now = Instant::now();
    let datanodes = registered(&["a"], now);
    report(&datanodes, "a", "a", 1, ReplicaEvent::Received);
    let moved = Registration { ip: Ipv4Addr::new(10, 0, 0, 9).into(), ..registration("a") };
    datanodes.register(moved.clone(), now).unwrap();
    let locations = datanodes.locations(&block(&replica(1)), now);
    assert_eq!(locations.len(), 1);
    assert_eq!(locations[0].datanode.registration, moved);
    assert_eq!(datanodes.datanodes(now).len(), 1);
}

#[test]
fn long_names_are_errors_and_storages_with_them_are_ignored() {
    let now = Instant::now();
    let datanodes = registered(&["a"], now);
    let long = "x".repeat(256);
    let error = RegistrationError::NameTooLong { field: "UUID", length: 256 };
    assert_eq!(datanodes.register(registration(&long), now), Err(error));
    datanodes.heartbeat("a", heartbeat(&["a", &long]), now).unwrap();
    report(&datanodes, "a", &long, 1, ReplicaEvent::Received);
    full_report(&datanodes, "a", &long, [replica(1)]).unwrap();
    assert_eq!(datanodes.datanode("a", now).unwrap().storages[..], [disk("a")]);
    assert!(!datanodes.has_replica(&block(&replica(1))));
}

#[test]
fn new_datanode_can_only_take_the_place_of_a_dead_one_at_the_limit() {
    let start = Instant::now();
    let datanodes = registered(&["dead"], start);
    report(&datanodes, "dead", "dead", 1, ReplicaEvent::Received);
    let later = start + DEAD_AFTER;
    for number in 2..MAX_DATANODES {
        datanodes.register(registration(&number.to_string()), later).unwrap();
    }
    datanodes.register(registration("last"), later).unwrap();
    assert!(datanodes.datanode("dead", later).is_some());
    datanodes.register(registration("new"), later).unwrap();
    assert_eq!(datanodes.datanode("dead", later), None);
    assert!(!datanodes.has_replica(&block(&replica(1))));
    let error = Err(RegistrationError::TooManyDatanodes);
    assert!(!datanodes.rejects_datanodes(later));
    assert_eq!(datanodes.register(registration("newer"), later), error);
    assert!(datanodes.rejects_datanodes(later));
    assert!(!datanodes.rejects_datanodes(later + REJECTION_TIME));
}

#[test]
fn disks_beyond_the_limit_are_counted_until_they_are_gone() {
    let now = Instant::now();
    let datanodes = registered(&["a"], now);
    for ignored in [2, 0] {
        let storages = (0..MAX_DATANODE_DISKS + ignored).map(|id| disk(&id.to_string())).collect();
        datanodes.heartbeat("a", Heartbeat { storages, ..Heartbeat::default() }, now).unwrap();
        assert_eq!(datanodes.counts(now).ignored_disks, ignored);
    }
}

#[test]
fn no_block_is_missing_on_10_000_datanodes_of_24_disks() {
    let (datanodes, now) = (Datanodes::default(), Instant::now());
    let disks = Vec::from_iter((10..34).map(|id| disk(&id.to_string())));
    // Each DataNode has one block, and the disks take turns.
    let places = || (1..=10_000_u64).zip(disks.iter().map(|own| own.storage.as_str()).cycle());
    for (id, storage) in places() {
        let uuid = id.to_string();
        datanodes.register(registration(&uuid), now).unwrap();
        let heartbeat = Heartbeat { storages: disks.clone(), ..Heartbeat::default() };
        datanodes.heartbeat(&uuid, heartbeat, now).unwrap();
        full_report(&datanodes, &uuid, storage, [replica(id)]).unwrap();
    }
    for (id, storage) in places() {
        let found = datanodes.locations(&block(&replica(id)), now);
        let expected = Target { datanode: id.to_string(), storage: storage.into() };
        assert_eq!(Vec::from_iter(found.iter().map(Location::target)), [expected]);
    }
    assert_eq!(datanodes.counts(now).ignored_disks, 0);
    assert_eq!(datanodes.capacity(now).capacity, 240_000 * disks[0].capacity);
    let types = [StorageType::Disk, StorageType::Archive];
    assert_eq!(types.map(|own| datanodes.count_with(own, now)), [10_000, 0]);
    assert_eq!(datanodes.on_host("host-7", now), [registration("7")]);
    assert!(datanodes.on_host("host-7", now + DEAD_AFTER).is_empty());
}

#[test]
fn running_totals_equal_a_scan_at_any_time() {
    let (datanodes, mut now) = (Datanodes::default(), Instant::now());
    let mut rng = rand::rngs::StdRng::seed_from_u64(1);
    for id in (1_u64 << 31)..(1 << 31) + 1000 {
        now += Duration::from_secs(rng.random_range(0..20));
        let (uuid, host) = (rng.random_range(0..6_u8).to_string(), rng.random_range(0..9_u8));
        match rng.random_range(0..6_u8) {
            0 => {
                let own = Registration { host_name: host.to_string(), ..registration(&uuid) };
                datanodes.register(own, now).unwrap();
            }
            1 => datanodes.forget_replaced(now),
            2 if datanodes.datanode(&uuid, now).is_some() => {
                report(&datanodes, &uuid, "x", id, ReplicaEvent::Received);
            }
            3 if host == 0 => datanodes.mark_failed(&uuid),
            _ => {
                let storages = &["x", "y"][..usize::from(host % 3)];
                let _ = datanodes.heartbeat(&uuid, heartbeat(storages), now);
            }
        }
        let time = now + Duration::from_secs(rng.random_range(0..30_u64).pow(2));
        let (counts, capacity) = (datanodes.counts(time), datanodes.capacity(time).capacity);
        let state = datanodes.state.read();
        let live = Vec::from_iter(state.live_datanodes(time));
        assert_eq!((counts.registered, counts.live), (state.datanodes.len(), live.len()));
        assert_eq!(counts.answering, live.iter().filter(|own| !own.is_stale(time)).count());
        let reports = live.iter().flat_map(|own| own.storages.reports().iter());
        assert_eq!(capacity, reports.map(|own| own.capacity).sum::<u64>());
        let highest = live.iter().map(|own| own.highest.block).max();
        assert_eq!(state.highest(time).block, highest.unwrap_or(0));
    }
}

#[test]
fn readers_share_the_encoding_of_a_datanode_until_its_next_heartbeat() {
    let now = Instant::now();
    let datanodes = registered(&["a"], now);
    report(&datanodes, "a", "a", 1, ReplicaEvent::Received);
    let find = |encode: fn(DatanodeInfo) -> Vec<u8>, now: Instant| {
        let client = Ipv4Addr::LOCALHOST.into();
        let (finder, mut first) = (ReplicaFinder { datanodes: &datanodes, client, now, encode }, 0);
        finder.healthy(&block(&replica(1)), |found| first = found[0].datanode[0]).then_some(first)
    };
    assert_eq!([find(|_| vec![1], now), find(|_| vec![2], now)], [Some(1); 2]);
    datanodes.heartbeat("a", heartbeat(&["a"]), now).unwrap();
    assert_eq!(find(|_| vec![3], now), Some(3));
    assert_eq!(find(|_| vec![4], now + STALE_AFTER), None);
}

#[test]
fn locations_have_live_datanodes_first_and_no_dead_ones() {
    let start = Instant::now();
    let datanodes = registered(&["a", "b", "c"], start);
    for uuid in ["a", "b", "c"] {
        report(&datanodes, uuid, uuid, 1, ReplicaEvent::Received);
    }
    let later = start + Duration::from_secs(30);
    datanodes.heartbeat("b", heartbeat(&["b"]), later).unwrap();
    for _ in 0..20 {
        let found = locations(&datanodes, 1, later);
        assert_eq!((found.len(), found[0].as_str()), (3, "b"));
    }
    let much_later = start + DEAD_AFTER;
    assert_eq!(locations(&datanodes, 1, much_later), ["b"]);
    let live: Vec<bool> = datanodes.datanodes(much_later).iter().map(|info| info.is_live).collect();
    assert_eq!(live, [false, true, false]);
    let capacity = Capacity { capacity: 1000, used: 100, remaining: 900 };
    assert_eq!(datanodes.capacity(much_later), capacity);
}

#[test]
fn readers_get_the_nearest_replica_first() {
    let now = Instant::now();
    let datanodes = registered(&["far", "rack", "local"], now);
    let ip = Ipv4Addr::new(10, 0, 0, 9).into();
    datanodes.register(Registration { ip, ..registration("local") }, now).unwrap();
    let far = HostSettings { rack: Some("/far".into()), ..Default::default() };
    datanodes.configure(DatanodeSettings {
        hosts: [("host-far".into(), far)].into(),
        ..Default::default()
    });
    let target = |uuid: &str| Target { datanode: uuid.into(), storage: uuid.into() };
    let mut found = datanodes.pipeline(&["far", "rack", "local"].map(target), now);
    datanodes.sort_for(ip, &mut found);
    assert_eq!(Vec::from_iter(found.iter().map(|at| &at.storage)), ["local", "rack", "far"]);
}

#[test]
fn replicas_may_return_after_a_start_and_from_maintenance() {
    let now = Instant::now();
    let datanodes = registered(&["a"], now);
    report(&datanodes, "a", "a", 1, ReplicaEvent::Received);
    let may_return = |time| [1, 2].map(|id| datanodes.may_return(&block(&replica(id)), 1, time));
    assert_eq!(may_return(now), [false, true]);
    let host = HostSettings { service: Service::Maintenance, rack: None };
    datanodes.configure(DatanodeSettings {
        hosts: [("host-a".into(), host)].into(),
        ..Default::default()
    });
    // Only a full report shows which blocks it does not have.
    assert_eq!(may_return(now + DEAD_AFTER), [true, true]);
    full_report(&datanodes, "a", "a", [replica(1)]).unwrap();
    datanodes.finish_report("a", 0);
    assert_eq!(may_return(now + DEAD_AFTER), [true, false]);
}

#[test]
fn only_finalized_replicas_of_the_same_version_are_found() {
    let now = Instant::now();
    let datanodes = registered(&["a"], now);
    report(&datanodes, "a", "a", 1, ReplicaEvent::Received);
    let found = block(&replica(1));
    assert!(datanodes.has_replica(&found));
    assert!(!datanodes.has_replica(&Block { generation_stamp: 1002, ..found }));
    assert!(!datanodes.has_replica(&Block { length: 4, ..found }));
    // A client appends to it.
    report(&datanodes, "a", "a", 1, ReplicaEvent::Receiving);
    assert!(!datanodes.has_replica(&found));
    let written = Replica { state: ReplicaState::BeingWritten, ..replica(2) };
    full_report(&datanodes, "a", "a", [written, replica(3)]).unwrap();
    assert!(!datanodes.has_replica(&block(&written)));
    assert!(datanodes.has_replica(&block(&replica(3))));
}

#[test]
fn datanode_has_one_location_after_it_moved_a_replica_to_another_disk() {
    let now = Instant::now();
    let datanodes = registered(&["a"], now);
    datanodes.heartbeat("a", heartbeat(&["a", "b"]), now).unwrap();
    report(&datanodes, "a", "a", 1, ReplicaEvent::Received);
    report(&datanodes, "a", "b", 1, ReplicaEvent::Received);
    assert_eq!(locations(&datanodes, 1, now), ["a"]);
}

#[test]
fn missing_and_failed_storages_lose_their_replicas() {
    let now = Instant::now();
    let datanodes = registered(&["a"], now);
    datanodes.heartbeat("a", heartbeat(&["a", "b", "c"]), now).unwrap();
    for (id, storage) in [(1, "a"), (2, "b"), (3, "c")] {
        report(&datanodes, "a", storage, id, ReplicaEvent::Received);
    }
    let mut failed = heartbeat(&["a", "c"]);
    failed.storages[1].failed = true;
    datanodes.heartbeat("a", failed, now).unwrap();
    let found = [1, 2, 3].map(|id| datanodes.has_replica(&block(&replica(id))));
    assert_eq!(found, [true, false, false]);
    assert_eq!(datanodes.datanode("a", now).unwrap().replicas, 1);
    // Reports of the failed storage have no effect until it works again.
    report(&datanodes, "a", "c", 3, ReplicaEvent::Received);
    assert!(!datanodes.has_replica(&block(&replica(3))));
    datanodes.heartbeat("a", heartbeat(&["a", "c"]), now).unwrap();
    assert!(!datanodes.has_replica(&block(&replica(3))));
    report(&datanodes, "a", "c", 3, ReplicaEvent::Received);
    assert!(datanodes.has_replica(&block(&replica(3))));
}

#[test]
fn a_heartbeat_leaves_the_replicas_of_a_failed_storage_to_the_sweep() {
    let now = Instant::now();
    let datanodes = registered(&["a"], now);
    report(&datanodes, "a", "a", 1, ReplicaEvent::Received);
    let recorded = || datanodes.state.read().replicas.replicas(1).count();
    datanodes.heartbeat("a", heartbeat(&["b"]), now).unwrap();
    assert_eq!((datanodes.needs_sweep(), recorded()), (true, 1));
    datanodes.sweep();
    assert_eq!((datanodes.needs_sweep(), recorded()), (false, 0));
}

#[test]
fn one_sweep_removes_what_the_full_reports_of_all_storages_lack() {
    let now = Instant::now();
    let datanodes = registered(&["a", "b"], now);
    for uuid in ["a", "b"] {
        full_report(&datanodes, uuid, uuid, [1, 2, 3].map(replica)).unwrap();
    }
    assert!(!datanodes.needs_sweep());
    for uuid in ["a", "b"] {
        full_report(&datanodes, uuid, uuid, [replica(1)]).unwrap();
    }
    report(&datanodes, "a", "a", 3, ReplicaEvent::Received);
    assert!(!datanodes.is_sweep_urgent());
    for expected in [(true, 3), (false, 2)] {
        assert_eq!((datanodes.needs_sweep(), datanodes.block_load().reported), expected);
        assert_eq!([1, 2, 3].map(|id| locations(&datanodes, id, now).len()), [2, 0, 1]);
        datanodes.sweep();
    }
}

#[test]
fn a_sweep_keeps_a_replica_that_is_reported_again_after_it_was_found() {
    let datanodes = registered(&["a"], Instant::now());
    let report =
        |ids: &[u64]| full_report(&datanodes, "a", "a", ids.iter().copied().map(replica)).unwrap();
    report(&[0, 1, 2]);
    report(&[2]);
    let sweep = datanodes.state.write_slice(|state| state.leftovers.begin_sweep(&state.replicas));
    let mut found = Vec::new();
    datanodes
        .state
        .read_slice(|state| state.leftovers.find(&sweep, &state.replicas, 0, &mut found));
    assert_eq!(found.len(), 2);
    report(&[1, 2]);
    datanodes.state.write().remove_leftovers(&sweep, &found);
    assert_eq!(
        [0, 1, 2].map(|id| datanodes.has_replica(&block(&replica(id)))),
        [false, true, true]
    );
    assert_eq!(datanodes.block_load().reported, 2);
}

#[test]
fn a_full_report_during_a_sweep_gets_the_next_one() {
    let datanodes = registered(&["a"], Instant::now());
    let report_from = |id| full_report(&datanodes, "a", "a", (id..6000).map(replica)).unwrap();
    report_from(0);
    report_from(1);
    let sweep = datanodes.state.write_slice(|state| state.leftovers.begin_sweep(&state.replicas));
    let step = |start| {
        let (state, mut found) = (&mut *datanodes.state.write(), Vec::new());
        let next = state.leftovers.find(&sweep, &state.replicas, start, &mut found);
        state.remove_leftovers(&sweep, &found);
        next
    };
    let next = step(0).unwrap();
    report_from(2);
    assert_eq!(step(next), None);
    datanodes.state.write().end_sweep(&sweep);
    assert!(datanodes.needs_sweep() && !datanodes.has_replica(&block(&replica(1))));
    datanodes.sweep();
    assert_eq!(datanodes.block_load().reported, 5998);
}

#[test]
fn a_registration_forgets_the_highest_reported_block() {
    let now = Instant::now();
    let datanodes = registered(&["a"], now);
    let highest = || datanodes.state.read().highest(now).block;
    report(&datanodes, "a", "a", 1 << 40, ReplicaEvent::Received);
    assert_eq!(highest(), 1 << 40);
    datanodes.register(registration("a"), now).unwrap();
    full_report(&datanodes, "a", "a", [replica(1 << 31)]).unwrap();
    assert_eq!(highest(), 1 << 31);
}

#[test]
fn a_started_server_awaits_reports_for_as_long_as_they_arrive() {
    let start = Instant::now();
    let datanodes = registered(&["a", "b"], start);
    let at = |seconds| start + Duration::from_secs(seconds);
    datanodes.heartbeat("a", heartbeat(&["a"]), at(200)).unwrap();
    datanodes.finish_report("a", 0);
    datanodes.heartbeat("b", heartbeat(&["b"]), at(490)).unwrap();
    assert_eq!([499, 500].map(|seconds| datanodes.awaits_reports(at(seconds))), [true, false]);
}

#[test]
fn a_sample_comes_from_a_part_of_the_blocks_unless_it_needs_all() {
    let datanodes = registered(&["a"], Instant::now());
    full_report(&datanodes, "a", "a", (0..50_000).map(replica)).unwrap();
    let ids =
        |limit| Vec::from_iter(datanodes.sample("a", None, 5, limit).iter().map(|block| block.id));
    for _ in 0..200 {
        let few = BTreeSet::from_iter(ids(100));
        // A part that starts among the last blocks continues with the first ones.
        let is_start = |start: &u64| few.iter().all(|id| (id + 50_000 - start) % 50_000 < 10_000);
        assert!(few.len() == 100 && few.iter().any(is_start), "{few:?}");
    }
    let mut all = ids(usize::MAX);
    all.sort_unstable();
    assert!(all.into_iter().eq(0..50_000));
    assert_eq!(datanodes.sample("a", None, 6, 100), []);
}

#[test]
fn incremental_reports_win_over_a_full_one_that_began_earlier() {
    let now = Instant::now();
    let datanodes = registered(&["a"], now);
    for id in [1, 2] {
        report(&datanodes, "a", "a", id, ReplicaEvent::Received);
    }
    // The DataNode has these replicas when the report begins.
    let replicas = [2, 3].map(replica).into_iter().inspect(|replica| {
        if replica.block == 2 {
            report(&datanodes, "a", "a", 2, ReplicaEvent::Deleted);
            report(&datanodes, "a", "a", 4, ReplicaEvent::Received);
        }
    });
    full_report(&datanodes, "a", "a", replicas).unwrap();
    let found = [1, 2, 3, 4].map(|id| datanodes.has_replica(&block(&replica(id))));
    assert_eq!(found, [false, false, true, true]);
}

#[test]
fn invalid_and_outdated_full_reports_remove_nothing() {
    let now = Instant::now();
    let datanodes = registered(&["a"], now);
    report(&datanodes, "a", "a", 1, ReplicaEvent::Received);
    let invalid = [Ok(replica(2)), Err(ReportError::Truncated)].into_iter();
    let result = datanodes.full_report("a", "a", StorageKind::Disk, invalid);
    assert_eq!(result, Err(FullReportError::Report(ReportError::Truncated)));
    assert!(datanodes.has_replica(&block(&replica(1))));

    let newer = || full_report(&datanodes, "a", "a", [replica(1), replica(3)]).unwrap();
    let outdated = [replica(2)].into_iter().inspect(|_| newer());
    assert_eq!(full_report(&datanodes, "a", "a", outdated), Err(FullReportError::Superseded));
    let found = [1, 2, 3].map(|id| datanodes.has_replica(&block(&replica(id))));
    assert_eq!(found, [true, false, true]);
}

#[test]
fn large_full_reports_are_processed_in_slices() {
    let now = Instant::now();
    let datanodes = registered(&["a"], now);
    full_report(&datanodes, "a", "a", (0..50_000).map(replica)).unwrap();
    assert_eq!(datanodes.datanode("a", now).unwrap().replicas, 50_000);
    full_report(&datanodes, "a", "a", (40_000..60_000).rev().map(replica)).unwrap();
    assert_eq!(datanodes.datanode("a", now).unwrap().replicas, 20_000);
    assert!(!datanodes.has_replica(&block(&replica(39_999))));
}

#[test]
fn datanodes_that_ask_get_a_lease_until_their_report_is_finished() {
    let now = Instant::now();
    let datanodes = registered(&["0", "1", "2", "3", "4", "5", "6"], now);
    datanodes.state.write().leases = crate::leases::ReportLeases::for_cores(1);
    let ask = |uuid| {
        let heartbeat = Heartbeat { wants_report_lease: true, ..heartbeat(&[uuid]) };
        datanodes.heartbeat(uuid, heartbeat, now).unwrap().report_lease
    };
    let leases = ["0", "1", "2", "3", "4", "5"].map(ask);
    assert!(!leases.contains(&0));
    assert_eq!(ask("6"), 0);
    datanodes.finish_report("3", leases[3]);
    assert_ne!(ask("6"), 0);
}

#[test]
fn pipeline_has_the_registered_datanodes_in_order() {
    let now = Instant::now();
    let datanodes = registered(&["a", "b"], now);
    let target = |datanode: &str, storage: &str| Target {
        datanode: datanode.into(),
        storage: storage.into(),
    };
    let targets = [target("b", "unknown"), target("gone", "x"), target("a", "a")];
    let pipeline: Vec<[String; 2]> = datanodes
        .pipeline(&targets, now)
        .into_iter()
        .map(|location| [location.datanode.registration.uuid, location.storage])
        .collect();
    assert_eq!(pipeline, [["b", "unknown"], ["a", "a"]]);
}

fn reserve(datanodes: &Datanodes, id: u64, bytes: u64) {
    datanodes.reserve(id, &[Target { datanode: "a".into(), storage: "a".into() }], bytes);
}

fn has_room(datanodes: &Datanodes, block_size: u64, now: Instant) -> bool {
    let request = placement::Request { replicas: 1, block_size, ..Default::default() };
    !datanodes.choose(&request, now).is_empty()
}

#[test]
fn each_block_has_its_own_room_until_it_is_reported_or_given_up() {
    let now = Instant::now();
    let datanodes = registered(&["a"], now);
    let room = || (0..=9).map(|n| n * 100).filter(|size| has_room(&datanodes, *size, now)).max();
    // A choice alone reserves nothing.
    assert_eq!([room(), room()], [Some(900); 2]);
    for (id, bytes) in [(1, 400), (1, 400), (2, 100), (3, 200)] {
        reserve(&datanodes, id, bytes);
    }
    report(&datanodes, "a", "a", 9, ReplicaEvent::Received);
    datanodes.release(2, &["a".to_owned()]);
    assert_eq!(room(), Some(200));
    report(&datanodes, "a", "a", 1, ReplicaEvent::Received);
    // The writer's call is repeated late.
    reserve(&datanodes, 1, 400);
    assert_eq!(room(), Some(600));
    datanodes.release(2, &[]);
    assert_eq!(room(), Some(700));
    assert!(!has_room(&datanodes, 0, now + DEAD_AFTER));
    datanodes.register(registration("a"), now).unwrap();
    assert_eq!(room(), Some(900));
}

#[test]
fn a_full_report_releases_the_room_of_its_replicas() {
    let now = Instant::now();
    let datanodes = registered(&["a"], now);
    // Block 3 is the newest, so only block 2 is offered to the shared lock first.
    full_report(&datanodes, "a", "a", [1].map(replica)).unwrap();
    (2..=4).for_each(|id| reserve(&datanodes, id, 300));
    full_report(&datanodes, "a", "a", [1, 2, 3].map(replica)).unwrap();
    assert_eq!([600, 601].map(|size| has_room(&datanodes, size, now)), [true, false]);
}

#[test]
fn heartbeats_end_a_reservation_that_they_show_or_whose_write_does_not_begin() {
    for (begins, heartbeats) in [(true, 2), (false, 200)] {
        let now = Instant::now();
        let datanodes = registered(&["a"], now);
        reserve(&datanodes, 1, 600);
        if begins {
            report(&datanodes, "a", "a", 1, ReplicaEvent::Receiving);
        }
        for _ in 0..heartbeats {
            assert!(!has_room(&datanodes, 400, now));
            datanodes.heartbeat("a", heartbeat(&["a"]), now).unwrap();
        }
        assert!(has_room(&datanodes, 900, now));
    }
}

#[test]
fn datanode_is_dead_while_another_one_has_its_name_and_port() {
    let now = Instant::now();
    let datanodes = registered(&["a"], now);
    datanodes.register(Registration { uuid: "b".into(), ..registration("a") }, now).unwrap();
    let live = || ["a", "b"].map(|uuid| datanodes.datanode(uuid, now).unwrap().is_live);
    assert_eq!(live(), [false, true]);
    datanodes.heartbeat("a", heartbeat(&["a"]), now).unwrap();
    assert_eq!(live(), [true, true]);
    datanodes.register(registration("a"), now).unwrap();
    for (time, count) in [(now, 2), (now + STALE_AFTER, 1)] {
        datanodes.forget_replaced(time);
        assert_eq!(datanodes.datanodes(time).len(), count);
    }
}

#[test]
fn damaged_replicas_are_the_last_resort_also_after_a_full_report() {
    let now = Instant::now();
    let datanodes = registered(&["a", "b"], now);
    report(&datanodes, "a", "a", 1, ReplicaEvent::Received);
    assert!(datanodes.mark_damaged("a", &block(&replica(1)), now));
    assert_eq!(locations(&datanodes, 1, now), ["a"]);
    for uuid in ["a", "b"] {
        full_report(&datanodes, uuid, uuid, [replica(1)]).unwrap();
    }
    assert_eq!(locations(&datanodes, 1, now), ["b"]);
}

#[test]
fn a_damaged_replica_keeps_its_mark_on_another_disk_until_it_is_deleted() {
    let now = Instant::now();
    let datanodes = Arc::new(registered(&["a", "b"], now));
    let _manager = crate::Manager::new(datanodes.clone(), 1, now);
    for uuid in ["a", "b"] {
        report(&datanodes, uuid, uuid, 1, ReplicaEvent::Received);
    }
    assert!(datanodes.mark_damaged("a", &block(&replica(1)), now));
    report(&datanodes, "a", "second", 1, ReplicaEvent::Received);
    assert_eq!(locations(&datanodes, 1, now), ["b"]);
    full_report(&datanodes, "a", "third", [replica(1)]).unwrap();
    assert_eq!(locations(&datanodes, 1, now), ["b"]);
    for event in [ReplicaEvent::Deleted, ReplicaEvent::Received] {
        report(&datanodes, "a", "third", 1, event);
    }
    assert_eq!(locations(&datanodes, 1, now).len(), 2);
}

#[test]
fn a_server_that_does_not_lead_takes_a_received_replica_for_a_new_copy() {
    let now = Instant::now();
    let datanodes = registered(&["a", "b"], now);
    report(&datanodes, "a", "a", 1, ReplicaEvent::Received);
    assert!(datanodes.mark_damaged("a", &block(&replica(1)), now));
    for uuid in ["a", "b"] {
        report(&datanodes, uuid, uuid, 1, ReplicaEvent::Received);
    }
    assert_eq!(locations(&datanodes, 1, now).len(), 2);
}

#[tokio::test(start_paused = true)]
async fn wait_for_a_replica_ends_with_its_report_or_the_timeout() {
    let datanodes = Arc::new(registered(&["a"], Instant::now()));
    let wanted = block(&replica(1));
    assert!(!datanodes.wait_for_replica(&wanted, TIMEOUT).await);
    for is_full in [false, true] {
        let wait = tokio::spawn({
            let datanodes = Arc::clone(&datanodes);
            async move { datanodes.wait_for_replica(&wanted, TIMEOUT).await }
        });
        tokio::task::yield_now().await;
        if is_full {
            full_report(&datanodes, "a", "a", [replica(1)]).unwrap();
        } else {
            report(&datanodes, "a", "a", 1, ReplicaEvent::Received);
        }
        assert!(wait.await.unwrap());
        report(&datanodes, "a", "a", 1, ReplicaEvent::Deleted);
    }
}

#[derive(Clone, Debug)]
enum Step {
    Received(u64),
    Deleted(u64),
    Full(BTreeSet<u64>),
    /// The next heartbeat lacks this storage.
    Lost,
    Sweep,
}

proptest! {
    /// The model has the blocks of each DataNode and storage.
    #[test]
    fn reports_behave_like_sets(
        steps in prop::collection::vec(
            (
                prop::sample::select(vec!["a", "b"]),
                prop::sample::select(vec!["x", "y"]),
                prop_oneof![
                    4 => (0..9u64).prop_map(Step::Received),
                    2 => (0..9u64).prop_map(Step::Deleted),
                    2 => prop::collection::btree_set(0..9u64, 0..9).prop_map(Step::Full),
                    1 => Just(Step::Lost),
                    1 => Just(Step::Sweep),
                ],
            ),
            1..60,
        ),
    ) {
        let now = Instant::now();
        let datanodes = registered(&["a", "b"], now);
        let mut model: BTreeMap<(&str, &str), BTreeSet<u64>> = BTreeMap::new();
        for (uuid, storage, step) in steps {
            let other = if storage == "x" { "y" } else { "x" };
            let blocks = model.entry((uuid, storage)).or_default();
            match step {
                Step::Received(id) => {
                    report(&datanodes, uuid, storage, id, ReplicaEvent::Received);
                    blocks.insert(id);
                }
                Step::Deleted(id) => {
                    report(&datanodes, uuid, storage, id, ReplicaEvent::Deleted);
                    blocks.remove(&id);
                }
                Step::Full(ids) => {
                    let replicas = ids.iter().map(|id| replica(*id));
                    full_report(&datanodes, uuid, storage, replicas).unwrap();
                    *blocks = ids;
                }
                Step::Sweep => datanodes.sweep(),
                Step::Lost => {
                    datanodes.heartbeat(uuid, heartbeat(&[other]), now).unwrap();
                    blocks.clear();
                }
            }
            // A DataNode has one replica of a block, on the storage that reported it last.
            let here = blocks.clone();
            model.entry((uuid, other)).or_default().retain(|id| !here.contains(id));
            for id in 0..9 {
                let holders = model.iter().filter(|(_, blocks)| blocks.contains(&id));
                let expected: BTreeSet<&str> = holders.map(|((uuid, _), _)| *uuid).collect();
                let mut found = locations(&datanodes, id, now);
                found.sort_unstable();
                prop_assert_eq!(found, Vec::from_iter(expected));
            }
        }
    }
}

#[test]
fn a_datanode_that_registers_at_the_end_of_a_report_and_sends_no_other_registers_again() {
    let start = Instant::now();
    let at = |seconds| start + Duration::from_secs(seconds);
    let datanodes = registered(&["a"], start);
    let is_accepted = |wants_report_lease, seconds| {
        let heartbeat = Heartbeat {
            storages: Vec::new(),
            transfers: 0,
            failed_volumes: 0,
            wants_report_lease,
            term: None,
        };
        datanodes.heartbeat("a", heartbeat, at(seconds)).is_ok()
    };
    datanodes.finish_report("a", 0);
    for seconds in [1, 2] {
        datanodes.register(registration("a"), at(seconds)).unwrap();
    }
    assert!(is_accepted(false, 3) && is_accepted(true, 40));
    assert!(!is_accepted(false, 41));
    // After any other registration, it may wait for `dfs.blockreport.initialDelay`.
    datanodes.register(registration("a"), at(42)).unwrap();
    assert!(is_accepted(false, 300));
}

#[test]
fn a_lifeline_keeps_a_datanode_alive_but_is_no_heartbeat_and_revives_none() {
    let start = Instant::now();
    let datanodes = registered(&["a", "b"], start);
    let end = start + DEAD_AFTER;
    datanodes.lifeline("a", heartbeat(&["a", "new"]), start + DEAD_AFTER / 2);
    datanodes.lifeline("b", heartbeat(&["b"]), end);
    datanodes.lifeline("unknown", heartbeat(&["c"]), end);
    assert!(datanodes.datanodes(end).iter().map(|own| own.is_live).eq([true, false]));
    assert_eq!(datanodes.capacity(end).capacity, 2000);
    // The deletion of an excess replica waits for a heartbeat of those that keep the block.
    assert_eq!(datanodes.state.read().datanodes.get("a").unwrap().last_seen, start);
}

#[test]
fn a_slow_peer_is_found_by_its_web_port_until_the_report_expires() {
    let now = Instant::now();
    let datanodes = registered(&["a", "b", "c"], now);
    datanodes.register(Registration { http_port: 1, ..registration("b") }, now).unwrap();
    for (reporter, peer) in [("a", "127.0.0.1:1"), ("a", "nonsense"), ("unknown", "host-c:9864")] {
        let peers = std::iter::once((peer.to_owned(), crate::slow::PeerLatency::default()));
        datanodes.report_slow(reporter, peers, std::iter::empty(), now);
    }
    let slow = datanodes.slow_datanodes(now);
    assert!(slow.iter().map(|own| own.registration.uuid.as_str()).eq(["b"]));
    assert!(datanodes.slow_datanodes(now + crate::slow::VALIDITY).is_empty());
}

#[test]
fn a_bandwidth_outlasts_the_start_of_the_manager_but_not_the_end_of_the_term() {
    let now = Instant::now();
    let datanodes = Arc::new(registered(&["a", "b"], now));
    let sent = |uuid: &str, term: u64| {
        let heartbeat = Heartbeat { term: Some(term), ..heartbeat(&[uuid]) };
        datanodes.heartbeat(uuid, heartbeat, now).unwrap().commands.balancer_bandwidth
    };
    datanodes.set_balancer_bandwidth(7);
    let manager = crate::Manager::new(datanodes.clone(), 1, now);
    assert_eq!([sent("a", 1), sent("a", 1)], [Some(7), None]);
    drop(manager);
    // Another leader may have set a newer one.
    let _manager = crate::Manager::new(datanodes.clone(), 3, now);
    assert_eq!(sent("b", 3), None);
}

#[test]
fn only_the_addresses_in_the_host_files_can_register_and_stay() {
    let (datanodes, now) = (Datanodes::new(true), Instant::now());
    assert_eq!(datanodes.register(registration("a"), now), Err(RegistrationError::NoHostList));
    let list = |host: &str| HostList { admitted: [host.to_owned()].into(), ..Default::default() };
    let mut settings = DatanodeSettings::default();
    datanodes.set_own_hosts(list("127.0.0.1:9866"));
    datanodes.configure(settings.clone());
    datanodes.register(registration("a"), now).unwrap();
    assert_eq!(datanodes.counts(now).live, 1);

    settings.listed.hosts = Some(list("10.0.0.1"));
    datanodes.configure(settings);
    assert_eq!(datanodes.counts(now).live, 0);
    assert_eq!(datanodes.heartbeat("a", heartbeat(&["a"]), now), Err(NotRegistered));
    let renamed = Registration { host_name: "10.0.0.1".into(), ..registration("a") };
    let error = RegistrationError::NotListed(renamed.ip);
    assert_eq!(datanodes.register(renamed, now), Err(error));
}

#[test]
fn a_client_without_a_datanode_gets_its_rack_from_the_topology() {
    let (datanodes, client) = (registered(&["a"], Instant::now()), IpAddr::from([10, 0, 0, 1]));
    let rack_of = |ip: IpAddr| datanodes.state.read().position(ip).rack.to_owned();
    assert!(rack_of(client).is_empty() && datanodes.clients_without_rack().is_empty());
    for (answer, expected) in [("/a", "/a"), (placement::DEFAULT_RACK, "")] {
        datanodes.renew_client_racks();
        rack_of(client);
        rack_of(Ipv4Addr::LOCALHOST.into());
        assert_eq!(datanodes.clients_without_rack(), [client]);
        datanodes.set_client_racks([(client, Some(answer.to_owned()))]);
        assert_eq!(rack_of(client), expected);
    }
}
