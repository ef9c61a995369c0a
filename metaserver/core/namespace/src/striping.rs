//! The ids and the geometry of erasure-coded blocks.
//!
//! A striped file consists of *groups*. A group has data and parity *internal blocks*, each with an
//! *index*. The namespace has rows only for groups, and DataNodes store only internal blocks.

use serde::{Deserialize, Serialize};

/// The most internal blocks of a group. The low bits of an id are the index.
pub const MAX_WIDTH: u8 = 1 << INDEX_BITS;

const INDEX_BITS: u32 = 4;
const INDEX_MASK: u64 = (1 << INDEX_BITS) - 1;

/// Hadoop's ids are signed, and those of groups are negative.
const STRIPED: u64 = 1 << 63;

/// The id of a group. Its bits equal those of its first internal block.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct GroupId(u64);

impl GroupId {
    /// The group with this number from the counter of blocks.
    pub const fn numbered(number: u64) -> Self {
        Self(STRIPED | number << INDEX_BITS)
    }

    /// Reads the id of a row. `None`: it names no group.
    pub const fn of(id: u64) -> Option<Self> {
        if id & (STRIPED | INDEX_MASK) == STRIPED { Some(Self(id)) } else { None }
    }

    pub const fn get(self) -> u64 {
        self.0
    }

    pub const fn number(self) -> u64 {
        (self.0 & !STRIPED) >> INDEX_BITS
    }

    /// `index` must be below [`MAX_WIDTH`].
    pub const fn internal(self, index: u8) -> InternalId {
        InternalId(self.0 | (index as u64 & INDEX_MASK))
    }
}

/// The id of an internal block. Reports, copies and deletions use it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct InternalId(u64);

impl InternalId {
    /// Reads the id of a replica. `None`: it belongs to a replicated block.
    pub const fn of(id: u64) -> Option<Self> {
        if id & STRIPED == 0 { None } else { Some(Self(id)) }
    }

    pub const fn get(self) -> u64 {
        self.0
    }

    pub const fn group(self) -> GroupId {
        GroupId(self.0 & !INDEX_MASK)
    }

    pub const fn index(self) -> u8 {
        (self.0 & INDEX_MASK) as u8
    }
}

/// The id of the row that a replica belongs to: that of its group, or else its own.
#[inline]
pub fn row_id(replica: u64) -> u64 {
    InternalId::of(replica).map_or(replica, |internal| internal.group().get())
}

/// The number from the counter of blocks in any id.
#[inline]
pub fn block_number(id: u64) -> u64 {
    InternalId::of(id).map_or(id, |internal| internal.group().number())
}

/// How a file's data is spread over the internal blocks of its groups. It never changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Striping {
    /// The id of the erasure coding policy.
    pub policy: u8,
    /// The number of data blocks. They have the lowest indices.
    pub data: u8,
    /// The number of parity blocks.
    pub parity: u8,
    /// The bytes that go to one data block before the next one has its turn.
    pub cell: u32,
}

impl Striping {
    pub fn is_valid(self) -> bool {
        self.data > 0 && self.parity > 0 && self.cell > 0 && self.width() <= MAX_WIDTH
    }

    /// The number of indices.
    pub fn width(self) -> u8 {
        self.data.saturating_add(self.parity)
    }

    /// The bytes of one cell in each data block.
    pub fn stripe(self) -> u64 {
        (u64::from(self.data) * u64::from(self.cell)).max(1)
    }

    /// The most data in one group of a file with this block size.
    pub fn capacity(self, block_size: u64) -> u64 {
        block_size.saturating_mul(self.data.into())
    }

    /// The data blocks that have bytes in a group of this length. Any so many indices restore it.
    pub fn needed(self, length: u64) -> u8 {
        length.div_ceil(self.cell.max(1).into()).min(self.data.into()) as u8
    }

    /// The bytes of an internal block in a group of this length.
    pub fn internal_length(self, length: u64, index: u8) -> u64 {
        if index >= self.width() {
            return 0;
        }
        let cell = u64::from(self.cell);
        let before = if index < self.data { u64::from(index) * cell } else { 0 };
        length / self.stripe() * cell + (length % self.stripe()).saturating_sub(before).min(cell)
    }

    /// The indices that have bytes in a group of this length.
    pub fn indices(self, length: u64) -> impl Iterator<Item = u8> + Clone {
        (0..self.width()).filter(move |index| self.internal_length(length, *index) > 0)
    }

    /// The bytes of all parity blocks of a group of this length.
    pub fn parity_bytes(self, length: u64) -> u64 {
        self.internal_length(length, 0).saturating_mul(self.parity.into())
    }

    /// The bytes of all internal blocks of a group of this length.
    pub fn space(self, length: u64) -> u64 {
        length.saturating_add(self.parity_bytes(length))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_those_of_hdfs() {
        let group = GroupId::numbered(1);
        let internal = group.internal(4);
        assert_eq!(group.get().cast_signed(), -9_223_372_036_854_775_792);
        assert_eq!((internal.group(), internal.index()), (group, 4));
        assert_eq!([internal.get(), 21].map(row_id), [group.get(), 21]);
        assert_eq!([internal.get(), 21].map(block_number), [1, 21]);
        assert_eq!([group.get(), internal.get(), 16].map(GroupId::of), [Some(group), None, None]);
    }

    #[test]
    fn lengths_equal_those_of_bytes_that_are_dealt_out_one_by_one() {
        let striping = Striping { policy: 64, data: 3, parity: 2, cell: 4 };
        let mut dealt = [0; 3];
        for length in 0..40 {
            let all = [dealt[0], dealt[1], dealt[2], dealt[0], dealt[0], 0];
            assert_eq!([0, 1, 2, 3, 4, 5].map(|at| striping.internal_length(length, at)), all);
            assert_eq!(striping.space(length), all.iter().sum::<u64>());
            assert!(striping.indices(length).eq((0..6).filter(|at| all[usize::from(*at)] > 0)));
            let used = dealt.iter().filter(|bytes| **bytes > 0).count();
            assert_eq!(usize::from(striping.needed(length)), used);
            dealt[length as usize / 4 % 3] += 1;
        }
    }
}
