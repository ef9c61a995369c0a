//! Moves the content of inline files to DataNodes, before an append, a concat or the way back to
//! HDFS needs it there.
//!
//! The leader writes a temporary file as a client would. One command then gives its blocks to the
//! inline file. If the leader fails, the client's retry replaces the temporary file.

use std::io;
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

use futures::future::join_all;
use metafs_datanodes::{Location, placement};
use metafs_hadoop_client::checksum::is_valid_block_size;
use metafs_hadoop_client::token::Mode;
use metafs_hadoop_client::transfer::{BlockWriter, Durability};
use metafs_load::{Gate, on_behalf};
use metafs_namespace::access::Access;
use metafs_namespace::blocks::{Block, Target};
use metafs_namespace::command::{Adoption, CreateOptions, IfExists, content_digest};
use metafs_namespace::reply::FileStatus;
use metafs_namespace::undelete::TEMPORARY_PREFIX;
use metafs_namespace::{Caller, ErrorKind, Failure, FsError, Layout, Mutation, Reply, path};
use tokio::time::{sleep, timeout};

use super::access::BlockAccess;
use crate::backend::{Backend, CommittedView, Freshness};
use crate::datanodes::has_datanodes;
use crate::new_file::{NewFile, Route, Start};
use crate::{storage_policy, storage_type};

/// Limits the moves of this process, and so their memory and file descriptors.
/// The inode id selects the gate, so two moves of one file never share their temporary file.
static MOVES: LazyLock<[Gate; 4]> = LazyLock::new(Default::default);

/// The user in the block tokens of a move.
const USER: &str = "metafs";

/// Time for which a move waits for others.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum number of replicas that the leader writes. DataNodes copy further ones.
const MAX_REPLICAS: u16 = 3;

/// Time for a DataNode to store a block. It is less than clients wait for their call.
const WRITE_TIMEOUT: Duration = Duration::from_secs(8);

/// Time for the reports of new replicas, and the interval at which they are counted.
const REPORT_TIMEOUT: Duration = Duration::from_secs(4);
const REPORT_INTERVAL: Duration = Duration::from_millis(2);

/// A file that an operation names.
struct File {
    path: String,
    /// The path in the request. A caller that names an inode id may not learn the real one.
    given_path: String,
    status: FileStatus,
    layout: Layout,
}

impl File {
    /// `None`: the operation will fail, or is a retry. The namespace then has the answer.
    fn find(view: &CommittedView<'_>, caller: &Caller, path: &str, access: Access) -> Option<Self> {
        view.check_access(caller, path, access.bits()).ok()?;
        let status = view.file_status(caller, path).ok()??;
        if status.file_ref().snapshot.is_some() {
            return None;
        }
        let layout = view.file_end(status.inode).ok()??.layout;
        Some(Self {
            path: view.real_path(path).ok()?.into_owned(),
            given_path: path.to_owned(),
            status,
            layout,
        })
    }

    fn can_move(&self) -> bool {
        self.layout.is_inline()
            && self.status.length > 0
            && is_valid_block_size(self.status.block_size)
    }
}

/// Moves the content of `path` if it is inline, and the caller may append to it.
pub async fn prepare_append(
    backend: &Arc<dyn Backend>,
    caller: &Caller,
    path: &str,
) -> Result<(), FsError> {
    let find = |view: &CommittedView<'_>| Ok(File::find(view, caller, path, Access::WRITE));
    match backend.query(Freshness::Linearizable, find).await?.filter(File::can_move) {
        Some(file) if has_datanodes(&**backend)? => move_file(backend, file).await,
        _ => Ok(()),
    }
}

