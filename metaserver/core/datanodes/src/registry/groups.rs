//! What clients learn about groups of erasure-coded blocks.

use std::time::Instant;

use metafs_namespace::blocks::{Block, FileBlock, Target};
use metafs_namespace::settings::Service;
use metafs_types::striping::{GroupId, MAX_WIDTH};
use rand::seq::SliceRandom as _;

use super::Datanodes;
use crate::rules::groups::Group;
use crate::rules::{Condition, Holder};
use crate::{Location, Version};

/// Puts the best replica of each index first. Two kinds of repetition go to the end:
///
/// - A second index on a DataNode. The Mover drops that location, which shifts all later indices.
/// - A second replica of an index. To rebuild a checksum, a DataNode reads the first k locations.
///
/// That DataNode rebuilds an index if its last location is down, and fails if it then reads the
/// same index. So the indices with one replica precede those with several.
fn sort_for_clients(holders: &mut Vec<&Holder>) {
    let mut sorted = holders.clone();
    sorted.sort_by_cached_key(|own| {
        let on_datanode = holders.iter().filter(|other| other.datanode == own.datanode).count();
        let is_doubled = holders.iter().filter(|other| other.index() == own.index()).count() > 1;
        (own.standing.is_stale, is_doubled, !own.standing.is_in_service(), own.index(), on_datanode)
    });
    let mut positions = Vec::from_iter(0..sorted.len());
    positions.sort_by_cached_key(|&at| {
        let (before, own) = (&sorted[..at], sorted[at]);
        let repeats_index = before.iter().any(|other| other.index() == own.index());
        (repeats_index, before.iter().any(|other| other.datanode == own.datanode))
    });
    *holders = positions.into_iter().map(|at| sorted[at]).collect();
}

impl Datanodes {
    /// Like [`Self::pipeline`]. If `id` is that of a group, each location has its index.
    pub fn pipeline_of(&self, id: u64, targets: &[Target], now: Instant) -> Vec<Location> {
        if GroupId::of(id).is_none() {
            return self.pipeline(targets, now);
        }
        let state = self.state.read();
        let locate = |(index, target): (u8, &Target)| {
            Some(Location { index: Some(index), ..state.locate_target(target, now)? })
        };
        (0..MAX_WIDTH).zip(targets).filter(|(_, own)| !own.is_hole()).filter_map(locate).collect()
    }

    /// Remembers the length with which a writer wants to close an open group. If the writer dies
    /// before the reports arrive, this leader needs no recovery, which would keep only full stripes.
    pub fn note_final_length(&self, group: Block) {
        if let Some(leadership) = &mut self.state.write().leadership {
            leadership.finished_groups.insert(group.id, group);
            leadership.changed.insert(group.id);
        }
    }

    /// Whether `row` is an open group that the live DataNodes cannot recover.
    pub fn is_open_group_lost(&self, row: &FileBlock, now: Instant) -> bool {
        self.state.read().is_open_group_lost(row, now)
    }

    /// Whether the Balancer has lately moved blocks of a DataNode to a rack that may take no more of
    /// this group. It counts such a move as progress, so it would never end.
    pub fn is_move_futile(&self, uuid: &str, version: Version, now: Instant) -> bool {
        let Some(group) = version.group() else { return false };
        let state = self.state.read();
        let Some(source) = state.datanodes.get(uuid) else { return false };
        source.orders.refused_racks(now).any(|rack| {
            group.fills_rack(&state.row_holders(group.id.get(), now), rack, state.spread(now))
        })
    }

    /// Counts the groups of which a DataNode has reported a block.
    pub fn total_groups(&self) -> u64 {
        self.state.read().replicas.groups()
    }

    /// Clients use only the first location of an index. They get corrupt blocks only if the others
    /// are too few.
    ///
    /// For a checksum, a DataNode uses the last location of an index. So a stale replica has a
    /// worse rank.
    pub(super) fn group_locations(&self, group: &Group, now: Instant) -> Vec<Location> {
        let state = self.state.read();
        let holders = state.row_holders(group.id.get(), now);
        let (wanted, is_readable) = (group.wanted(), group.is_readable(&holders));
        let is_bad = |own: &Holder| group.condition(own) == Condition::Corrupt;
        let rank = |own: &Holder| {
            let is_of_use = wanted.contains(own.index()) && !(is_readable && is_bad(own));
            let rank = own.rank(&group.part(own)).filter(|_| is_of_use)?;
            Some((rank, own.standing.is_stale))
        };
        let mut chosen: Vec<&Holder> = Vec::new();
        for of_index in holders.chunk_by(|one, next| one.index() == next.index()) {
            let best = of_index.iter().filter_map(rank).min();
            chosen.extend(of_index.iter().filter(|own| best.is_some() && rank(own) == best));
        }
        chosen.shuffle(&mut rand::rng());
        sort_for_clients(&mut chosen);
        let is_corrupt = chosen.iter().any(|own| is_bad(own));
        let locations = chosen.into_iter().filter_map(|own| state.locate(own, now));
        locations.map(|location| Location { is_corrupt, ..location }).collect()
    }

    /// Whether DataNodes that are expected back may have blocks of a group.
    pub(super) fn group_may_return(&self, group: &Group, now: Instant) -> bool {
        let state = self.state.read();
        let holders = state.row_holders(group.id.get(), now);
        // An open group has no length yet.
        let lacks_index =
            group.block.length == 0 || group.indices(&holders, |_, _| true) != group.wanted();
        let is_away = |own: &Holder| {
            own.standing.service == Service::Maintenance
                && !own.standing.is_live
                && group.condition(own) != Condition::Outdated
        };
        (lacks_index && state.may_lack_datanodes(now)) || holders.iter().any(is_away)
    }
}
