//! Generates an export of any size for `metactl import`, without holding it in memory.
//!
//! The root has the directories `d00000`, `d00001`, ... The files `f000000`, `f000001`, ... are
//! spread evenly over them. Larger trees have longer numbers. Each row is computed from its key.

use std::borrow::Cow;
use std::io::{self, Write};
use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

use bytes::Bytes;
use metafs_namespace::inode::{Body, Dentry, DirectoryBody, FileBody, Inode, Kind, ROOT, Usage};
use metafs_namespace::keys::{self, row_hash, table};
use metafs_namespace::state::State;
use metafs_namespace::{Rows, RowsError, Settings, View, export, read_state};

/// Number of bytes that are written at a time.
const PART: usize = 1 << 20;

/// A function that is called for each row.
type Visit<'v> = dyn FnMut(&[u8], &[u8]) -> ControlFlow<()> + 'v;

/// Returns the name of one of `count` entries. Their order by name is that of their numbers.
fn name(kind: char, number: u64, count: u64, min_digits: usize) -> String {
    let last = count.saturating_sub(1).max(1);
    let digits = min_digits.max(last.ilog10() as usize + 1);
    format!("{kind}{number:0digits$}")
}

/// A tree of directories and empty files.
#[derive(Clone, Debug)]
pub struct Tree {
    /// Number of directories without the root.
    directories: u64,
    files: u64,
    checksum: u128,
}

impl Tree {
    /// Creates a tree with `directories` directories, including the root, and `files` files.
    pub fn new(directories: u64, files: u64) -> anyhow::Result<Self> {
        let below_root = directories
            .checked_sub(1)
            .ok_or_else(|| anyhow::anyhow!("a tree has at least 1 directory, the root"))?;
        if below_root == 0 && files > 0 {
            anyhow::bail!("files are not in the root, so they need at least 2 directories");
        }
        let mut tree = Self { directories: below_root, files, checksum: 0 };
        let (mut sum, mut scratch) = (0_u128, Vec::new());
        for tag in [table::DENTRY, table::INODE] {
            tree.walk(tag, 0, &mut |key, value| {
                sum = sum.wrapping_add(row_hash(key, value, &mut scratch));
                ControlFlow::Continue(())
            })?;
        }
        tree.checksum = sum;
        Ok(tree)
    }

    /// Writes the tree as an export.
    pub fn export(&self, out: &mut impl Write) -> anyhow::Result<()> {
        write_export(self, out)
    }

    /// Number of files in a directory.
    fn files_in(&self, directory: u64) -> u64 {
        let directories = self.directories.max(1);
        self.files / directories + u64::from(directory < self.files % directories)
    }

    /// Number of files in all directories before this one.
    fn files_before(&self, directory: u64) -> u64 {
        let directories = self.directories.max(1);
        self.files / directories * directory + directory.min(self.files % directories)
    }

    fn directory_of(&self, file: u64) -> u64 {
        let directories = self.directories.max(1);
        // The first `larger` directories have one file more than the others.
        let (each, larger) = (self.files / directories, self.files % directories);
        match file.checked_sub((each + 1) * larger) {
            None => file / (each + 1),
            Some(rest) => larger + rest / each.max(1),
        }
    }

    /// The inode at a position. The root comes first, then the directories, then the files.
    fn inode_at(&self, position: u64) -> Option<Inode> {
        let directory = |children: u64, below: Usage, quota| {
            let children = u32::try_from(children).unwrap_or(u32::MAX);
            Body::Directory(DirectoryBody {
                children,
                below,
                quota,
                space_quota: None,
                scheme: Default::default(),
            })
        };
        let files = |files| Usage { files, ..Usage::default() };
        let (parent, name, permission, body) = match position {
            0 => {
                let below = Usage { directories: self.directories, ..files(self.files) };
                let body = directory(self.directories, below, Some(i64::MAX as u64));
                (0, String::new(), 0o755, body)
            }
            _ if position <= self.directories => {
                let count = self.files_in(position - 1);
                let body = directory(count, files(count), None);
                (ROOT, name('d', position - 1, self.directories, 5), 0o755, body)
            }
            _ => {
                let file = position - 1 - self.directories;
                if file >= self.files {
                    return None;
                }
                let directory = self.directory_of(file);
                let number = file - self.files_before(directory);
                let body = FileBody {
                    length: 0,
                    replication: 3,
                    block_size: 128 << 20,
                    lease: None,
                    striped: None,
                };
                let name = name('f', number, self.files_in(0), 6);
                (ROOT + 1 + directory, name, 0o644, Body::File(body))
            }
        };
        Some(Inode {
            id: ROOT + position,
            parent,
            name: name.into(),
            owner: "hdfs".into(),
            group: "supergroup".into(),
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
            body,
        })
    }

