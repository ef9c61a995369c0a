//! Replaces the namespace of a following cluster with a later image of the same HDFS.
//!
//! Steps remove the former rows one by one, so that the backup learns of each. An ordinary import
//! then brings the new ones. All that time the cluster follows and imports, and keeps its block
//! pool and its record of the move.

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::batch::Batch;
use crate::blocks::BlockPool;
use crate::command::ImportChunk;
use crate::error::{ErrorKind, Failure, RowsError};
use crate::features::LATER_IMAGE;
use crate::inode::{Inode, ROOT};
use crate::keys::{self, table};
use crate::move_in::{MoveIn, Phase};
use crate::ops::fail;
use crate::path::resolve::{Tree, not_formed};
use crate::reply::Reply;
use crate::rows::Rows;
use crate::state::ImportProgress;

/// Names an image and its HDFS. It is also the body of `POST /v1/move-in/make-room`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct LaterImage {
    pub namespace_id: u32,
    pub cluster_id: String,
    pub pool_id: String,
    /// The last transaction in the image.
    pub txid: u64,
}

impl LaterImage {
    pub fn of(pool: BlockPool, txid: u64) -> Self {
        let BlockPool { namespace_id, cluster_id, pool_id, .. } = pool;
        Self { namespace_id, cluster_id, pool_id, txid }
    }
}

impl ImportProgress {
    /// Tables go from the last to the first, so readers miss only what they miss in any import.
    fn before_removal() -> Self {
        Self { next_sequence: 0, last_key: vec![table::LAST] }
    }

    /// The table whose rows are being removed.
    fn removed_table(&self) -> Option<u8> {
        self.last_key.first().copied().filter(|_| self.next_sequence == 0)
    }
}

/// Decodes a row of a chunk whose rows are checked.
fn row_in<T: metafs_format::Form>(
    rows: &[(Bytes, Bytes)],
    wanted: &[u8],
) -> Result<Option<T>, RowsError> {
    let found = rows.binary_search_by(|(key, _)| key[..].cmp(wanted)).ok();
    found.map(|at| keys::decode(wanted, &rows[at].1)).transpose()
}

