//! Does the jobs of the leader: uploads replicas, loads them back, and checks objects.

use std::io;
use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::{StreamExt as _, stream};
use metafs_backup::StoreError;
use metafs_datanodes::Location;
use metafs_frontend::replicas::{Connector, step};
use metafs_frontend::{Backend, Freshness};
use metafs_hadoop_client::block_digest::BlockDigest;
use metafs_hadoop_client::token::Mode;
use metafs_hadoop_client::transfer::{BlockReader, ReadError, ReplicaSender};
use metafs_hadoop_proto::hdfs::ChecksumProto;
use metafs_namespace::FsError;
use metafs_namespace::block_backup::{Eras, Mark};
use metafs_namespace::blocks::{FileBlock, Target};
use metafs_types::block_jobs::{Job, JobResult, Task, WorkRequest};
use tokio::sync::Mutex;

use crate::pacer::Pacer;
use crate::reader::{Object, ObjectError, ObjectReader};
use crate::shelf::{Buckets, SHORT_RETRY_TIME};
use crate::writer::ObjectWriter;

/// Jobs of a request that run at a time.
const CONCURRENCY: usize = 8;

/// Ends a job early, with this result.
struct Stop(JobResult);

impl From<StoreError> for Stop {
    fn from(error: StoreError) -> Self {
        Self(JobResult::StoreFailed(error.kind.problem(), error.message))
    }
}

impl From<ObjectError> for Stop {
    fn from(error: ObjectError) -> Self {
        match error {
            ObjectError::Absent => Self(JobResult::Absent),
            ObjectError::Store(error) => error.into(),
        }
    }
}

/// The error of [`step`].
impl From<String> for Stop {
    fn from(message: String) -> Self {
        Self(JobResult::TransferFailed(format!("the DataNode {message}")))
    }
}

impl From<FsError> for Stop {
    fn from(error: FsError) -> Self {
        Self(JobResult::TransferFailed(error.message))
    }
}

/// It keeps nothing between jobs that a restart could lose.
#[derive(Debug)]
pub struct Worker {
    buckets: Arc<Buckets>,
    pacer: Pacer,
    /// The applied state has all that the leader had acknowledged before this time.
    caught_up: Mutex<Option<Instant>>,
}

impl Worker {
    pub fn new(buckets: Arc<Buckets>) -> Self {
        Self { buckets, pacer: Pacer::default(), caught_up: Mutex::default() }
    }

    /// Returns a result for each job. It fails if the namespace cannot be read.
    pub fn run(
        &self,
        backend: Arc<dyn Backend>,
        request: WorkRequest,
    ) -> BoxFuture<'_, Result<Vec<JobResult>, FsError>> {
        self.pacer.set_limit(request.bytes_per_second);
        Box::pin(async move {
            backend.settings()?;
            let (pool, eras) = backend.applied(|view| {
                view.check_readable()?;
                Ok((view.block_pool()?, view.eras()?))
            })?;
            let pool = pool.map(|pool| pool.pool_id).unwrap_or_default();
            let connector = &Connector { backend, user: "metafs".into(), pool };
            let (eras, failure) = (&eras, &parking_lot::Mutex::new(None));
            let run = |job| async move {
                // Otherwise each job would wait for a store that is down.
                if let Some(failure) = Option::clone(&failure.lock()) {
                    return failure;
                }
                let work = Work { worker: self, connector, eras, job };
                let result = work.run().await.unwrap_or_else(|Stop(result)| result);
                if matches!(result, JobResult::StoreFailed(metafs_types::Problem::Unreachable, _)) {
                    *failure.lock() = Some(result.clone());
                }
                result
            };
            Ok(stream::iter(request.jobs).map(run).buffered(CONCURRENCY).collect().await)
        })
    }

    /// Applies all that the leader has acknowledged so far. Concurrent calls share a question.
    async fn catch_up(&self, backend: &dyn Backend) -> Result<(), FsError> {
        let wanted = Some(Instant::now());
        let mut caught_up = self.caught_up.lock().await;
        if *caught_up <= wanted {
            let asked = Instant::now();
            backend.catch_up(Freshness::Relayed).await?;
            *caught_up = Some(asked);
        }
        Ok(())
    }
}

enum Source {
    Replica(Box<(Location, BlockReader)>),
    Object(ObjectReader),
}

impl Source {
    async fn next(&mut self) -> Result<Option<Bytes>, Stop> {
        let (from, reader) = match self {
            Self::Replica(replica) => &mut **replica,
            Self::Object(reader) => return Ok(reader.next().await?),
        };
        let read = async {
            match reader.read().await {
                Ok(piece) => Ok(Ok(Some(piece).filter(|piece| !piece.is_empty()))),
                Err(ReadError::Corrupt) => Ok(Err(Stop(JobResult::CorruptReplica))),
                Err(ReadError::Io(error)) => Err(error),
            }
        };
        step(from, read).await?
    }
}

