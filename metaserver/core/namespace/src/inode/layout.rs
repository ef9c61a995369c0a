//! Where the bytes of a file are, and how much space they count as.

use crate::inode::{Body, FileBody, Inode};

/// Where the bytes of a file are. It follows from the inode, and is not stored itself.
///
/// Code that reads, cuts or frees bytes matches all variants, so the compiler shows what a new one
/// needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Layout {
    /// In a row of the namespace. Each file begins so, and an empty one has no such row.
    Inline { replication: u16 },
    /// In at least one block, of which DataNodes keep whole replicas.
    Replicated { replication: u16, blocks: u32 },
}

impl Layout {
    pub(crate) fn of_new(file: &FileBody) -> Self {
        Self::Inline { replication: file.replication }
    }

    pub fn replication(self) -> u16 {
        let (Self::Inline { replication } | Self::Replicated { replication, .. }) = self;
        replication
    }

    pub fn is_inline(self) -> bool {
        matches!(self, Self::Inline { .. })
    }

    /// The number of the file's block rows.
    pub fn block_count(self) -> u32 {
        match self {
            Self::Inline { .. } => 0,
            Self::Replicated { blocks, .. } => blocks,
        }
    }

    /// The space that quotas count for `bytes` of the file.
    ///
    /// An inline file counts as it would on DataNodes, so that no quota prevents its move there.
    pub fn space(self, bytes: u64) -> u64 {
        let (Self::Inline { replication } | Self::Replicated { replication, .. }) = self;
        bytes.saturating_mul(replication.into())
    }

    pub(crate) fn with_replication(self, replication: u16) -> Self {
        match self {
            Self::Inline { .. } => Self::Inline { replication },
            Self::Replicated { blocks, .. } => Self::Replicated { replication, blocks },
        }
    }
}

impl Inode {
    /// Where the file's bytes are; `None` for a directory.
    #[inline]
    pub fn layout(&self) -> Option<Layout> {
        match &self.body {
            Body::File(file) => Some(Layout::Inline { replication: file.replication }),
            Body::BlockFile(file, blocks) => {
                Some(Layout::Replicated { replication: file.replication, blocks: blocks.count })
            }
            Body::Directory(_) => None,
        }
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
