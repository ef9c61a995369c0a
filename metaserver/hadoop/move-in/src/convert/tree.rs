//! Verifies that the inodes of an image form a tree, and adds up the counts of its directories.
//!
//! An inode is *plain* if it and all below it are live, and the same in all snapshots. Plain inodes
//! need no memory besides [`Parents`] and this table of directories.

use std::collections::BTreeSet;

use metafs_hdfs_storage::image::{Body, IdIndex, Inode, Parents, ROOT};
use metafs_namespace::build::{self, Below, Item};
use metafs_namespace::path::{MAX_PATH_DEPTH, MAX_PATH_LENGTH};
use metafs_namespace::storage_policy::StoragePolicy;
use smol_str::SmolStr;

use super::Flaw;
use crate::check::obstacle::Obstacle;

/// A directory that has entries, or the root.
#[derive(Clone, Default)]
struct Directory {
    /// Its plain entries.
    below: Below,
    name: SmolStr,
    policy: Option<StoragePolicy>,
    is_read: bool,
    is_plain: bool,
    /// `None`: it is not live.
    path: Option<Path>,
}

/// What a live inode has from the directories above it.
#[derive(Clone, Copy, Default)]
struct Path {
    depth: usize,
    /// In UTF-16, as HDFS counts.
    length: usize,
    tier: StoragePolicy,
}

impl Path {
    fn join(self, name: &str, policy: Option<StoragePolicy>) -> Self {
        Self {
            depth: self.depth + 1,
            length: self.length + 1 + name.encode_utf16().count(),
            tier: build::tier(policy, name, self.tier),
        }
    }
}

pub enum Place {
    Plain {
        parent: u64,
        below: Below,
        /// The tier of `parent`.
        above: StoragePolicy,
    },
    /// With the counts of its plain entries.
    Changed(Below),
}

pub struct Tree<'a> {
    parents: &'a Parents,
    /// Whether each of [`Parents::pairs`] was read.
    is_read: Vec<bool>,
    /// Sorted; the same order as `directories`.
    ids: Vec<u64>,
    index: IdIndex,
    directories: Vec<Directory>,
}

impl<'a> Tree<'a> {
    pub fn new(parents: &'a Parents) -> Self {
        let mut ids = BTreeSet::from([ROOT]);
        ids.extend(parents.pairs().chunk_by(|a, b| a.1 == b.1).map(|siblings| siblings[0].1));
        let ids = Vec::from_iter(ids);
        Self {
            parents,
            is_read: vec![false; parents.pairs().len()],
            directories: vec![Directory { is_plain: true, ..Directory::default() }; ids.len()],
            index: IdIndex::new(&ids, |id| *id),
            ids,
        }
    }

    fn position(&self, id: u64) -> Option<usize> {
        self.index.find(&self.ids, |id| *id, id)
    }

    fn position_of_parent(&self, id: u64) -> Option<usize> {
        self.position(self.parents.of(id)?)
    }

    /// Takes each inode once. `has_changed`: snapshots record something about the inode itself.
    pub fn count(
        &mut self,
        inode: &Inode,
        (name, item): (&str, &Item),
        has_changed: bool,
    ) -> Result<(), Flaw> {
        let id = inode.id;
        let twice = || Flaw::Damaged(format!("it has inode {id} twice"));
        let listed = self.parents.position(id);
        if listed.is_some_and(|at| std::mem::replace(&mut self.is_read[at], true)) {
            return Err(twice());
        }
        if let Some(at) = self.position(id) {
            let directory = &mut self.directories[at];
            if !matches!(inode.body, Body::Directory(_)) {
                return Err(Flaw::Damaged(format!("inode {id} has entries, but is no directory")));
            } else if std::mem::replace(&mut directory.is_read, true) {
                return Err(twice());
            }
            (directory.name, directory.policy) = (name.into(), item.policy());
            directory.is_plain &= !has_changed;
        } else if let Some(at) = listed.and_then(|at| self.position(self.parents.pairs()[at].1)) {
            let parent = &mut self.directories[at];
            parent.is_plain &= !has_changed;
            if !has_changed {
                parent.below.add(item, Below::default());
            }
        }
        Ok(())
    }

    /// Finds the live directories after all inodes are counted, and passes their counts upwards.
    pub fn complete(&mut self) -> Result<(), Flaw> {
        let entry = self.is_read.iter().position(|is_read| !is_read);
        let directory = self.directories.iter().position(|directory| !directory.is_read);
        let entry = entry.map(|at| self.parents.pairs()[at].0);
        if let Some(id) = entry.or(directory.map(|at| self.ids[at])) {
            return Err(Flaw::Damaged(format!("inode {id} is missing")));
        }
        let edge = |(at, id): (usize, &u64)| Some((self.position_of_parent(*id)?, at));
        let mut edges: Vec<_> = self.ids.iter().enumerate().filter_map(edge).collect();
        edges.sort_unstable();
        let Some(root) = self.position(ROOT) else { return Ok(()) };
        let top = &mut self.directories[root];
        top.path = Some(Path { tier: top.policy.unwrap_or_default(), ..Path::default() });
        // Each inode has one parent, so this walk cannot enter a cycle.
        let (mut order, mut next) = (vec![(root, root)], 0);
        while let Some(&(_, parent)) = order.get(next) {
            let (above, first) =
                (self.directories[parent].path, edges.partition_point(|e| e.0 < parent));
            for &(_, at) in edges[first..].iter().take_while(|edge| edge.0 == parent) {
                let directory = &mut self.directories[at];
                directory.path = above.map(|path| path.join(&directory.name, directory.policy));
                order.push((parent, at));
            }
            next += 1;
        }
        for &(parent, at) in order[1..].iter().rev() {
            let Directory { below, policy, is_plain, .. } = self.directories[at];
            let parent = &mut self.directories[parent];
            parent.is_plain &= is_plain;
            if is_plain {
                parent.below.add_directory(policy, below);
            }
        }
        Ok(())
    }

    /// Says where an inode is, once the tree is complete.
    pub fn place(&self, id: u64, name: &str, has_changed: bool) -> Result<Place, Flaw> {
        let own = self.position(id).map(|at| &self.directories[at]);
        let below = own.map(|directory| directory.below).unwrap_or_default();
        let live =
            self.position_of_parent(id).and_then(|at| Some((at, self.directories[at].path?)));
        let Some((parent, above)) = live else {
            return Ok(Place::Changed(if id == ROOT { below } else { Below::default() }));
        };
        let path = above.join(name, None);
        if path.depth > MAX_PATH_DEPTH || path.length > MAX_PATH_LENGTH {
            return Err(Flaw::Obstacle(id, Obstacle::LongPath));
        }
        if has_changed || own.is_some_and(|directory| !directory.is_plain) {
            return Ok(Place::Changed(below));
        }
        Ok(Place::Plain { parent: self.ids[parent], below, above: above.tier })
    }
}
