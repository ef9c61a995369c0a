//! The values of the rows that snapshots add.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::fields::Held;
use super::{SnapshotRef, keys as snapshot_keys};
use crate::blocks::{Block, FileBlock};
use crate::error::RowsError;
use crate::keys::{self, table};
use crate::path::resolve::Tree;
use crate::quota::usage::{Delta, signed};
use crate::striping::Striping;

/// What a row was before its first change after a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Saved {
    /// `None`: the row did not exist.
    pub value: Option<Bytes>,
    /// No snapshot with a lower id has the row's inode.
    pub from: u32,
    /// Of a block or a content: that of its file.
    pub replication: u16,
    /// Of a block or a content: what has become of it until the next snapshot.
    pub fate: Fate,
    /// Of a content: `value` lacks so many bytes at its start; see [`super::contents`].
    #[serde(skip)]
    pub start: u64,
    /// Of a content: at most so many versions with a `start` come right before it.
    #[serde(skip)]
    pub parts_before: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Fate {
    /// The file still has it, with this replication.
    Shared(u16),
    /// The file was truncated, when the block had this length.
    Cut(u64),
    /// The file was deleted, when the block had this length.
    Deleted(u64),
    /// The same while the block was written. Its replicas may have grown to `full` bytes.
    Abandoned { length: u64, full: u64 },
}

impl Saved {
    /// A version with all of its value, and a file that has given up nothing.
    pub fn whole(value: Option<Bytes>, from: u32, replication: u16) -> Self {
        Self {
            value,
            from,
            replication,
            fate: Fate::Shared(replication),
            start: 0,
            parts_before: 0,
        }
    }

    /// The bytes that it keeps: a block, or a content as a block with the id 0.
    pub fn data(&self, row: &[u8]) -> Result<Option<Block>, RowsError> {
        let whole = |end: Block| Block { length: end.length.saturating_add(self.start), ..end };
        Ok(data(row, self.value.as_ref())?.map(whole).filter(|block| block.length > 0))
    }

    /// The striping of a saved group, whose [`Self::data`] the caller has read.
    pub fn striping(&self, row: &[u8]) -> Option<Striping> {
        let value = self.value.as_ref().filter(|_| row.first() == Some(&table::BLOCK))?;
        keys::decode::<FileBlock>(row, value).ok()?.striping
    }
}

/// Like [`Saved::data`] for any value of a row, also for an empty block.
pub(crate) fn data(row: &[u8], value: Option<&Bytes>) -> Result<Option<Block>, RowsError> {
    Ok(match (row.first(), value) {
        (Some(&table::BLOCK), Some(value)) => Some(keys::decode::<FileBlock>(row, value)?.block),
        (Some(&table::CONTENT), Some(value)) => {
            Some(Block { length: keys::raw_body(row, value)?.len() as u64, ..Block::default() })
        }
        _ => None,
    })
}

/// The space that a block or a group needs to grow between two lengths.
fn space(lengths: [u64; 2], replication: u16, striping: Option<Striping>) -> Delta {
    let [from, to] = lengths.map(|length| striping.map_or(length, |it| it.space(length)));
    let bytes = to.saturating_sub(from);
    Delta { space: signed(bytes.saturating_mul(replication.into())), ..Delta::default() }
}

/// The space of a saved block or content with `length` bytes that its file no longer counts.
pub(crate) fn given_up(
    saved: &Saved,
    striping: Option<Striping>,
    length: u64,
    fate: Fate,
) -> Delta {
    match fate {
        Fate::Shared(replication) => {
            space([0, length], saved.replication.saturating_sub(replication), striping)
        }
        Fate::Cut(_) | Fate::Deleted(_) | Fate::Abandoned { .. } => {
            space([0, length], saved.replication, striping)
        }
    }
}

/// What was appended to a block with `length` bytes before its file gave it up.
pub(crate) fn appended(saved: &Saved, striping: Option<Striping>, length: u64, fate: Fate) -> Held {
    let deleted = |last: u64, full: u64| {
        let space = space([length, full], saved.replication, striping);
        Held { all: Delta { length: signed(last.saturating_sub(length)), ..space }, cut: 0 }
    };
    match fate {
        Fate::Shared(_) => Held::default(),
        Fate::Cut(last) => {
            let all = space([length, last], saved.replication, striping);
            Held { all, cut: all.space }
        }
        Fate::Deleted(last) => deleted(last, last),
        Fate::Abandoned { length, full } => deleted(length, full),
    }
}

/// Finds the first version of a row that was saved for this snapshot or a later one, and that id.
pub(crate) fn first_version(
    tree: &mut impl Tree,
    snapshot: SnapshotRef,
    row: &[u8],
) -> Result<Option<(u32, Saved)>, RowsError> {
    let from = snapshot_keys::old(snapshot, row);
    let Some((key, value)) = tree.first_row(&from[..from.len() - size_of::<u32>()], &from)? else {
        return Ok(None);
    };
    let id = key.last_chunk().map_or(0, |id| u32::from_be_bytes(*id));
    Ok(Some((id, keys::decode(&key, &value)?)))
}

/// What a snapshot has below an inode, and the next one or the live tree has lost.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Lost {
    /// The inode's [`Held`] is the sum of these over all snapshots.
    pub held: Held,
    /// The part of `held` that is in the counts of the snapshot. The rest was appended later.
    pub counted: Delta,
}

/// A deleted snapshot that still has rows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Merge {
    pub root: u64,
    /// The key that was removed last. So a step need not pass the removed rows.
    pub last: Bytes,
    /// The inode that was refunded last. Format 5 uses `last` for that too.
    #[serde(skip)]
    pub refunded: u64,
}
