//! Chooses DataNodes for the replicas of a block. Pure.
//!
//! These are HDFS's rules (`BlockPlacementPolicyDefault`). The first replica goes to the writer's
//! own DataNode, the second one to another rack, and the third one to the rack of the second.
//! DataNodes that are equal under the rules are chosen at random.
//!
//! A DataNode gets at most one replica of a block, and needs a disk with room. Overloaded DataNodes
//! are chosen only if the block would have too few replicas otherwise, and stale ones only if it
//! would have none. A fallback of the storage policy is used when no DataNode has a wanted type,
//! or when all replicas would be in one rack otherwise.

use std::collections::{HashMap, HashSet};
use std::net::IpAddr;

use metafs_namespace::storage_type::StorageType;
use rand::Rng;
use rand::seq::SliceRandom;

use crate::locality::Distance;
use crate::storage_types::{Types, satisfy};
use crate::{Registration, StorageReport};

/// The rack of DataNodes for which the settings name none.
pub const DEFAULT_RACK: &str = "/default-rack";

/// So many transfers never overload a DataNode, however idle the others are.
const MIN_OVERLOAD: u64 = 16;

/// What a new block needs, or a pipeline that lost a DataNode.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Request {
    /// Number of replicas to place.
    pub replicas: usize,
    /// Bytes for which each DataNode must have room: the block size of the file.
    pub block_size: u64,
    /// The address of the client that writes. `None`: its location does not matter.
    pub writer: Option<IpAddr>,
    /// Whether the writer's own DataNode is only the last resort (`NO_LOCAL_WRITE`).
    pub avoid_writer: bool,
    /// UUIDs of DataNodes that have a replica of the block already. They are not chosen again.
    pub existing: Vec<String>,
    /// UUIDs of DataNodes that the client cannot use.
    pub excluded: Vec<String>,
    /// DataNodes that the client prefers: a host name or an IP address, with or without a port.
    pub favored: Vec<String>,
    pub types: Types,
}

/// A DataNode that may get a replica.
#[derive(Clone, Copy, Debug)]
pub struct Candidate<'a> {
    pub registration: &'a Registration,
    pub rack: &'a str,
    /// How far it is from the writer. `None`: the request names none.
    pub distance: Option<Distance>,
    /// Number of connections that transfer data.
    pub transfers: u32,
    /// Whether it has sent no heartbeat for some time.
    pub is_stale: bool,
    /// The result of [`choose_storage`] for each of [`StorageType::ALL`] that the request allows.
    pub storages: [Option<&'a StorageReport>; 5],
}

impl<'a> Candidate<'a> {
    /// Returns its storage of the first of these types that has room.
    pub(crate) fn storage(&self, types: &[StorageType]) -> Option<&'a StorageReport> {
        types.iter().find_map(|storage_type| self.storages[*storage_type as usize])
    }
}

/// A DataNode for a new replica, and its storage.
pub type Choice<'a> = (&'a Registration, &'a StorageReport);

/// Returns the disk of a type with the most room; `None`: there is no room for the block.
///
/// `scheduled` is the size of blocks that the DataNode got lately, so that its disks may not show
/// them yet.
pub fn choose_storage<'a>(
    storages: impl Iterator<Item = &'a StorageReport>,
    storage_type: StorageType,
    block_size: u64,
    scheduled: u64,
) -> Option<&'a StorageReport> {
    let (mut room, mut largest) = (0_u64, None::<&StorageReport>);
    for storage in storages.filter(|own| own.kind.storage_type() == Some(storage_type)) {
        if !storage.failed && storage.remaining >= block_size {
            room = room.saturating_add(storage.remaining);
            largest =
                largest.filter(|other| other.remaining >= storage.remaining).or(Some(storage));
        }
    }
    largest.filter(|_| room >= block_size.saturating_add(scheduled))
}

