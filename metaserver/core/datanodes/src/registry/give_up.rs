//! Decides whether the last block of a file may be given up.

use std::time::Instant;

use metafs_namespace::blocks::Block;
use metafs_namespace::features::GIVE_UP_BLOCK;
use metafs_namespace::{ErrorKind, Failure, FsError, Rows, View, path};

use super::Datanodes;
use crate::Version;

impl Datanodes {
    /// Whether a live DataNode has a newer or longer replica, which a recovery would prefer.
    pub fn has_later_replica(&self, version: impl Into<Version>, now: Instant) -> bool {
        let version: Version = version.into();
        let holders = self.state.read().row_holders(version.block.id, now);
        holders.iter().filter(|own| own.standing.is_live).any(|own| {
            let block = version.group().map_or(version.block, |group| group.part(own));
            (own.replica.generation_stamp, own.replica.length)
                > (block.generation_stamp, block.length)
        })
    }

    /// Records that a client has asked to close the file of an unfinished block (`recoverLease`).
    ///
    /// This leader may then give the block up if it is empty, and its DataNodes never register.
    pub fn request_close(&self, id: u64) {
        if let Some(leadership) = &mut self.state.write().leadership {
            leadership.close_requests.insert(id);
            leadership.changed.insert(id);
        }
    }

    /// Returns the unfinished last block of a file with its offset, if it is missing.
    ///
    /// # Errors
    /// The file has no such block, or the leader cannot tell now.
    pub fn block_to_give_up<R: Rows + ?Sized>(
        &self,
        view: &View<'_, R>,
        path: &str,
        now: Instant,
    ) -> Result<(u64, Block), Failure> {
        view.format().require(Some(GIVE_UP_BLOCK)).map_err(FsError::from)?;
        let (path, settings) = (path::normalize(path)?, view.settings().unwrap_or_default());
        let file = view.file_blocks(&settings.caller(&settings.superuser), &path, 0, 0)?;
        let reason = match file.last.filter(|(_, last)| last.is_being_written()) {
            None => "it has no unfinished block. metactl losses lists and accepts other losses",
            Some(_) if self.blocks_status().is_none_or(|status| status.paused) => {
                "the cluster is read-only, or the leader has not checked all blocks yet"
            }
            Some((offset, last)) if self.is_recent_block_missing(last.block.id) => {
                if !self.may_return(&last, u16::MAX, now) {
                    return Ok((offset, last.block));
                }
                "a DataNode may still bring it. One is in maintenance, or this server has run for \
                 less than the dead-after time"
            }
            Some((_, last)) if last.recovery.is_none() => {
                "a writer has its lease. If that writer is gone, run hdfs debug recoverLease first"
            }
            Some(_) => "a DataNode that is not dead may have the block, and the leader recovers it",
        };
        let message = format!("the last block of {path} was not given up: {reason}");
        Err(FsError::new(ErrorKind::Io, message).into())
    }
}
