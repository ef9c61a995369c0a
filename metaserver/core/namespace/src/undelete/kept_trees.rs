//! Walks up and down in the trees of [`crate::undelete`], for commands and for queries.

use std::sync::Arc;

use crate::error::RowsError;
use crate::inode::Inode;
use crate::keys;
use crate::path::resolve::Tree;
use crate::path::{self, MAX_PATH_DEPTH};
use crate::undelete::{Deletion, KEPT_PARENT, KeptTotals};

pub(crate) fn totals(tree: &mut impl Tree) -> Result<KeptTotals, RowsError> {
    Ok(tree.row(keys::KEPT_TOTALS_KEY)?.unwrap_or_default())
}

pub(crate) fn deletion(tree: &mut impl Tree, id: u64) -> Result<Option<Deletion>, RowsError> {
    // The totals have the key of id 0.
    if id == 0 { Ok(None) } else { tree.row(&keys::deletion(id)) }
}

pub(crate) fn top(tree: &mut impl Tree, deletion: &Deletion) -> Result<Arc<Inode>, RowsError> {
    let top = tree.inode(deletion.inode)?.filter(|top| top.parent == KEPT_PARENT);
    top.ok_or_else(|| keys::corrupt(&keys::inode(deletion.inode), "it is not kept".into()))
}

/// An inode of a kept tree.
pub(crate) struct Part {
    /// The directories above it, from the top of the tree on.
    pub above: Vec<Arc<Inode>>,
    pub inode: Arc<Inode>,
}

/// Finds an inode by its former path.
pub(crate) fn find(
    tree: &mut impl Tree,
    deletion: &Deletion,
    path: &str,
) -> Result<Option<Part>, RowsError> {
    if !path::starts_with(path, &deletion.path) {
        return Ok(None);
    }
    let (mut above, mut inode) = (Vec::new(), top(tree, deletion)?);
    for name in path::components(&path[deletion.path.len()..]) {
        let Some(child) = tree.child(inode.id, name.as_bytes())? else { return Ok(None) };
        above.push(std::mem::replace(&mut inode, child));
    }
    Ok(Some(Part { above, inode }))
}

/// Finds an inode by its id; `None`: it is in no kept tree, or deeper than a path can be.
pub(crate) fn find_by_id(tree: &mut impl Tree, id: u64) -> Result<Option<Part>, RowsError> {
    let Some(inode) = tree.inode(id)? else { return Ok(None) };
    let mut above: Vec<Arc<Inode>> = Vec::new();
    while above.len() < MAX_PATH_DEPTH {
        let child = above.last().unwrap_or(&inode);
        if child.parent == KEPT_PARENT {
            above.reverse();
            return Ok(Some(Part { above, inode }));
        }
        // A tree in the reap queue still names its former parent, which may be kept.
        let entry = tree.dentry(child.parent, child.name.as_bytes())?;
        if entry.is_none_or(|entry| entry.child != child.id) {
            break;
        }
        let Some(parent) = tree.inode(child.parent)? else { break };
        above.push(parent);
    }
    Ok(None)
}
