//! Writes a file to DataNodes, with the mutations of an `hdfs://` client.

use std::net::IpAddr;
use std::time::{Duration, Instant};

use bytes::BytesMut;
use futures::future::BoxFuture;
use metafs_datanodes::placement;
use metafs_frontend::new_file::{NewFile, Start};
use metafs_frontend::zones;
use metafs_hadoop_client::transfer::packet;
use metafs_namespace::blocks::{Block, FileBlock};
use metafs_namespace::command::CreateOptions;
use metafs_namespace::reply::{FileEnd, FileStatus};
use metafs_namespace::storage_policy::StoragePolicy;
use metafs_namespace::{ErrorKind, FsError, Mutation, Reply};

use super::cluster::Cluster;
use super::fan_out::{FanOut, target};

/// Maximum number of replicas that the server writes. DataNodes copy further ones.
const MAX_REPLICAS: u16 = 3;
/// Sets of DataNodes that are tried for a new block.
const ATTEMPTS: usize = 3;
const REPORT_TIMEOUT: Duration = Duration::from_secs(10);
/// Time for which a mutation is repeated while no server leads, and the interval.
const FAILOVER_TIMEOUT: Duration = Duration::from_secs(20);
const FAILOVER_INTERVAL: Duration = Duration::from_millis(200);

pub(super) struct Writer {
    cluster: Box<dyn Cluster>,
    path: String,
    holder: String,
    status: FileStatus,
    is_new: bool,
    /// The last block before `current`, or the one that an append continues.
    last: Option<Block>,
    current: Option<FanOut>,
    /// Less than a packet.
    pending: BytesMut,
    excluded: Vec<String>,
}

fn failure(message: impl Into<String>) -> FsError {
    FsError::new(ErrorKind::Io, message)
}

/// Applies a mutation that may be repeated, through a failover.
async fn repeat(cluster: &dyn Cluster, mutation: Mutation) -> Result<Reply, FsError> {
    through_failover(|| cluster.mutate(mutation.clone())).await
}

async fn through_failover<'a, T>(
    attempt: impl Fn() -> BoxFuture<'a, Result<T, FsError>>,
) -> Result<T, FsError> {
    let started = Instant::now();
    loop {
        match attempt().await {
            Err(FsError { kind: ErrorKind::Standby | ErrorKind::Retriable, .. })
                if started.elapsed() < FAILOVER_TIMEOUT => {}
            result => return result,
        }
        tokio::time::sleep(FAILOVER_INTERVAL).await;
    }
}

impl Writer {
    /// Creates the file, or without options opens it for an append.
    pub async fn open(
        cluster: Box<dyn Cluster>,
        path: String,
        holder: String,
        host: Option<IpAddr>,
        options: Option<CreateOptions>,
    ) -> Result<Self, FsError> {
        let is_new = options.is_some();
        let status = match (path.clone(), holder.clone(), options) {
            (path, holder, Some(options)) => {
                cluster
                    .create(NewFile { path, options, start: Start::Open { holder, host } })
                    .await?
            }
            (path, holder, None) => {
                let append = Mutation::Append { path, holder, create: None, host };
                cluster.mutate(append).await?.into_opened()?
            }
        };
        let (last, current, pending, excluded) = Default::default();
        let mut writer =
            Self { cluster, path, holder, status, is_new, last, current, pending, excluded };
        if writer.status.encryption.as_ref().is_some_and(|found| found.file.is_some()) {
            let error = zones::not_relayed(&writer.path);
            writer.give_up().await;
            return Err(error);
        }
        if !is_new {
            match writer.stored_last().await {
                Ok(last) => writer.last = last,
                Err(error) => {
                    writer.give_up().await;
                    return Err(error);
                }
            }
        }
        Ok(writer)
    }

    async fn end(&self) -> Result<Option<FileEnd>, FsError> {
        through_failover(|| self.cluster.file_end(self.status.inode)).await
    }

    async fn stored_last(&self) -> Result<Option<Block>, FsError> {
        Ok(self.end().await?.and_then(|end| end.last).map(|last| last.block))
    }

    fn names(&self) -> (String, u64, String) {
        (self.path.clone(), self.status.inode, self.holder.clone())
    }

    /// The block that gets the next byte, unless that is a new one.
    fn unfinished(&self) -> Option<Block> {
        let block = self.current.as_ref().map(|current| current.block).or(self.last);
        block.filter(|block| block.length < self.status.block_size)
    }

    pub async fn write(&mut self, data: &[u8]) -> Result<(), FsError> {
        self.pending.extend_from_slice(data);
        loop {
            let length = self.unfinished().map_or(0, |block| block.length);
            match packet::next_size(length, self.status.block_size) {
                size if size <= self.pending.len() => self.send(size).await?,
                _ => return Ok(()),
            }
        }
    }

