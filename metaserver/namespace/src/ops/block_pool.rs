//! Changes what concerns all blocks: the block pool, safe mode, and the settings about DataNodes.

use super::fail;
use crate::batch::Batch;
use crate::blocks::{BlockPool, LAST_RESERVED_BLOCK, LAST_RESERVED_STAMP};
use crate::command::BlockOp;
use crate::error::{ErrorKind, Failure, RowsError};
use crate::keys;
use crate::reply::Reply;
use crate::resolve::not_formed;
use crate::rows::Rows;

/// The least number of block ids and generation stamps in a gap.
const MIN_GAP: u64 = 1 << 30;

/// More block ids and generation stamps than a cluster uses in a millisecond, on average.
const GAP_PER_MS: u64 = 64;

/// Older backups count as this old: about ten years, in ms.
const MAX_AGE_MS: i64 = 1 << 38;

/// A state id from the clock passes those of an earlier restore within 20 minutes.
const STATE_IDS_PER_MS: u64 = 1 << 20;

/// Keeps such state ids in the range of Java's long. This is in the year 2109.
const MAX_TIME_MS: i64 = 1 << 42;

impl<R: Rows + ?Sized> Batch<'_, R> {
    pub(crate) fn manage_blocks(&mut self, op: &BlockOp) -> Result<Reply, Failure> {
        match op {
            BlockOp::StartRecovery(block) => self.housekeeping(|b| b.start_recovery(*block)),
            BlockOp::CommitRecovery(block) => self.housekeeping(|b| b.commit_recovery(*block)),
            BlockOp::SetSettings(settings) => {
                settings.check()?;
                let value = keys::encode(settings)?;
                self.overlay.set_raw(keys::DATANODES_KEY, Some(value))?;
                Ok(Reply::Done)
            }
            BlockOp::SetSafeMode(is_on) => {
                self.overlay.set_raw(keys::SAFE_MODE_KEY, is_on.then_some(keys::PRESENT))?;
                Ok(Reply::Done)
            }
            BlockOp::Skip(count) => self.housekeeping(|batch| {
                batch.add_gap(*count)?;
                Ok(Reply::Done)
            }),
            BlockOp::DeleteOrphans => self.housekeeping(|batch| {
                if let Some(pool) = batch.find_block_pool()? {
                    batch.set_block_pool(&BlockPool { gaps: Vec::new(), ..pool })?;
                }
                Ok(Reply::Done)
            }),
        }
    }

    pub(crate) fn check_safe_mode(&mut self) -> Result<(), Failure> {
        if self.overlay.raw(keys::SAFE_MODE_KEY)?.is_none() {
            return Ok(());
        }
        let message = "Cannot change the namespace. Name node is in safe mode. It was turned on \
                       manually. Use \"hdfs dfsadmin -safemode leave\" to turn safe mode off.";
        fail(ErrorKind::SafeMode, message.into())
    }

    /// Sets what identifies the cluster for DataNodes, unless it is set.
    pub(crate) fn create_block_pool(&mut self, pool: &BlockPool) -> Result<Reply, Failure> {
        if self.settings.is_none() {
            return Err(not_formed().into());
        }
        if self.find_block_pool()?.is_none() {
            self.set_block_pool(&BlockPool {
                last_block: pool.last_block.max(LAST_RESERVED_BLOCK),
                last_generation_stamp: pool.last_generation_stamp.max(LAST_RESERVED_STAMP),
                ..pool.clone()
            })?;
        }
        Ok(Reply::Done)
    }

    fn find_block_pool(&mut self) -> Result<Option<BlockPool>, RowsError> {
        let key = keys::BLOCK_POOL_KEY;
        self.overlay.raw(key)?.map(|value| keys::decode(key, &value)).transpose()
    }

    pub(super) fn block_pool(&mut self) -> Result<BlockPool, Failure> {
        let message = "The cluster has no block pool yet, and no DataNodes; retry";
        self.find_block_pool()?.map_or_else(|| fail(ErrorKind::Retriable, message.into()), Ok)
    }

    pub(super) fn set_block_pool(&mut self, pool: &BlockPool) -> Result<(), RowsError> {
        let value = keys::encode(pool)?;
        self.overlay.set_raw(keys::BLOCK_POOL_KEY, Some(value))
    }

    pub(super) fn next_generation_stamp(&mut self) -> Result<u64, Failure> {
        let pool = self.block_pool()?;
        let last_generation_stamp = pool.last_generation_stamp.saturating_add(1);
        self.set_block_pool(&BlockPool { last_generation_stamp, ..pool })?;
        Ok(last_generation_stamp)
    }

    /// Skips all block ids and generation stamps that a former cluster can have used since the time
    /// of the rows that were just imported or restored. DataNodes may still have such blocks.
    ///
    /// The gap grows with the age of the rows. So it also covers a cluster that was restored from
    /// the same backup earlier, and was lost again.
    pub(super) fn skip_blocks(&mut self, since_ms: i64) -> Result<(), RowsError> {
        if self.find_block_pool()?.is_some() {
            // Running DataNodes follow only a leader whose state id exceeds any they have seen.
            let by_time = self.now().clamp(0, MAX_TIME_MS).unsigned_abs() * STATE_IDS_PER_MS;
            self.state.state_id_base = self.state.state_id_base.max(by_time);
        }
        let age_ms = self.now().saturating_sub(since_ms).clamp(0, MAX_AGE_MS);
        self.add_gap(age_ms.unsigned_abs() * GAP_PER_MS)
    }

    /// Skips `count` block ids and generation stamps, and [`MIN_GAP`] more.
    fn add_gap(&mut self, count: u64) -> Result<(), RowsError> {
        let Some(mut pool) = self.find_block_pool()? else { return Ok(()) };
        let (first, count) = (pool.last_block.saturating_add(1), count.saturating_add(MIN_GAP));
        pool.last_block = pool.last_block.saturating_add(count);
        pool.last_generation_stamp = pool.last_generation_stamp.saturating_add(count);
        pool.gaps.push(first..=pool.last_block);
        self.set_block_pool(&pool)
    }
}
