//! Recognises the commands that take a short time to apply.

use crate::batch::Batch;
use crate::command::{Command, IfExists, Mutation, Op, RenameMode};
use crate::error::RowsError;
use crate::inode::Inode;
use crate::inode::layout::Layout;
use crate::path::resolve::{Committed, Tree, lookup_path};
use crate::path::{MAX_PATH_DEPTH, is_reserved};
use crate::rows::Rows;
use crate::view::View;

/// A longer path may have hundreds of levels, and so may that of an inode id.
const MAX_SHORT_PATH: usize = 512;
const MAX_SHORT_DEPTH: usize = MAX_SHORT_PATH / 2;
/// In small writes.
const MAX_SHORT_MATCHING: usize = 16;

/// Counts the directories above an inode, up to `limit`.
fn depth(tree: &mut impl Tree, mut id: u64, limit: usize) -> Result<usize, RowsError> {
    for levels in 0..limit {
        match tree.inode(id)? {
            Some(inode) if inode.parent != 0 => id = inode.parent,
            _ => return Ok(levels),
        }
    }
    Ok(limit)
}

impl Mutation {
    /// The open file that a writer names by its inode id, and the path that it claims for it.
    pub fn written_file(&self) -> Option<(u64, &str)> {
        match self {
            Self::Complete { inode, path, .. }
            | Self::Abandon { inode, path, .. }
            | Self::AddBlock { inode, path, .. }
            | Self::AbandonBlock { inode, path, .. }
            | Self::CompleteBlocks { inode, path, .. }
            | Self::SyncBlock { inode, path, .. } => Some((*inode, path.as_str())),
            _ => None,
        }
    }
}

impl<R: Rows + ?Sized> View<'_, R> {
    /// Counts the directories above an inode, up to [`MAX_PATH_DEPTH`].
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn depth_of(&self, inode: u64) -> Result<usize, RowsError> {
        depth(&mut Committed(self.rows), inode, MAX_PATH_DEPTH)
    }
}

impl<R: Rows + ?Sized> Batch<'_, R> {
    /// Whether `command` reads and changes only a few small rows, if it is applied next.
    pub fn is_short(&mut self, command: &Command) -> bool {
        let (Op::Client(_, mutation) | Op::AtMostOnce(_, _, mutation)) = &command.op else {
            return matches!(command.op, Op::RecordAccess { .. });
        };
        if mutation.paths().any(|path| path.len() > MAX_SHORT_PATH || is_reserved(path)) {
            return false;
        }
        if self.state.policies.as_ref().is_some_and(|it| it.cost(mutation) > MAX_SHORT_MATCHING) {
            return false;
        }
        if let Some((inode, _)) = mutation.written_file()
            && !depth(self, inode, MAX_SHORT_DEPTH).is_ok_and(|levels| levels < MAX_SHORT_DEPTH)
        {
            return false;
        }
        match mutation {
            Mutation::Mkdirs { .. }
            | Mutation::AddBlock { .. }
            | Mutation::SyncBlock { .. }
            | Mutation::CompleteBlocks { .. }
            | Mutation::RenewLease { .. }
            | Mutation::SetPermission { .. }
            | Mutation::SetOwner { .. }
            | Mutation::SetTimes { .. }
            | Mutation::Rename { mode: RenameMode::Legacy | RenameMode::NoReplace, .. } => true,
            Mutation::Complete { content, .. } => content.is_empty(),
            Mutation::Create { path, options, .. } | Mutation::PutFile { path, options, .. } => {
                options.if_exists == IfExists::Fail || self.removes_little(path)
            }
            Mutation::Delete { path, .. } => self.removes_little(path),
            _ => false,
        }
    }

    /// The checksum needs all rows that a command removes, so it reads them.
    fn removes_little(&mut self, path: &str) -> bool {
        lookup_path(self, path)
            .is_ok_and(|found| found.target().is_none_or(|inode| is_small(inode)))
    }
}

fn is_small(inode: &Inode) -> bool {
    const MAX_BLOCKS: u32 = 4;
    const MAX_CONTENT: u64 = 1 << 10;
    let has_little_data = match inode.layout() {
        None => true,
        Some(Layout::Inline { .. }) => inode.usage().length <= MAX_CONTENT,
        Some(Layout::Replicated { blocks, .. } | Layout::Striped { groups: blocks, .. }) => {
            blocks <= MAX_BLOCKS
        }
    };
    has_little_data
        && inode.xattrs == u16::from(inode.has_key)
        && inode.directory().is_none_or(|body| body.children == 0)
}
