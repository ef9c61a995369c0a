//! Where the bytes of a file are, and how much space they count as.

use crate::inode::{Body, FileBody, Inode};
use crate::striping::Striping;

/// Where the bytes of a file are. It follows from the inode, and is not stored itself.
///
/// Code that reads, cuts or frees bytes matches all variants, so the compiler shows what a new one
/// needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Layout {
    /// In a row of the namespace. Each replicated file begins so, and an empty one has no such row.
    Inline { replication: u16 },
    /// In at least one block, of which DataNodes keep whole replicas.
    Replicated { replication: u16, blocks: u32 },
    /// In groups. An empty file has none.
    Striped { striping: Striping, groups: u32 },
}

impl Layout {
    pub(crate) fn of_new(file: &FileBody) -> Self {
        Self::Inline { replication: file.replication }
    }

    pub fn replication(self) -> u16 {
        match self {
            Self::Inline { replication } | Self::Replicated { replication, .. } => replication,
            Self::Striped { .. } => 1,
        }
    }

    pub fn striping(self) -> Option<Striping> {
        match self {
            Self::Striped { striping, .. } => Some(striping),
            Self::Inline { .. } | Self::Replicated { .. } => None,
        }
    }

    pub fn is_inline(self) -> bool {
        matches!(self, Self::Inline { .. })
    }

    /// The number of the file's block rows.
    pub fn block_count(self) -> u32 {
        match self {
            Self::Inline { .. } => 0,
            Self::Replicated { blocks, .. } | Self::Striped { groups: blocks, .. } => blocks,
        }
    }

    /// The space that quotas count for `bytes` of the file, without [`FileBody::parity`].
    ///
    /// An inline file counts as it would on DataNodes, so that no quota prevents its move there.
    pub fn space(self, bytes: u64) -> u64 {
        bytes.saturating_mul(self.replication().into())
    }

    pub(crate) fn with_replication(self, replication: u16) -> Self {
        match self {
            Self::Inline { .. } => Self::Inline { replication },
            Self::Replicated { blocks, .. } => Self::Replicated { replication, blocks },
            Self::Striped { .. } => self,
        }
    }
}

impl Inode {
    /// Where the file's bytes are; `None` for a directory.
    #[inline]
    pub fn layout(&self) -> Option<Layout> {
        let (file, blocks) = match &self.body {
            Body::File(file) => (file, 0),
            Body::BlockFile(file, blocks) => (file, blocks.count),
            Body::Directory(_) => return None,
        };
        let replication = file.replication;
        Some(match file.striping() {
            Some(striping) => Layout::Striped { striping, groups: blocks },
            None if blocks == 0 => Layout::Inline { replication },
            None => Layout::Replicated { replication, blocks },
        })
    }

    /// Whether this is a file with [`Layout::Inline`].
    pub fn is_inline(&self) -> bool {
        self.layout().is_some_and(Layout::is_inline)
    }

    /// [`Layout::block_count`]; 0 for a directory.
    pub fn block_count(&self) -> u32 {
        self.layout().map_or(0, Layout::block_count)
    }

    /// [`Layout::space`]; 0 for a directory.
    #[inline]
    pub(crate) fn space_of(&self, bytes: u64) -> u64 {
        self.layout().map_or(0, |layout| layout.space(bytes))
    }
}