impl<R: Rows + ?Sized> Batch<'_, R> {
    /// Applies [`crate::Op::MakeRoom`].
    pub(crate) fn make_room(
        &mut self,
        image: &LaterImage,
        max_rows: u32,
    ) -> Result<Reply, Failure> {
        let record = self.row::<MoveIn>(keys::MOVE_IN_KEY)?;
        let Some(record) = record.filter(|record| record.phase == Phase::Following) else {
            let message = "Only a cluster that follows an HDFS accepts a later image";
            return fail(ErrorKind::Io, message.into());
        };
        let own = LaterImage::of(self.block_pool()?, image.txid);
        if own != *image {
            let message = format!(
                "This image is of another HDFS. The cluster follows the one with the namespaceID \
                 {}, the clusterID {} and the block pool {}",
                own.namespace_id, own.cluster_id, own.pool_id
            );
            return fail(ErrorKind::Io, message);
        }
        if image.txid > record.txid {
            self.start_replacement(record, image.txid)?;
        } else if image.txid < record.txid && self.state.import.is_some() {
            let message = format!("The cluster is importing the later image {}", record.txid);
            return fail(ErrorKind::Io, message);
        }
        self.remove_former_rows(max_rows)
    }

    fn start_replacement(&mut self, mut record: MoveIn, txid: u64) -> Result<(), RowsError> {
        record.forget_seals();
        self.set_move_in(&MoveIn {
            txid,
            checksum: None,
            known_txid: record.known_txid.max(txid),
            followed_ms: None,
            stopped: None,
            has_diverged: false,
            is_replacing: true,
            ..record
        })?;
        self.state.import = Some(ImportProgress::before_removal());
        Ok(())
    }

    fn remove_former_rows(&mut self, max_rows: u32) -> Result<Reply, Failure> {
        let progress = self.state.import.clone();
        let Some((tag, from)) = progress.and_then(|it| Some((it.removed_table()?, it.last_key)))
        else {
            return Ok(Reply::Progress { done: 0, more: false });
        };
        let settings = self.settings.clone().ok_or_else(not_formed)?;
        self.overlay.start_bulk_load();
        let prefix_of =
            |tag| if tag == table::META { keys::CUT_BACK_PREFIX.to_vec() } else { vec![tag] };
        let limit = max_rows as usize;
        let mut rows = self.overlay.scan_raw_from(&prefix_of(tag), &from, limit + 1)?;
        let rest = if rows.len() > limit { rows.pop().map(|(key, _)| key) } else { None };
        let next = rest.or_else(|| tag.checked_sub(1).map(prefix_of));
        let (done, more, root) = (rows.len() as u32, next.is_some(), keys::inode(ROOT));
        for (key, value) in rows {
            if key == root {
                let empty = Inode::root(&settings, self.state.time_ms);
                self.overlay.set_inode(ROOT, Some(Arc::new(empty)))?;
            } else {
                self.overlay.set_known_raw(&key, Some(value), None);
            }
        }
        if !more {
            self.forget_former_namespace()?;
        }
        let last_key = next.unwrap_or_default();
        self.state.import = Some(ImportProgress { next_sequence: 0, last_key });
        Ok(Reply::Progress { done, more })
    }

    /// Forgets what an image may not replace. HDFS may have cancelled tokens in the skipped edits.
    fn forget_former_namespace(&mut self) -> Result<(), RowsError> {
        for prefix in [
            keys::DIFFERENCES_PREFIX,
            keys::TOKEN_PREFIX,
            keys::TOKEN_EXPIRY_PREFIX,
            keys::TOKEN_COUNT_PREFIX,
        ] {
            self.overlay.delete_prefix(prefix.to_vec());
        }
        if self.row::<bool>(keys::HDFS_TOKENS_KEY)? == Some(true) {
            self.overlay.set_raw(keys::HDFS_TOKENS_KEY, None)?;
        }
        if self.follows_coding()? {
            self.overlay.set_raw(keys::EC_POLICIES_KEY, None)?;
        }
        (self.state.next_inode, self.state.open_files) = (ROOT + 1, 0);
        (self.state.reap_roots, self.state.reap_from) = (0, u64::MAX);
        Ok(())
    }

    fn replacing(&mut self) -> Result<Option<MoveIn>, RowsError> {
        Ok(self.row::<MoveIn>(keys::MOVE_IN_KEY)?.filter(|record| record.is_replacing))
    }

    /// Checks the next chunk of any import. Returns the record for
    /// [`Self::continue_replacement`], if the chunk changes it.
    pub(crate) fn check_replacement(
        &mut self,
        chunk: &ImportChunk,
    ) -> Result<Option<MoveIn>, Failure> {
        let loaded = row_in::<MoveIn>(&chunk.rows, keys::MOVE_IN_KEY)?;
        if loaded.as_ref().is_some_and(|loaded| loaded.is_replacing) {
            let message = "The export is incomplete: its cluster was importing an image of HDFS";
            return fail(ErrorKind::Io, message.into());
        }
        let Some(mut record) = self.replacing()? else {
            // A backup from the time of a first import is incomplete too.
            let marks = self.state.format.has(LATER_IMAGE) && chunk.finish.is_none();
            let loaded = loaded.filter(|it| marks && it.phase == Phase::Following);
            return Ok(loaded.map(|it| MoveIn { is_replacing: true, ..it }));
        };
        if chunk.sequence == 0 {
            let has_room = self.state.import.as_ref().is_some_and(|it| it.last_key.is_empty());
            let awaited = LaterImage::of(self.block_pool()?, record.txid);
            let pool = row_in::<BlockPool>(&chunk.rows, keys::BLOCK_POOL_KEY)?.unwrap_or_default();
            let Some(loaded) = loaded.filter(|it| {
                has_room && it.phase == Phase::Following && LaterImage::of(pool, it.txid) == awaited
            }) else {
                let message = format!(
                    "The cluster awaits the image {} of its HDFS. Run `metactl move-in import`",
                    record.txid
                );
                return fail(ErrorKind::Io, message);
            };
            record.next_inode = loaded.next_inode;
        }
        let is_replacing = chunk.finish.is_none();
        Ok((chunk.sequence == 0 || !is_replacing).then_some(MoveIn { is_replacing, ..record }))
    }

    /// Writes the cluster's own record over that of the image.
    pub(crate) fn continue_replacement(&mut self, record: &MoveIn) -> Result<(), RowsError> {
        // The block manager may not have noticed a short import.
        self.block_changes.overflowed = true;
        self.set_move_in(record)
    }

    /// A backup from the time of an import has only a part of the rows, so that starts again.
    pub(crate) fn restart_restored_replacement(&mut self) -> Result<(), RowsError> {
        if self.state.format.has(LATER_IMAGE) {
            self.state.import = self.replacing()?.map(|_| ImportProgress::before_removal());
        }
        Ok(())
    }
}
