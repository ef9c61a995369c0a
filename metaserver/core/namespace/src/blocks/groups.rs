//! What differs if the row of a block is a group; see [`crate::striping`].
//!
//! Writers cannot flush a group, and a recovery may cut it. So its length is recorded only with its
//! commit, and no snapshot depends on an open one. A committed group never changes.

use super::{FileBlock, Target};
use crate::error::{ErrorKind, FsError};
use crate::striping::{GroupId, InternalId, Striping};

/// The numbers of groups are below this, so that they fit into the ids of holders.
pub(crate) const GROUP_NUMBERS: u64 = 1 << 58;

impl Target {
    /// Stands for an index of a group that no DataNode receives.
    pub fn hole() -> Self {
        Self { datanode: String::new(), storage: String::new() }
    }

    pub fn is_hole(&self) -> bool {
        self.datanode.is_empty()
    }
}

impl FileBlock {
    /// The bytes of its parity blocks; 0 if it is no group.
    pub fn parity_bytes(&self) -> u64 {
        self.striping.map_or(0, |striping| striping.parity_bytes(self.block.length))
    }

    /// The bytes of all its replicas, or of all its internal blocks.
    pub fn space(&self, replication: u16) -> u64 {
        match self.striping {
            Some(striping) => striping.space(self.block.length),
            None => self.block.length.saturating_mul(replication.into()),
        }
    }

    /// Whether the id and the pipeline fit the kind of the row. Checked for imports and backups.
    pub(crate) fn has_plausible_striping(&self) -> bool {
        let Some(striping) = self.striping else { return InternalId::of(self.block.id).is_none() };
        striping.is_valid()
            && GroupId::of(self.block.id).is_some_and(|id| id.number() < GROUP_NUMBERS)
            && self.pipeline.as_ref().is_none_or(|all| all.len() <= usize::from(striping.width()))
    }
}

/// Returns the pipeline to store for these targets. That of a group is filled up with holes.
pub(super) fn pipeline_of(
    striping: Option<Striping>,
    targets: &[Target],
) -> Result<Vec<Target>, FsError> {
    striping.map_or_else(|| Ok(targets.to_vec()), |own| fill(own, own.data.into(), targets))
}

/// Like [`pipeline_of`], after a failure. The writer of a short group names only the DataNodes that
/// have got bytes.
pub(super) fn updated_pipeline_of(
    striping: Option<Striping>,
    targets: &[Target],
) -> Result<Vec<Target>, FsError> {
    striping.map_or_else(|| Ok(targets.to_vec()), |own| fill(own, 1, targets))
}

fn fill(striping: Striping, least: usize, targets: &[Target]) -> Result<Vec<Target>, FsError> {
    let (mut pipeline, width) = (targets.to_vec(), usize::from(striping.width()));
    let (all, used) = (targets.len(), targets.iter().filter(|target| !target.is_hole()).count());
    if used < least || all > width {
        let message = format!(
            "A group of this file needs {least} to {width} DataNodes, but the pipeline has {used} \
             in {all} places"
        );
        return Err(FsError::new(ErrorKind::Io, message));
    }
    pipeline.resize_with(width, Target::hole);
    Ok(pipeline)
}
