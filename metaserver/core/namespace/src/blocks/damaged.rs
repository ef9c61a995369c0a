//! Keeps the replicas that were reported as damaged, for the next leader.
//!
//! A client tells only the leader, and a DataNode keeps listing such a replica as finalized.

use serde::{Deserialize, Serialize};

use super::Block;
use crate::rows::read_row;
use crate::{Rows, RowsError, View, keys};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DamagedReplica {
    /// A replicated block, or an internal one.
    pub block: Block,
    /// The UUID.
    pub datanode: String,
}

impl<R: Rows + ?Sized> View<'_, R> {
    /// The block manager limits their number.
    ///
    /// # Errors
    /// If the row cannot be read.
    pub fn damaged_replicas(&self) -> Result<Vec<DamagedReplica>, RowsError> {
        Ok(read_row(self.rows(), keys::DAMAGED_REPLICAS_KEY)?.unwrap_or_default())
    }
}
