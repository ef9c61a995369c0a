//! Quotas and counts by storage type.
//!
//! As in HDFS, only files under a storage policy that was set are counted, and with the types that
//! their policy wants. Where their replicas are does not matter.

use serde::{Deserialize, Serialize};

use crate::inode::MAX_NUMBER;

/// The storage types that can have a quota.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum StorageType {
    Ssd,
    Disk,
    Archive,
    Provided,
    Nvdimm,
}

impl StorageType {
    /// In Hadoop's order.
    pub const ALL: [Self; 5] = [Self::Ssd, Self::Disk, Self::Archive, Self::Provided, Self::Nvdimm];

    /// Hadoop's name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Ssd => "SSD",
            Self::Disk => "DISK",
            Self::Archive => "ARCHIVE",
            Self::Provided => "PROVIDED",
            Self::Nvdimm => "NVDIMM",
        }
    }
}

/// The quota for each storage type, bytes times replication.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TypeQuotas([Option<u64>; 5]);

impl TypeQuotas {
    pub fn get(&self, storage_type: StorageType) -> Option<u64> {
        self.0[storage_type as usize]
    }

    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// The [`TypeQuotas`] of an inode. Few inodes have any, so the others spend one pointer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredTypeQuotas(Option<Box<TypeQuotas>>);

impl StoredTypeQuotas {
    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    #[inline]
    pub fn get(&self, storage_type: StorageType) -> Option<u64> {
        self.0.as_ref()?.get(storage_type)
    }

    pub(crate) fn all(&self) -> TypeQuotas {
        self.0.as_deref().copied().unwrap_or_default()
    }

    pub(crate) fn set(&mut self, storage_type: StorageType, quota: Option<u64>) {
        let mut all = self.all();
        all.0[storage_type as usize] = quota;
        self.0 = (!all.is_empty()).then(|| Box::new(all));
    }
}

/// Counts of files that have a storage policy, or a change of them. The rest of their space is DISK.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TypeCounts {
    /// Bytes.
    pub length: i64,
    /// Bytes times replicas, as the next fields.
    pub ssd: i64,
    pub archive: i64,
    pub nvdimm: i64,
}

impl TypeCounts {
    pub const NONE: Self = Self { length: 0, ssd: 0, archive: 0, nvdimm: 0 };

    pub fn is_plausible(self) -> bool {
        let Self { length, ssd, archive, nvdimm } = self;
        [length, ssd, archive, nvdimm].iter().all(|count| count.unsigned_abs() < MAX_NUMBER)
    }

    pub fn of(storage_type: StorageType, space: i64) -> Self {
        match storage_type {
            StorageType::Ssd => Self { ssd: space, ..Self::default() },
            StorageType::Archive => Self { archive: space, ..Self::default() },
            StorageType::Nvdimm => Self { nvdimm: space, ..Self::default() },
            StorageType::Disk | StorageType::Provided => Self::default(),
        }
    }

    /// The part of the files' `space` that has this type.
    pub fn part(self, space: i64, storage_type: StorageType) -> i64 {
        match storage_type {
            StorageType::Ssd => self.ssd,
            StorageType::Archive => self.archive,
            StorageType::Nvdimm => self.nvdimm,
            StorageType::Provided => 0,
            StorageType::Disk => {
                [self.ssd, self.archive, self.nvdimm].into_iter().fold(space, i64::saturating_sub)
            }
        }
    }

    pub fn plus(self, other: Self) -> Self {
        self.combine(other, i64::saturating_add)
    }

    pub fn negated(self) -> Self {
        Self::default().combine(self, i64::saturating_sub)
    }

    fn combine(self, other: Self, with: impl Fn(i64, i64) -> i64) -> Self {
        Self {
            length: with(self.length, other.length),
            ssd: with(self.ssd, other.ssd),
            archive: with(self.archive, other.archive),
            nvdimm: with(self.nvdimm, other.nvdimm),
        }
    }
}

/// The counts by type of a directory. Few directories have any, so the others spend one pointer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredTypeCounts(Option<Box<TypeCounts>>);

impl StoredTypeCounts {
    #[inline]
    pub(crate) fn get(&self) -> TypeCounts {
        self.0.as_deref().copied().unwrap_or_default()
    }

    #[inline]
    pub(crate) fn add(&mut self, change: TypeCounts) {
        if change != TypeCounts::default() {
            let sum = self.get().plus(change);
            self.0 = (sum != TypeCounts::default()).then(|| Box::new(sum));
        }
    }

    pub(crate) fn is_plausible(&self) -> bool {
        self.get().is_plausible()
    }
}
