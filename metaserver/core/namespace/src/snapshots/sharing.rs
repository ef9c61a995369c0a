//! What a block records about the snapshots that have it.
//!
//! When its file gives it up, such a block moves to a *holder*: a file without a path, with this
//! one block. So it keeps its rows, and replication, recovery and backup treat it like any other.

use serde::{Deserialize, Serialize};

use crate::blocks::groups::GROUP_NUMBERS;
use crate::blocks::{Block, FileBlock};
use crate::inode::{Body, FileBody, Inode, Striped};
use crate::settings::Settings;
use crate::striping::GroupId;

/// The id of a holder is this plus that of its block, or plus [`GROUP_NUMBERS`] and the number of
/// its group. It is above every horizon.
const FIRST_HOLDER: u64 = 1 << 59;

/// Whether an inode id is that of a file which only holds a block for snapshots.
pub fn is_holder(inode: u64) -> bool {
    inode >= FIRST_HOLDER
}

/// Returns the holder for a block.
pub(crate) fn holder(row: &FileBlock) -> Inode {
    let block = row.block;
    let striped = row.striping.map(|striping| {
        Box::new(Striped { striping, parity: row.parity_bytes(), codec: Default::default() })
    });
    let file =
        FileBody { length: block.length, replication: 1, block_size: 1, lease: None, striped };
    Inode {
        id: FIRST_HOLDER | GroupId::of(block.id).map_or(block.id, |id| GROUP_NUMBERS | id.number()),
        owner: "".into(),
        group: "".into(),
        permission: 0,
        body: Body::BlockFile(file, crate::blocks::Blocks { count: 1 }),
        ..Inode::root(&Settings::default(), 0)
    }
}

/// Few blocks record anything, so the others spend one pointer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sharing(Option<Box<Shares>>);

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Shares {
    /// With the number of saved rows for each.
    pub holds: Vec<(Hold, u32)>,
    /// The most bytes that a hold needs.
    pub longest: u64,
    /// A truncation makes this block from the beginning of that one.
    pub copy_of: Option<Block>,
    /// The id of the block whose `copy_of` is this one, and the replication of its file.
    pub copied_to: Option<(u64, u16)>,
}

/// A reason to keep a block: a snapshot of `root` has it in `file`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Hold {
    pub root: u64,
    pub file: u64,
    pub replication: u16,
}

impl Sharing {
    pub(crate) fn edit(&mut self, edit: impl FnOnce(&mut Shares)) {
        let mut shares = self.0.take().unwrap_or_default();
        edit(&mut shares);
        self.0 = (*shares != Shares::default()).then_some(shares);
    }

    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_none()
    }
}

impl Shares {
    /// Adds `rows` to the count of a hold on the first `length` bytes.
    pub fn count(&mut self, hold: Hold, length: u64, rows: i32) {
        if self.holds.iter().all(|(known, _)| *known != hold) {
            self.holds.push((hold, 0));
        }
        self.holds.retain_mut(|(known, count)| {
            *count = count.saturating_add_signed(if *known == hold { rows } else { 0 });
            *count > 0
        });
        self.longest = if self.holds.is_empty() { 0 } else { self.longest.max(length) };
    }
}

impl FileBlock {
    /// The block of whose beginning DataNodes are making this one, during a truncation.
    pub fn copy_of(&self) -> Option<Block> {
        self.sharing.0.as_ref()?.copy_of
    }

    /// The id of the block whose [`Self::copy_of`] is this one.
    pub fn copied_to(&self) -> Option<u64> {
        Some(self.sharing.0.as_ref()?.copied_to?.0)
    }

    #[inline]
    pub(crate) fn holds(&self) -> impl Iterator<Item = Hold> {
        self.sharing.0.iter().flat_map(|shares| &shares.holds).map(|(hold, _)| *hold)
    }

    /// Whether it has lost bytes that a snapshot has recorded.
    #[inline]
    pub fn is_short(&self) -> bool {
        self.longest_hold() > self.block.length
    }

    /// Whether it has an object with all bytes that snapshots have recorded.
    pub fn is_stored_for_snapshots(&self) -> bool {
        self.backed_up_part().is_some_and(|part| part.block.length >= self.longest_hold())
    }

    #[inline]
    fn longest_hold(&self) -> u64 {
        self.sharing.0.as_ref().map_or(0, |shares| shares.longest)
    }

    /// Whether it must stay when its file gives it up.
    pub(crate) fn is_held(&self) -> bool {
        self.holds().next().is_some() || self.copied_to().is_some()
    }

    /// The largest replication that the block has in its file or in a snapshot.
    #[inline]
    pub fn replication(&self, of_file: u16) -> u16 {
        let Some(shares) = &self.sharing.0 else { return of_file };
        let of_copy = shares.copied_to.map(|(_, replication)| replication);
        self.holds().map(|hold| hold.replication).chain(of_copy).fold(of_file, u16::max)
    }
}
