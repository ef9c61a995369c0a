//! What metafs cannot take over from HDFS.
//!
//! The check, the converter of images and the follower of edits all decide with these functions.

use metafs_namespace::blocks::{LAST_RESERVED_BLOCK, MAX_BLOCKS, MAX_REPLICATION};
use metafs_namespace::path::{self as paths, MAX_COMPONENT_LENGTH};
use metafs_namespace::principal::check_name;
use metafs_namespace::storage_policy::StoragePolicy;
use metafs_namespace::xattr::{XAttrName, XAttrNamespace};
use metafs_namespace::zones::{FILE_XATTR, FileKey, ZONE_XATTR, ZoneKey};

/// The id of the storage policy `LAZY_PERSIST`.
pub const LAZY_PERSIST: u8 = 15;

/// Something in the namespace that stops the move.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
#[error("{}. {}", self.problem(), self.remedy())]
pub enum Obstacle {
    ErasureCoding,
    EcPolicy,
    EncryptionZone,
    InvalidKey,
    SymbolicLink,
    LegacyBlock,
    ProvidedStorage,
    InvalidName,
    InvalidOwner,
    LongPath,
    TooManyBlocks,
    HighReplication,
    NestedSnapshots,
    RollingUpgrade,
    UnfinalizedUpgrade,
}

impl Obstacle {
    /// For what an unfinished upgrade has left in a name directory.
    pub fn of_upgrade(left: &std::path::Path) -> Self {
        match left
            .file_name()
            .is_some_and(|name| name.as_encoded_bytes().starts_with(b"fsimage_rollback_"))
        {
            true => Self::RollingUpgrade,
            false => Self::UnfinalizedUpgrade,
        }
    }

    /// A name for programs, which stays the same.
    pub fn code(self) -> &'static str {
        self.texts().0
    }

    pub fn problem(self) -> &'static str {
        self.texts().1
    }

    pub fn remedy(self) -> &'static str {
        self.texts().2
    }

    fn texts(self) -> (&'static str, &'static str, &'static str) {
        match self {
            Self::ErasureCoding => (
                "ErasureCoding",
                "Erasure coding needs an import with format version 6",
                "Raise the cluster's format",
            ),
            Self::EcPolicy => (
                "ErasureCodingPolicy",
                "An erasure coding policy needs the codec rs, rs-legacy or xor, at most 16 blocks, \
                 and cells below 32 MiB",
                "Unset each other policy, and replace its files by copies. If such a policy is the \
                 newest one, also add a valid one with `hdfs ec -addPolicies`",
            ),
            Self::EncryptionZone => (
                "EncryptionZone",
                "Encryption zones need format version 6",
                "Raise the cluster's format",
            ),
            Self::InvalidKey => (
                "InvalidKey",
                "metafs cannot read the xattr with the key of this encryption zone or file",
                "Copy what is readable into a new zone, and delete the original",
            ),
            Self::SymbolicLink => (
                "SymbolicLink",
                "metafs has no symbolic links",
                "Delete each link with op=DELETE of WebHDFS, because `hadoop fs -rm` refuses links",
            ),
            Self::LegacyBlock => (
                "LegacyBlock",
                "metafs cannot manage blocks with random ids, as Hadoop wrote them before 2.1",
                "Replace each such file by a copy",
            ),
            Self::ProvidedStorage => (
                "ProvidedStorage",
                "metafs lacks the storage policy PROVIDED, and those that Hadoop 3.5 does not have",
                "Replace each such file by a copy with another policy, and run \
                 `hdfs storagepolicies -unsetStoragePolicy` on each directory",
            ),
            Self::InvalidName => (
                "InvalidName",
                "The name of a file or directory must be UTF-8 of at most 255 bytes, without NUL. \
                 That of a snapshot must have no colon either",
                "Rename each of them",
            ),
            Self::InvalidOwner => (
                "InvalidOwner",
                "The name of a user or group must have 1 to 255 bytes, and no control character",
                "Change the owner, the group or the ACL, and delete the snapshots that have the \
                 former one",
            ),
            Self::LongPath => (
                "LongPath",
                "A path can have at most 8000 characters and 1000 levels",
                "Rename a directory above, or move it up",
            ),
            Self::TooManyBlocks => (
                "TooManyBlocks",
                "A file can have at most 10,000 blocks",
                "Replace each such file by a copy with a larger dfs.blocksize",
            ),
            Self::HighReplication => (
                "HighReplication",
                "A file can have at most 512 replicas",
                "Lower the replication with `hadoop fs -setrep`, and delete the snapshots that \
                 have the former one",
            ),
            Self::NestedSnapshots => (
                "NestedSnapshots",
                "A directory that allows snapshots cannot be below another one",
                "Delete its snapshots, and run `hdfs dfsadmin -disallowSnapshot`",
            ),
            Self::RollingUpgrade => (
                "RollingUpgrade",
                "A rolling upgrade of HDFS is in progress",
                "Run `hdfs dfsadmin -rollingUpgrade finalize`, and wait for the next checkpoint",
            ),
            Self::UnfinalizedUpgrade => (
                "UnfinalizedUpgrade",
                "An upgrade of HDFS is not finalized",
                "Run `hdfs dfsadmin -finalizeUpgrade`",
            ),
        }
    }
}

