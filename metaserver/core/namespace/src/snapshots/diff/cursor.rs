//! Where a diff continues.
//!
//! Clients see a cursor, and can make one up. So it never stops among the rows of an inode outside
//! of the compared tree, nor among xattrs, whose keys contain names that may be hidden.
//! [`super::step`] says where it may stop among the entries of a directory.

use std::fmt::Write as _;

use super::climb::Climbs;
use crate::keys::table;
use crate::snapshots::keys::{inode_of, row_at};

/// The tables that snapshots save, in the order in which a diff visits the rows of an inode.
pub(super) const TABLES: [u8; 6] =
    [table::DENTRY, table::INODE, table::XATTR, table::CONTENT, table::ACL, table::BLOCK];

/// Sorts after the end of each key of an entry, an xattr or a block.
const END: [u8; 5] = [u8::MAX; 5];

/// The start of a step: a client's cursor, or what the previous step has left.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DiffStart {
    pub(super) cursor: String,
    /// `None`: a page may end here. Otherwise the weight of the changes since the last such place.
    pub(super) reported: Option<usize>,
    /// Of the earlier version and the later one.
    pub(super) climbs: [Climbs; 2],
}

impl From<&str> for DiffStart {
    fn from(cursor: &str) -> Self {
        Self { cursor: cursor.into(), ..Self::default() }
    }
}

impl DiffStart {
    /// The cursor for a client, if a page may end here.
    pub fn cursor(&self) -> Option<&str> {
        self.reported.is_none().then_some(self.cursor.as_str())
    }
}

/// The start of a position that all entries of its directory share; `None` for other rows.
pub(super) fn entries_at(position: &[u8]) -> Option<[u8; 9]> {
    let (start, name) = position.split_first_chunk::<9>()?;
    (start[8] == table::DENTRY && *name != END).then_some(*start)
}

#[derive(Clone)]
pub(super) struct Cursor {
    /// Of the last row that was compared; see [`row_at`].
    pub position: Vec<u8>,
    /// Whether the inode of that row has been reported as modified.
    pub is_reported: bool,
}

impl Cursor {
    pub fn parse(text: &str) -> Option<Self> {
        let byte = |pair| u8::from_str_radix(std::str::from_utf8(pair).ok()?, 16).ok();
        let mut position: Vec<u8> = text.as_bytes().chunks(2).map(byte).collect::<Option<_>>()?;
        let is_reported = position.pop() == Some(1);
        if position.get(8) == Some(&table::XATTR) && position[9..] != END {
            position.truncate(9);
        }
        (text.is_empty() || row_at(&position).is_some()).then_some(Self { position, is_reported })
    }

    pub fn to_text(&self) -> String {
        let mut text = String::new();
        let flag = (!self.position.is_empty()).then_some(u8::from(self.is_reported));
        for byte in self.position.iter().chain(&flag) {
            let _ = write!(text, "{byte:02x}");
        }
        text
    }

    pub fn inode(&self) -> Option<u64> {
        inode_of(&row_at(&self.position)?)
    }

    pub fn advance(&mut self, position: Vec<u8>) {
        self.is_reported &= self.position.get(..8) == position.get(..8);
        self.position = position;
    }

    pub fn pass_entries(&mut self) {
        self.pass(table::DENTRY);
    }

    pub fn pass_xattrs(&mut self) {
        self.pass(table::XATTR);
    }

    pub fn pass_inode(&mut self) {
        self.pass(table::BLOCK);
    }

    fn pass(&mut self, table: u8) {
        self.position.truncate(8);
        self.position.push(table);
        self.position.extend(END);
    }
}
