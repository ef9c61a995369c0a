//! The records of directory entries and of blocks. Pure.
//!
//! The value of an entry is its kind and the id of its inode. For a closed file, the row of the
//! inode may follow. The value of a block is its row.

use std::cell::RefCell;
use std::sync::Arc;

use metafs_namespace::blocks::{Block, FEW_BLOCKS};
use metafs_namespace::inode::{Dentry, Inode, Kind};
use metafs_namespace::keys;

use super::delta::MAX_LENGTH;
use super::group::Group;
use super::groups::Key;
use crate::place::Place;

const ENTRY_LENGTH: usize = 9;

/// The blocks of so many successive inode ids are one group.
const IDS_PER_GROUP: u64 = 1024;

const _: () = assert!(IDS_PER_GROUP * FEW_BLOCKS as u64 <= 1 << 16, "a name has two bytes");

thread_local! {
    /// Saves an allocation for each inode that is encoded.
    static VALUE: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

pub(super) fn encode_entry(entry: Dentry) -> [u8; ENTRY_LENGTH] {
    let mut value = [u8::from(entry.kind == Kind::File); ENTRY_LENGTH];
    value[1..].copy_from_slice(&entry.child.to_le_bytes());
    value
}

/// `None`: the name is absent.
pub(super) fn decode_entry(value: &[u8]) -> Option<Dentry> {
    let (kind, rest) = value.split_first()?;
    let kind = if *kind == 0 { Kind::Directory } else { Kind::File };
    Some(Dentry { child: u64::from_le_bytes(*rest.first_chunk()?), kind })
}

/// Returns the inode in the value of an entry, if there is one.
pub(super) fn decode_file(parent: u64, name: &[u8], value: &[u8]) -> Option<Arc<Inode>> {
    let row = value.get(ENTRY_LENGTH..).filter(|row| !row.is_empty())?;
    let mut inode: Inode = keys::decode(&[], row).ok()?;
    (inode.id, inode.parent) = (decode_entry(value)?.child, parent);
    inode.name = str::from_utf8(name).ok()?.into();
    Some(Arc::new(inode))
}

pub(super) fn is_open(inode: &Inode) -> bool {
    inode.file().is_some_and(|file| file.lease.is_some())
}

/// Appends the row of a file. Returns whether the value then fits, and has all of the inode.
fn append_file(file: &Inode, value: &mut Vec<u8>) -> bool {
    // The record has these three.
    let rest = Inode { id: 0, parent: 0, name: Default::default(), ..file.clone() };
    if keys::append(&rest, value).is_err() || value.len() > MAX_LENGTH {
        return false;
    }
    // In the row, an ACL that has a row of its own is empty.
    let has_entries = |row: Inode| row.acl.is_some_and(|acl| !acl.is_empty());
    file.acl.is_none() || keys::decode(&[], &value[ENTRY_LENGTH..]).is_ok_and(has_entries)
}

/// Replaces or drops the inode at a file's own place, if the group of its directory has that entry
/// and the entry points to it. Returns whether the group then has the inode.
pub(super) fn set_file(group: &mut Group, file: &Inode) -> bool {
    let entry = encode_entry(Dentry { child: file.id, kind: Kind::File });
    let (place, mut space) = (Place::of(file), [0; MAX_LENGTH]);
    let Some(old) = group.get(place, &mut space).filter(|old| old.starts_with(&entry)) else {
        return false;
    };
    VALUE.with_borrow_mut(|value| {
        value.clear();
        value.extend_from_slice(&entry);
        // An open file changes soon.
        let is_kept = !is_open(file) && append_file(file, value);
        let new = if is_kept { &value[..] } else { &entry[..] };
        if new != old {
            group.put(place, new);
        }
        is_kept
    })
}

/// Where the record of a block is.
///
/// It is not with the file's entry, because a batch can change a block without reading its inode.
pub(super) struct BlockName {
    group: u64,
    name: [u8; 2],
}

impl BlockName {
    /// `None`: queries scan the blocks of such a long file.
    pub fn new(file: u64, index: u32) -> Option<Self> {
        let number = file % IDS_PER_GROUP * u64::from(FEW_BLOCKS) + u64::from(index);
        let name = (number as u16).to_le_bytes();
        (index < FEW_BLOCKS).then_some(Self { group: file / IDS_PER_GROUP, name })
    }

    pub fn key(&self) -> Key {
        Key::Blocks(self.group)
    }

    pub fn place(&self) -> Place<'_> {
        Place::new(self.group, &self.name)
    }
}

/// Whether the row of a block is worth keeping: it has no pipeline, which is long and changes soon.
pub(super) fn is_settled(row: &[u8]) -> bool {
    // The version byte, the first field, and whether the second one is set.
    matches!(postcard::from_bytes::<(u8, Block, bool)>(row), Ok((_, _, false)))
}