/// What becomes of an xattr.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum XattrUse<'v> {
    Keep,
    /// The name of a directory's erasure coding policy.
    Scheme(&'v str),
    /// HDFS stores a directory's storage policy as an xattr.
    StoragePolicy(Option<StoragePolicy>),
}

fn unless(is_fine: bool, obstacle: Obstacle) -> Result<(), Obstacle> {
    if is_fine { Ok(()) } else { Err(obstacle) }
}

/// Checks the name of a file, a directory or a snapshot. That of the root is empty.
///
/// # Errors
/// [`Obstacle::InvalidName`].
pub fn name(bytes: &[u8]) -> Result<&str, Obstacle> {
    unless(bytes.len() <= MAX_COMPONENT_LENGTH && !bytes.contains(&0), Obstacle::InvalidName)?;
    str::from_utf8(bytes).map_err(|_| Obstacle::InvalidName)
}

/// Checks the name of a user or a group, also one in an ACL.
///
/// # Errors
/// [`Obstacle::InvalidOwner`].
pub fn owner(name: &str) -> Result<(), Obstacle> {
    check_name(name).map_err(|_| Obstacle::InvalidOwner)
}

/// # Errors
/// [`Obstacle::LongPath`].
pub fn path(path: &str) -> Result<(), Obstacle> {
    paths::check_length("", path).map_err(|_| Obstacle::LongPath)
}

/// # Errors
/// [`Obstacle::HighReplication`], [`Obstacle::TooManyBlocks`].
pub fn file(replication: u32, blocks: usize) -> Result<(), Obstacle> {
    unless(replication <= MAX_REPLICATION.into(), Obstacle::HighReplication)?;
    unless(blocks <= MAX_BLOCKS as usize, Obstacle::TooManyBlocks)
}

/// Checks that a block of a replicated file got its id from the NameNode's counter.
///
/// # Errors
/// [`Obstacle::LegacyBlock`].
pub fn block(
    id: u64,
    stamp: u64,
    last_block_id: u64,
    legacy_stamp_limit: u64,
) -> Result<(), Obstacle> {
    let is_counted = id > LAST_RESERVED_BLOCK && id <= last_block_id;
    unless(is_counted && stamp >= legacy_stamp_limit, Obstacle::LegacyBlock)
}

/// The policy with this id. `None`: there is none, or it is [`LAZY_PERSIST`], whose files end up on
/// disks too.
///
/// # Errors
/// [`Obstacle::ProvidedStorage`].
pub fn storage_policy(id: u8) -> Result<Option<StoragePolicy>, Obstacle> {
    match StoragePolicy::ALL.into_iter().find(|policy| policy.id() == id) {
        None if id != 0 && id != LAZY_PERSIST => Err(Obstacle::ProvidedStorage),
        policy => Ok(policy),
    }
}

