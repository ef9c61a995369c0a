//! Converts one inode of an image, unless it is an obstacle.

use std::net::IpAddr;

use metafs_hdfs_storage::image::{self, AclKind, Body, Info};
use metafs_namespace::acl::{AclEntry, AclScope, AclType};
use metafs_namespace::blocks::{Block, FileBlock, RECOVERY_HOLDER, Recovery};
use metafs_namespace::build::{Attributes, Item};
use metafs_namespace::erasure_coding::{EcPolicy, PolicyTable, REPLICATION, Scheme};
use metafs_namespace::inode::{FileBody, OpenFile, Striped};
use metafs_namespace::storage_type::StorageType;
use metafs_namespace::xattr::{XAttrName, XAttrNamespace};

use super::Flaw;
use crate::check::obstacle::{self, Obstacle, XattrUse};
use crate::ec_policies::is_counted_group;

const RECOVERY: Recovery = Recovery { stamp: None, truncates: false };

/// What the inodes of an image refer to.
pub struct Context {
    pub info: Info,
    /// The error says why no file can be striped.
    pub policies: Result<PolicyTable, Obstacle>,
}

impl Context {
    fn policy(&self, file: &image::File) -> Result<Option<EcPolicy>, Obstacle> {
        let Some(id) = file.ec_policy else { return Ok(None) };
        let table = self.policies.as_ref().map_err(|obstacle| *obstacle)?;
        Ok(Some(table.get(id).ok_or(Obstacle::EcPolicy)?.policy))
    }

    fn scheme(&self, directory: &image::Inode) -> Result<Option<Scheme>, Obstacle> {
        for xattr in &directory.xattrs {
            if let XattrUse::Scheme(name) = obstacle::xattr(&xattr_name(xattr), &xattr.value)? {
                return match &self.policies {
                    Ok(table) => table.scheme(name).map(Some).ok_or(Obstacle::EcPolicy),
                    Err(_) if name == REPLICATION => Ok(None),
                    Err(obstacle) => Err(*obstacle),
                };
            }
        }
        Ok(None)
    }
}

/// How much of a file counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Extent {
    Live,
    /// In a snapshot, where it is closed. A writer of a deleted file cannot finish its last block.
    Saved {
        length: u64,
        abandoned_block: Option<u64>,
    },
}

/// The bytes of a file's blocks; 0 for other inodes.
pub fn length(inode: &image::Inode) -> u64 {
    let Body::File(file) = &inode.body else { return 0 };
    file.blocks.iter().fold(0, |sum, block| block.length.saturating_add(sum))
}

/// The id of the block that a client writes.
///
/// An image does not say whether the last block of an open file is complete. One that is full
/// counts as complete, because an append then continues with a new block. So does a group that ends
/// inside a stripe: only its writer's last bytes do that, and a recovery would cut them off.
pub fn written_block(inode: &image::Inode, context: &Context) -> Option<u64> {
    let Body::File(file) = &inode.body else { return None };
    let last = file.blocks.last().filter(|_| file.holder.is_some())?;
    let is_written = match context.policy(file).ok()? {
        None => last.length < file.block_size,
        Some(EcPolicy { striping, .. }) => {
            let recovers = file.holder.as_ref().is_some_and(|it| it.starts_with(RECOVERY_HOLDER));
            last.length < striping.capacity(file.block_size)
                && (recovers || last.length.is_multiple_of(striping.stripe()))
        }
    };
    is_written.then_some(last.id)
}

pub fn name(id: u64, bytes: &[u8]) -> Result<&str, Flaw> {
    let name = obstacle::name(bytes).map_err(|obstacle| Flaw::Obstacle(id, obstacle))?;
    if name.contains('/') || name.is_empty() != (id == image::ROOT) {
        return Err(Flaw::Inode(id, format!("it has the name {name:?}")));
    }
    Ok(name)
}

pub fn item(inode: &image::Inode, extent: Extent, context: &Context) -> Result<Item, Flaw> {
    let stops = |obstacle| Flaw::Obstacle(inode.id, obstacle);
    match &inode.body {
        Body::Symlink => Err(stops(Obstacle::SymbolicLink)),
        Body::Directory(directory) => {
            let attributes = attributes(inode, 0, directory.storage_policy).map_err(stops)?;
            let by_type = directory.type_quotas.iter();
            let by_type = by_type.filter_map(|(kind, quota)| Some((storage_type(*kind)?, *quota)));
            let item =
                Item::directory(attributes, (directory.quota, directory.space_quota), by_type);
            Ok(item.with_scheme(context.scheme(inode).map_err(stops)?))
        }
        Body::File(file) => {
            let striped = context.policy(file).map_err(stops)?.map(Striped::of);
            check_blocks(inode.id, file, &context.info)?;
            let attributes = attributes(inode, file.atime, file.storage_policy).map_err(stops)?;
            let (length, lease, blocks) = match extent {
                Extent::Live => {
                    let lease = file
                        .holder
                        .as_deref()
                        .map(|it| lease(inode.id, it, file.host))
                        .transpose()?;
                    let recovers = lease.as_ref().is_some_and(|it| &*it.holder == RECOVERY_HOLDER);
                    (
                        length(inode),
                        lease,
                        blocks(&file.blocks, written_block(inode, context), recovers),
                    )
                }
                Extent::Saved { length, abandoned_block } => {
                    let mut start = 0_u64;
                    let needed = file.blocks.iter().take_while(|block| {
                        let is_needed = start < length;
                        start = start.saturating_add(block.length);
                        is_needed
                    });
                    (length, None, blocks(&file.blocks[..needed.count()], abandoned_block, true))
                }
            };
            let (replication, block_size) = (file.replication, file.block_size);
            Item::file(
                attributes,
                FileBody { length, replication, block_size, lease, striped },
                blocks,
            )
            .map_err(|error| match Flaw::from(error) {
                Flaw::Damaged(how) => Flaw::Inode(inode.id, how),
                flaw => flaw,
            })
        }
    }
}

