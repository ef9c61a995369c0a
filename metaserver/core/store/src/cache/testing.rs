//! An inode for the tests of the tables.

use metafs_namespace::inode::{Body, FileBody, Inode};

pub fn test_file(id: u64, parent: u64, name: &str, owner: &str) -> Inode {
    let body = FileBody {
        length: 1 << 20,
        replication: 3,
        block_size: 128 << 20,
        lease: None,
        striped: None,
    };
    Inode {
        id,
        parent,
        name: name.into(),
        owner: owner.into(),
        group: "supergroup".into(),
        permission: 0o644,
        mtime: 1 << 41,
        atime: 1 << 41,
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
        body: Body::File(body),
    }
}
