//! Chooses DataNodes for the replicas of a block. Pure.
//!
//! These are HDFS's rules (`BlockPlacementPolicyDefault`). The first replica goes to the writer's
//! own DataNode, the second one to another rack, and the third one to the rack of the second.
//! DataNodes that are equal under the rules are chosen at random. A group starts at the writer too,
//! and each further internal block goes to a rack with the fewest.
//!
//! A DataNode gets at most one replica of a block, and needs a disk with room. Overloaded DataNodes
//! are chosen only if the block would have too few replicas otherwise, and stale ones only if it
//! could not be written. A fallback of the storage policy is used when no DataNode has a wanted
//! type, or when the block would depend on one rack otherwise.

mod candidates;
mod search;

use std::collections::{BTreeMap, HashSet};
use std::net::IpAddr;
use std::ops::Range;
use std::time::Instant;

use metafs_namespace::storage_type::StorageType;
use metafs_types::striping::Striping;
use rand::RngExt;

use crate::StorageReport;
use crate::datanode::Datanode;
use crate::fleet::{Index, Tally};
use crate::locality::Position;
use crate::rules::groups::Spread;
use crate::state::State;
use crate::storage_types::{Types, satisfy};
use search::Search;

/// The rack of DataNodes for which the settings name none.
pub const DEFAULT_RACK: &str = "/default-rack";

/// So many transfers never overload a DataNode, however idle the others are.
const MIN_OVERLOAD: usize = 16;

/// A search compares so many DataNodes of a list, besides those that its request rules out.
const MAX_COMPARED: usize = 128;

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
    /// If set, the replicas are the internal blocks of a group.
    pub striping: Option<Striping>,
}

impl Request {
    /// With fewer DataNodes, a client cannot write.
    pub fn needed(&self) -> usize {
        self.striping.map_or(1, |own| own.data.into())
    }
}

/// A DataNode for a new replica, and its storage.
#[derive(Clone, Copy)]
pub(crate) struct Choice<'a> {
    pub datanode: &'a Datanode,
    pub storage: &'a StorageReport,
}

/// Which of the DataNodes in service an attempt may use.
#[derive(Clone, Copy)]
enum Demand {
    /// Neither stale nor overloaded ones.
    Idle,
    /// No stale ones.
    Answering,
    /// Only stale ones, because no other can take a replica.
    Stale,
}

/// Returns the disk of a type with the most room; `None`: there is no room for the block.
///
/// `reserved` is the size of the blocks that are on their way to the DataNode.
pub fn choose_storage<'a>(
    storages: impl Iterator<Item = &'a StorageReport>,
    storage_type: StorageType,
    block_size: u64,
    reserved: u64,
) -> Option<&'a StorageReport> {
    let (mut room, mut largest) = (0_u64, None::<&StorageReport>);
    for storage in storages.filter(|own| own.kind.storage_type() == Some(storage_type)) {
        if !storage.failed && storage.remaining >= block_size {
            room = room.saturating_add(storage.remaining);
            largest =
                largest.filter(|other| other.remaining >= storage.remaining).or(Some(storage));
        }
    }
    largest.filter(|_| room >= block_size.saturating_add(reserved))
}

/// Returns the size of the largest block for which [`choose_storage`] finds room, or else 0.
pub(crate) fn largest_block(
    storages: &[StorageReport],
    storage_type: StorageType,
    reserved: u64,
) -> u64 {
    let usable =
        storages.iter().filter(|own| !own.failed && own.kind.storage_type() == Some(storage_type));
    let rooms = usable.map(|own| own.remaining);
    if reserved == 0 {
        return rooms.max().unwrap_or(0);
    }
    let (mut rooms, mut sum, mut largest) = (Vec::from_iter(rooms), 0_u64, 0_u64);
    rooms.sort_unstable();
    for room in rooms.into_iter().rev() {
        sum = sum.saturating_add(room);
        largest = largest.max(room.min(sum.saturating_sub(reserved)));
    }
    largest
}

/// Returns the positions to compare in a list of the tally, which ends with the most room. So many
/// DataNodes that are `ruled_out` cannot hide the others.
pub(crate) fn roomiest(list: Range<usize>, ruled_out: usize) -> Range<usize> {
    list.end.saturating_sub(MAX_COMPARED + ruled_out).max(list.start)..list.end
}

/// Returns the limit of replicas of a block on one rack.
fn max_per_rack(replicas: usize, racks: usize) -> usize {
    if replicas <= 1 || racks <= 1 {
        return replicas;
    }
    // The replicas must not all be on one rack.
    ((replicas - 1) / racks + 2).min(replicas - 1)
}

