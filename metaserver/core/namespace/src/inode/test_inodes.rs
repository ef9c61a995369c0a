//! Inodes for unit tests, owned by `alice:staff`.

use crate::inode::{Body, DirectoryBody, FileBody, Inode, Usage};

/// An empty directory.
pub(crate) fn directory(permission: u16) -> Inode {
    inode(
        permission,
        Body::Directory(DirectoryBody {
            children: 0,
            below: Usage::default(),
            quota: None,
            space_quota: None,
            scheme: Default::default(),
        }),
    )
}

/// An empty file.
pub(crate) fn file(permission: u16) -> Inode {
    let file = FileBody { length: 0, replication: 1, block_size: 1, lease: None, striped: None };
    inode(permission, Body::File(file))
}

fn inode(permission: u16, body: Body) -> Inode {
    Inode {
        id: 1,
        parent: 0,
        name: "x".into(),
        owner: "alice".into(),
        group: "staff".into(),
        permission,
        mtime: 0,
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
        body,
    }
}
