//! Asks DataNodes how much of the open blocks their writers have flushed, for the block backup.
//!
//! A DataNode makes bytes visible before it acknowledges them. So each DataNode of the recorded
//! pipeline has all that was flushed before the row was read, also while the pipeline is replaced.

use std::io;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures::stream::FuturesUnordered;
use futures::{StreamExt as _, stream};
use metafs_datanodes::Datanodes;
use metafs_namespace::FsError;
use metafs_namespace::block_backup::Prefix;
use metafs_namespace::blocks::FileBlock;
use tokio::time::{Instant, timeout_at};

use super::access::BlockAccess;
use super::client::MAX_ASKED;
use crate::Backend;

/// Blocks that are measured at a time.
const CONCURRENCY: usize = 32;
/// Once a length is known, the other DataNodes of a block get this time.
const GRACE: Duration = Duration::from_millis(30);
/// Whenever so many blocks have waited in vain, each later one does without one more answer.
/// Otherwise a DataNode that hangs would cost that time for each of its blocks.
const MAX_TIMEOUTS: usize = 2 * CONCURRENCY;

/// Returns for each of the open `blocks` at least what was flushed before its row was read.
/// `None`: no DataNode has told that within the `time_limit`, which is for all blocks together.
///
/// # Errors
/// If this server cannot read its namespace, or has no block keys.
pub async fn measure(
    backend: &dyn Backend,
    blocks: &[FileBlock],
    time_limit: Duration,
) -> Result<Vec<Option<Prefix>>, FsError> {
    let pool = backend.applied(|view| Ok(view.block_pool()?))?.unwrap_or_default().pool_id;
    let (access, deadline) = (BlockAccess::of(backend)?, Instant::now() + time_limit);
    let asker = &Asker {
        datanodes: backend.datanodes(),
        access,
        pool,
        deadline,
        timeouts: AtomicUsize::new(0),
    };
    let ask = |index: usize| async move { (index, asker.ask(&blocks[index]).await) };
    let mut answers = stream::iter(0..blocks.len()).map(ask).buffer_unordered(CONCURRENCY);
    let mut all = vec![None; blocks.len()];
    while let Some((index, length)) = answers.next().await {
        all[index] = length.map(|length| Prefix { length, ..blocks[index].prefix() });
    }
    Ok(all)
}

struct Asker<'a> {
    datanodes: &'a Datanodes,
    access: BlockAccess,
    pool: String,
    deadline: Instant,
    timeouts: AtomicUsize,
}

impl Asker<'_> {
    async fn ask(&self, block: &FileBlock) -> Option<u64> {
        let now = Instant::now();
        let mut locations = crate::locate(self.datanodes, block, now.into_std());
        locations.retain(|own| own.datanode.is_live && now < self.deadline);
        locations.sort_by_key(|own| own.datanode.silent_ms);
        let mut questions = FuturesUnordered::new();
        for location in locations.iter().take(MAX_ASKED) {
            questions.push(self.access.ask_length("metafs", &self.pool, block.block, location));
        }
        let mut answers = Answers { asked: questions.len(), ..Answers::default() };
        let mut deadline = self.deadline;
        while let Ok(Some(answer)) = timeout_at(deadline, questions.next()).await {
            match answer {
                Ok(length) => {
                    answers.lengths.push(length);
                    if answers.flushed(block).is_some() {
                        if questions.len() <= self.timeouts.load(Ordering::Relaxed) / MAX_TIMEOUTS {
                            return answers.flushed(block);
                        }
                        deadline = deadline.min(Instant::now() + GRACE);
                    }
                }
                Err(error) if error.kind() == io::ErrorKind::NotFound => {
                    answers.without_replica += 1
                }
                Err(error) => tracing::debug!(block = %block.block, %error, "no visible length"),
            }
        }
        self.timeouts.fetch_add(usize::from(!questions.is_empty()), Ordering::Relaxed);
        answers.flushed(block)
    }
}

/// What DataNodes have told about an open block.
#[derive(Debug, Default)]
pub struct Answers {
    /// The number of DataNodes that were asked.
    pub asked: usize,
    /// The visible lengths of their replicas.
    pub lengths: Vec<u64>,
    /// So many have answered that they have no replica.
    pub without_replica: usize,
}

impl Answers {
    /// Returns at least the flushed length, if the answers show it.
    pub fn flushed(&self, block: &FileBlock) -> Option<u64> {
        let (targets, lengths) = (block.pipeline.as_ref().map_or(0, Vec::len), &self.lengths);
        let told = if targets > 0 {
            // HBase writes to each DataNode itself, so one may be ahead, and a recovery takes the
            // shortest replica.
            lengths.iter().min()
        } else {
            // Without a recorded pipeline, the writer may have left out a replica that has not grown.
            let are_all = lengths.len() + self.without_replica >= self.asked;
            lengths.iter().max().filter(|length| are_all || **length > block.block.length)
        };
        let is_new = block.extent().max(block.block.length) == 0
            && self.without_replica >= targets.clamp(1, MAX_ASKED);
        told.map(|length| block.extent().max(*length)).or(is_new.then_some(0))
    }
}

#[cfg(test)]
mod tests {
    use metafs_namespace::blocks::{Block, Target};

    use super::*;

    fn decide(block: &FileBlock, lengths: &[u64], without_replica: usize) -> Option<u64> {
        Answers { asked: 3, lengths: lengths.to_vec(), without_replica }.flushed(block)
    }

    #[test]
    fn an_append_without_a_recorded_pipeline_is_idle_only_if_all_replicas_say_so() {
        let open = FileBlock::written(Block { length: 5, ..Block::default() }, Vec::new());
        assert_eq!((decide(&open, &[5, 5], 0), decide(&open, &[5, 5], 1)), (None, Some(5)));
    }

    #[test]
    fn a_block_is_empty_only_if_it_is_new_and_its_whole_pipeline_says_so() {
        let open = |length, targets| {
            let target = Target { datanode: "d".into(), storage: "s".into() };
            FileBlock::written(Block { length, ..Block::default() }, vec![target; targets])
        };
        assert_eq!(decide(&open(0, 3), &[], 3), Some(0));
        assert_eq!(decide(&open(0, 3), &[], 2), None);
        assert_eq!(decide(&open(5, 3), &[], 3), None);
        assert_eq!(decide(&open(0, 0), &[], 0), None);
        assert_eq!(decide(&open(0, 3), &[9, 7], 1), Some(7));
        assert_eq!(decide(&open(5, 0), &[9, 5], 0), Some(9));
    }
}
