//! Erasure coding policies: which ones exist, and which one a directory or a file has.
//!
//! A policy never changes, so an inode stores all of it, and a status needs no other row. The
//! [`PolicyTable`] decides only which policies users can choose.

mod ops;
mod scheme;
mod table;
mod view;

use std::fmt;

use serde::{Deserialize, Serialize};

pub(crate) use self::scheme::nearest;
pub use self::scheme::{REPLICATION, Scheme, StoredScheme, policy_xattr};
pub use self::table::{Entry, NewPolicy, PolicyState, PolicyTable, TableChange};
use crate::striping::Striping;

/// The policies that Hadoop's clients know by their ids, in the order of these.
pub const BUILT_IN: [EcPolicy; 5] = [
    built_in(1, Codec::Rs, 6, 3),
    built_in(2, Codec::Rs, 3, 2),
    built_in(3, Codec::RsLegacy, 6, 3),
    built_in(4, Codec::Xor, 2, 1),
    built_in(5, Codec::Rs, 10, 4),
];

/// What a request without a name asks for. A new cluster enables only this policy.
pub const DEFAULT: EcPolicy = BUILT_IN[0];

const FIRST_USER_ID: u8 = 64;
const LAST_USER_ID: u8 = 127;

const KIB: u32 = 1 << 10;
/// A [`StoredScheme`] has room for cells below this size.
const CELL_BOUND: u32 = 32 << 20;

const fn built_in(policy: u8, codec: Codec, data: u8, parity: u8) -> EcPolicy {
    EcPolicy { codec, striping: Striping { policy, data, parity, cell: 1 << 20 } }
}

/// How clients and DataNodes compute the parity.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Codec {
    #[default]
    Rs,
    RsLegacy,
    Xor,
}

impl Codec {
    pub const ALL: [Self; 3] = [Self::Rs, Self::RsLegacy, Self::Xor];

    pub fn name(self) -> &'static str {
        match self {
            Self::Rs => "rs",
            Self::RsLegacy => "rs-legacy",
            Self::Xor => "xor",
        }
    }

    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|codec| codec.name() == name)
    }

    /// Hadoop's implementations, the preferred one first.
    pub fn coders(self) -> &'static str {
        match self {
            Self::Rs => "rs_native, rs_java",
            Self::RsLegacy => "rs-legacy_java",
            Self::Xor => "xor_native, xor_java",
        }
    }
}

/// An erasure coding policy. It is displayed as its name, such as `RS-6-3-1024k`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct EcPolicy {
    pub codec: Codec,
    pub striping: Striping,
}

impl EcPolicy {
    pub fn built_in(id: u8) -> Option<Self> {
        BUILT_IN.into_iter().find(|policy| policy.id() == id)
    }

    pub fn id(self) -> u8 {
        self.striping.policy
    }

    pub fn is_built_in(self) -> bool {
        BUILT_IN.contains(&self)
    }

    /// Whether a table can contain it.
    pub fn is_valid(self) -> bool {
        let Striping { policy, cell, .. } = self.striping;
        (self.is_built_in() || (FIRST_USER_ID..=LAST_USER_ID).contains(&policy))
            && self.striping.is_valid()
            && cell.is_multiple_of(KIB)
            && cell < CELL_BOUND
    }
}

impl fmt::Display for EcPolicy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Striping { data, parity, cell, .. } = self.striping;
        write!(f, "{}-{data}-{parity}-{}k", self.codec.name().to_ascii_uppercase(), cell / KIB)
    }
}
