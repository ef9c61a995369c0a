//! Stores the access policies that [`crate::permission`] enforces.
//!
//! The leader stages a version in parts, and one last command switches to it. So all members switch
//! at the same log index, and a backup never contains half a version.
//!
//! A version includes its [`Tags`] and says which of them have expired. So no decision reads a
//! clock, and the leader switches to another version when a tag expires.
//!
//! The audit log learns the deciding policy from [`FsError::denying_policy`],
//! [`crate::View::allowing_policy`] and [`crate::Batch::allowing_policy`].

mod in_force;
mod ops;
mod view;

use bytes::Bytes;
pub use metafs_policies::{Item, Policy, PolicyId, PolicySet, Resource, Rights, Tags};
use serde::{Deserialize, Serialize};

pub use self::in_force::InForce;
pub(crate) use self::in_force::{Part, Rules};
use crate::command::content_digest;
use crate::error::{ErrorKind, FsError};

const PART_BYTES: usize = 256 << 10;
const MAX_PARTS: u32 = (metafs_policies::limits::MAX_SET_BYTES / PART_BYTES) as u32 + 1;
/// Limit of the texts of a [`PolicySource`] together, bytes.
pub const MAX_SOURCE_BYTES: usize = 64 << 10;

/// What decides if no policy does (`xasecure.add-hadoop-authorization`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fallback {
    /// Mode bits and ACLs.
    Modes,
    Deny,
}

/// Where a version comes from. No decision depends on it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PolicySource {
    /// The name of Ranger's service.
    pub service: String,
    pub policy_version: Option<i64>,
    pub role_version: Option<i64>,
    /// Whether an administrator has loaded it from a file.
    pub is_from_file: bool,
    /// Describes the first unsupported parts.
    pub unsupported: Vec<String>,
    pub unsupported_count: u32,
}

/// Describes the policies in force: the row under [`crate::keys::POLICIES_KEY`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PolicyRecord {
    pub source: PolicySource,
    pub fallback: Fallback,
    /// Identifies the [`Content`].
    pub digest: u128,
    pub parts: u32,
    /// Number of policies.
    pub policies: u32,
    /// Replicated time of the switch, ms.
    pub switched_ms: i64,
    /// Replicated time of the switch or of the last [`PolicyOp::Confirm`], ms.
    pub confirmed_ms: i64,
    /// `None`: the version has no tag policy.
    #[serde(skip)]
    pub tags: Option<TagRecord>,
}

/// Describes the tags of a version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TagRecord {
    /// Ranger's version of the tags.
    pub version: Option<i64>,
    /// Number of tags on paths.
    pub count: u32,
    /// When the expiry of a tag makes this version outdated, ms.
    pub next_expiry_ms: Option<i64>,
}

/// All that the decisions of a version depend on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Content {
    pub set: PolicySet,
    pub fallback: Fallback,
    pub tags: Option<Tags>,
}

/// The content of [`crate::Op::Policies`]. It needs [`crate::Action::Import`] and no running import.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PolicyOp {
    /// Stores a part of the next version. It changes no decision.
    Stage { number: u32, bytes: Bytes },
    /// Enforces the staged parts. It fails unless they have this digest.
    Switch { digest: u128, parts: u32, source: Box<PolicySource> },
    /// Records that the version with this digest is still the newest. It fails for another one.
    Confirm { digest: u128 },
    /// Leaves all decisions to mode bits and ACLs.
    Remove,
    /// Like [`Self::Switch`], for parts in which [`Tags`] follow the policies and the fallback.
    SwitchWithTags {
        digest: u128,
        parts: u32,
        source: Box<PolicySource>,
        tag_version: Option<i64>,
        /// Whether all of the version is new from Ranger or a file. Otherwise it keeps its age.
        is_confirmed: bool,
    },
}

impl PolicyOp {
    /// Returns the commands that enforce `set`, to be proposed in order.
    ///
    /// # Errors
    /// IllegalArgument if the set is too large.
    pub fn replace(
        set: &PolicySet,
        fallback: Fallback,
        source: PolicySource,
    ) -> Result<Vec<Self>, FsError> {
        set.check_limits().map_err(invalid)?;
        let encoded = postcard::to_vec(&(set, fallback)).map_err(invalid)?;
        Ok(Self::staged(&encoded, |digest, parts| Self::Switch {
            digest,
            parts,
            source: Box::new(source),
        }))
    }

    /// Like [`Self::replace`], for a version that may have tags.
    ///
    /// # Errors
    /// IllegalArgument if the content is too large.
    pub fn replace_all(
        Content { set, fallback, tags }: &Content,
        source: PolicySource,
        tag_version: Option<i64>,
        is_confirmed: bool,
    ) -> Result<Vec<Self>, FsError> {
        let Some(tags) = tags else { return Self::replace(set, *fallback, source) };
        tags.check_limits(set).map_err(invalid)?;
        let encoded = postcard::to_vec(&(set, fallback, tags)).map_err(invalid)?;
        Ok(Self::staged(&encoded, |digest, parts| Self::SwitchWithTags {
            digest,
            parts,
            source: Box::new(source),
            tag_version,
            is_confirmed,
        }))
    }

    fn staged(encoded: &[u8], switch: impl FnOnce(u128, u32) -> Self) -> Vec<Self> {
        let stage = |(part, number)| Self::Stage { number, bytes: Bytes::copy_from_slice(part) };
        let mut ops = Vec::from_iter(encoded.chunks(PART_BYTES).zip(0..).map(stage));
        ops.push(switch(content_digest(encoded), ops.len() as u32));
        ops
    }

    /// Whether this command switches to the version that `record` describes.
    pub fn switches_to(&self, record: &PolicyRecord) -> bool {
        let (digest, source, tags) = match self {
            Self::Switch { digest, source, .. } => (digest, source, None),
            Self::SwitchWithTags { digest, source, tag_version, .. } => {
                (digest, source, Some(*tag_version))
            }
            _ => return false,
        };
        *digest == record.digest
            && **source == record.source
            && tags == record.tags.map(|tags| tags.version)
    }
}

/// The result of [`crate::View::explain_access`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explanation {
    pub is_allowed: bool,
    /// The policy that has decided, if one has.
    pub policy: Option<PolicyId>,
    /// The path that was checked: the deepest existing part of the given one.
    pub path: String,
    /// A sentence for people.
    pub reason: String,
}

fn invalid(cause: impl std::fmt::Display) -> FsError {
    FsError::new(ErrorKind::IllegalArgument, format!("Invalid policies: {cause}"))
}

fn part_key(prefix: &[u8], number: u32) -> Vec<u8> {
    [prefix, &u64::from(number).to_be_bytes()].concat()
}