/// The rules for one request.
pub(crate) struct Policy<'a> {
    state: &'a State,
    tally: &'a Tally,
    request: &'a Request,
    is_fit: &'a dyn Fn(&Datanode) -> bool,
    now: Instant,
    writer: Option<Position<'a>>,
    /// UUIDs.
    unusable: HashSet<&'a str>,
    /// Positions of the favored DataNodes.
    favored: BTreeMap<Index, usize>,
    /// The racks of the existing replicas, in the order of the pipeline.
    existing: Vec<&'a str>,
    max_per_rack: usize,
    /// Twice the average. DataNodes with more are overloaded.
    max_transfers: usize,
}

impl<'a> Policy<'a> {
    /// `is_fit` excludes DataNodes that the request could name only after a visit of all.
    pub fn new(
        state: &'a State,
        tally: &'a Tally,
        request: &'a Request,
        is_fit: &'a dyn Fn(&Datanode) -> bool,
        now: Instant,
    ) -> Self {
        let (mut unusable, mut existing) = (HashSet::new(), Vec::new());
        for uuid in &request.existing {
            if unusable.insert(uuid.as_str())
                && let Some(datanode) = state.datanodes.get(uuid)
                && datanode.is_in_service(now)
            {
                existing.push(&*datanode.rack);
            }
        }
        unusable.extend(request.excluded.iter().map(String::as_str));
        let mut favored = BTreeMap::new();
        for (position, name) in request.favored.iter().take(request.replicas).enumerate() {
            for datanode in state.datanodes.named(name) {
                favored.entry(datanode.index).or_insert(position);
            }
        }
        let counts = &tally.counts;
        let replicas = existing.len().saturating_add(request.replicas).min(counts.in_service);
        let twice_average = (2 * counts.transfers).checked_div(counts.answering).unwrap_or(0);
        Self {
            state,
            tally,
            request,
            is_fit,
            now,
            writer: request.writer.map(|address| state.position(address)),
            unusable,
            favored,
            existing,
            max_per_rack: match request.striping {
                Some(_) if replicas <= tally.racks() => 1,
                Some(_) => Spread::of(tally.rack_sizes()).per_rack(replicas),
                None => max_per_rack(replicas, tally.racks()),
            },
            max_transfers: twice_average.max(MIN_OVERLOAD),
        }
    }

    /// Returns the DataNodes for new replicas in the order of the pipeline. They may be fewer than
    /// the request wants.
    pub fn choose(&self, rng: &mut impl RngExt) -> Vec<Choice<'_>> {
        let idle = self.attempt(Demand::Idle, &[], &[], rng);
        if idle.len() >= self.request.replicas {
            return idle;
        }
        let (fallbacks, counts) = (self.request.types.fallbacks(), &self.tally.counts);
        let answering = self.attempt(Demand::Answering, &[], fallbacks, rng);
        if answering.len() < self.request.needed() && counts.answering < counts.in_service {
            return self.attempt(Demand::Stale, &answering, fallbacks, rng);
        }
        answering
    }

    /// Returns the `kept` choices of an earlier attempt, and then its own.
    fn attempt<'s>(
        &'s self,
        demand: Demand,
        kept: &[Choice<'s>],
        fallbacks: &[StorageType],
        rng: &mut impl RngExt,
    ) -> Vec<Choice<'s>> {
        let (replicas, types) = (self.request.replicas, &self.request.types);
        // With one more than there are DataNodes, a single one can have either type of the policy.
        let mut wanted = types.wanted(replicas.min(self.tally.counts.in_service + 1));
        let mut search = Search::new(self, demand);
        for &choice in kept {
            satisfy(&mut wanted, choice.storage.kind);
            search.add(choice);
        }
        while search.chosen.len() < replicas
            && let Some((&first, &last)) = wanted.first().zip(wanted.last())
        {
            // A policy has at most two types.
            let pairs = [[first, last]].into_iter().chain(fallbacks.iter().map(|own| [*own; 2]));
            let mut options = pairs.filter_map(|pair| search.best(pair, rng));
            let Some(best) = options.next() else { break };
            // A group survives a busy DataNode, but perhaps not the loss of a crowded rack.
            if self.request.striping.is_some()
                && matches!(demand, Demand::Idle)
                && search.crowds(&best)
            {
                break;
            }
            let best = match search.depends_on_rack(&best) {
                // The caller tries again with its fallbacks.
                true if fallbacks != types.fallbacks() => break,
                true => options.find(|other| !search.depends_on_rack(other)).unwrap_or(best),
                false => best,
            };
            satisfy(&mut wanted, best.storage.kind);
            search.add(best);
        }
        search.chosen
    }

    fn may_use(&self, datanode: &Datanode, demand: Demand) -> bool {
        let is_answering = !datanode.is_stale(self.now);
        let meets_demand = match demand {
            Demand::Idle => is_answering && (datanode.transfers as usize) <= self.max_transfers,
            Demand::Answering => is_answering,
            Demand::Stale => !is_answering,
        };
        (self.is_fit)(datanode)
            && meets_demand
            && datanode.is_in_service(self.now)
            && !self.unusable.contains(datanode.registration.uuid.as_str())
    }
}

#[cfg(test)]
mod tests;
