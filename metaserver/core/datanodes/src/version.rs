//! What a caller asks about: a version of a block or of a group.

use metafs_namespace::blocks::{Block, FileBlock};
use metafs_types::striping::{GroupId, Striping};

use crate::rules::groups::Group;

/// An id alone cannot tell a group from its first internal block. So pass the [`FileBlock`] of a
/// group: a bare [`Block`] means one replicated or internal block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Version {
    pub block: Block,
    pub striping: Option<Striping>,
}

impl Version {
    pub(crate) fn group(self) -> Option<Group> {
        let Self { block, striping } = self;
        Some(Group { striping: striping?, id: GroupId::of(block.id)?, block })
    }
}

impl From<&Block> for Version {
    fn from(block: &Block) -> Self {
        Self { block: *block, striping: None }
    }
}

impl From<&FileBlock> for Version {
    fn from(row: &FileBlock) -> Self {
        Self { block: row.block, striping: row.striping }
    }
}
