//! An inode without its place in the tree, and the counts of a directory.

use bytes::Bytes;
use smol_str::SmolStr;

use crate::acl::AclEntry;
use crate::blocks::{Block, Blocks, FileBlock};
use crate::erasure_coding::Scheme;
use crate::error::RowsError;
use crate::inode::{Body, DirectoryBody, FileBody, Inode, Usage};
use crate::keys;
use crate::quota::storage_type::StorageType;
use crate::quota::usage::Delta;
use crate::tiers::storage_policy::StoragePolicy;
use crate::xattr::XAttrName;

/// What files and directories have in common; see [`Inode`].
#[derive(Clone, Debug, Default)]
pub struct Attributes {
    pub id: u64,
    pub owner: SmolStr,
    pub group: SmolStr,
    pub permission: u16,
    pub mtime: i64,
    pub atime: i64,
    pub acl: Vec<AclEntry>,
    pub xattrs: Vec<(XAttrName, Vec<u8>)>,
    pub storage_policy: Option<StoragePolicy>,
}

/// A file or a directory, without its name and its entries.
#[derive(Debug)]
pub struct Item {
    pub(super) inode: Inode,
    xattrs: Vec<(XAttrName, Vec<u8>)>,
    /// As they are now. In a snapshot, the file may end inside the last one.
    pub(super) blocks: Vec<FileBlock>,
}

impl Item {
    pub fn directory(
        attributes: Attributes,
        (quota, space_quota): (Option<u64>, Option<u64>),
        type_quotas: impl IntoIterator<Item = (StorageType, u64)>,
    ) -> Self {
        let body = DirectoryBody {
            children: 0,
            below: Usage::default(),
            quota,
            space_quota,
            scheme: Default::default(),
        };
        let mut item = Self::new(attributes, Body::Directory(body), Vec::new());
        for (storage_type, quota) in type_quotas {
            item.inode.type_quotas.set(storage_type, Some(quota));
        }
        item
    }

    /// Gives a directory its own erasure coding policy.
    #[must_use]
    pub fn with_scheme(mut self, scheme: Option<Scheme>) -> Self {
        self.inode.set_scheme(scheme);
        self
    }

    /// `file.length` must end in the last block, and at its end unless the file is in a snapshot.
    ///
    /// # Errors
    /// If no file can have these numbers.
    pub fn file(
        attributes: Attributes,
        file: FileBody,
        blocks: Vec<FileBlock>,
    ) -> Result<Self, RowsError> {
        let written = blocks.last().filter(|last| last.is_being_written() && file.lease.is_some());
        let reserved = written.map_or(0, |last| file.rest_of_block(last.block.length));
        let body = match u32::try_from(blocks.len()).unwrap_or(u32::MAX) {
            0 => Body::File(file),
            count => Body::BlockFile(file, Blocks { count }),
        };
        let mut item = Self::new(attributes, body, blocks);
        item.inode.reserved = reserved;
        if let Some(striping) = item.inode.striping() {
            item.blocks.iter_mut().for_each(|block| block.striping = Some(striping));
            let parities = item.extents().into_iter().map(|it| striping.parity_bytes(it.length));
            item.inode.set_parity(parities.fold(0, u64::saturating_add));
        }
        verify(&item.inode).map(|()| item)
    }

    fn new(attributes: Attributes, body: Body, blocks: Vec<FileBlock>) -> Self {
        let Attributes { id, owner, group, permission, mtime, atime, acl, xattrs, storage_policy } =
            attributes;
        let mut inode = Inode {
            id,
            parent: 0,
            name: SmolStr::default(),
            owner,
            group,
            permission,
            mtime,
            atime,
            acl: (!acl.is_empty()).then(|| acl.into()),
            xattrs: u16::try_from(xattrs.len()).unwrap_or(u16::MAX),
            body,
            storage_policy: storage_policy.map_or(0, StoragePolicy::id),
            reserved: 0,
            disk_below: 0,
            type_quotas: Default::default(),
            types_below: Default::default(),
            counts_by_type: storage_policy.is_some(),
            snapshots: Default::default(),
            has_key: false,
            encryption: None,
        };
        inode.has_key = xattrs.iter().any(|(name, _)| name.holds_key_of() == Some(inode.kind()));
        Self { inode, xattrs, blocks }
    }

    pub fn id(&self) -> u64 {
        self.inode.id
    }

    /// Its own storage policy.
    pub fn policy(&self) -> Option<StoragePolicy> {
        let id = self.inode.storage_policy;
        (id != 0).then(|| StoragePolicy::of(id))
    }

    pub(super) fn placed(&self, parent: u64, name: SmolStr, below: Below) -> Inode {
        let mut inode = Inode { parent, name, ..self.inode.clone() };
        if let Body::Directory(directory) = &mut inode.body {
            let Below { children, counts } = below;
            (directory.children, directory.below) = (children, counts.usage());
            inode.disk_below = counts.disk.unsigned_abs();
            inode.types_below.add(counts.types);
        }
        inode
    }

    /// The rows of the placed `inode`, of its ACL if that is large, and of its xattrs.
    pub(super) fn attribute_rows(&self, inode: &Inode) -> Result<Vec<(Vec<u8>, Bytes)>, RowsError> {
        verify(inode)?;
        let mut rows = vec![(keys::inode(inode.id), keys::encode(inode)?)];
        if let Some(acl) = inode.large_acl() {
            rows.push((keys::acl(inode.id), keys::encode(&acl.to_vec())?));
        }
        let xattrs = self.xattrs.iter();
        rows.extend(xattrs.map(|(name, it)| (keys::xattr(inode.id, name), keys::encode_raw(it))));
        Ok(rows)
    }

    /// The part of each block that belongs to the file.
    pub(super) fn extents(&self) -> Vec<Block> {
        let mut rest = self.inode.usage().length;
        let extent = |stored: &FileBlock| {
            let length = stored.block.length.min(rest);
            rest -= length;
            Block { length, ..stored.block }
        };
        self.blocks.iter().map(extent).collect()
    }

    /// 0 for a directory.
    pub(super) fn replication(&self) -> u16 {
        self.inode.file().map_or(0, |file| file.replication)
    }
}

/// An import would refuse such an inode, but only after it has written the rows before.
fn verify(inode: &Inode) -> Result<(), RowsError> {
    let has_block_size = inode.file().is_none_or(|file| file.block_size > 0);
    if inode.is_plausible() && has_block_size && inode.xattrs < u16::MAX {
        return Ok(());
    }
    let reason = format!("inode {} has an impossible size, count or replication", inode.id);
    Err(keys::corrupt(&keys::inode(inode.id), reason))
}

/// The counts of some or all entries of a directory, with the trees below them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Below {
    children: u32,
    counts: Delta,
}

impl Below {
    /// Adds an entry: a file, or a directory with `below`.
    pub fn add(&mut self, item: &Item, below: Self) {
        let counts = match item.inode.body {
            Body::Directory(_) => {
                Delta { directories: below.counts.directories + 1, ..below.counts }
                    .above(&item.inode)
            }
            Body::File(_) | Body::BlockFile(..) => Delta::of(&item.inode),
        };
        *self =
            Self { children: self.children.saturating_add(1), counts: self.counts.plus(counts) };
    }

    /// Like [`Self::add`] for a directory of which only the storage policy is known.
    pub fn add_directory(&mut self, storage_policy: Option<StoragePolicy>, below: Self) {
        let attributes = Attributes { storage_policy, ..Attributes::default() };
        self.add(&Item::directory(attributes, (None, None), []), below);
    }
}