/// Moves the inline files of a concat, unless its result can be inline. Ignores other mutations.
///
/// # Errors
/// The mutation is invalid, or a move fails. The files have the same bytes in any case.
pub async fn prepare_concat(
    backend: &Arc<dyn Backend>,
    caller: &Caller,
    mutation: &Mutation,
) -> Result<(), FsError> {
    let Mutation::Concat { target, sources } = mutation else { return Ok(()) };
    mutation.check()?;
    let directory = path::parent(target).unwrap_or("/");
    if path::is_reserved(target) || sources.iter().any(|s| path::parent(s) != Some(directory)) {
        return Ok(());
    }
    let may_remove = |view: &CommittedView<'_>| {
        Ok(view.check_access(caller, directory, Access::WRITE.bits()).is_ok())
    };
    if !backend.query(Freshness::Linearizable, may_remove).await? {
        return Ok(());
    }
    let mut files = Vec::new();
    for path in std::iter::once(target).chain(sources) {
        let access = if path == target { Access::WRITE } else { Access::READ };
        let found = backend.fetch(|view| Ok(File::find(view, caller, path, access))).await;
        match found.ok().flatten() {
            Some(file) if !file.status.under_construction => files.push(file),
            _ => return Ok(()),
        }
        tokio::task::yield_now().await;
    }
    let length = files.iter().map(|file| file.status.length).fold(0, u64::saturating_add);
    let limit = backend.settings()?.inline_limit;
    let needs_blocks = length > limit.into() || files.iter().any(|file| !file.layout.is_inline());
    files.retain(File::can_move);
    if needs_blocks && !files.is_empty() && has_datanodes(&**backend)? {
        for file in files {
            move_file(backend, file).await?;
        }
    }
    Ok(())
}

/// Moves the content of a file for the way back to HDFS, unless it is deleted or has moved already.
///
/// # Errors
/// The file stays inline, for example while it is open.
pub async fn move_out(backend: Arc<dyn Backend>, inode: u64) -> Result<(), FsError> {
    let settings = backend.settings()?;
    let superuser = settings.caller(&settings.superuser);
    let find = |view: &CommittedView<'_>| {
        let Some(path) = view.path_of(inode)? else { return Ok(None) };
        let unreachable = || retriable(format!("{path} cannot be opened. Rename it"));
        Ok(Some(File::find(view, &superuser, &path, Access::READ).ok_or_else(unreachable)?))
    };
    match backend.fetch(find).await?.filter(|file| file.layout.is_inline()) {
        Some(file) if has_datanodes(&*backend)? => move_file(&backend, file).await,
        Some(_) => Err(retriable("No DataNode is live")),
        None => Ok(()),
    }
}

fn retriable(message: impl Into<String>) -> FsError {
    FsError::new(ErrorKind::Retriable, message)
}

async fn move_file(backend: &Arc<dyn Backend>, file: File) -> Result<(), FsError> {
    let (settings, path) = (backend.settings()?, file.given_path.clone());
    let real_path = file.path.clone();
    let task = Move {
        backend: Arc::clone(backend),
        superuser: settings.caller(&settings.superuser),
        temporary_path: format!("{TEMPORARY_PREFIX}{}", file.status.inode),
        holder: format!("metafs-move-{:016x}", rand::random::<u64>()),
        file,
    };
    let gate = &MOVES[task.file.status.inode as usize % MOVES.len()];
    let busy = retriable("other files move there first; retry");
    // A task of its own removes the temporary file even if the client closes its connection.
    let result = tokio::spawn(on_behalf(async move {
        let _permit = timeout(QUEUE_TIMEOUT, gate.enter()).await.map_err(|_| busy)?;
        task.run().await
    }));
    let result = result.await.unwrap_or_else(|_| Err(retriable("The server stops")));
    result.map_err(|FsError { kind, message }| {
        let kind = match kind {
            // Another client has changed the file, or moves it too.
            ErrorKind::Io | ErrorKind::FileNotFound | ErrorKind::LeaseExpired => {
                ErrorKind::Retriable
            }
            kind => kind,
        };
        let message = if real_path == path { message } else { format!("{kind:?}") };
        FsError::new(kind, format!("Cannot move the content of {path} to DataNodes: {message}"))
    })
}

struct Move {
    backend: Arc<dyn Backend>,
    superuser: Caller,
    file: File,
    temporary_path: String,
    holder: String,
}

impl Move {
    async fn run(&self) -> Result<(), FsError> {
        let FileStatus { inode, replication, block_size, .. } = self.file.status;
        let read = |view: &CommittedView<'_>| view.inline_content(inode).map_err(Failure::from);
        let content = self.backend.query(Freshness::Linearizable, read).await?;
        let Some(content) = content.filter(|content| !content.is_empty()) else { return Ok(()) };
        let options = CreateOptions {
            permission: 0o600,
            unmasked: None,
            if_exists: IfExists::Overwrite,
            create_parent: false,
            replication,
            // The file may be older than the minimum. Its blocks get its own size all the same.
            block_size: block_size.max(self.backend.settings()?.min_block_size.unwrap_or(0)),
        };
        let (path, holder) = (self.temporary_path.clone(), self.holder.clone());
        let start = Start::Open { holder: holder.clone(), host: None };
        let file = NewFile { path: path.clone(), options, start };
        let temporary = file.create(&*self.backend, &self.superuser, Route::Direct(None)).await?;
        let result = self.write_and_adopt(temporary.inode, &content).await;
        let abandon = Mutation::Abandon { path, inode: temporary.inode, holder };
        if result.is_err()
            && let Err(error) = self.mutate(abandon).await
        {
            tracing::debug!(path = self.temporary_path, %error, "cannot remove a temporary file");
        }
        result
    }

