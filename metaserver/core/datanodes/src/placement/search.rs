//! Finds the best DataNode for one replica.
//!
//! It draws DataNodes at random from the area in which the best ones are, and takes the first that
//! no other can beat. If the draws fail, it draws from each rack of the block and from the rest
//! separately. Only where those fail too does it compare the DataNodes with the most room.
//!
//! The lists leave out full and leaving DataNodes, and stale ones have their own. So the limit of
//! the comparison matters only if nearly all are busy, or lack less than 1% of the block's size.

use metafs_namespace::storage_type::StorageType;
use rand::RngExt;

use super::candidates::Candidates;
use super::{Choice, Demand, Policy, roomiest};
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
    /// 0 for the right rack. For a group, by how many blocks its rack leads the emptiest one.
    misfit: usize,
}

impl Preference {
    fn is_welcome(self) -> bool {
        !self.is_avoided && !self.is_rack_full
    }

    fn is_ideal(self) -> bool {
        self.is_welcome() && self.misfit == 0
    }
}

/// The candidates for two storage types, one list after the other.
struct Pool<'a> {
    types: [StorageType; 2],
    lists: [Candidates<'a>; 2],
    count: usize,
}

/// The replicas of a block so far.
pub(super) struct Search<'a> {
    policy: &'a Policy<'a>,
    demand: Demand,
    pub chosen: Vec<Choice<'a>>,
    /// The racks of the existing replicas, and then of the chosen ones.
    racks: Vec<&'a str>,
    full_racks: Vec<&'a str>,
    /// Only for a group: its blocks in the emptiest rack.
    fewest: usize,
}

impl<'a> Search<'a> {
    pub fn new(policy: &'a Policy<'a>, demand: Demand) -> Self {
        let mut search = Self {
            policy,
            demand,
            chosen: Vec::new(),
            racks: Vec::new(),
            full_racks: Vec::new(),
            fewest: 0,
        };
        policy.existing.iter().copied().for_each(|rack| search.add_rack(rack));
        search
    }

    pub fn add(&mut self, choice: Choice<'a>) {
        self.add_rack(&choice.datanode.rack);
        self.chosen.push(choice);
    }

    fn add_rack(&mut self, rack: &'a str) {
        self.racks.push(rack);
        if self.count_in(rack) == self.policy.max_per_rack {
            self.full_racks.push(rack);
        }
        let all = self.policy.tally.racks();
        if self.policy.request.striping.is_some() && self.racks.len() >= all {
            let mut used = self.racks.clone();
            used.sort_unstable();
            let counts = || used.chunk_by(|one, next| one == next).map(<[_]>::len);
            self.fewest = counts().min().filter(|_| counts().count() >= all).unwrap_or(0);
        }
    }

    fn count_in(&self, rack: &str) -> usize {
        self.racks.iter().filter(|own| **own == rack).count()
    }

    /// Whether the rack of a choice has enough replicas already.
    pub fn crowds(&self, choice: &Choice<'_>) -> bool {
        self.preference(choice.datanode).is_rack_full
    }

    /// Whether the block would be lost with the rack of a choice, which has its share already.
    pub fn depends_on_rack(&self, choice: &Choice<'_>) -> bool {
        if let Some(striping) = self.policy.request.striping {
            let limit = self.policy.max_per_rack.max(striping.parity.into());
            return self.count_in(&choice.datanode.rack) >= limit;
        }
        self.racks.len() >= self.policy.max_per_rack
            && self.racks.iter().all(|rack| **rack == *choice.datanode.rack)
    }

