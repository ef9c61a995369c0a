//! Finds what is in the way, or changes, in one inode of an image.

use metafs_hdfs_storage::image::{Block, Body, Info, Inode, XAttrNamespace as Stored};
use metafs_namespace::xattr::{XAttrName, XAttrNamespace};
use metafs_namespace::zones::ZONE_XATTR;

use super::finding::Finding;
use super::obstacle::{self, LAZY_PERSIST, Obstacle};

/// The number of `RAM_DISK` in `StorageTypeProto`.
const RAM_DISK: u32 = 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Remark {
    Stops(Obstacle),
    LazyPersist,
    RamDiskQuota,
    Satisfier,
    DeletedSnapshot,
    Zone,
}

impl Remark {
    pub fn finding(self) -> Finding {
        match self {
            Self::Stops(obstacle) => obstacle.into(),
            Self::LazyPersist => Finding::new(
                "LazyPersist",
                "metafs lacks the storage policy LAZY_PERSIST, so these paths lose their policy",
                "Give them another policy, or accept the one of the directory above",
            ),
            Self::RamDiskQuota => Finding::new(
                "RamDiskQuota",
                "metafs has no storage type RAM_DISK, so its quotas are dropped",
                "None is needed, because these quotas have no effect in HDFS either",
            ),
            Self::Satisfier => Finding::new(
                "Satisfier",
                "These paths wait for the storage policy satisfier, which metafs does not have",
                "Let it finish, or run `hdfs mover` later",
            ),
            Self::DeletedSnapshot => Finding::new(
                "DeletedSnapshot",
                "Snapshots of these directories wait for an ordered deletion, and would stay",
                "Delete them again after the takeover",
            ),
            Self::Zone => Finding::new(
                "EncryptionZones",
                "Encryption zones carry over, but metafs cannot re-encrypt them, and its web UI \
                 and its relay of WebHDFS refuse their files",
                "Let each `hdfs crypto -reencryptZone` finish before the takeover",
            ),
        }
    }
}

pub(super) fn blocks(blocks: &[Block], info: &Info) -> Result<(), Obstacle> {
    let check = |block: &Block| {
        obstacle::block(block.id, block.stamp, info.last_block, info.legacy_stamp_limit)
    };
    blocks.iter().try_for_each(check)
}

/// Calls `found` with each remark on the inode, possibly more than once.
pub(super) fn remarks(inode: &Inode, info: &Info, found: &mut dyn FnMut(Remark)) {
    let mut obstacles = Vec::new();
    obstacles.extend(obstacle::name(&inode.name).err());
    let in_acl = inode.acl.iter().filter_map(|entry| entry.name.as_ref());
    let mut owners = [&inode.owner, &inode.group].into_iter().chain(in_acl);
    obstacles.extend(owners.find_map(|name| obstacle::owner(name).err()));
    for xattr in &inode.xattrs {
        let namespace = match xattr.namespace {
            Stored::User => XAttrNamespace::User,
            Stored::Trusted => XAttrNamespace::Trusted,
            Stored::Security => XAttrNamespace::Security,
            Stored::System => XAttrNamespace::System,
            Stored::Raw => XAttrNamespace::Raw,
        };
        let name = XAttrName { namespace, name: xattr.name.to_string() };
        obstacles.extend(obstacle::xattr(&name, &xattr.value).err());
        match (namespace, &*xattr.name) {
            (XAttrNamespace::User, "hdfs.sps") => found(Remark::Satisfier),
            (XAttrNamespace::System, "hdfs.snapshot.deleted") => found(Remark::DeletedSnapshot),
            (XAttrNamespace::Raw, ZONE_XATTR) => found(Remark::Zone),
            _ => {}
        }
    }
    let policy = match &inode.body {
        Body::File(file) => {
            obstacles.extend(obstacle::file(file.replication.into(), file.blocks.len()).err());
            // The file says whether a negative id is that of a group, or a random one.
            if file.ec_policy.is_none() {
                obstacles.extend(blocks(&file.blocks, info).err());
            }
            file.storage_policy
        }
        Body::Directory(directory) => {
            if directory.type_quotas.iter().any(|(storage_type, _)| *storage_type == RAM_DISK) {
                found(Remark::RamDiskQuota);
            }
            directory.storage_policy
        }
        Body::Symlink => {
            obstacles.push(Obstacle::SymbolicLink);
            0
        }
    };
    obstacles.extend(obstacle::storage_policy(policy).err());
    if policy == LAZY_PERSIST {
        found(Remark::LazyPersist);
    }
    obstacles.into_iter().map(Remark::Stops).for_each(found);
}
