//! Generates an export with large trees of ordinary users' directories, for `metactl import`.
//!
//! The trees are in `/trees`, where everyone may create and delete them.

use std::io::Write;

use bytes::Bytes;
use metafs_namespace::inode::{Body, Dentry, DirectoryBody, Inode, Kind, ROOT, Usage};
use metafs_namespace::keys::{self, row_hash};
use metafs_namespace::state::State;
use metafs_namespace::{MemoryRows, RowsError, read_state};

use crate::cluster::SUPERUSER;
use crate::tree::write_export;

/// A tree of directories with two levels.
#[derive(Clone, Debug)]
pub struct DirectoryTree {
    /// The name in `/trees`.
    pub name: &'static str,
    pub owner: &'static str,
    /// Approximate number of directories below the top.
    pub count: u64,
    /// Whether the superuser owns the last directory of the first level. It is not empty, so the
    /// tree's owner may not delete it.
    pub ends_with_foreign_directory: bool,
}

impl DirectoryTree {
    /// The number of directories on the first level, and in each of them.
    fn shape(&self) -> (u64, u64) {
        let each = self.count.isqrt().max(2);
        (self.count.div_ceil(each + 1), each)
    }

    /// The exact number of directories below the top.
    fn below(&self) -> u64 {
        let (first_level, each) = self.shape();
        first_level * (each + 1)
    }
}

#[derive(Default)]
struct Builder {
    rows: MemoryRows,
    checksum: u128,
    inodes: u64,
    scratch: Vec<u8>,
}

struct Directory<'d> {
    parent: u64,
    name: String,
    owner: &'d str,
    permission: u16,
    children: u64,
    below: u64,
}

impl Builder {
    fn put(&mut self, key: Vec<u8>, value: Bytes) {
        self.checksum = self.checksum.wrapping_add(row_hash(&key, &value, &mut self.scratch));
        self.rows.rows.insert(key, value);
    }

    /// Adds a directory and returns its inode id.
    fn add(&mut self, directory: Directory<'_>) -> Result<u64, RowsError> {
        let Directory { parent, name, owner, permission, children, below } = directory;
        let id = ROOT + self.inodes;
        self.inodes += 1;
        if parent != 0 {
            let entry = keys::encode(&Dentry { child: id, kind: Kind::Directory })?;
            self.put(keys::dentry(parent, name.as_bytes()), entry);
        }
        let inode = Inode {
            id,
            parent,
            name: name.into(),
            owner: owner.into(),
            group: owner.into(),
            permission,
            mtime: 1_700_000_000_000,
            atime: 0,
            acl: None,
            xattrs: 0,
            storage_policy: 0,
            reserved: 0,
            disk_below: 0,
            type_quotas: Default::default(),
            types_below: Default::default(),
            counts_by_type: false,
            snapshots: Default::default(),
            has_key: false,
            encryption: None,
            body: Body::Directory(DirectoryBody {
                children: u32::try_from(children).unwrap_or(u32::MAX),
                below: Usage { directories: below, ..Usage::default() },
                quota: (parent == 0).then_some(i64::MAX as u64),
                space_quota: None,
                scheme: Default::default(),
            }),
        };
        self.put(keys::inode(id), keys::encode(&inode)?);
        Ok(id)
    }
}

/// Writes an export with these trees.
pub fn export(trees: &[DirectoryTree], out: &mut impl Write) -> anyhow::Result<()> {
    let mut builder = Builder::default();
    let below: u64 = trees.iter().map(|tree| tree.below() + 1).sum();
    let of_superuser = |parent, name: &str, permission, children, below| {
        let name = name.to_owned();
        Directory { parent, name, owner: SUPERUSER, permission, children, below }
    };
    let root = builder.add(of_superuser(0, "", 0o755, 1, below + 1))?;
    let all = builder.add(of_superuser(root, "trees", 0o777, trees.len() as u64, below))?;
    for tree in trees {
        let (first_level, each) = tree.shape();
        let of_owner = |parent, name, children, below| Directory {
            parent,
            name,
            owner: tree.owner,
            permission: 0o755,
            children,
            below,
        };
        let top = builder.add(of_owner(all, tree.name.to_owned(), first_level, tree.below()))?;
        for number in 0..first_level {
            let directory = of_owner(top, format!("d{number:06}"), each, each);
            let is_foreign = tree.ends_with_foreign_directory && number + 1 == first_level;
            let owner = if is_foreign { SUPERUSER } else { tree.owner };
            let id = builder.add(Directory { owner, ..directory })?;
            for number in 0..each {
                builder.add(of_owner(id, format!("e{number:06}"), 0, 0))?;
            }
        }
    }
    let Builder { mut rows, checksum, inodes, .. } = builder;
    let state = State { next_inode: ROOT + inodes, checksum, ..read_state(&rows)? };
    rows.rows.insert(keys::STATE_KEY.to_vec(), keys::encode(&state)?);
    write_export(&rows, out)
}