    /// Returns a random one of the best DataNodes that have room on one of two types.
    pub fn best(&self, types: [StorageType; 2], rng: &mut impl RngExt) -> Option<Choice<'a>> {
        let favored = self.policy.favored.keys().filter_map(|index| self.choice(*index, types));
        let favored = self.compare(favored, rng);
        if let Some(best) = favored
            && self.preference(best.datanode).is_welcome()
        {
            return Some(best);
        }
        let rack = match self.racks[..] {
            [first, second] if first != second && self.policy.request.striping.is_none() => {
                Some(Area::Rack(second))
            }
            _ => None,
        };
        let writer = self.policy.writer.filter(|_| self.racks.is_empty());
        let near = writer.into_iter().flat_map(Position::areas).chain(rack);
        for area in near.filter(|area| *area != Area::EVERYWHERE) {
            if let Some(best) = self.best_in(area, &[], types, rng)
                && self.preference(best.datanode).is_ideal()
            {
                return Some(best);
            }
        }
        let may_fit = rack.is_none() && self.policy.tally.racks() > 1;
        let is_best = |own: Preference| own.is_ideal() || (own.is_welcome() && !may_fit);
        let all = self.pool(Area::EVERYWHERE, &[], types);
        if let Some(best) = self.draw(&all, is_best, rng) {
            return Some(best);
        }
        let mut used = self.racks.clone();
        used.sort_unstable();
        used.dedup();
        let mut bests = vec![favored, self.best_in(Area::EVERYWHERE, &used, types, rng)];
        for rack in used {
            bests.push(self.best_in(Area::Rack(rack), &[], types, rng));
        }
        self.compare(bests.into_iter().flatten(), rng)
    }

    /// Searches an area without some of its racks. The rules must treat the other racks alike.
    fn best_in(
        &self,
        area: Area<'_>,
        without: &[&str],
        types: [StorageType; 2],
        rng: &mut impl RngExt,
    ) -> Option<Choice<'a>> {
        let pool = self.pool(area, without, types);
        let drawn = self.draw(&pool, |own| !own.is_avoided, rng);
        let (first, ruled_out) =
            (pool.lists[0].count, self.policy.unusable.len() + self.chosen.len());
        let compared = roomiest(0..first, ruled_out).chain(roomiest(first..pool.count, ruled_out));
        drawn.or_else(|| self.compare(compared.filter_map(|at| self.choice_at(&pool, at)), rng))
    }

    fn pool(&self, area: Area<'_>, without: &[&str], types: [StorageType; 2]) -> Pool<'a> {
        let (tally, room) = (self.policy.tally, self.policy.request.block_size);
        let is_stale = matches!(self.demand, Demand::Stale);
        let lists = types.map(|own| {
            let omitted = without
                .iter()
                .copied()
                .map(|rack| tally.list(Area::Rack(rack), own, is_stale, room));
            Candidates::new(tally.list(area, own, is_stale, room), omitted.collect())
        });
        let count = lists[0].count + if types[0] == types[1] { 0 } else { lists[1].count };
        Pool { types, lists, count }
    }

    fn draw(
        &self,
        pool: &Pool<'_>,
        is_best: impl Fn(Preference) -> bool,
        rng: &mut impl RngExt,
    ) -> Option<Choice<'a>> {
        (0..pool.count.min(DRAWS))
            .filter_map(|_| self.choice_at(pool, rng.random_range(0..pool.count)))
            .find(|choice| is_best(self.preference(choice.datanode)))
    }

    fn choice_at(&self, pool: &Pool<'_>, at: usize) -> Option<Choice<'a>> {
        let (index, listed) = match at.checked_sub(pool.lists[0].count) {
            None => (pool.lists[0].get(at)?, pool.types[0]),
            Some(at) => (pool.lists[1].get(at)?, pool.types[1]),
        };
        // A DataNode in both lists must not have two chances.
        self.choice(index, pool.types).filter(|own| own.storage.kind.storage_type() == Some(listed))
    }

    fn compare(
        &self,
        choices: impl Iterator<Item = Choice<'a>>,
        rng: &mut impl RngExt,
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
            misfit: match self.policy.request.striping {
                Some(_) => self.count_in(rack).saturating_sub(self.fewest),
                None => is_misfit(&self.racks, rack).into(),
            },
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
