//! Computes the rows of a namespace that comes from another file system, without commands.
//!
//! The caller describes each inode as an [`Item`], and adds up the [`Below`] of each directory. Most
//! inodes then go straight to the [`Builder`], in any order. Only those that differ in a snapshot,
//! and the directories above them, go through the [`History`], which keeps them in memory.

mod history;
mod item;
mod losses;

use metafs_format::Form;

pub use self::history::{History, Live, Node, SnapshotTree};
pub use self::item::{Attributes, Below, Item};
use crate::blocks::{BlockOwner, FileBlock};
use crate::error::RowsError;
use crate::inode::{Dentry, Inode, ROOT};
use crate::keys;
use crate::tiers::storage_policy::StoragePolicy;
use crate::tiers::{Section, TRASH, TierTotals};

/// Takes rows in any order.
pub trait Sink {
    type Error: From<RowsError>;

    /// # Errors
    /// If the row cannot be stored.
    fn put(&mut self, key: &[u8], value: &[u8]) -> Result<(), Self::Error>;
}

/// The tier of an inode with this policy and name, in a directory with the tier `above`.
pub fn tier(policy: Option<StoragePolicy>, name: &str, above: StoragePolicy) -> StoragePolicy {
    policy.unwrap_or(if name == TRASH { StoragePolicy::Hot } else { above })
}

pub struct Builder<S> {
    sink: S,
    tiers: Option<TierTotals>,
    /// Memory for [`Self::put`].
    value: Vec<u8>,
}

impl<S: Sink> Builder<S> {
    pub fn new(sink: S) -> Self {
        Self { sink, tiers: None, value: Vec::new() }
    }

    /// Writes the rows of a live inode, and its entry in `parent`. That has the tier `above`.
    ///
    /// # Errors
    /// If a count is too large, or the sink fails.
    pub fn add(
        &mut self,
        item: &Item,
        (parent, name): (u64, &str),
        below: Below,
        above: StoragePolicy,
    ) -> Result<(), S::Error> {
        let tier = tier(item.policy(), name, above);
        let blocks = item
            .blocks
            .iter()
            .map(|block| FileBlock { tier: tier.for_striping(block.striping), ..block.clone() });
        self.write(&item.placed(parent, name.into(), below), item, blocks)
    }

    /// Writes the last rows.
    ///
    /// # Errors
    /// If the sink fails.
    pub fn finish(mut self) -> Result<S, S::Error> {
        if let Some(totals) = self.tiers {
            self.put(&Section::Totals.prefix(), &totals)?;
        }
        Ok(self.sink)
    }

    fn write(
        &mut self,
        inode: &Inode,
        item: &Item,
        blocks: impl Iterator<Item = FileBlock>,
    ) -> Result<(), S::Error> {
        if inode.id != ROOT {
            let entry = Dentry { child: inode.id, kind: inode.kind() };
            self.put(&keys::dentry(inode.parent, inode.name.as_bytes()), &entry)?;
        }
        for (key, value) in item.attribute_rows(inode)? {
            self.sink.put(&key, &value)?;
        }
        if inode.is_zone() {
            self.sink.put(&keys::zone(inode.id), &keys::PRESENT)?;
        }
        for (index, block) in (0..).zip(blocks) {
            self.write_block(BlockOwner { file: inode.id, index }, &block)?;
        }
        if let Some(policy) = item.policy().filter(|policy| *policy != StoragePolicy::Hot) {
            self.tiers.get_or_insert_default().trees += u64::from(policy.is_tiered());
            if policy.is_tiered() {
                self.sink.put(&Section::Trees.key(inode.id), &keys::PRESENT)?;
            }
        }
        Ok(())
    }

    fn write_block(&mut self, owner: BlockOwner, block: &FileBlock) -> Result<(), S::Error> {
        self.put(&keys::block(owner.file, owner.index), block)?;
        self.put(&keys::block_owner(block.block.id), &owner)
    }

    fn put(&mut self, key: &[u8], value: &impl Form) -> Result<(), S::Error> {
        self.value.clear();
        keys::append(value, &mut self.value)?;
        self.sink.put(key, &self.value)
    }
}
