//! The keys of the three tables of snapshots.
//!
//! A *row* here is the key of a row of the tree. It starts with a table and an inode id.

use super::SnapshotRef;
use crate::keys::{head, table};

/// The parts of [`table::SNAPSHOT`].
#[derive(Clone, Copy)]
pub(crate) enum Section {
    /// root -> nothing.
    Roots = 0,
    /// (root, id) -> [`super::Snapshot`], the newest first.
    ById = 1,
    /// (root, name) -> id.
    ByName = 2,
    /// id -> [`super::saved::Merge`].
    Deleted = 3,
    /// (id, inode) -> [`super::saved::Lost`].
    Lost = 4,
    /// (root, id, row) -> the space that the root is charged for this stray version.
    Strays = 5,
}

impl Section {
    pub fn of(key: &[u8]) -> Option<Self> {
        let all = [Self::Roots, Self::ById, Self::ByName, Self::Deleted, Self::Lost, Self::Strays];
        all.into_iter().find(|section| key.starts_with(&section.prefix()))
    }

    pub fn prefix(self) -> [u8; 9] {
        head(table::SNAPSHOT, self as u64)
    }

    pub fn key(self, id: impl Into<u64>) -> Vec<u8> {
        [&self.prefix()[..], &id.into().to_be_bytes()].concat()
    }
}

pub(crate) fn by_id(SnapshotRef { root, id }: SnapshotRef) -> Vec<u8> {
    [&Section::ById.key(root)[..], &(!id).to_be_bytes()].concat()
}

pub(crate) fn by_name(root: u64, name: &[u8]) -> Vec<u8> {
    [&Section::ByName.key(root), name].concat()
}

pub(crate) fn lost(snapshot: u32, inode: u64) -> Vec<u8> {
    [&Section::Lost.key(snapshot)[..], &inode.to_be_bytes()].concat()
}

pub(crate) fn stray(SnapshotRef { root, id }: SnapshotRef, row: &[u8]) -> Vec<u8> {
    [&Section::Strays.key(root)[..], &id.to_be_bytes(), row].concat()
}

/// The snapshot and the row in a key of [`stray`].
pub(crate) fn stray_parts(key: &[u8]) -> Option<(SnapshotRef, &[u8])> {
    let (root, rest) = key.get(9..)?.split_first_chunk()?;
    let (id, row) = rest.split_first_chunk()?;
    Some((SnapshotRef { root: u64::from_be_bytes(*root), id: u32::from_be_bytes(*id) }, row))
}

/// The inode that a row belongs to; `None` for the rows that snapshots do not contain.
pub(crate) fn inode_of(row: &[u8]) -> Option<u64> {
    use table::{ACL, BLOCK, CONTENT, DENTRY, INODE, XATTR};
    match row.split_first()? {
        (&(DENTRY | INODE | XATTR | CONTENT | ACL | BLOCK), rest) => {
            Some(u64::from_be_bytes(*rest.first_chunk()?))
        }
        _ => None,
    }
}

/// Prefix of the keys of the saved versions of all rows that start with `start`.
///
/// After the inode id, a NUL becomes NUL and 1. Two NULs end the row. This keeps the order of rows.
pub(crate) fn old_prefix(root: u64, start: &[u8]) -> Vec<u8> {
    let (fixed, rest) = start.split_at(start.len().min(9));
    let mut key = Vec::with_capacity(20 + start.len());
    key.extend_from_slice(&head(table::OLD, root));
    key.extend_from_slice(fixed);
    for byte in rest {
        key.push(*byte);
        key.extend((*byte == 0).then_some(1));
    }
    key
}

/// Prefix of the keys of the saved versions of one row. They sort by snapshot.
pub(crate) fn versions(root: u64, row: &[u8]) -> Vec<u8> {
    let mut key = old_prefix(root, row);
    key.extend_from_slice(&[0, 0]);
    key
}

/// Key of a [`super::saved::Saved`].
pub(crate) fn old(snapshot: SnapshotRef, row: &[u8]) -> Vec<u8> {
    let mut key = versions(snapshot.root, row);
    key.extend_from_slice(&snapshot.id.to_be_bytes());
    key
}

/// The row and the snapshot's id in a key of [`old`]; `None` for other keys.
pub(crate) fn old_parts(key: &[u8]) -> Option<(Vec<u8>, u32)> {
    let (key, id) = key.get(9..)?.split_last_chunk()?;
    let (fixed, rest) = key.strip_suffix(&[0, 0])?.split_at_checked(9)?;
    let (mut row, mut rest) = (fixed.to_vec(), rest.iter());
    while let Some(byte) = rest.next() {
        row.push(*byte);
        if *byte == 0 && rest.next() != Some(&1) {
            return None;
        }
    }
    Some((row, u32::from_be_bytes(*id)))
}

/// Prefix of the keys of [`changed`].
pub(crate) fn changed_prefix(SnapshotRef { root, id }: SnapshotRef) -> Vec<u8> {
    [&head(table::CHANGED, root)[..], &id.to_be_bytes()].concat()
}

/// Key of a row that exists for each one of [`old`]. The rows of an inode are neighbours here.
pub(crate) fn changed(snapshot: SnapshotRef, row: &[u8]) -> Vec<u8> {
    let mut key = changed_prefix(snapshot);
    let start = key.len();
    key.extend_from_slice(row);
    if let Some(fixed) = key.get_mut(start..start + 9) {
        fixed.rotate_left(1);
    }
    key
}

/// The snapshot's id and the [`row_at`] position in a key of [`changed`]; `None` for other keys.
pub(crate) fn changed_parts(key: &[u8]) -> Option<(u32, &[u8])> {
    let (id, position) = key.get(9..)?.split_first_chunk()?;
    Some((u32::from_be_bytes(*id), position))
}

/// The row at a position in the order of [`changed`].
pub(crate) fn row_at(position: &[u8]) -> Option<Vec<u8>> {
    let mut row = position.to_vec();
    row.get_mut(..9)?.rotate_right(1);
    inode_of(&row).map(|_| row)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::keys::dentry;

    #[test]
    fn saved_versions_sort_by_row_and_then_by_snapshot() {
        let names: [&[u8]; 6] = [b"", b"a", b"a\0", b"a\0\0", b"a\x01", b"ab"];
        let all = names.map(|name| [0, 1, u32::MAX].map(|id| (dentry(7, name), id))).concat();
        let keys = Vec::from_iter(all.iter().map(|(row, id)| {
            let snapshot = SnapshotRef { root: 5, id: *id };
            let index = changed(snapshot, row);
            assert_eq!(row_at(changed_parts(&index).unwrap().1).as_ref(), Some(row));
            old(snapshot, row)
        }));
        assert!(keys.is_sorted());
        assert_eq!(Vec::from_iter(keys.iter().filter_map(|key| old_parts(key))), all);
    }
}
