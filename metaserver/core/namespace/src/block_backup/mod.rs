//! What the namespace records about the objects of blocks in an object store.
//!
//! An object contains one version of a block, and is in an [`Era`]. The block's row then gets a
//! [`Mark`]. docs/internals/block-backup.md explains the rules.

mod homes;
mod ops;

use metafs_format::tail::in_text_only;
use serde::{Deserialize, Serialize};

pub use self::homes::{Adoption, FormerHome, Home, Likeness};
use crate::blocks::{Block, FileBlock};
use crate::settings::{BackupSettings, BlockPlace};

/// The objects that one cluster has uploaded to one place.
///
/// Two clusters from one backup can give the same id and stamp to different bytes. So no cluster
/// uploads into the era of another.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Era {
    /// Random.
    pub name: u64,
    pub place: BlockPlace,
    /// The backup that it belongs to; see [`crate::settings::Location::identify`].
    pub backup: String,
    /// The id of the cluster that has uploaded into it.
    pub cluster: String,
    /// Set when uploads of this namespace end. Objects with later stamps are of another history.
    pub last_stamp: Option<u64>,
    /// What `place` and `backup` were before each [`Adoption`], the newest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty", with = "in_text_only")]
    pub former: Vec<FormerHome>,
}

/// Says which object has the bytes of a block.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mark {
    /// The position of its [`Era`] in the list.
    pub era: u32,
    /// The version of the block that was uploaded, with the next field.
    pub stamp: u64,
    pub length: u64,
    /// So many bytes at the start of the object are still those of the block.
    pub valid: u64,
    /// The object is missing or changed. The mark stays, because the object may be put back.
    pub is_damaged: bool,
}

impl Mark {
    /// The mark of an object with exactly this version of a block.
    pub fn of(block: &Block, era: u32) -> Self {
        let Block { generation_stamp: stamp, length, .. } = *block;
        Self { era, stamp, length, valid: length, is_damaged: false }
    }
}

impl FileBlock {
    /// The mark, if its object has all recorded bytes of the block and no known damage.
    pub fn backed_up(&self) -> Option<Mark> {
        let is_whole = |mark: &Mark| mark.valid == self.block.length && !self.has_targets();
        self.mark.filter(|mark| is_whole(mark) && !mark.is_damaged)
    }

    /// Whether the block has bytes, and no writer or recovery is changing them.
    pub fn is_finished(&self) -> bool {
        !self.is_being_written() && self.recovery.is_none() && self.block.length > 0
    }

    /// The beginning of the block that its object has, as a finished block.
    pub fn backed_up_part(&self) -> Option<Self> {
        let mark = self.mark.filter(|mark| !mark.is_damaged && mark.valid > 0)?;
        let block = Block { length: mark.valid, ..self.block };
        Some(Self { mark: Some(mark), ..Self::committed(block) })
    }
}

/// An operation of the leader for the block backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BlockBackupOp {
    /// Adds an era at the place in the settings, unless the cluster has an open one there.
    OpenEra { name: u64, cluster: String },
    /// Gives each block its mark, if the block still has this version.
    SetMarks(Vec<(Block, Mark)>),
    /// Starts or cancels a drain, in which clients cannot change the namespace.
    SetDraining(bool),
    /// Takes the files with these inode ids from their writers. It does nothing outside a drain.
    ReleaseFiles(Vec<u64>),
    /// Works off a part of the queue of [`crate::tiers`].
    ApplyTiers,
    /// It fails if the settings name another home by now.
    Adopt(Adoption),
}

/// The eras of a namespace, and what its settings say about them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Eras {
    /// The oldest first.
    pub all: Vec<Era>,
    /// See [`BackupSettings::block_place`].
    pub configured: Option<BlockPlace>,
    /// See [`Era::backup`].
    pub backup: String,
    /// For each era, see [`Self::is_own`].
    own: Vec<bool>,
}

impl Eras {
    pub fn new(all: Vec<Era>, settings: Option<&BackupSettings>) -> Self {
        let configured = settings.and_then(BackupSettings::block_place);
        let name = |own: &BackupSettings| Some(own.location().ok()?.identify(&own.prefix));
        let backup = settings.and_then(name).unwrap_or_default();
        let is_own =
            |era: &Era| era.backup == backup && configured.iter().any(|at| at.is_same(&era.place));
        Self { own: all.iter().map(is_own).collect(), all, configured, backup }
    }

    pub fn get(&self, era: u32) -> Option<&Era> {
        self.all.get(era as usize)
    }

    /// Whether an era belongs to the backup in the settings. The others may be deleted any time.
    pub fn is_own(&self, era: u32) -> bool {
        self.own.get(era as usize) == Some(&true)
    }

    /// The era into which the cluster with this id uploads.
    pub fn open_for(&self, cluster: &str) -> Option<u32> {
        let (number, last) = (0..).zip(&self.all).last()?;
        let is_open = last.last_stamp.is_none() && last.cluster == cluster;
        (is_open && self.is_own(number)).then_some(number)
    }

    /// Where the objects of an era may be. The settings come first: they may name a copy of the
    /// bucket, or another address of it.
    pub fn places(&self, era: u32) -> impl Iterator<Item = &BlockPlace> {
        let recorded = self.get(era).into_iter().flat_map(Era::places);
        let differs = |place: &&BlockPlace| !self.configured.iter().any(|at| at.is_same(place));
        self.configured.iter().chain(recorded.filter(differs))
    }

    /// Whether the namespace needs the object of a `version` in the era with this name, now or
    /// later. `block` is the row with its id.
    pub fn needs(&self, era: u64, version: &Block, block: Option<&FileBlock>) -> bool {
        let Some(block) = block else { return false };
        let is_here = |mark: &Mark| self.get(mark.era).is_some_and(|its| its.name == era);
        let is_named =
            |mark: Mark| (mark.stamp, mark.length) == (version.generation_stamp, version.length);
        let is_in_last = |mark: &Mark| mark.era as usize + 1 == self.all.len();
        let is_copied = block.backed_up().filter(is_in_last).is_some_and(|mark| !is_here(&mark));
        // The mark of the present version may be on its way, or a restore has missed it.
        let may_be_marked = block.block.is_same_version(version) && !is_copied;
        block.mark.filter(is_here).is_some_and(is_named) || may_be_marked
    }

    /// A block up to this stamp may have an object whose mark a restore has missed. 0: none may.
    pub fn inherited_stamp(&self) -> u64 {
        self.all.iter().filter_map(|era| era.last_stamp).max().unwrap_or(0)
    }

    /// All objects that have the bytes of `block` if they exist, the most likely one first.
    pub fn candidates(&self, block: &Block, mark: Option<Mark>) -> Vec<Mark> {
        let marked = mark.filter(|mark| mark.valid == block.length);
        let marked = marked.map(|mark| Mark { is_damaged: false, ..mark });
        let may_have = |(_, era): &(u32, &Era)| {
            era.last_stamp.is_none_or(|last| block.generation_stamp <= last)
        };
        let exact = (0..).zip(&self.all).filter(may_have).map(|(at, _)| Mark::of(block, at));
        marked.into_iter().chain(exact.filter(|exact| Some(*exact) != marked)).collect()
    }
}
