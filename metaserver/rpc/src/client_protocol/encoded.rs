//! Encodes the two most frequent responses directly from inodes. Pure.
//!
//! The generated messages own their strings, and compute each length once for every level of
//! nesting. That took a quarter of the time of a listing. A test compares the bytes with theirs.

use metafs_frontend::storage_policy::HOT_ID;
use metafs_namespace::Page;
use metafs_namespace::inode::Inode;

use crate::proto::hdfs::hdfs_file_status_proto::FileType;

/// Usual size of an encoded status in bytes.
const STATUS_SIZE: usize = 96;

/// Returns a `GetFileInfoResponseProto`.
pub(super) fn file_info(inode: &Inode) -> Vec<u8> {
    let mut out = Encoder(Vec::with_capacity(STATUS_SIZE));
    out.status(1, inode, "");
    out.0
}

/// Returns a `GetListingResponseProto`.
pub(super) fn listing(page: &Page) -> Vec<u8> {
    page.encoded(|page| encode_listing(page.entries(), page.remaining))
}

fn encode_listing<'a>(
    entries: impl ExactSizeIterator<Item = (&'a Inode, &'a str)>,
    remaining: u32,
) -> Vec<u8> {
    let mut out = Encoder(Vec::with_capacity(entries.len() * STATUS_SIZE));
    let start = out.begin_message(1);
    entries.for_each(|(inode, name)| out.status(1, inode, name));
    out.number(2, remaining.into());
    out.end_message(start);
    out.0
}

/// Appends the fields of protobuf messages.
struct Encoder(Vec<u8>);

impl Encoder {
    /// Appends a `HdfsFileStatusProto`.
    fn status(&mut self, field: u64, inode: &Inode, name: &str) {
        let (start, file) = (self.begin_message(field), inode.file());
        let children = inode.directory().map_or(0, |directory| directory.children);
        self.number(1, file.map_or(FileType::IsDir, |_| FileType::IsFile) as u64);
        self.text(2, name);
        self.number(3, file.map_or(0, |file| file.length));
        let permission = self.begin_message(4);
        self.number(1, inode.permission.into());
        self.end_message(permission);
        self.text(5, &inode.owner);
        self.text(6, &inode.group);
        self.number(7, inode.mtime.cast_unsigned());
        self.number(8, inode.atime.cast_unsigned());
        self.number(10, file.map_or(0, |file| file.replication.into()));
        self.number(11, file.map_or(0, |file| file.block_size));
        self.number(13, inode.id);
        self.number(14, children.min(i32::MAX.cast_unsigned()).into());
        self.number(16, HOT_ID.into());
        self.number(18, inode.acl.is_some().into());
        self.end_message(start);
    }

    #[inline]
    fn varint(&mut self, mut value: u64) {
        while value >= 0x80 {
            self.0.push(value as u8 | 0x80);
            value >>= 7;
        }
        self.0.push(value as u8);
    }

    #[inline]
    fn number(&mut self, field: u64, value: u64) {
        self.varint(field << 3);
        self.varint(value);
    }

    fn text(&mut self, field: u64, text: &str) {
        let start = self.begin_message(field);
        self.0.extend_from_slice(text.as_bytes());
        self.end_message(start);
    }

    /// Starts a field that has a length, with one byte for it. Returns where its content starts.
    #[inline]
    fn begin_message(&mut self, field: u64) -> usize {
        self.varint(field << 3 | 2);
        self.0.push(0);
        self.0.len()
    }

    /// Sets the length of the field whose content starts at `start`.
    #[inline]
    fn end_message(&mut self, start: usize) {
        let length = self.0.len() - start;
        if length < 0x80 {
            self.0[start - 1] = length as u8;
        } else {
            let mut encoded = Self(Vec::new());
            encoded.varint(length as u64);
            self.0.splice(start - 1..start, encoded.0);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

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
            Body::File(FileBody { length, replication, block_size, lease: None })
        });
        let directory = any::<u32>().prop_map(|children| {
            let below = Usage::default();
            Body::Directory(DirectoryBody { children, below, quota: None, space_quota: None })
        });
        prop_oneof![file, directory]
    }

    prop_compose! {
        fn inode()(
            (id, permission, mtime, atime, has_acl) in any::<(u64, u16, i64, i64, bool)>(),
            (name, owner, group) in (".{0,100}", ".{0,9}", ".{0,9}"),
            body in body(),
        ) -> Inode {
            let (owner, group, acl) = (owner.into(), group.into(), has_acl.then(Arc::default));
            let (name, parent, xattrs) = (name.into(), 0, 0);
            Inode { id, parent, name, owner, group, permission, mtime, atime, acl, xattrs, body }
        }
    }

    proptest! {
        #[test]
        fn bytes_equal_those_of_the_generated_messages(
            inodes in prop::collection::vec(inode(), 0..5),
            remaining_entries in any::<u32>(),
        ) {
            let mut partial_listing = Vec::new();
            for inode in &inodes {
                let fs = Some(convert::status(FileStatus::of(inode, "")));
                prop_assert_eq!(file_info(inode), GetFileInfoResponseProto { fs }.encode_to_vec());
                partial_listing.push(convert::status(FileStatus::of(inode, &inode.name)));
            }
            let dir_list = Some(DirectoryListingProto { partial_listing, remaining_entries });
            let expected = GetListingResponseProto { dir_list }.encode_to_vec();
            let entries = inodes.iter().map(|inode| (inode, inode.name.as_str()));
            prop_assert_eq!(encode_listing(entries, remaining_entries), expected);
        }
    }
}