/// Returns the DataNodes for new replicas in the order of the pipeline. They may be fewer than the
/// request wants.
///
/// `candidates` are all DataNodes in service that are not dead.
pub fn choose<'a>(
    request: &Request,
    mut candidates: Vec<Candidate<'a>>,
    rng: &mut impl Rng,
) -> Vec<Choice<'a>> {
    // Of equal ones, the policy chooses the first one.
    candidates.shuffle(rng);
    let policy = Policy::new(request, &candidates);
    let max_transfers = max_transfers(&candidates);
    let unusable: HashSet<&str> =
        request.existing.iter().chain(&request.excluded).map(String::as_str).collect();
    candidates.retain(|candidate| {
        candidate.storage(&StorageType::ALL).is_some()
            && !unusable.contains(candidate.registration.uuid.as_str())
    });
    let answering = || candidates.iter().filter(|c| !c.is_stale);
    let idle = policy.choose(answering().filter(|c| u64::from(c.transfers) <= max_transfers), &[]);
    if idle.len() >= request.replicas {
        return idle;
    }
    match policy.choose(answering(), request.types.fallbacks()) {
        none if none.is_empty() => policy.choose(candidates.iter(), request.types.fallbacks()),
        chosen => chosen,
    }
}

/// Returns twice the average of transfers. DataNodes with more are overloaded.
fn max_transfers(candidates: &[Candidate<'_>]) -> u64 {
    let live = candidates.iter().filter(|candidate| !candidate.is_stale);
    let (count, total) = live.fold((0_u64, 0_u64), |(count, total), candidate| {
        (count + 1, total + u64::from(candidate.transfers))
    });
    (2 * total).checked_div(count).unwrap_or(0).max(MIN_OVERLOAD)
}

/// Returns the limit of replicas of a block on one rack.
fn max_per_rack(replicas: usize, racks: usize) -> usize {
    if replicas <= 1 || racks <= 1 {
        return replicas;
    }
    // The replicas must not all be on one rack.
    ((replicas - 1) / racks + 2).min(replicas - 1)
}

/// Returns the racks that have at least `limit` of the replicas on `racks`.
fn full_racks<'a>(racks: &[&'a str], limit: usize) -> Vec<&'a str> {
    let mut counts: HashMap<&str, usize> = HashMap::new();
    for &rack in racks {
        *counts.entry(rack).or_default() += 1;
    }
    counts.into_iter().filter(|(_, count)| *count >= limit).map(|(rack, _)| rack).collect()
}

/// How much a DataNode is preferred as the next one. The smallest value is best.
///
/// The parts: whether it is to be avoided, whether its rack has enough replicas, its position among
/// the favored ones, its distance if it would be the first, and whether its rack does not fit.
type Preference = (bool, bool, usize, Option<Distance>, bool);

struct Policy<'r, 'a> {
    request: &'r Request,
    /// Positions of the favored DataNodes.
    favored: HashMap<&'r str, usize>,

    /// The racks of the existing replicas, in the order of the pipeline.
    existing: Vec<&'a str>,
    max_per_rack: usize,
}

