//! Full copies of trees, as queries show them, and the diff of two copies.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

use bytes::Bytes;
use metafs_namespace::acl::AclEntry;
use metafs_namespace::inode::{Dentry, Inode, Kind};
use metafs_namespace::path::join;
use metafs_namespace::reply::FileStatus;
use metafs_namespace::xattr::XAttr;
use metafs_namespace::{Caller, MemoryRows, Rows, RowsError, View};

use crate::fs::Fs;

#[derive(Clone, Debug, PartialEq)]
pub struct Node {
    pub parent: u64,
    pub status: FileStatus,
    pub acl: Vec<AclEntry>,
    pub xattrs: Vec<XAttr>,
    pub quotas: (Option<u64>, Option<u64>),
    pub content: Vec<u8>,
    /// Ids and lengths.
    pub blocks: Vec<(u64, u64)>,
}

/// By the path relative to the top, which is empty for that.
pub type Copy = BTreeMap<String, Node>;

fn below(path: &str, name: &str) -> String {
    if path.is_empty() { name.into() } else { format!("{path}/{name}") }
}

/// Rows that decode each live inode and entry once, because every query resolves its whole path.
pub struct Decoded<'r> {
    rows: &'r MemoryRows,
    inodes: RefCell<BTreeMap<u64, Option<Arc<Inode>>>>,
    entries: RefCell<BTreeMap<u64, Entries>>,
}

type Entries = BTreeMap<Vec<u8>, Option<Dentry>>;

impl<'r> Decoded<'r> {
    pub fn new(fs: &'r Fs) -> Self {
        Self { rows: &fs.rows, inodes: RefCell::default(), entries: RefCell::default() }
    }
}

impl Rows for Decoded<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RowsError> {
        self.rows.get(key)
    }

    fn scan(
        &self,
        prefix: &[u8],
        from: Bound<&[u8]>,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<(), RowsError> {
        self.rows.scan(prefix, from, visit)
    }

    fn inode(&self, id: u64) -> Result<Option<Arc<Inode>>, RowsError> {
        let mut known = self.inodes.borrow_mut();
        Ok(known.entry(id).or_insert_with(|| self.rows.inode(id).unwrap()).clone())
    }

    fn dentry(&self, parent: u64, name: &[u8]) -> Result<Option<Dentry>, RowsError> {
        let mut known = self.entries.borrow_mut();
        let entry = known.entry(parent).or_default().entry(name.to_vec());
        Ok(*entry.or_insert_with(|| self.rows.dentry(parent, name).unwrap()))
    }
}

/// Copies the tree at `top`, with its files closed at their recorded lengths.
pub fn copy(fs: &Fs, top: &str) -> Copy {
    copy_in(&View::new(&Decoded::new(fs)).unwrap(), &fs.hdfs(), top)
}

pub fn copy_in(view: &View<'_, Decoded<'_>>, caller: &Caller, top: &str) -> Copy {
    let (mut copy, mut pending) = (Copy::new(), vec![(String::new(), 0)]);
    while let Some((relative, parent)) = pending.pop() {
        let path = &if relative.is_empty() { top.to_owned() } else { join(top, &relative) };
        let status = view.file_status(caller, path).unwrap().expect(path);
        assert_eq!(view.path_of(status.file_ref()).unwrap().as_ref(), Some(path));
        let summary = view.content_summary(caller, path).unwrap();
        let mut node = Node {
            parent,
            acl: view.acl_status(caller, path).unwrap().entries,
            xattrs: view.xattrs(caller, path, None).unwrap(),
            quotas: (summary.quota, summary.space_quota),
            content: view.inline_content(status.file_ref()).unwrap().unwrap_or_default().into(),
            blocks: Vec::new(),
            status: FileStatus {
                under_construction: false,
                is_snapshottable: false,
                snapshot: None,
                ..status.clone()
            },
        };
        if status.kind == Kind::Directory {
            let (mut last, mut count) = (None::<Vec<u8>>, 0);
            loop {
                let page = view.list(caller, path, last.as_deref(), 3).unwrap().unwrap();
                for entry in &page.entries {
                    pending.push((below(&relative, &entry.name), status.inode));
                    (last, count) = (Some(entry.name.clone().into()), count + 1);
                }
                if page.remaining == 0 {
                    break;
                }
            }
            assert_eq!(count, status.children, "{path}");
        } else {
            let file = view.file_blocks(caller, path, 0, u64::MAX).unwrap();
            for (start, stored) in &file.blocks {
                let mut length = stored.block.length;
                if status.snapshot.is_some() {
                    assert!(!file.under_construction && file.length == status.length, "{path}");
                    length = file.clip(*start, stored).length;
                }
                node.blocks.extend((length > 0).then_some((stored.block.id, length)));
            }
            if !file.layout.is_inline() {
                node.status.length = node.blocks.iter().map(|(_, length)| length).sum();
                let is_whole = status.snapshot.is_none() || node.status.length == status.length;
                assert!(is_whole, "{path} has {} bytes in {:?}", status.length, file.blocks);
            }
        }
        copy.insert(relative, node);
    }
    copy
}

/// The lines of HDFS's report, as labels and paths.
pub fn diff(earlier: &Copy, later: &Copy) -> BTreeSet<String> {
    let paths = |copy: &Copy| {
        BTreeMap::from_iter(copy.iter().map(|(path, node)| (node.status.inode, path.clone())))
    };
    let entries = |copy: &Copy, directory| {
        let children = copy.iter().filter(|(_, node)| node.parent == directory);
        let name = |path: &str| path.rsplit('/').next().unwrap().to_owned();
        BTreeSet::from_iter(children.map(|(path, node)| (name(path), node.status.inode)))
    };
    let (before, after) = (paths(earlier), paths(later));
    let mut visited = BTreeSet::from([0]);
    for node in earlier.values() {
        if visited.contains(&node.parent) && after.contains_key(&node.status.inode) {
            visited.insert(node.status.inode);
        }
    }
    let mut lines = BTreeSet::new();
    for (path, old) in earlier.iter().filter(|(_, node)| visited.contains(&node.status.inode)) {
        let new = &later[&after[&old.status.inode]];
        let [was, is] = [earlier, later].map(|copy| entries(copy, old.status.inode));
        let attributes = |node: &Node| {
            let FileStatus { length, permission, owner, group, replication, .. } = &node.status;
            let Node { acl, xattrs, quotas, .. } = node;
            format!("{:?}", (length, permission, owner, group, replication, acl, xattrs, quotas))
        };
        if was != is
            || attributes(old) != attributes(new)
            || old.content != new.content && old.blocks.is_empty() && new.blocks.is_empty()
            || old.blocks.len() > new.blocks.len()
            || old.blocks.iter().zip(&new.blocks).any(|(old, new)| old.0 != new.0)
        {
            lines.insert(format!("M {path}"));
        }
        for (name, id) in was.difference(&is) {
            lines.insert(match after.get(id) {
                Some(target) => format!("R {} {target}", below(path, name)),
                None => format!("- {}", below(path, name)),
            });
        }
        for (name, id) in is.difference(&was) {
            if !before.get(id).is_some_and(|source| visited.contains(&earlier[source].parent)) {
                lines.insert(format!("+ {}", below(path, name)));
            }
        }
    }
    lines
}
