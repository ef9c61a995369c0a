//! Gives clients the blocks that only the object store has.

use std::io;
use std::net::SocketAddr;
use std::ops::Range;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use metafs_datanodes::placement::DEFAULT_RACK;
use metafs_datanodes::{AdminState, DatanodeInfo, Datanodes, Location, Registration, StorageKind};
use metafs_hadoop_client::block_digest::BlockSums;
use metafs_namespace::access::Access;
use metafs_namespace::block_backup::Eras;
use metafs_namespace::blocks::FileBlock;
use metafs_namespace::striping::block_number;
use metafs_namespace::{Action, Caller, ErrorKind, FsError};

use crate::{Backend, CommittedView};

/// The storage in the location of a worker.
pub const STORAGE: &str = "metafs-store";
/// How long an append waits for a replica. Hadoop's client without HA does not repeat the call.
const LOAD_TIMEOUT: Duration = Duration::from_secs(50);
/// How long it then waits for the other replicas of a WARM or COLD block.
const COPY_TIMEOUT: Duration = Duration::from_secs(9);
const LOAD_INTERVAL: Duration = Duration::from_millis(50);

/// Bytes of a block that match their checksums. Each piece but the last ends at a chunk's end.
pub type Pieces = BoxStream<'static, io::Result<Bytes>>;

/// Reads the objects of blocks. It retries a store that fails for as long as clients wait.
pub trait BlockStore: Send + Sync {
    /// Reads a range within the block. If the store lacks its end, the error follows the rest.
    /// For a group, the range must be within one [`FileBlock::object_range`].
    fn read(&self, eras: Eras, block: &FileBlock, range: Range<u64>) -> Pieces;

    /// Returns the checksums that a replica or a group of the first `length` bytes would have.
    fn sums(
        &self,
        eras: Eras,
        block: &FileBlock,
        length: u64,
    ) -> BoxFuture<'static, io::Result<BlockSums>>;
}

fn open(backend: &dyn Backend) -> io::Result<(&dyn BlockStore, Eras)> {
    let store = backend.block_store().ok_or_else(|| io::Error::other("there is no store"))?;
    Ok((store, backend.applied(|view| Ok(view.eras()?)).map_err(io::Error::other)?))
}

/// See [`BlockStore::read`]. The caller has checked the permission.
///
/// # Errors
/// If the server cannot read its namespace.
pub fn read(backend: &dyn Backend, block: &FileBlock, range: Range<u64>) -> io::Result<Pieces> {
    open(backend).map(|(store, eras)| store.read(eras, block, range))
}

/// Like [`read`], for a range within one data block of a group.
///
/// # Errors
/// Also if the group has no such bytes.
pub fn read_index(
    backend: &dyn Backend,
    group: &FileBlock,
    index: u8,
    range: Range<u64>,
) -> io::Result<Pieces> {
    let within = group.object_range(index).filter(|own| range.end <= own.end - own.start);
    let start = within.ok_or_else(|| io::Error::other("the group has no such bytes"))?.start;
    read(backend, group, start + range.start..start + range.end)
}

/// See [`BlockStore::sums`]. The caller has checked the permission.
///
/// # Errors
/// If the object cannot be read.
pub async fn sums(backend: &dyn Backend, block: &FileBlock, length: u64) -> io::Result<BlockSums> {
    let (store, eras) = open(backend)?;
    store.sums(eras, block, length).await
}

/// Returns workers as the DataNodes of a block. `own`: where the client has reached this one.
///
/// Some clients fail for good if their only location fails once. So a worker may get several names.
pub fn workers(datanodes: &Datanodes, block: u64, own: SocketAddr, count: usize) -> Vec<Location> {
    let mut all = datanodes.workers();
    // A client on another machine cannot reach those.
    all.retain(|worker| !worker.ip().is_loopback() || own.ip().to_canonical().is_loopback());
    if all.is_empty() {
        all.push(own);
    }
    let first = (block % all.len() as u64) as usize;
    (0..count).map(|turn| location(all[(first + turn) % all.len()], turn / all.len())).collect()
}

/// Returns a worker for each data block of a group. Each has another UUID.
pub fn group_workers(datanodes: &Datanodes, group: &FileBlock, own: SocketAddr) -> Vec<Location> {
    let count = group.striping.map_or(0, |striping| striping.needed(group.block.length));
    let all = workers(datanodes, block_number(group.block.id), own, count.into());
    (0..count).zip(all).map(|(index, worker)| Location { index: Some(index), ..worker }).collect()
}