    async fn write_and_adopt(&self, temporary: u64, content: &[u8]) -> Result<(), FsError> {
        let block_size = usize::try_from(self.file.status.block_size).unwrap_or(usize::MAX);
        let mut last = None;
        for data in content.chunks(block_size) {
            last = Some(self.write_block(temporary, last, data).await?);
        }
        let adoption = Adoption {
            path: self.file.path.clone(),
            inode: self.file.status.inode,
            digest: content_digest(content),
            temporary,
            holder: self.holder.clone(),
            last: last.unwrap_or_default(),
        };
        self.mutate(Mutation::AdoptBlocks(Box::new(adoption))).await.map(drop)
    }

    /// Writes to each DataNode directly. In a pipeline, one that is down would stop the others.
    async fn write_block(
        &self,
        inode: u64,
        previous: Option<Block>,
        data: &[u8],
    ) -> Result<Block, FsError> {
        let request = placement::Request {
            replicas: self.file.status.replication.min(MAX_REPLICAS).into(),
            block_size: data.len() as u64,
            types: storage_policy::types_of_file(&*self.backend, self.file.status.inode, None)
                .await?,
            ..placement::Request::default()
        };
        let (datanodes, now) = (self.backend.datanodes(), Instant::now());
        let locations = datanodes.choose(&request, now);
        if locations.is_empty()
            && let Some(reason) = datanodes.explain_lacking_type(&request, now)
        {
            return Err(retriable(reason));
        }
        let target = |location: &Location| Target {
            datanode: location.datanode.registration.uuid.clone(),
            storage: location.storage.clone(),
        };
        let pipeline = locations.iter().map(target).collect();
        let (path, holder) = (self.temporary_path.clone(), self.holder.clone());
        let add = Mutation::AddBlock { path, inode, holder, previous, pipeline };
        let Reply::BlockAdded(added) = self.mutate(add).await? else {
            return Err(retriable("The block was added without a reply"));
        };
        datanodes.reserve(added.block.id, &added.pipeline, request.block_size);
        let block = Block { length: data.len() as u64, ..added.block };
        let pool = &self.backend.block_pool().await?.pool_id;
        let access = &BlockAccess::of(&*self.backend)?;
        let writes = locations.into_iter().map(|location| async move {
            let write = async {
                let link = access.connect(USER, pool, block, &location, Mode::Write).await?;
                let kind = storage_type(location.kind).into();
                let mut writer = BlockWriter::open(link, &location.storage, kind, None).await?;
                writer.write(data).await?;
                writer.finish(Durability::Synced).await
            };
            timeout(WRITE_TIMEOUT, write).await?
        });
        let results: Vec<io::Result<()>> = join_all(writes).await;
        let written = results.iter().flatten().count();
        // The content has a copy on each server so far. It must not depend on one disk by accident.
        if written < 2
            && let Some(Err(error)) = results.iter().find(|result| result.is_err())
        {
            return Err(retriable(format!(
                "A DataNode has not stored it ({error}). The servers must reach its data port"
            )));
        }
        self.wait_for_reports(&block, written).await?;
        Ok(block)
    }

    /// Waits for all replicas, because an append continues only those that are reported.
    async fn wait_for_reports(&self, block: &Block, written: usize) -> Result<(), FsError> {
        let (datanodes, started) = (self.backend.datanodes(), Instant::now());
        // A replica has a location before it is complete.
        while (datanodes.locations(block, started).len() < written || !datanodes.has_replica(block))
            && started.elapsed() < REPORT_TIMEOUT
        {
            sleep(REPORT_INTERVAL).await;
        }
        match datanodes.has_replica(block) {
            true => Ok(()),
            false => Err(retriable(format!("No DataNode has reported {block}"))),
        }
    }

    async fn mutate(&self, mutation: Mutation) -> Result<Reply, FsError> {
        self.backend.mutate(self.superuser.clone(), mutation, None).await
    }
}