    /// Visits the rows of a table, starting with row `from`.
    fn walk(&self, tag: u8, from: u64, visit: &mut Visit<'_>) -> Result<(), RowsError> {
        // Directory entries are in the order of the inodes, but the root has none.
        let mut position = from + u64::from(tag == table::DENTRY);
        while let Some(inode) = self.inode_at(position) {
            position += 1;
            let flow = if tag == table::DENTRY {
                let kind = if inode.is_directory() { Kind::Directory } else { Kind::File };
                let entry = keys::encode(&Dentry { child: inode.id, kind })?;
                visit(&keys::dentry(inode.parent, inode.name.as_bytes()), &entry)
            } else {
                visit(&keys::inode(inode.id), &keys::encode(&inode)?)
            };
            if flow.is_break() {
                break;
            }
        }
        Ok(())
    }

    /// The number of the row with this key, within its table.
    fn row_of(&self, key: &[u8]) -> Option<u64> {
        let id = key.get(1..9).and_then(keys::trailing_id)?;
        if key.first() == Some(&table::INODE) {
            return id.checked_sub(ROOT);
        }
        let number = std::str::from_utf8(keys::dentry_name(key)).ok()?.get(1..)?.parse().ok()?;
        match id.checked_sub(ROOT)? {
            0 => Some(number),
            directory => Some(self.directories + self.files_before(directory - 1) + number),
        }
    }
}

/// Writes a namespace as an export.
pub fn write_export(rows: &impl Rows, out: &mut impl Write) -> anyhow::Result<()> {
    let view = View::new(rows)?;
    out.write_all(&export::header(&view)?)?;
    let (mut last_key, mut count) = (Vec::new(), 0);
    loop {
        let part = export::part(&view, &last_key, PART)?;
        if part.rows == 0 {
            break;
        }
        count += part.rows;
        last_key = part.last_key;
        out.write_all(&part.bytes)?;
    }
    out.write_all(&export::trailer(&view, count)?)?;
    out.flush().map_err(|error: io::Error| error.into())
}

impl Rows for Tree {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RowsError> {
        match key.first() {
            Some(&table::INODE) => {
                let inode = self.row_of(key).and_then(|position| self.inode_at(position));
                inode.as_ref().map(keys::encode).transpose()
            }
            _ => Ok(None),
        }
    }

    fn scan(
        &self,
        prefix: &[u8],
        from: Bound<&[u8]>,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<(), RowsError> {
        let &[tag @ (table::DENTRY | table::INODE)] = prefix else { return Ok(()) };
        let first = match from {
            Bound::Excluded(key) => self.row_of(key).map_or(0, |row| row + 1),
            Bound::Included(key) => self.row_of(key).unwrap_or_default(),
            Bound::Unbounded => 0,
        };
        self.walk(tag, first, visit)
    }

    fn settings(&self) -> Result<Cow<'_, Option<Arc<Settings>>>, RowsError> {
        Ok(Cow::Owned(None))
    }

    fn state(&self) -> Result<Cow<'_, State>, RowsError> {
        let next_inode = ROOT + 1 + self.directories + self.files;
        Ok(Cow::Owned(State { next_inode, checksum: self.checksum, ..read_state(self)? }))
    }
}

#[cfg(test)]
mod tests {
    use metafs_namespace::command::{Command, Op};
    use metafs_namespace::export::Importer;
    use metafs_namespace::{Batch, MemoryRows};

    use super::*;

    #[test]
    fn an_imported_tree_has_the_requested_size() {
        for (directories, files) in [(1, 0), (2, 1), (4, 10), (6, 20_000), (100_003, 7)] {
            let mut bytes = Vec::new();
            Tree::new(directories, files).unwrap().export(&mut bytes).unwrap();
            let mut importer = Importer::new(metafs_namespace::Format::OLDEST, 64 << 10);
            let mut ops = vec![Op::SetSettings(Box::default())];
            ops.extend(importer.push(&bytes).unwrap().into_iter().map(Op::Import));
            ops.push(Op::Import(importer.finish().unwrap()));
            let mut rows = MemoryRows::default();
            for op in ops {
                let mut batch = Batch::new(&rows).unwrap();
                batch.apply(&Command { time_ms: 1, op }).unwrap().unwrap();
                let changes = batch.finish().unwrap();
                rows.apply(changes);
            }
            let view = View::new(&rows).unwrap();
            let totals = view.totals().unwrap();
            assert_eq!((totals.directories, totals.files), (directories, files));
            let caller = Settings::default().caller("hdfs");
            let list =
                |path: &str| view.list(&caller, path, None, 1 << 20).unwrap().unwrap().entries;
            let root = list("/");
            assert_eq!(root.len() as u64, directories - 1);
            let listed: usize =
                root.iter().map(|entry| list(&format!("/{}", entry.name)).len()).sum();
            assert_eq!(listed as u64, files);
        }
        assert!(Tree::new(0, 0).is_err() && Tree::new(1, 1).is_err());
    }
}
