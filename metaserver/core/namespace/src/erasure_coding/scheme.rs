//! What an inode stores about erasure coding, and what directories inherit.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{Codec, EcPolicy, KIB};
use crate::inode::{Body, Inode, Striped};
use crate::striping::Striping;
use crate::xattr::{XAttrName, XAttrNamespace};

/// The name of [`Scheme::Replicated`].
pub const REPLICATION: &str = "replication";

/// How new files are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scheme {
    /// On a directory, this ends the inheritance of a policy.
    Replicated,
    Striped(EcPolicy),
}

impl Scheme {
    pub fn policy(self) -> Option<EcPolicy> {
        match self {
            Self::Replicated => None,
            Self::Striped(policy) => Some(policy),
        }
    }

    /// The id of its policy, or 0.
    pub fn id(self) -> u8 {
        self.policy().map_or(0, EcPolicy::id)
    }

    /// The value of [`policy_xattr`]: the length of the name, and the name.
    pub fn to_xattr(self) -> Bytes {
        let name = self.to_string();
        [&(name.len() as u32).to_be_bytes()[..], name.as_bytes()].concat().into()
    }
}

impl fmt::Display for Scheme {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Replicated => f.write_str(REPLICATION),
            Self::Striped(policy) => write!(f, "{policy}"),
        }
    }
}

/// The xattr in which HDFS keeps the scheme of a directory. Here it appears only in events.
pub fn policy_xattr() -> XAttrName {
    XAttrName { namespace: XAttrNamespace::System, name: "hdfs.erasurecoding.policy".into() }
}

/// An optional [`Scheme`] in the four bytes that a directory has to spare.
///
/// From the lowest bit on: the id (7 bits), the codec (2), the numbers of data and parity blocks
/// (4 each), and the cell size in KiB (15).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredScheme(u32);

impl StoredScheme {
    const NONE: Self = Self(0);
    /// No policy has these bits, because it would have no blocks.
    const REPLICATED: Self = Self(1);

    #[inline]
    pub fn get(self) -> Option<Scheme> {
        let bits = |from: u32, count: u32| ((self.0 >> from) & ((1 << count) - 1)) as u8;
        match self {
            Self::NONE => None,
            Self::REPLICATED => Some(Scheme::Replicated),
            _ => {
                let (policy, data, parity) = (bits(0, 7), bits(9, 4), bits(13, 4));
                let striping = Striping { policy, data, parity, cell: (self.0 >> 17) * KIB };
                let codec = *Codec::ALL.get(usize::from(bits(7, 2)))?;
                Some(Scheme::Striped(EcPolicy { codec, striping }))
            }
        }
    }
}

/// A policy must be valid.
impl From<Option<Scheme>> for StoredScheme {
    fn from(scheme: Option<Scheme>) -> Self {
        match scheme {
            None => Self::NONE,
            Some(Scheme::Replicated) => Self::REPLICATED,
            Some(Scheme::Striped(EcPolicy { codec, striping })) => Self(
                u32::from(striping.policy)
                    | (codec as u32) << 7
                    | u32::from(striping.data) << 9
                    | u32::from(striping.parity) << 13
                    | (striping.cell / KIB) << 17,
            ),
        }
    }
}

/// The scheme in force at the last inode of a path. A file inherits none.
#[inline]
pub(crate) fn nearest(inodes: &[Arc<Inode>]) -> Option<Scheme> {
    match inodes.last()? {
        file if !file.is_directory() => file.scheme(),
        _ => inodes.iter().rev().find_map(|inode| inode.scheme()),
    }
}

impl Inode {
    /// `None` for a replicated file. A directory that a query has found shows an inherited one too.
    #[inline]
    pub fn scheme(&self) -> Option<Scheme> {
        match &self.body {
            Body::Directory(directory) => directory.scheme.get(),
            Body::File(file) | Body::BlockFile(file, _) => {
                let Striped { codec, striping, .. } = **file.striped.as_ref()?;
                Some(Scheme::Striped(EcPolicy { codec, striping }))
            }
        }
    }

    /// For a directory, or for a file whose parity is not counted yet.
    pub fn set_scheme(&mut self, scheme: Option<Scheme>) {
        match &mut self.body {
            Body::Directory(directory) => directory.scheme = scheme.into(),
            Body::File(file) | Body::BlockFile(file, _) => {
                file.striped = scheme.and_then(Scheme::policy).map(Striped::of);
            }
        }
    }

    #[inline]
    pub fn ec_policy(&self) -> Option<EcPolicy> {
        self.scheme()?.policy()
    }

    /// The inode as clients see it below a directory with this scheme.
    #[inline]
    pub(crate) fn under_scheme(mut self: Arc<Self>, above: Option<Scheme>) -> Arc<Self> {
        if above.is_some() && self.inherits_scheme() {
            Arc::make_mut(&mut self).set_scheme(above);
        }
        self
    }

    pub(crate) fn inherits_scheme(&self) -> bool {
        self.is_directory() && self.scheme().is_none() && !self.is_dot_snapshot()
    }
}

#[cfg(test)]
mod tests {
    use super::super::{BUILT_IN, CELL_BOUND};
    use super::*;

    #[test]
    fn the_extremes_of_valid_policies_are_stored_exactly() {
        let own = [(127, 15, 1, CELL_BOUND - KIB), (64, 1, 15, KIB)].map(|numbers| {
            let (policy, data, parity, cell) = numbers;
            EcPolicy { codec: Codec::RsLegacy, striping: Striping { policy, data, parity, cell } }
        });
        assert!(own.into_iter().all(EcPolicy::is_valid));
        let striped = BUILT_IN.into_iter().chain(own).map(|policy| Some(Scheme::Striped(policy)));
        for scheme in striped.chain([None, Some(Scheme::Replicated)]) {
            assert_eq!(StoredScheme::from(scheme).get(), scheme);
        }
    }
}
