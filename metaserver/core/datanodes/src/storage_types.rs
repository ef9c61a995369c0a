//! Decides which storage types the new replicas of a block may have. Pure.

use metafs_namespace::storage_policy::StoragePolicy;
use metafs_namespace::storage_type::StorageType::{self, Archive, Disk, Nvdimm, Provided, Ssd};

use crate::StorageKind;

impl StorageKind {
    /// `None`: no policy uses it.
    pub fn storage_type(self) -> Option<StorageType> {
        match self {
            Self::Disk => Some(Disk),
            Self::Ssd => Some(Ssd),
            Self::Archive => Some(Archive),
            Self::Provided => Some(Provided),
            Self::Nvdimm => Some(Nvdimm),
            Self::RamDisk => None,
        }
    }

    /// Whether a policy wants this type, other than as a fallback.
    pub(crate) fn suits(self, policy: StoragePolicy) -> bool {
        self.storage_type().is_some_and(|own| policy.types().contains(&own))
    }

    /// Hadoop's name.
    pub fn name(self) -> &'static str {
        self.storage_type().map_or("RAM_DISK", StorageType::name)
    }
}

/// Which types stand in when no DataNode has room on a wanted one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Fallback {
    /// Those that the policy has for a new block.
    #[default]
    Creation,
    /// Those that it has for a further replica.
    Copy,
    Any,
    None,
}

/// The storage types of a [`crate::placement::Request`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Types {
    pub policy: StoragePolicy,
    pub fallback: Fallback,
    /// Whether COLD may use DISK too. The caller sets it while tiering is on.
    pub cold_on_disk: bool,
    /// The types of the replicas that the block keeps.
    pub existing: Vec<StorageKind>,
}

impl Types {
    /// Returns the types that the block lacks, for so many more replicas. They are more than that
    /// if existing replicas have wrong types.
    pub(crate) fn wanted(&self, more: usize) -> Vec<StorageType> {
        let mut wanted = Vec::from_iter(self.policy.types_of(self.existing.len() + more));
        self.existing.iter().for_each(|kind| satisfy(&mut wanted, *kind));
        wanted
    }

    pub(crate) fn fallbacks(&self) -> &'static [StorageType] {
        match self.fallback {
            Fallback::None => &[],
            Fallback::Any => &[Disk, Archive, Ssd, Nvdimm],
            _ if self.policy == StoragePolicy::Cold && self.cold_on_disk => &[Disk],
            Fallback::Creation => self.policy.creation_fallbacks(),
            Fallback::Copy => self.policy.copy_fallbacks(),
        }
    }

    pub(crate) fn allows(&self, storage_type: StorageType) -> bool {
        self.policy.types().contains(&storage_type) || self.fallbacks().contains(&storage_type)
    }
}

/// Removes the type of one replica from those that are wanted.
pub(crate) fn satisfy(wanted: &mut Vec<StorageType>, kind: StorageKind) {
    if let Some(index) = wanted.iter().position(|own| Some(*own) == kind.storage_type()) {
        wanted.remove(index);
    }
}

/// Returns the types of the replicas that the policy does not want.
pub(crate) fn excess(
    policy: StoragePolicy,
    replication: usize,
    mut present: Vec<StorageKind>,
) -> Vec<StorageKind> {
    for wanted in policy.types_of(replication) {
        if let Some(index) = present.iter().position(|own| own.storage_type() == Some(wanted)) {
            present.swap_remove(index);
        }
    }
    present
}
