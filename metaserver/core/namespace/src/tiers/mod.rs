//! Storage policies, as the rows of blocks record them.
//!
//! A file inherits its policy, so finding it means reading all directories above. The row of each
//! block has the result instead: its *tier*. A command that changes the policy of a tree only
//! puts the tree into a queue, which the leader lets the state machine work off in steps.

mod ops;
pub mod storage_policy;
mod view;

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use self::storage_policy::StoragePolicy;
use crate::blocks::FileBlock;
use crate::inode::Inode;
use crate::keys::{self, table};

/// Below a directory of this name, blocks keep their tier. Otherwise the removal of a COLD tree
/// would load all of it onto the DataNodes.
pub(crate) const TRASH: &str = ".Trash";

impl StoragePolicy {
    /// Whether tiering lets the object store take the place of replicas.
    pub fn is_tiered(self) -> bool {
        self.tiered_replicas().is_some()
    }

    fn tiered_replicas(self) -> Option<u16> {
        match self {
            Self::Warm => Some(1),
            Self::Cold => Some(0),
            Self::Hot | Self::OneSsd | Self::AllSsd | Self::AllNvdimm => None,
        }
    }

    /// The tier of the first inode, which its directories follow up to the root. `None`: it is in a
    /// trash.
    pub(crate) fn of_chain<'a>(mut chain: impl Iterator<Item = &'a Arc<Inode>>) -> Option<Self> {
        match chain.find(|inode| !inherits(inode)) {
            Some(inode) if inode.storage_policy == 0 => None,
            found => Some(found.map_or(Self::Hot, |inode| Self::of(inode.storage_policy))),
        }
    }
}

/// Whether an inode has the tier of its directory.
pub(crate) fn inherits(inode: &Inode) -> bool {
    inode.storage_policy == 0 && inode.name != TRASH
}

impl FileBlock {
    /// The replicas that the block keeps with tiering; `None`: as many as its file asks for.
    ///
    /// A group keeps all its blocks, because its readers would have no second location.
    pub fn tiered_replicas(&self) -> Option<u16> {
        let is_at_rest = || self.is_finished() && self.copied_to().is_none();
        let is_stored = || self.backed_up().is_some() && !self.has_pieces_of_origin();
        self.tier
            .tiered_replicas()
            .filter(|_| self.striping.is_none() && is_at_rest() && is_stored())
    }
}

/// Counts the other rows of [`table::TIER`]. It exists once a tree has had a policy besides HOT.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TierTotals {
    /// Inodes whose own policy is WARM or COLD, with the deleted ones that are kept.
    pub trees: u64,
    /// Inodes in the queue.
    pub queued: u64,
    /// None of those has a lower id. So a search need not pass the removed rows.
    pub(crate) queued_from: u64,
}

/// The parts of [`table::TIER`].
#[derive(Clone, Copy)]
pub(crate) enum Section {
    /// [`TierTotals`], under the prefix itself.
    Totals = 0,
    /// id -> nothing.
    Trees = 1,
    /// id -> the name of the last entry that is done.
    Queue = 2,
}

impl Section {
    pub fn prefix(self) -> [u8; 9] {
        keys::head(table::TIER, self as u64)
    }

    pub fn key(self, id: u64) -> Vec<u8> {
        [&self.prefix()[..], &id.to_be_bytes()].concat()
    }
}
