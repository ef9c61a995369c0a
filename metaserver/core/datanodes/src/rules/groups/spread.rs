//! Decides whether too many internal blocks of a group share a DataNode or a rack.

use metafs_types::striping::MAX_WIDTH;

use super::{Group, Indices};
use crate::rules::{Holder, is_in_maintenance};

const WIDTH: usize = MAX_WIDTH as usize;

/// How evenly the racks of a cluster can share the internal blocks of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Spread([u8; WIDTH]);

impl Spread {
    /// `sizes`: the number of DataNodes in service of each rack.
    pub fn of(sizes: impl Iterator<Item = usize>) -> Self {
        // How many blocks fit if a rack takes at most 1, 2, and so on.
        let mut room = [0_u8; WIDTH];
        for size in sizes.take(WIDTH) {
            for (limit, room) in (1_usize..).zip(&mut room) {
                *room = MAX_WIDTH.min(*room + size.min(limit) as u8);
            }
        }
        Self(room)
    }

    /// The fullest rack has at least so many of these blocks.
    pub fn per_rack(self, blocks: usize) -> usize {
        1 + self.0.partition_point(|room| usize::from(*room) < blocks)
    }
}

/// What is wrong with the place of an internal block. The greater is the worse.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Crowding {
    pub shares_datanode: bool,
    /// Its rack has so many indices above the limit.
    above_limit: usize,
}

/// Counts the other indices in the rack of a holder.
pub(super) fn neighbours(holder: &Holder, staying: &[&Holder]) -> usize {
    let near = staying.iter().filter(|own| own.standing.rack == holder.standing.rack);
    Indices::from_iter(near.map(|own| own.index()).filter(|at| *at != holder.index())).count()
}

impl Crowding {
    pub fn of(holder: &Holder, staying: &[&Holder], limit: usize) -> Self {
        let shares =
            |own: &&Holder| own.datanode == holder.datanode && own.index() != holder.index();
        Self {
            shares_datanode: staying.iter().any(shares),
            above_limit: (neighbours(holder, staying) + 1).saturating_sub(limit),
        }
    }
}

impl Group {
    /// A rack may have as many indices as the group can lose, and more only if it must.
    pub fn rack_limit(&self, spread: Spread) -> usize {
        spread.per_rack(self.wanted().count()).max(self.striping.parity.into())
    }

    /// Whether a rack may take no further index.
    pub fn fills_rack(&self, holders: &[Holder], rack: &str, spread: Spread) -> bool {
        let near = self.staying(holders).into_iter().filter(|own| *own.standing.rack == *rack);
        Indices::from_iter(near.map(Holder::index)).count() >= self.rack_limit(spread)
    }

    /// The good replicas in service, and those in maintenance of the other indices.
    pub fn staying<'a>(&self, holders: &'a [Holder]) -> Vec<&'a Holder> {
        let present = self.indices(holders, Holder::counts);
        let staying = self.select(holders, |own, part| {
            own.counts(part) || (is_in_maintenance(part, own) && !present.contains(own.index()))
        });
        staying.collect()
    }

    /// Returns the replicas of which one should move. None does while an index exists twice, because
    /// the deletion of that surplus may be all that is needed.
    pub(super) fn crowded<'a>(
        &self,
        holders: &'a [Holder],
        spread: Spread,
    ) -> Vec<(&'a Holder, Crowding)> {
        let (staying, limit) = (self.staying(holders), self.rack_limit(spread));
        if staying.windows(2).any(|pair| pair[0].index() == pair[1].index()) {
            return Vec::new();
        }
        let movable = staying.iter().filter(|own| own.standing.is_in_service());
        movable
            .map(|own| (*own, Crowding::of(own, &staying, limit)))
            .filter(|(_, crowding)| *crowding != Crowding::default())
            .collect()
    }
}