/// # Errors
/// [`Obstacle::InvalidKey`], [`Obstacle::EcPolicy`], those of [`storage_policy`].
pub fn xattr<'v>(name: &XAttrName, value: &'v [u8]) -> Result<XattrUse<'v>, Obstacle> {
    match (name.namespace, name.name.as_str()) {
        (XAttrNamespace::Raw, ZONE_XATTR) if ZoneKey::from_xattr(value).is_none() => {
            Err(Obstacle::InvalidKey)
        }
        (XAttrNamespace::Raw, FILE_XATTR) if FileKey::from_xattr(value).is_none() => {
            Err(Obstacle::InvalidKey)
        }
        // The value is the policy's name, after its length.
        (XAttrNamespace::System, "hdfs.erasurecoding.policy") => {
            let name = value.get(4..).and_then(|name| str::from_utf8(name).ok());
            name.map(XattrUse::Scheme).ok_or(Obstacle::EcPolicy)
        }
        (XAttrNamespace::System, "hsm.block.storage.policy.id") => {
            storage_policy(value.first().copied().unwrap_or(0)).map(XattrUse::StoragePolicy)
        }
        _ => Ok(XattrUse::Keep),
    }
}

#[cfg(test)]
mod tests {
    use metafs_namespace::xattr::parse_name;

    use super::*;

    #[test]
    fn values_at_a_limit_pass_and_the_next_ones_do_not() {
        assert_eq!((file(512, 10_000), owner(&"u".repeat(255))), (Ok(()), Ok(())));
        assert_eq!(file(513, 1), Err(Obstacle::HighReplication));
        assert_eq!(file(1, 10_001), Err(Obstacle::TooManyBlocks));
        assert_eq!(owner("a\nb"), Err(Obstacle::InvalidOwner));
        assert_eq!(path(&"/d".repeat(1000)), Ok(()));
        assert_eq!(path(&"/d".repeat(1001)), Err(Obstacle::LongPath));
        assert!(name(&[b'n'; 255]).is_ok());
        for bad in [&[b'n'; 256][..], b"caf\xe9", b"a\0"] {
            assert_eq!(name(bad), Err(Obstacle::InvalidName));
        }
    }

    #[test]
    fn only_blocks_from_the_counter_pass() {
        let (first, last) = ((1 << 30) + 1, (1 << 30) + 9);
        assert_eq!([block(first, 2000, last, 2000), block(last, 1001, last, 0)], [Ok(()); 2]);
        for (id, stamp) in [(first - 1, 2000), (last + 1, 2000), (u64::MAX, 2000), (first, 1999)] {
            assert_eq!(block(id, stamp, last, 2000), Err(Obstacle::LegacyBlock));
        }
    }

    #[test]
    fn xattrs_of_hdfs_itself_are_converted_or_stop_the_move() {
        let (coding, policy) =
            ("system.hdfs.erasurecoding.policy", "system.hsm.block.storage.policy.id");
        for (name, value, expected) in [
            ("user.hdfs.erasurecoding.policy", &b"x"[..], Ok(XattrUse::Keep)),
            ("raw.hdfs.crypto.encryption.zone", b"x", Err(Obstacle::InvalidKey)),
            ("raw.hdfs.crypto.file.encryption.info", b"x", Err(Obstacle::InvalidKey)),
            (coding, b"\0\0\0\x0cRS-6-3-1024k", Ok(XattrUse::Scheme("RS-6-3-1024k"))),
            (coding, b"\0", Err(Obstacle::EcPolicy)),
            (policy, &[2], Ok(XattrUse::StoragePolicy(Some(StoragePolicy::Cold)))),
            (policy, &[LAZY_PERSIST], Ok(XattrUse::StoragePolicy(None))),
            (policy, &[1], Err(Obstacle::ProvidedStorage)),
        ] {
            assert_eq!(xattr(&parse_name(name).unwrap(), value), expected, "{name}");
        }
    }
}
