//! Finds the best DataNode for one replica.
//!
//! It draws DataNodes at random from the area in which the best ones are, and takes the first that
//! no other can beat. Only if the draws fail does it compare all DataNodes of the area.

use metafs_namespace::storage_type::StorageType;
use rand::Rng;

use super::{Choice, Demand, Policy};
use crate::datanode::Datanode;
use crate::fleet::Index;
use crate::locality::{Area, Distance, Position};

/// If a tenth of the DataNodes can take the replica, so many draws fail once in 850 searches.
const DRAWS: usize = 64;

/// How much a DataNode is preferred as the next one. The smallest value is best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Preference {
    is_avoided: bool,
    /// Its rack has enough replicas.
    is_rack_full: bool,
    /// Its position among the favored DataNodes.
    favor: usize,
    /// Only for the first replica.
    distance: Option<Distance>,
    is_misfit: bool,
}

impl Preference {
    fn is_welcome(self) -> bool {
        !self.is_avoided && !self.is_rack_full
    }

    fn is_ideal(self) -> bool {
        self.is_welcome() && !self.is_misfit
    }
}

/// The replicas of a block so far.
pub(super) struct Search<'a> {
    policy: &'a Policy<'a>,
    demand: Demand,
    pub chosen: Vec<Choice<'a>>,
    /// The racks of the existing replicas, and then of the chosen ones.
    racks: Vec<&'a str>,
    full_racks: Vec<&'a str>,
}

impl<'a> Search<'a> {
    pub fn new(policy: &'a Policy<'a>, demand: Demand) -> Self {
        let mut search =
            Self { policy, demand, chosen: Vec::new(), racks: Vec::new(), full_racks: Vec::new() };
        policy.existing.iter().copied().for_each(|rack| search.add_rack(rack));
        search
    }

    pub fn add(&mut self, choice: Choice<'a>) {
        self.add_rack(&choice.datanode.rack);
        self.chosen.push(choice);
    }

    fn add_rack(&mut self, rack: &'a str) {
        self.racks.push(rack);
        if self.racks.iter().filter(|own| **own == rack).count() == self.policy.max_per_rack {
            self.full_racks.push(rack);
        }
    }

    /// Whether all replicas would be in one rack, although they should not.
    pub fn leaves_one_rack(&self, choice: &Choice<'_>) -> bool {
        self.racks.len() >= self.policy.max_per_rack
            && self.racks.iter().all(|rack| **rack == *choice.datanode.rack)
    }

    /// Returns a random one of the best DataNodes that have room on one of two types.
    pub fn best(&self, types: [StorageType; 2], rng: &mut impl Rng) -> Option<Choice<'a>> {
        let favored = self.policy.favored.keys().filter_map(|index| self.choice(*index, types));
        if let Some(best) = self.compare(favored, rng)
            && self.preference(best.datanode).is_welcome()
        {
            return Some(best);
        }
        let rack = match self.racks[..] {
            [first, second] if first != second => Some(Area::Racks(None, second)),
            _ => None,
        };
        let writer = self.policy.writer.filter(|_| self.racks.is_empty());
        let near = writer.into_iter().flat_map(Position::areas).chain(rack);
        for area in near.filter(|area| *area != Area::EVERYWHERE) {
            if let Some(best) = self.best_in(area, types, true, rng)
                && self.preference(best.datanode).is_ideal()
            {
                return Some(best);
            }
        }
        self.best_in(Area::EVERYWHERE, types, rack.is_none() && self.policy.tally.racks() > 1, rng)
    }

    /// `may_fit`: a usable DataNode of the area may be in the right rack.
    fn best_in(
        &self,
        area: Area<'_>,
        types: [StorageType; 2],
        may_fit: bool,
        rng: &mut impl Rng,
    ) -> Option<Choice<'a>> {
        let [first, second] = types.map(|own| self.policy.tally.list(area, own));
        let count = first.len() + if types[0] == types[1] { 0 } else { second.len() };
        let choice_at = |at: usize| {
            let (index, listed) = match first.get(at) {
                Some(index) => (*index, types[0]),
                None => (second[at - first.len()], types[1]),
            };
            // A DataNode in both lists must not have two chances.
            self.choice(index, types).filter(|own| own.storage.kind.storage_type() == Some(listed))
        };
        for _ in 0..count.min(DRAWS) {
            let Some(choice) = choice_at(rng.random_range(0..count)) else { continue };
            let preference = self.preference(choice.datanode);
            if preference.is_ideal() || (preference.is_welcome() && !may_fit) {
                return Some(choice);
            }
        }
        self.compare((0..count).filter_map(choice_at), rng)
    }

    fn compare(
        &self,
        choices: impl Iterator<Item = Choice<'a>>,
        rng: &mut impl Rng,
    ) -> Option<Choice<'a>> {
        choices.min_by_key(|choice| (self.preference(choice.datanode), rng.random::<u32>()))
    }

    /// `None`: the DataNode cannot take the replica.
    pub fn choice(&self, index: Index, types: [StorageType; 2]) -> Option<Choice<'a>> {
        let (state, block_size) = (self.policy.state, self.policy.request.block_size);
        let datanode = state.datanodes.at(index)?;
        if !self.policy.may_use(datanode, self.demand)
            || self.chosen.iter().any(|own| own.datanode.index == index)
        {
            return None;
        }
        let types = if types[0] == types[1] { &types[..1] } else { &types[..] };
        Some(Choice { datanode, storage: state.room_on(datanode, types, block_size)? })
    }

    pub fn preference(&self, datanode: &Datanode) -> Preference {
        let rack: &str = &datanode.rack;
        let distance = self.policy.writer.map(|writer| writer.distance(datanode.position()));
        let is_local = distance.is_some_and(|own| own <= Distance::SameMachine);
        Preference {
            is_avoided: is_local && self.policy.request.avoid_writer,
            is_rack_full: self.full_racks.contains(&rack),
            favor: self.policy.favored.get(&datanode.index).copied().unwrap_or(usize::MAX),
            distance: distance.filter(|_| self.racks.is_empty()),
            is_misfit: is_misfit(&self.racks, rack),
        }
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
