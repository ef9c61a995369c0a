//! The rules for groups of erasure-coded blocks. Pure.
//!
//! Each index is a block with the replication 1 and a computed length. These rules add what depends
//! on the other indices. They get the holders of all indices, sorted by index.

mod indices;
mod margin;
mod spread;
mod surplus;
mod work;

use metafs_namespace::blocks::{Block, FileBlock};
use metafs_namespace::settings::Service;
use metafs_types::striping::{GroupId, InternalId, Striping};

use super::{Condition, Fate, Holder};
use crate::{BlockHealth, ReplicaState};
pub(crate) use indices::Indices;
pub(crate) use margin::{Margin, Place};
pub(crate) use spread::Spread;
pub(crate) use work::Work;

/// A version of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Group {
    pub id: GroupId,
    /// Its length is that of the data.
    pub block: Block,
    pub striping: Striping,
}

impl Holder {
    /// The index of an internal block. It is 0 for any other replica.
    pub fn index(&self) -> u8 {
        InternalId::of(self.replica.block).map_or(0, InternalId::index)
    }
}

/// Whether a replica has the bytes of a block whose length is final.
fn has_data(holder: &Holder, part: &Block) -> bool {
    !matches!(holder.condition(part), Condition::Corrupt | Condition::Outdated)
}

impl Group {
    /// `None`: the block is replicated.
    pub fn of(row: &FileBlock) -> Option<Self> {
        Some(Self { striping: row.striping?, id: GroupId::of(row.block.id)?, block: row.block })
    }

    pub fn internal(&self, index: u8) -> Block {
        let length = self.striping.internal_length(self.block.length, index);
        Block { id: self.id.internal(index).get(), length, ..self.block }
    }

    /// The internal block that a holder should have.
    pub fn part(&self, holder: &Holder) -> Block {
        self.internal(holder.index())
    }

    pub fn condition(&self, holder: &Holder) -> Condition {
        holder.condition(&self.part(holder))
    }

    /// Any so many indices restore the group.
    pub fn needed(&self) -> usize {
        self.striping.needed(self.block.length).into()
    }

    /// The most indices of one repair. A DataNode's validation fails if it has rebuilt as many
    /// indices as the policy has data blocks.
    pub fn most_rebuilt(&self) -> usize {
        usize::from(self.striping.data.max(2)) - 1
    }

    /// The indices that have bytes.
    pub fn wanted(&self) -> Indices {
        self.striping.indices(self.block.length).collect()
    }

    /// The holders of indices with bytes that pass a test. It gets the holder's internal block.
    fn select<'a>(
        &self,
        holders: &'a [Holder],
        test: impl Fn(&Holder, &Block) -> bool,
    ) -> impl Iterator<Item = &'a Holder> {
        holders.iter().filter(move |holder| {
            let part = self.part(holder);
            part.length > 0 && test(holder, &part)
        })
    }

    /// The indices with bytes of which some holder passes a test.
    pub fn indices(&self, holders: &[Holder], test: impl Fn(&Holder, &Block) -> bool) -> Indices {
        self.select(holders, test).map(Holder::index).collect()
    }

    fn readable(&self, holders: &[Holder]) -> Indices {
        self.indices(holders, |own, part| own.standing.is_live && has_data(own, part))
    }

    /// Whether the live DataNodes have enough of a group whose length is final.
    pub fn is_readable(&self, holders: &[Holder]) -> bool {
        self.readable(holders).count() >= self.needed()
    }

    /// Whether too few indices are finished, so that restarts of their DataNodes would ruin the group.
    pub fn is_unfinished(&self, holders: &[Holder]) -> bool {
        let is_finished = |own: &Holder, part: &Block| {
            let is_whole = has_data(own, part) && own.condition(part) != Condition::Finishing;
            is_whole && own.standing.is_live
        };
        self.indices(holders, is_finished).count() < self.needed()
    }

    /// Whether the group may be readable only because DataNodes have several indices of it. A
    /// NameNode records any one of them, and ignores the others.
    pub fn depends_on_doubles(&self, holders: &[Holder]) -> bool {
        let usable =
            || self.select(holders, |own, part| own.standing.is_live && has_data(own, part));
        let (mut taken, mut certain) = (Indices::default(), 0);
        // DataNodes with one index come first, because their choice is known.
        for is_single in [true, false] {
            for holder in usable() {
                let beside = holders.iter().filter(|other| other.datanode == holder.datanode);
                let own: Indices = beside.map(Holder::index).collect();
                if (own.count() == 1) == is_single && own.without(taken) == own {
                    taken = taken.iter().chain(own.iter()).collect();
                    certain += 1;
                }
                if certain >= self.needed() {
                    return false;
                }
            }
        }
        certain < self.needed() && self.is_readable(holders)
    }

    /// Whether too few indices are left, even if dead DataNodes return.
    pub fn is_ruined(&self, holders: &[Holder]) -> bool {
        self.indices(holders, has_data).count() < self.needed()
    }

    /// The indices of an open group that these holders have begun. Its length is unknown.
    pub fn begun<'a>(&self, holders: impl Iterator<Item = &'a Holder>) -> Indices {
        let current = holders.filter(|own| {
            own.standing.is_live
                && self.condition(own) != Condition::Outdated
                && own.replica.state != ReplicaState::Damaged
        });
        current.map(Holder::index).collect()
    }

    /// Whether the live DataNodes have nothing of an open group, or less than its row records.
    pub fn is_lost_while_open(&self, holders: &[Holder]) -> bool {
        self.begun(holders.iter()).count() < self.needed().max(1)
    }

    /// Counts the distinct indices that clients can read, and the corrupt replicas.
    pub fn health(&self, holders: &[Holder], spread: Spread) -> BlockHealth {
        let in_service = self.indices(holders, |own, part| {
            own.standing.is_in_service() && !own.may_vanish() && has_data(own, part)
        });
        let corrupt = self.select(holders, |own, part| {
            own.standing.is_live && own.condition(part) == Condition::Corrupt
        });
        BlockHealth {
            in_service: in_service.count(),
            leaving: self.readable(holders).without(in_service).count(),
            corrupt: corrupt.count(),
            is_misplaced: !self.crowded(holders, spread).is_empty(),
        }
    }

    /// Whether the group keeps the DataNode of `leaving` from being stopped.
    pub fn needs(&self, is_open: bool, holders: &[Holder], leaving: &Holder) -> bool {
        let safe =
            || self.indices(holders, |own, part| own.standing.is_in_service() && own.is_safe(part));
        match leaving.standing.service {
            _ if self.condition(leaving) == Condition::Outdated => false,
            Service::InService => false,
            Service::Decommission if is_open => true,
            Service::Maintenance if is_open => {
                let stays = |own: &&Holder| own.standing.is_in_service() && !own.standing.is_stale;
                self.begun(holders.iter().filter(stays)).count() < usize::from(self.striping.data)
            }
            _ if !self.wanted().without(safe()).contains(leaving.index()) => false,
            Service::Decommission => true,
            Service::Maintenance => safe().count() < self.needed(),
        }
    }

    /// A committed group never changes. The recovery of an open one cuts it to full stripes.
    pub(super) fn fate(&self, is_open: bool, holders: &[Holder]) -> Fate {
        match is_open {
            true if self.is_lost_while_open(holders) => Fate::Lost,
            true => Fate::Appended,
            false if self.is_readable(holders) => Fate::Unchanged,
            false => Fate::Lost,
        }
    }
}
