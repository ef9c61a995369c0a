//! What the inode of a striped file records, and the space that follows from it.
//!
//! The file has replication 1. Its space is its length, its parity and [`Inode::reserved`].

use serde::{Deserialize, Serialize};

use super::{Body, FileBody, Inode};
use crate::erasure_coding::{Codec, EcPolicy};
use crate::striping::Striping;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Striped {
    pub striping: Striping,
    /// The parity bytes of all groups, at their recorded lengths. Any group can be short, so the
    /// file's length does not determine them.
    pub parity: u64,
    /// Only statuses need it, so the holder of a snapshot's group has the default.
    pub codec: Codec,
}

impl Striped {
    /// For a file without groups.
    pub fn of(EcPolicy { codec, striping }: EcPolicy) -> Box<Self> {
        Box::new(Self { striping, parity: 0, codec })
    }
}

impl FileBody {
    #[inline]
    pub fn striping(&self) -> Option<Striping> {
        self.striped.as_ref().map(|striped| striped.striping)
    }

    /// See [`Striped::parity`]; 0 for other files.
    #[inline]
    pub fn parity(&self) -> u64 {
        self.striped.as_ref().map_or(0, |striped| striped.parity)
    }

    /// The data in a full block or group.
    pub fn block_capacity(&self) -> u64 {
        self.striping().map_or(self.block_size, |striping| striping.capacity(self.block_size))
    }

    /// The [`Inode::reserved`] while a last block or group with `length` bytes is being written.
    pub fn rest_of_block(&self, length: u64) -> u64 {
        let Some(striping) = self.striping() else { return self.block_size.saturating_sub(length) };
        let full = self.block_size.saturating_mul(striping.width().into());
        full.saturating_sub(striping.space(length))
    }
}

impl Inode {
    /// `None`: it is no striped file.
    #[inline]
    pub fn striping(&self) -> Option<Striping> {
        self.file()?.striping()
    }

    /// See [`FileBody::parity`].
    #[inline]
    pub(crate) fn parity(&self) -> u64 {
        self.file().map_or(0, FileBody::parity)
    }

    /// Sets [`Striped::parity`], if it is a striped file.
    #[inline]
    pub(crate) fn set_parity(&mut self, bytes: u64) {
        if let Body::File(file) | Body::BlockFile(file, _) = &mut self.body
            && let Some(striped) = &mut file.striped
        {
            striped.parity = bytes;
        }
    }

    /// See [`Self::is_plausible`]. A striped file has no inline content.
    pub(super) fn has_plausible_striping(&self) -> bool {
        self.file().zip(self.striping()).is_none_or(|(file, striping)| {
            striping.is_valid()
                && file.replication == 1
                && (self.block_count() > 0 || file.length == 0)
                && file.parity() <= file.length.saturating_mul(striping.parity.into())
        })
    }
}