/// One job.
struct Work<'a> {
    worker: &'a Worker,
    connector: &'a Connector,
    eras: &'a Eras,
    job: Job,
}

impl Work<'_> {
    async fn run(&self) -> Result<JobResult, Stop> {
        self.require(|_| true)?;
        match &self.job.task {
            Task::Upload { era, source } => self.upload(*era, source.as_ref()).await,
            Task::Load(target) => self.load(&self.locate(target)?).await,
            Task::Check => {
                let object = self.object().await?;
                object.stored_sums().await?;
                let mut reader = object.clone().read(0..self.job.block.length);
                while reader.next().await?.is_some() {}
                Ok(JobResult::Stored(object.mark))
            }
        }
    }

    /// Ends the job unless the block has its version and this `condition` in the applied state.
    fn require(&self, condition: fn(&FileBlock) -> bool) -> Result<(), Stop> {
        let block = self.job.block;
        let now = self.connector.backend.applied(|view| Ok(view.block_by_id(block.id)?))?;
        let holds = now.is_some_and(|now| now.block.block == block && condition(&now.block));
        if holds { Ok(()) } else { Err(Stop(JobResult::Outdated)) }
    }

    fn locate(&self, target: &Target) -> Result<Location, Stop> {
        let known = self.connector.backend.datanodes();
        let found = known.pipeline(std::slice::from_ref(target), Instant::now()).pop();
        Ok(found.ok_or_else(|| format!("{} has not registered with a worker", target.datanode))?)
    }

    async fn object(&self) -> Result<Arc<Object>, ObjectError> {
        let (store, Job { block, mark, .. }) = ((&*self.worker.buckets, self.eras), &self.job);
        Object::find(store, (*block, *mark), SHORT_RETRY_TIME).await
    }

    async fn open(&self, replica: Option<&Target>) -> Result<(Source, ChecksumProto), Stop> {
        let block = self.job.block;
        let Some(replica) = replica else {
            let object = self.object().await?;
            let kind = object.stored_sums().await?.kind;
            return Ok((Source::Object(object.read(0..block.length)), kind));
        };
        let from = self.locate(replica)?;
        let link = step(&from, self.connector.connect(&from, block, Mode::Read)).await?;
        let reader = step(&from, BlockReader::open(link, 0..block.length)).await?;
        let kind = reader.checksum();
        Ok((Source::Replica(Box::new((from, reader))), kind))
    }

    async fn upload(&self, era: u32, replica: Option<&Target>) -> Result<JobResult, Stop> {
        let backend = &*self.connector.backend;
        if !self.eras.is_own(era) || !backend.applied(|view| Ok(view.uploads_blocks()?))? {
            return Ok(JobResult::Outdated);
        }
        let shelf = self.worker.buckets.own_shelf(self.eras, era)?;
        let (mut source, kind) = self.open(replica).await?;
        let mut writer = ObjectWriter::new(shelf, self.job.block);
        let mut digest = BlockDigest::new(kind);
        while let Some(piece) = source.next().await? {
            self.worker.pacer.pass(piece.len()).await;
            digest.update(&piece);
            writer.write(&piece).await?;
        }
        drop(source);
        // After a truncation and an append, a DataNode serves other bytes under the old stamp. So
        // the bytes are those of the version only if that is still current after the last of them.
        self.worker.catch_up(backend).await?;
        self.require(FileBlock::is_finished)?;
        writer.publish(&digest.finish()).await?;
        Ok(JobResult::Stored(Mark::of(&self.job.block, era)))
    }

    async fn load(&self, to: &Location) -> Result<JobResult, Stop> {
        let (block, (mut source, kind)) = (self.job.block, self.open(None).await?);
        let link = step(to, self.connector.connect(to, block, Mode::Write)).await?;
        let mut sender = step(to, ReplicaSender::open(link, &to.storage, kind)).await?;
        let mut digest = BlockDigest::new(kind);
        while let Some(piece) = source.next().await? {
            digest.update(&piece);
            step(to, sender.write(&piece)).await?;
        }
        step(to, sender.finish()).await?;
        let confirm = async {
            let link = self.connector.connect(to, block, Mode::Read).await?;
            match link.checksum().await?.block_checksum == digest.finish().md5 {
                true => Ok(JobResult::Loaded),
                false => Err(io::Error::other(format!("it has not stored {block}"))),
            }
        };
        Ok(step(to, confirm).await?)
    }
}
