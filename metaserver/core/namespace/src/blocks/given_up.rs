//! Keeps the replicas that a leader is deleting as a surplus, for the next leader.
//!
//! A DataNode lists a replica until its disk has deleted it. Without these rows, the next leader
//! could rely on such a replica, and delete the other one.

use std::ops::{Bound, ControlFlow};

use serde::{Deserialize, Serialize};

use crate::keys::{GIVEN_UP_PREFIX, PRESENT};
use crate::{Batch, Rows, RowsError, View};

/// A replica whose DataNode may have got the command to delete it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct GivenUp {
    /// The id of a replicated block, or of an internal one.
    pub block: u64,
    /// The UUID.
    pub datanode: String,
}

impl GivenUp {
    fn key(&self) -> Vec<u8> {
        [GIVEN_UP_PREFIX, &self.block.to_be_bytes(), self.datanode.as_bytes()].concat()
    }

    fn of_key(key: &[u8]) -> Option<Self> {
        let (block, datanode) = key.strip_prefix(GIVEN_UP_PREFIX)?.split_first_chunk()?;
        let datanode = str::from_utf8(datanode).ok()?.into();
        Some(Self { block: u64::from_be_bytes(*block), datanode })
    }
}

impl<R: Rows + ?Sized> View<'_, R> {
    /// The block manager limits their number for each DataNode.
    ///
    /// # Errors
    /// If the rows cannot be read.
    pub fn given_up(&self) -> Result<Vec<GivenUp>, RowsError> {
        let mut found = Vec::new();
        self.rows().scan(GIVEN_UP_PREFIX, Bound::Unbounded, &mut |key, _| {
            found.extend(GivenUp::of_key(key));
            ControlFlow::Continue(())
        })?;
        Ok(found)
    }

    /// # Errors
    /// If the row cannot be read.
    pub fn is_given_up(&self, replica: &GivenUp) -> Result<bool, RowsError> {
        Ok(self.rows().get(&replica.key())?.is_some())
    }
}

impl<R: Rows + ?Sized> Batch<'_, R> {
    pub(crate) fn set_given_up(&mut self, changes: &[(GivenUp, bool)]) -> Result<(), RowsError> {
        changes.iter().try_for_each(|(replica, is_given_up)| {
            self.overlay.set_raw(&replica.key(), is_given_up.then_some(PRESENT))
        })
    }
}
