//! A set of indices of a group. Two replicas of one index count once in it.

use metafs_types::striping::MAX_WIDTH;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Indices(u16);

fn bit(index: u8) -> u16 {
    1_u16.checked_shl(index.into()).unwrap_or(0)
}

impl Indices {
    pub fn count(self) -> usize {
        self.0.count_ones() as usize
    }

    pub fn contains(self, index: u8) -> bool {
        self.0 & bit(index) != 0
    }

    pub fn without(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }

    /// The lowest comes first.
    pub fn iter(self) -> impl Iterator<Item = u8> + Clone {
        (0..MAX_WIDTH).filter(move |index| self.contains(*index))
    }
}

impl FromIterator<u8> for Indices {
    fn from_iter<I: IntoIterator<Item = u8>>(indices: I) -> Self {
        Self(indices.into_iter().fold(0, |all, index| all | bit(index)))
    }
}
