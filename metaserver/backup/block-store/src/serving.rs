//! Reads objects for clients, and remembers those that are missing or damaged.

use std::collections::BTreeSet;
use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::{TryFutureExt as _, TryStreamExt as _, stream};
use metafs_backup::StoreErrorKind::Archived;
use metafs_frontend::block_store::{BlockStore, Pieces};
use metafs_hadoop_client::block_digest::BlockSums;
use metafs_namespace::block_backup::Eras;
use metafs_namespace::blocks::FileBlock;
use parking_lot::Mutex;

use crate::reader::{Object, ObjectError, ObjectReader};
use crate::shelf::Buckets;

/// Time in which a request is repeated. Hadoop's client waits for 60 s.
const RETRY_TIME: Duration = Duration::from_secs(45);
const MAX_DOUBTS: usize = 1000;

#[derive(Clone, Debug)]
pub struct ObjectServer {
    buckets: Arc<Buckets>,
    doubted: Arc<Mutex<BTreeSet<u64>>>,
}

impl ObjectServer {
    pub fn new(buckets: Arc<Buckets>) -> Self {
        Self { buckets, doubted: Arc::default() }
    }

    /// Takes the ids of the blocks that the leader should check. No client reports them.
    pub fn take_doubts(&self) -> Vec<u64> {
        std::mem::take(&mut *self.doubted.lock()).into_iter().collect()
    }

    async fn find(self, eras: Eras, block: FileBlock) -> Result<Arc<Object>, ObjectError> {
        Object::find((&self.buckets, &eras), (block.block, block.mark), RETRY_TIME).await
    }

    /// Returns the error for a client, who need not know where the store is.
    fn explain(&self, id: u64, error: ObjectError) -> io::Error {
        let mut doubted = self.doubted.lock();
        // One block suffices to show an error of the store in the status.
        let is_general = matches!(&error, ObjectError::Store(error) if error.kind != Archived);
        let limit = if is_general { 1 } else { MAX_DOUBTS };
        if doubted.len() < limit && doubted.insert(id) {
            tracing::warn!(block = id, ?error, "cannot read the object of a block");
        }
        io::Error::other(match error {
            ObjectError::Absent => "The object of the block is missing or damaged",
            ObjectError::Store(_) if !is_general => "The store has archived the block's object",
            ObjectError::Store(_) => "The object store fails; the cluster's status has the cause",
        })
    }
}

impl BlockStore for ObjectServer {
    fn read(&self, eras: Eras, block: &FileBlock, range: Range<u64>) -> Pieces {
        let (this, id) = (self.clone(), block.block.id);
        let next = |mut reader: ObjectReader| async {
            Ok(reader.next().await?.map(|piece| (piece, reader)))
        };
        let found = self.clone().find(eras, block.clone());
        let pieces = found.map_ok(move |object| stream::try_unfold(object.read(range), next));
        Box::pin(pieces.try_flatten_stream().map_err(move |error| this.explain(id, error)))
    }

    fn sums(
        &self,
        eras: Eras,
        block: &FileBlock,
        length: u64,
    ) -> BoxFuture<'static, io::Result<BlockSums>> {
        let (this, id) = (self.clone(), block.block.id);
        let sums = self.clone().find(eras, block.clone()).and_then(move |own| own.sums(length));
        Box::pin(sums.map_err(move |error| this.explain(id, error)))
    }
}