impl<'r, 'a> Policy<'r, 'a> {
    fn new(request: &'r Request, candidates: &[Candidate<'a>]) -> Self {
        let positions: HashMap<&str, usize> =
            request.existing.iter().map(String::as_str).zip(0..).collect();
        let mut existing: Vec<(usize, &str)> = candidates
            .iter()
            .filter_map(|c| Some((*positions.get(c.registration.uuid.as_str())?, c.rack)))
            .collect();
        existing.sort_unstable();
        let replicas = existing.len().saturating_add(request.replicas).min(candidates.len());
        let racks: HashSet<&str> = candidates.iter().map(|candidate| candidate.rack).collect();

        Self {
            request,
            favored: request.favored.iter().map(String::as_str).zip(0..request.replicas).collect(),

            existing: existing.into_iter().map(|(_, rack)| rack).collect(),
            max_per_rack: max_per_rack(replicas, racks.len()),
        }
    }

    fn choose<'c>(
        &self,
        candidates: impl Iterator<Item = &'c Candidate<'a>>,
        fallbacks: &[StorageType],
    ) -> Vec<Choice<'a>>
    where
        'a: 'c,
    {
        let mut candidates: Vec<(usize, Candidate<'a>)> =
            candidates.map(|candidate| (self.favor(candidate), *candidate)).collect();
        // With one more than there are DataNodes, a single one can have either type of the policy.
        let mut wanted = self.request.types.wanted(self.request.replicas.min(candidates.len() + 1));
        let mut racks = self.existing.clone();
        let mut chosen = Vec::new();
        while chosen.len() < self.request.replicas
            && let Some((&first, &last)) = wanted.first().zip(wanted.last())
        {
            let full_racks = full_racks(&racks, self.max_per_rack);
            let preference = |index: &usize| -> Preference {
                let (favor, Candidate { distance, rack, .. }) = candidates[*index];
                let is_local = distance.is_some_and(|own| own <= Distance::SameMachine);
                let is_avoided = is_local && self.request.avoid_writer;
                let is_full = full_racks.contains(&rack);
                (
                    is_avoided,
                    is_full,
                    favor,
                    distance.filter(|_| racks.is_empty()),
                    is_misfit(&racks, rack),
                )
            };
            let best_with = |types: &[StorageType]| {
                let fit = |index: usize| Some((index, candidates[index].1.storage(types)?));
                (0..candidates.len()).filter_map(fit).min_by_key(|(index, _)| preference(index))
            };
            // A policy has at most two types.
            let best = best_with(&[first, last]);
            let mut options = best.into_iter().chain(fallbacks.chunks(1).filter_map(best_with));
            let Some(best) = options.next() else { break };
            let leaves_one_rack = |(index, _): &(usize, _)| {
                racks.len() >= self.max_per_rack
                    && racks.iter().all(|rack| *rack == candidates[*index].1.rack)
            };
            let (best, storage) = match leaves_one_rack(&best) {
                // The caller tries again with its fallbacks.
                true if fallbacks != self.request.types.fallbacks() => break,
                true => options.find(|other| !leaves_one_rack(other)).unwrap_or(best),
                false => best,
            };
            let (_, best) = candidates.swap_remove(best);
            satisfy(&mut wanted, storage.kind);
            racks.push(best.rack);
            chosen.push((best.registration, storage));
        }
        chosen
    }

    /// Returns the position of a DataNode among the favored ones.
    fn favor(&self, candidate: &Candidate<'_>) -> usize {
        if self.favored.is_empty() {
            return usize::MAX;
        }
        let names = candidate.registration.names();
        let positions = names.iter().filter_map(|name| self.favored.get(name.as_str()));
        positions.min().copied().unwrap_or(usize::MAX)
    }
}

/// Whether `rack` is not the one for the next replica, after those on `racks`.
fn is_misfit(racks: &[&str], rack: &str) -> bool {
    match racks {
        [first] => rack == *first,
        [first, second] if first == second => rack == *first,
        [_, second] => rack != *second,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use proptest::prelude::*;
    use rand::SeedableRng;
    use rand::rngs::StdRng;

    use super::*;
    use crate::StorageKind;
    use crate::locality::{Machines, Position};

    struct Datanode {
        registration: Registration,
        rack: String,
        transfers: u32,
        is_stale: bool,
        storage: Option<StorageReport>,
    }

    fn ip(number: u8) -> IpAddr {
        Ipv4Addr::new(10, 0, 0, number).into()
    }

    /// Creates DataNodes with the numbers from 0 on, each on the rack with the given number.
    fn datanodes(racks: &[u8]) -> Vec<Datanode> {
        let datanode = |(number, rack): (u8, &u8)| Datanode {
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
            storage: Some(StorageReport::default()),
        };
        (0..).zip(racks).map(datanode).collect()
    }

    fn writer(number: u8, replicas: usize) -> Request {
        Request { replicas, writer: Some(ip(number)), ..Request::default() }
    }

    /// Returns the numbers of the chosen DataNodes.
    fn choose(request: &Request, datanodes: &[Datanode], seed: u64) -> Vec<u8> {
        let candidates = datanodes
            .iter()
            .map(|datanode| Candidate {
                registration: &datanode.registration,
                rack: &datanode.rack,
                distance: request.writer.map(|address| {
                    let own = datanodes.iter().find(|own| own.registration.ip == address);
                    let writer = Position {
                        address,
                        machine: None,
                        rack: own.map(|own| own.rack[..].into()),
                    };
                    Machines::default().distance(&writer, datanode.registration.ip, &datanode.rack)
                }),
                transfers: datanode.transfers,
                is_stale: datanode.is_stale,
                storages: StorageType::ALL
                    .map(|own| choose_storage(datanode.storage.iter(), own, 0, 0)),
            })
            .collect();
        super::choose(request, candidates, &mut StdRng::seed_from_u64(seed))
            .into_iter()
            .map(|(chosen, _)| chosen.uuid.parse().unwrap())
            .collect()
    }

    fn sorted(mut numbers: Vec<u8>) -> Vec<u8> {
        numbers.sort_unstable();
        numbers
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
        datanodes[4].storage = None;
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

    proptest! {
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
}
