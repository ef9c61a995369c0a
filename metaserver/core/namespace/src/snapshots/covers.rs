//! Finds the snapshots that contain an inode.
//!
//! A root covers what is below it. An inode that leaves its directory takes its covers along, as
//! pins for the snapshots that exist by then. These also cover what is below it.

use std::collections::BTreeMap;
use std::sync::Arc;

use smallvec::SmallVec;

use super::fields::Cover;
use super::keys::{Section, by_id};
use super::{Snapshot, SnapshotRef};
use crate::error::RowsError;
use crate::inode::Inode;
use crate::keys;
use crate::path::resolve::Tree;

/// At most one for each root.
pub(crate) type Covers = SmallVec<Cover, 1>;

/// The `until` of a root that is above the inode now.
pub(crate) const OPEN: u32 = u32::MAX;

/// Computes the covers of an inode from those of its directory.
fn inherit(above: &[Cover], inode: &Inode) -> Covers {
    let fields = inode.snapshots.get();
    let inherited =
        above.iter().map(|cover| Cover { from: cover.from.max(fields.since), ..*cover });
    let own = fields.newest.map(|_| Cover { root: inode.id, from: 0, until: OPEN });
    let mut covers = Covers::new();
    for cover in inherited.chain(own).chain(fields.pins.iter().copied()) {
        match covers.iter_mut().find(|known| known.root == cover.root) {
            _ if cover.from >= cover.until => {}
            // This may include snapshots that lack the inode, which only saves a row too many.
            Some(known) => {
                (known.from, known.until) =
                    (known.from.min(cover.from), known.until.max(cover.until));
            }
            None => covers.push(cover),
        }
    }
    covers
}

/// Remembers its answers, so the tree must not change between them.
#[derive(Default)]
pub(crate) struct CoverFinder {
    covers: BTreeMap<u64, Covers>,
    /// The id and the horizon of the newest snapshot, by root and `until`.
    newest: BTreeMap<(u64, u32), Option<(u32, u64)>>,
}

impl CoverFinder {
    /// Returns the covers that include a snapshot with the inode, each with the newest such one.
    pub fn find(
        &mut self,
        tree: &mut impl Tree,
        inode: u64,
    ) -> Result<SmallVec<(Cover, SnapshotRef), 1>, RowsError> {
        let mut found = SmallVec::new();
        for cover in self.covers(tree, inode)? {
            if let Some((id, horizon)) = self.newest(tree, cover)?
                && id >= cover.from
                && inode < horizon
            {
                found.push((cover, SnapshotRef { root: cover.root, id }));
            }
        }
        Ok(found)
    }

    pub fn covers(&mut self, tree: &mut impl Tree, mut id: u64) -> Result<Covers, RowsError> {
        let mut chain: SmallVec<Arc<Inode>, 8> = SmallVec::new();
        let mut covers = loop {
            if let Some(known) = self.covers.get(&id) {
                break known.clone();
            }
            let Some(inode) = tree.inode(id)? else { break Covers::new() };
            // A tree in the reap queue still names its former directory.
            let entry = tree.dentry(inode.parent, inode.name.as_bytes())?;
            let is_linked = entry.is_some_and(|entry| entry.child == id);
            id = inode.parent;
            chain.push(inode);
            if !is_linked {
                break Covers::new();
            }
        };
        for inode in chain.iter().rev() {
            covers = inherit(&covers, inode);
            self.covers.insert(inode.id, covers.clone());
        }
        Ok(covers)
    }

    fn newest(
        &mut self,
        tree: &mut impl Tree,
        Cover { root, until, .. }: Cover,
    ) -> Result<Option<(u32, u64)>, RowsError> {
        if until == OPEN {
            return Ok(tree.inode(root)?.and_then(|root| root.snapshots.get().newest));
        }
        if let Some(known) = self.newest.get(&(root, until)) {
            return Ok(*known);
        }
        let newest = newest_below(tree, root, until)?.map(|found| (found.id, found.horizon));
        self.newest.insert((root, until), newest);
        Ok(newest)
    }
}

/// Finds the newest snapshot of a root among those with an id below `until`.
pub(crate) fn newest_below(
    tree: &mut impl Tree,
    root: u64,
    until: u32,
) -> Result<Option<Snapshot>, RowsError> {
    let Some(id) = until.checked_sub(1) else { return Ok(None) };
    let row = tree.first_row(&Section::ById.key(root), &by_id(SnapshotRef { root, id }))?;
    row.map(|(key, value)| keys::decode(&key, &value)).transpose()
}