fn location(worker: SocketAddr, alias: usize) -> Location {
    let (ip, port) = (worker.ip().to_canonical(), worker.port().into());
    let registration = Registration {
        uuid: format!("{STORAGE}-{worker}-{alias}"),
        ip,
        host_name: ip.to_string(),
        data_port: port,
        http_port: 0,
        https_port: 0,
        rpc_port: port,
        version: "".into(),
    };
    let datanode = DatanodeInfo {
        registration,
        storages: Default::default(),
        transfers: 0,
        failed_volumes: 0,
        silent_ms: 0,
        is_live: true,
        replicas: 0,
        registered_ms: 0,
        is_reported: true,
        reported_ms: None,
        rack: DEFAULT_RACK.to_owned(),
        admin_state: AdminState::InService,
    };
    Location {
        datanode,
        storage: STORAGE.to_owned(),
        kind: StorageKind::Archive,
        is_corrupt: false,
        index: None,
    }
}

/// Waits until a DataNode has a block that only the store has, so that an append can continue it.
///
/// # Errors
/// If that takes too long. In a read-only cluster it returns at once.
pub async fn await_replica(backend: &dyn Backend, last: &FileBlock) -> Result<(), FsError> {
    if last.striping.is_some() {
        // No writer continues or cuts a group.
        return Ok(());
    }
    let (datanodes, started, block) = (backend.datanodes(), Instant::now(), last.block);
    let is_tiering = backend.settings()?.tiers_blocks();
    let find = |view: &CommittedView<'_>| {
        let current = view.block_by_id(block.id)?.filter(|now| now.block.block == block);
        Ok(if view.allows(Action::Command)? { current } else { None })
    };
    let (mut first_replica, mut was_evicted) = (None, last.tier.is_tiered());
    while backend.leader_term().is_some()
        && let Some(stored) = backend.fetch(find).await?
    {
        let now = Instant::now();
        // A block that has just become HOT may still lose the replicas that it has.
        let may_be_evicted = is_tiering && (stored.block.tier.is_tiered() || last.mark.is_some());
        let is_ready = match may_be_evicted.then(|| datanodes.hold(&block, stored.replication, now))
        {
            _ if last.is_being_written() || !datanodes.is_in_store(&stored.block) => true,
            None => {
                !datanodes.is_read_from_store(last, now) || datanodes.has_live_replica(&block, now)
            }
            Some(None) => false,
            Some(Some(lacking)) => {
                let waited = first_replica.get_or_insert(now).elapsed();
                lacking == 0
                    || !was_evicted
                    || waited >= COPY_TIMEOUT
                    || started.elapsed() >= LOAD_TIMEOUT
            }
        };
        if is_ready {
            break;
        }
        if started.elapsed() >= LOAD_TIMEOUT {
            let message = format!("{block} is not loaded from the object store yet; retry");
            return Err(FsError::new(ErrorKind::Retriable, message));
        }
        was_evicted = true;
        datanodes.request_load(block.id);
        tokio::time::sleep(LOAD_INTERVAL).await;
    }
    Ok(())
}

/// Waits before a truncation inside a block whose object has no mark yet. Before format 6, the
/// object could not be found afterwards. It also waits for a WARM or COLD block,
/// because clients cannot open the file from the truncation until a DataNode has cut the block.
///
/// # Errors
/// Like [`await_replica`].
pub async fn prepare_truncate(
    backend: &dyn Backend,
    caller: &Caller,
    path: &str,
    length: u64,
) -> Result<(), FsError> {
    let cut = backend.fetch(|view| {
        view.check_access(caller, path, Access::WRITE.bits())?;
        let found = view.find(caller, path)?.filter(|inode| inode.file_ref().snapshot.is_none());
        let Some(inode) = found else { return Ok(None) };
        Ok(view.inode_blocks(inode.id, length, 1)?.and_then(|mut file| file.blocks.pop()))
    });
    match cut.await.ok().flatten() {
        Some((start, block))
            if start < length && (block.backed_up().is_none() || block.tier.is_tiered()) =>
        {
            await_replica(backend, &block).await
        }
        _ => Ok(()),
    }
}
