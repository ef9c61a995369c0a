//! HDFS's storage policies: the storage types that the replicas of a file should have.

use serde::{Deserialize, Serialize};

use crate::quota::storage_type::StorageType::{self, Archive, Disk, Nvdimm, Ssd};
use crate::striping::Striping;

/// The policies of HDFS, without PROVIDED and LAZY_PERSIST.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum StoragePolicy {
    #[default]
    Hot,
    Warm,
    Cold,
    OneSsd,
    AllSsd,
    AllNvdimm,
}

impl StoragePolicy {
    pub const ALL: [Self; 6] =
        [Self::Hot, Self::Warm, Self::Cold, Self::OneSsd, Self::AllSsd, Self::AllNvdimm];

    /// Its id in HDFS.
    pub const fn id(self) -> u8 {
        match self {
            Self::Cold => 2,
            Self::Warm => 5,
            Self::Hot => 7,
            Self::OneSsd => 10,
            Self::AllSsd => 12,
            Self::AllNvdimm => 14,
        }
    }

    pub const fn name(self) -> &'static str {
        match self {
            Self::Hot => "HOT",
            Self::Warm => "WARM",
            Self::Cold => "COLD",
            Self::OneSsd => "ONE_SSD",
            Self::AllSsd => "ALL_SSD",
            Self::AllNvdimm => "ALL_NVDIMM",
        }
    }

    /// The policy with this id, or else HOT.
    pub fn of(id: u8) -> Self {
        Self::ALL.into_iter().find(|policy| policy.id() == id).unwrap_or_default()
    }

    /// The policy that applies to a file. As in HDFS, a striped one ignores all but three.
    #[must_use]
    pub fn for_striping(self, striping: Option<Striping>) -> Self {
        let is_suitable = matches!(self, Self::Hot | Self::Cold | Self::AllSsd);
        if striping.is_none() || is_suitable { self } else { Self::Hot }
    }

    /// The types of the first replicas. The last one repeats for further replicas.
    pub fn types(self) -> &'static [StorageType] {
        match self {
            Self::Hot => &[Disk],
            Self::Warm => &[Disk, Archive],
            Self::Cold => &[Archive],
            Self::OneSsd => &[Ssd, Disk],
            Self::AllSsd => &[Ssd],
            Self::AllNvdimm => &[Nvdimm],
        }
    }

    /// The types for a new block if no DataNode has a wanted one, the best first.
    pub fn creation_fallbacks(self) -> &'static [StorageType] {
        match self {
            Self::Hot | Self::Cold => &[],
            Self::Warm | Self::OneSsd => self.types(),
            Self::AllSsd | Self::AllNvdimm => &[Disk],
        }
    }

    /// Likewise for a further replica of a block.
    pub fn copy_fallbacks(self) -> &'static [StorageType] {
        if self == Self::Hot { &[Archive] } else { self.creation_fallbacks() }
    }

    /// The type of a replica. The first one has the index 0.
    pub fn type_of(self, index: usize) -> StorageType {
        let types = self.types();
        types[index.min(types.len() - 1)]
    }

    /// The types of so many replicas.
    pub fn types_of(self, replicas: usize) -> impl Iterator<Item = StorageType> {
        (0..replicas).map(move |index| self.type_of(index))
    }
}
