//! Encodes statuses and listings directly from inodes. Pure.
//!
//! The generated messages own their strings, and compute each length once for every level of
//! nesting, which makes listings slow. A test compares the bytes with theirs.

use metafs_namespace::inode::Inode;
use metafs_namespace::{Format, Page};

use super::convert::{encryption_info, flags, shown_policy};
use super::encoder::Encoder;
use crate::ec_policy::to_proto;
use crate::proto::hdfs::hdfs_file_status_proto::FileType;

/// Usual size of an encoded status in bytes.
const STATUS_SIZE: usize = 96;

/// Returns a `GetFileInfoResponseProto`.
pub(super) fn file_info(inode: &Inode, format: Format) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(STATUS_SIZE);
    put_status(&mut Encoder(&mut bytes), 1, inode, "", format, |_| {});
    bytes
}

/// Returns a `GetListingResponseProto`.
pub(super) fn listing(page: &Page) -> Vec<u8> {
    page.encoded(|page| encode_listing(page.entries(), page.remaining, page.format))
}

fn encode_listing<'a>(
    entries: impl ExactSizeIterator<Item = (&'a Inode, &'a str)>,
    remaining: u32,
    format: Format,
) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(entries.len() * STATUS_SIZE);
    let mut out = Encoder(&mut bytes);
    let start = out.begin_message(1);
    entries.for_each(|(inode, name)| put_status(&mut out, 1, inode, name, format, |_| {}));
    out.number(2, remaining.into());
    out.end_message(start);
    bytes
}

/// Appends a `HdfsFileStatusProto`. `locations` may append that field.
pub(super) fn put_status(
    out: &mut Encoder<'_>,
    field: u64,
    inode: &Inode,
    name: &str,
    format: Format,
    locations: impl FnOnce(&mut Encoder<'_>),
) {
    let (start, file) = (out.begin_message(field), inode.file());
    let children = inode.directory().map_or(0, |directory| directory.children);
    out.number(1, file.map_or(FileType::IsDir, |_| FileType::IsFile) as u64);
    out.bytes(2, name.as_bytes());
    out.number(3, file.map_or(0, |file| file.length));
    let permission = out.begin_message(4);
    out.number(1, inode.permission.into());
    out.end_message(permission);
    out.bytes(5, inode.owner.as_bytes());
    out.bytes(6, inode.group.as_bytes());
    out.number(7, inode.mtime.cast_unsigned());
    out.number(8, inode.atime.cast_unsigned());
    out.number(10, file.map_or(0, |file| file.replication.into()));
    out.number(11, file.map_or(0, |file| file.block_size));
    locations(out);
    out.number(13, inode.id);
    out.number(14, children.min(i32::MAX.cast_unsigned()).into());
    if let Some(info) = encryption_info(inode.encryption.as_deref()) {
        out.message(15, &info);
    }
    out.number(16, shown_policy(inode.storage_policy, format).into());
    let ec_policy = inode.ec_policy();
    if let Some(policy) = ec_policy {
        out.message(17, &to_proto(policy));
    }
    let flags = flags(
        inode.acl.is_some(),
        inode.encryption.is_some(),
        ec_policy.is_some(),
        inode.is_snapshottable(),
    );
    out.number(18, flags.into());
    out.end_message(start);
}

#[cfg(test)]
mod tests {
    use metafs_namespace::erasure_coding::{EcPolicy, Scheme};
    use metafs_namespace::inode::{Body, DirectoryBody, FileBody, Usage};
    use metafs_namespace::reply::FileStatus;
    use proptest::prelude::*;
    use prost::Message;

    use super::super::convert;
    use super::*;
    use crate::proto::hdfs::{
        DirectoryListingProto, GetFileInfoResponseProto, GetListingResponseProto,
    };

    fn body() -> impl Strategy<Value = Body> {
        let file = any::<(u64, u16, u64)>().prop_map(|(length, replication, block_size)| {
            Body::File(FileBody { length, replication, block_size, lease: None, striped: None })
        });
        let directory = (any::<u32>(), 0..3_u8).prop_map(|(children, id)| {
            let scheme = EcPolicy::built_in(id).map(Scheme::Striped).into();
            let below = Usage::default();
            Body::Directory(DirectoryBody {
                children,
                below,
                quota: None,
                space_quota: None,
                scheme,
            })
        });
        prop_oneof![file, directory]
    }

    prop_compose! {
        fn inode()(
            (id, permission, mtime, atime, has_acl) in any::<(u64, u16, i64, i64, bool)>(),
            (name, owner, group) in (".{0,100}", ".{0,9}", ".{0,9}"),
            body in body(),
            storage_policy: u8,
        ) -> Inode {
            let (owner, group) = (owner.into(), group.into());
            let acl = has_acl.then(|| Vec::new().into());
            let (name, parent, xattrs) = (name.into(), 0, 0);
            Inode {
                id, parent, name, owner, group, permission, mtime, atime, acl, xattrs, body,
                storage_policy, reserved: 0, disk_below: 0, type_quotas: Default::default(),
                types_below: Default::default(), counts_by_type: false, snapshots: Default::default(),
                has_key: false,
                encryption: None,
            }
        }
    }

    proptest! {
        #[test]
        fn bytes_equal_those_of_the_generated_messages(
            inodes in prop::collection::vec(inode(), 0..5),
            remaining_entries in any::<u32>(),
            format in prop::sample::select(vec![Format::V3, Format::V4]),
        ) {
            let mut partial_listing = Vec::new();
            for inode in &inodes {
                let fs = Some(convert::shown_status(FileStatus::of(inode, ""), format));
                let expected = GetFileInfoResponseProto { fs }.encode_to_vec();
                prop_assert_eq!(file_info(inode, format), expected);
                let status = FileStatus::of(inode, &inode.name);
                partial_listing.push(convert::shown_status(status, format));
            }
            let dir_list = Some(DirectoryListingProto { partial_listing, remaining_entries });
            let expected = GetListingResponseProto { dir_list }.encode_to_vec();
            let entries = inodes.iter().map(|inode| (inode, inode.name.as_str()));
            prop_assert_eq!(encode_listing(entries, remaining_entries, format), expected);
        }
    }
}
