//! Does the jobs of the leader: uploads replicas, loads them back, and checks objects.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::{StreamExt as _, stream};
use metafs_backup::{StoreError, StoreErrorKind};
use metafs_frontend::catalog::{Catalog, Entry, Recency};
use metafs_frontend::replicas::step_at;
use metafs_hadoop_client::block_digest::BlockDigest;
use metafs_hadoop_client::token::Mode;
use metafs_hadoop_client::transfer::{BlockReader, Link, ReadError, ReplicaSender};
use metafs_hadoop_proto::hdfs::ChecksumProto;
use metafs_namespace::FsError;
use metafs_namespace::block_backup::{Eras, Mark};
use metafs_namespace::blocks::{FileBlock, Target};
use metafs_types::block_catalog::{DatanodeAddress, Question};
use metafs_types::block_jobs::{Job, JobResult, Task, WorkRequest};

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
        Self(match error.kind {
            StoreErrorKind::Archived => JobResult::archived(error.message),
            kind => JobResult::StoreFailed(kind.problem(), error.message),
        })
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

/// The error of [`step_at`].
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
}

impl Worker {
    pub fn new(buckets: Arc<Buckets>) -> Self {
        Self { buckets, pacer: Pacer::default() }
    }

    /// Returns a result for each job.
    pub fn run<'a>(
        &'a self,
        catalog: &'a dyn Catalog,
        request: &WorkRequest,
    ) -> BoxFuture<'a, Vec<JobResult>> {
        self.pacer.set_limit(request.bytes_per_second);
        let jobs = request.jobs.clone();
        Box::pin(async move {
            let failure = &parking_lot::Mutex::new(None);
            let run = |job| async move {
                // Otherwise each job would wait for a store that is down.
                if let Some(failure) = Option::clone(&failure.lock()) {
                    return failure;
                }
                let result = self.run_job(catalog, job).await.unwrap_or_else(|Stop(result)| result);
                if matches!(result, JobResult::StoreFailed(metafs_types::Problem::Unreachable, _)) {
                    *failure.lock() = Some(result.clone());
                }
                result
            };
            stream::iter(jobs).map(run).buffered(CONCURRENCY).collect().await
        })
    }

    async fn run_job(&self, catalog: &dyn Catalog, job: Job) -> Result<JobResult, Stop> {
        let datanode = match &job.task {
            Task::Upload { source, .. } => source.clone(),
            Task::Load(target) => Some(target.clone()),
            Task::Check => None,
        };
        let entry =
            catalog.look_up(Question { block: job.block.id, datanode }, Recency::Any).await?;
        Work { worker: self, catalog, entry, job }.run().await
    }
}

/// Limits the time of a step of a DataNode.
async fn step<T>(
    at: &DatanodeAddress,
    work: impl Future<Output = io::Result<T>>,
) -> Result<T, String> {
    step_at(&at.host_name, work).await
}

enum Source {
    Replica(Box<(DatanodeAddress, BlockReader)>),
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
    catalog: &'a dyn Catalog,
    /// From the start of the job.
    entry: Entry,
    job: Job,
}

impl Work<'_> {
    async fn run(&self) -> Result<JobResult, Stop> {
        self.require(&self.entry, |_| true)?;
        match &self.job.task {
            Task::Upload { era, source } => self.upload(*era, source.as_ref()).await,
            Task::Load(target) => self.load(&self.locate(target)?).await,
            Task::Check => self.check_at_home().await,
        }
    }

    /// An object that only the original of an adopted copy has is uploaded first.
    async fn check_at_home(&self) -> Result<JobResult, Stop> {
        let Entry { eras, uploads, block, .. } = &self.entry;
        let may_upload = *uploads && block.as_ref().is_some_and(FileBlock::is_finished);
        let Some(era) = eras.completing_era().filter(|_| may_upload) else {
            return self.check(eras, self.job.mark).await;
        };
        let at_home = eras.at_home();
        match self.check(&at_home, self.job.mark).await {
            Err(Stop(JobResult::Absent)) => match self.upload(era, None).await? {
                JobResult::Stored(mark) => self.check(&at_home, Some(mark)).await,
                other => Ok(other),
            },
            result => result,
        }
    }

    async fn check(&self, eras: &Eras, mark: Option<Mark>) -> Result<JobResult, Stop> {
        let store = (&*self.worker.buckets, eras);
        let object = Object::find(store, (self.job.block, mark), SHORT_RETRY_TIME).await?;
        object.stored_sums().await?;
        let mut reader = object.clone().read(0..self.job.block.length);
        while reader.next().await?.is_some() {}
        Ok(JobResult::Stored(object.mark))
    }

    /// Ends the job unless the block has its version and this `condition` in `entry`.
    fn require(&self, entry: &Entry, condition: fn(&FileBlock) -> bool) -> Result<(), Stop> {
        let holds = |now: &FileBlock| now.block == self.job.block && condition(now);
        if entry.block.as_ref().is_some_and(holds) {
            Ok(())
        } else {
            Err(Stop(JobResult::Outdated))
        }
    }

    fn locate(&self, target: &Target) -> Result<DatanodeAddress, Stop> {
        let found = self.entry.datanode.clone();
        Ok(found.ok_or_else(|| format!("{} has not registered with a server", target.datanode))?)
    }

    async fn connect(&self, to: &DatanodeAddress, mode: Mode) -> io::Result<Link> {
        let access = self.catalog.access().map_err(io::Error::other)?;
        access.connect_at("metafs", &self.entry.pool, self.job.block, (to.ip, to.port), mode).await
    }

    async fn object(&self) -> Result<Arc<Object>, ObjectError> {
        let (store, Job { block, mark, .. }) =
            ((&*self.worker.buckets, &self.entry.eras), &self.job);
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
        let link = step(&from, self.connect(&from, Mode::Read)).await?;
        let reader = step(&from, BlockReader::open(link, 0..block.length)).await?;
        let kind = reader.checksum();
        Ok((Source::Replica(Box::new((from, reader))), kind))
    }

    async fn upload(&self, era: u32, replica: Option<&Target>) -> Result<JobResult, Stop> {
        if !self.entry.eras.is_own(era) || !self.entry.uploads {
            return Ok(JobResult::Outdated);
        }
        let shelf = self.worker.buckets.own_shelf(&self.entry.eras, era)?;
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
        let question = Question { block: self.job.block.id, datanode: None };
        let now = self.catalog.look_up(question, Recency::Current).await?;
        self.require(&now, FileBlock::is_finished)?;
        writer.publish(&digest.finish()).await?;
        Ok(JobResult::Stored(Mark::of(&self.job.block, era)))
    }

    async fn load(&self, to: &DatanodeAddress) -> Result<JobResult, Stop> {
        let (block, (mut source, kind)) = (self.job.block, self.open(None).await?);
        let link = step(to, self.connect(to, Mode::Write)).await?;
        let mut sender =
            step(to, ReplicaSender::open(link, &to.storage, to.storage_type, kind)).await?;
        let mut digest = BlockDigest::new(kind);
        while let Some(piece) = source.next().await? {
            digest.update(&piece);
            step(to, sender.write(&piece)).await?;
        }
        step(to, sender.finish()).await?;
        let confirm = async {
            let link = self.connect(to, Mode::Read).await?;
            match link.checksum().await?.block_checksum == digest.finish().md5 {
                true => Ok(JobResult::Loaded),
                false => Err(io::Error::other(format!("it has not stored {block}"))),
            }
        };
        Ok(step(to, confirm).await?)
    }
}