    async fn send(&mut self, size: usize) -> Result<(), FsError> {
        let current = match (self.unfinished(), self.current.take()) {
            (_, Some(current)) => current,
            (Some(last), None) => self.continue_block(last).await?,
            (None, None) => self.add_block().await?,
        };
        self.current.insert(current).write(&self.pending.split_to(size)).await?;
        if self.unfinished().is_none() {
            self.end_block().await?;
        }
        Ok(())
    }

    async fn continue_block(&mut self, previous: Block) -> Result<FanOut, FsError> {
        let (cluster, holder) = (&*self.cluster, self.holder.clone());
        metafs_frontend::await_late_report(cluster.datanodes(), &FileBlock::committed(previous))
            .await;
        let mut locations = cluster.datanodes().locations(&previous, Instant::now());
        locations.retain(|location| !location.is_corrupt);
        locations.truncate(MAX_REPLICAS.into());
        let renew = Mutation::NewGenerationStamp { holder: holder.clone(), block: previous.id };
        let Reply::GenerationStamp(stamp) = repeat(cluster, renew).await? else {
            return Err(failure("The generation stamp was not returned"));
        };
        let writer = FanOut::open(cluster, previous, Some(stamp), locations).await;
        writer.check()?;
        let (next, pipeline) = (writer.block, writer.targets());
        let update = Mutation::UpdatePipeline { holder, previous, next, pipeline };
        match repeat(cluster, update).await {
            // A repetition fails if the first attempt was applied.
            Err(error) if self.stored_last().await? != Some(next) => return Err(error),
            _ => {}
        }
        Ok(writer)
    }

    async fn add_block(&mut self) -> Result<FanOut, FsError> {
        let cluster = &*self.cluster;
        let mut error = failure(format!("No live DataNode has room for a block of {}", self.path));
        for _ in 0..ATTEMPTS {
            let request = placement::Request {
                replicas: self.status.replication.min(MAX_REPLICAS).into(),
                block_size: self.status.block_size,
                excluded: self.excluded.clone(),
                types: cluster.types_for(StoragePolicy::of(self.status.storage_policy)),
                ..placement::Request::default()
            };
            let locations = cluster.datanodes().choose(&request, Instant::now());
            if locations.is_empty() {
                if cluster.datanodes().awaits_datanodes(Instant::now()) {
                    let message = "The DataNodes have not reported to this server yet; retry";
                    return Err(FsError::new(ErrorKind::Retriable, message));
                }
                if let Some(reason) =
                    cluster.datanodes().explain_lacking_type(&request, Instant::now())
                {
                    error.message = format!("{}: {reason}", error.message);
                }
                break;
            }
            let (previous, pipeline) = (self.last, locations.iter().map(target).collect());
            let (path, inode, holder) = self.names();
            let add = Mutation::AddBlock { path, inode, holder, previous, pipeline };
            let Reply::BlockAdded(added) = repeat(cluster, add).await? else {
                return Err(failure("The block was added without a reply"));
            };
            cluster.datanodes().reserve(added.block.id, &added.pipeline, request.block_size);
            let mut writer = FanOut::open(cluster, added.block, None, locations).await;
            let Err(rejected) = writer.check() else { return Ok(writer) };
            error = rejected;
            self.excluded.append(&mut writer.failed);
            let ((path, inode, holder), block) = (self.names(), added.block.id);
            repeat(cluster, Mutation::AbandonBlock { path, inode, holder, block }).await?;
            cluster.datanodes().release(block, &[]);
        }
        Err(error)
    }

    async fn end_block(&mut self) -> Result<(), FsError> {
        let Some(mut current) = self.current.take() else { return Ok(()) };
        current.finish().await?;
        // Only the next block avoids them, so that a rolling restart does not exclude all.
        self.excluded = current.failed;
        self.last = Some(current.block);
        match self.cluster.datanodes().wait_for_replica(&current.block, REPORT_TIMEOUT).await {
            true => Ok(()),
            false => Err(failure(format!("No DataNode has reported {}", current.block))),
        }
    }

    /// Keeps the lease and the connections.
    pub async fn keep_alive(&mut self) -> Result<(), FsError> {
        if let Some(current) = &mut self.current {
            current.keep_alive().await?;
        }
        repeat(&*self.cluster, Mutation::RenewLease { holder: self.holder.clone() }).await.map(drop)
    }

    pub async fn close(&mut self) -> Result<(), FsError> {
        if !self.pending.is_empty() {
            self.send(self.pending.len()).await?;
        }
        self.end_block().await?;
        let ((path, inode, holder), last) = (self.names(), self.last);
        match repeat(&*self.cluster, Mutation::CompleteBlocks { path, inode, holder, last }).await?
        {
            Reply::Bool(false) => Err(failure(format!("Cannot close {}", self.path))),
            _ => Ok(()),
        }
    }