fn check_blocks(id: u64, file: &image::File, info: &Info) -> Result<(), Flaw> {
    let stops = |obstacle| Flaw::Obstacle(id, obstacle);
    obstacle::file(file.replication.into(), file.blocks.len()).map_err(stops)?;
    file.blocks.iter().try_for_each(|block| match file.ec_policy {
        None => obstacle::block(block.id, block.stamp, info.last_block, info.legacy_stamp_limit)
            .map_err(stops),
        Some(_) if is_counted_group(block.id, info) => Ok(()),
        Some(_) => Err(Flaw::Inode(id, format!("HDFS has no group {}", block.id.cast_signed()))),
    })
}

fn blocks(stored: &[image::Block], written: Option<u64>, recovers: bool) -> Vec<FileBlock> {
    let convert = |&image::Block { id, stamp, length }: &image::Block| {
        let block = Block { id, generation_stamp: stamp, length };
        if written != Some(id) {
            return FileBlock::committed(block);
        }
        FileBlock { recovery: recovers.then_some(RECOVERY), ..FileBlock::written_in_hdfs(block) }
    };
    stored.iter().map(convert).collect()
}

fn lease(id: u64, holder: &str, host: Option<IpAddr>) -> Result<OpenFile, Flaw> {
    if holder.contains('\0') {
        return Err(Flaw::Inode(id, format!("its writer has the name {holder:?}")));
    }
    // The NameNode adds a time to its own name.
    let holder = if holder.starts_with(RECOVERY_HOLDER) { RECOVERY_HOLDER } else { holder };
    Ok(OpenFile { holder: holder.into(), append: true, host })
}

/// `None` for `RAM_DISK`, whose quota has no effect.
fn storage_type(number: u32) -> Option<StorageType> {
    match number {
        1 => Some(StorageType::Disk),
        2 => Some(StorageType::Ssd),
        3 => Some(StorageType::Archive),
        5 => Some(StorageType::Provided),
        6 => Some(StorageType::Nvdimm),
        _ => None,
    }
}

/// Whether it is an encryption zone, or an encrypted file.
pub(super) fn has_key(inode: &image::Inode) -> bool {
    inode.xattrs.iter().any(|xattr| xattr_name(xattr).holds_key_of().is_some())
}

fn attributes(inode: &image::Inode, atime: i64, policy: u8) -> Result<Attributes, Obstacle> {
    obstacle::owner(&inode.owner)?;
    obstacle::owner(&inode.group)?;
    let mut xattrs = Vec::new();
    for xattr in &inode.xattrs {
        let name = xattr_name(xattr);
        if obstacle::xattr(&name, &xattr.value)? == XattrUse::Keep {
            xattrs.push((name, xattr.value.clone()));
        }
    }
    Ok(Attributes {
        id: inode.id,
        owner: (*inode.owner).into(),
        group: (*inode.group).into(),
        permission: inode.mode & 0o1777,
        mtime: inode.mtime,
        atime,
        acl: inode.acl.iter().map(acl_entry).collect::<Result<_, _>>()?,
        xattrs,
        storage_policy: obstacle::storage_policy(policy)?,
    })
}

fn acl_entry(entry: &image::AclEntry) -> Result<AclEntry, Obstacle> {
    entry.name.as_deref().map(obstacle::owner).transpose()?;
    Ok(AclEntry {
        scope: if entry.is_default { AclScope::Default } else { AclScope::Access },
        kind: match entry.kind {
            AclKind::User => AclType::User,
            AclKind::Group => AclType::Group,
            AclKind::Mask => AclType::Mask,
            AclKind::Other => AclType::Other,
        },
        name: entry.name.as_deref().map(str::to_owned),
        permission: entry.permission,
    })
}

fn xattr_name(xattr: &image::XAttr) -> XAttrName {
    let namespace = match xattr.namespace {
        image::XAttrNamespace::User => XAttrNamespace::User,
        image::XAttrNamespace::Trusted => XAttrNamespace::Trusted,
        image::XAttrNamespace::Security => XAttrNamespace::Security,
        image::XAttrNamespace::System => XAttrNamespace::System,
        image::XAttrNamespace::Raw => XAttrNamespace::Raw,
    };
    XAttrName { namespace, name: (*xattr.name).to_owned() }
}