    /// Removes a new file. After an append, a recovery keeps what the DataNodes have.
    pub async fn give_up(mut self) {
        self.current = None;
        let (path, inode, holder) = self.names();
        let mutation = match self.is_new {
            true => Mutation::Abandon { path, inode, holder },
            false => {
                // Another writer may have the file by now, or another file the path.
                let end = self.end().await.ok().flatten();
                if end.and_then(|end| end.file.lease).is_none_or(|open| *open.holder != holder) {
                    return;
                }
                Mutation::RecoverLease { path: format!("/.reserved/.inodes/{inode}"), holder }
            }
        };
        if let Err(error) = repeat(&*self.cluster, mutation).await {
            tracing::debug!(path = self.path, %error, "cannot close a failed upload");
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicBool, Ordering};

    use metafs_datanodes::storage_types::Types;
    use metafs_datanodes::{Datanodes, Location};
    use metafs_frontend::Backend as _;
    use metafs_frontend::new_file::Route;
    use metafs_hadoop_client::token::Mode;
    use metafs_hadoop_client::transfer::Link;
    use metafs_memory_backend::MemoryBackend;
    use metafs_namespace::command::IfExists;
    use metafs_namespace::{Format, Op, Settings};
    use metafs_types::ExpectedDatanode;

    use super::*;

    /// Every second call finds no leader.
    struct Unsteady(Arc<MemoryBackend>, AtomicBool);

    impl Unsteady {
        fn call<T: Send + 'static>(
            &self,
            run: impl FnOnce() -> Result<T, FsError>,
        ) -> BoxFuture<'_, Result<T, FsError>> {
            Box::pin(std::future::ready(match self.1.fetch_not(Ordering::Relaxed) {
                true => Err(FsError::new(ErrorKind::Retriable, "No server leads")),
                false => run(),
            }))
        }
    }

    impl Cluster for Unsteady {
        fn datanodes(&self) -> &Datanodes {
            self.0.datanodes()
        }

        fn types_for(&self, policy: StoragePolicy) -> Types {
            Types { policy, ..Types::default() }
        }

        fn create(&self, file: NewFile) -> BoxFuture<'_, Result<FileStatus, FsError>> {
            Box::pin(async {
                self.call(|| Ok(())).await?;
                file.create(&*self.0, &Settings::default().caller("hdfs"), Route::Relayed).await
            })
        }

        fn mutate(&self, mutation: Mutation) -> BoxFuture<'_, Result<Reply, FsError>> {
            self.call(|| self.0.apply(Op::Client(Settings::default().caller("hdfs"), mutation)))
        }

        fn file_end(&self, inode: u64) -> BoxFuture<'_, Result<Option<FileEnd>, FsError>> {
            self.call(|| Ok(self.0.peek(|view| Ok(view.file_end(inode)?)).flatten()))
        }

        fn connect(&self, _: &Location, _: Block, _: Mode) -> BoxFuture<'_, io::Result<Link>> {
            unreachable!("there are no DataNodes")
        }
    }

    const NEW_FILE: CreateOptions = CreateOptions {
        permission: 0o644,
        unmasked: None,
        if_exists: IfExists::Fail,
        create_parent: true,
        replication: 1,
        block_size: 1 << 27,
    };

    fn backend() -> Arc<MemoryBackend> {
        let backend = Arc::new(MemoryBackend::default());
        backend.apply(Op::RaiseFormat(Format::NEWEST)).unwrap();
        let settings = Settings { generation: 1, ..Settings::default() };
        backend.apply(Op::SetSettings(Box::new(settings))).unwrap();
        backend
    }

    async fn open(backend: &Arc<MemoryBackend>, options: Option<CreateOptions>) -> Writer {
        let cluster = Box::new(Unsteady(backend.clone(), false.into()));
        Writer::open(cluster, "/f".into(), "holder".into(), None, options).await.unwrap()
    }

    #[tokio::test(start_paused = true)]
    async fn an_append_that_fails_during_a_failover_closes_its_file() {
        let backend = backend();
        open(&backend, Some(NEW_FILE)).await.close().await.unwrap();
        open(&backend, None).await.give_up().await;
        let totals = backend.peek(|view| Ok(view.totals()?)).unwrap();
        assert_eq!((totals.files, totals.open_files), (1, 0));
    }

    #[tokio::test(start_paused = true)]
    async fn an_upload_may_be_repeated_while_the_datanodes_are_awaited() {
        let backend = backend();
        let mut writer = open(&backend, Some(NEW_FILE)).await;
        writer.write(b"content").await.unwrap();
        let datanode =
            ExpectedDatanode { uuid: "a".into(), name: "a:9866".into(), absent_seconds: 0 };
        backend.datanodes().expect(vec![datanode], Instant::now());
        assert_eq!(writer.close().await.unwrap_err().kind, ErrorKind::Retriable);
        backend.datanodes().stop_expecting();
        assert_eq!(writer.close().await.unwrap_err().kind, ErrorKind::Io);
    }
}
