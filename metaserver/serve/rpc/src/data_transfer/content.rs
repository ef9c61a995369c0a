//! Finds the bytes that a token stands for: in memory, in the namespace, or on DataNodes.

use std::sync::LazyLock;
use std::time::{Duration, Instant};

use bytes::Bytes;
use metafs_frontend::replicas::Connector;
use metafs_frontend::replicas::reader::Reader;
use metafs_frontend::{CommittedView, Freshness};
use metafs_load::Gate;
use metafs_namespace::blocks::FileBlock;
use metafs_namespace::{FsError, Layout};
use tokio::time::timeout;

use super::token::{Claim, Extent};
use crate::server::RpcServer;

/// Limits the reads from DataNodes of this process, and so their file descriptors.
static FETCHES: LazyLock<Gate> = LazyLock::new(|| Gate::new(16));

/// Time for a read from DataNodes. It is less than the 60 s that the client waits.
const FETCH_TIMEOUT: Duration = Duration::from_secs(55);

/// How long a server that has just started waits for the report of a block.
const REPORT_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug, thiserror::Error)]
pub(super) enum ContentError {
    #[error("The file does not exist any more")]
    Deleted,
    #[error("The file does not have the located bytes any more")]
    Changed,
    #[error("The file is shorter than it was when it was located")]
    Shorter,
    #[error("The file has moved to DataNodes, which do not answer in time")]
    Late,
    #[error("{}", .0.message)]
    Failed(#[from] FsError),
}

enum Source {
    /// The located bytes, which are checked already.
    Retained(Bytes),
    /// All bytes of an inline file.
    Content(Bytes),
    /// The id of the block pool, and the blocks with their offsets.
    Moved(String, Vec<(u64, FileBlock)>),
    Shorter,
    Deleted,
}

/// Returns the bytes that were located for a valid token, or what a truncation has left of them.
pub(super) async fn load(server: &RpcServer, claim: &Claim) -> Result<Bytes, ContentError> {
    match load_applied(server, claim, false).await {
        // After a restart, the server may not have applied all that it had before.
        Err(ContentError::Deleted | ContentError::Shorter) => {
            server.backend.catch_up(Freshness::Relayed).await?;
            load_applied(server, claim, true).await
        }
        result => result,
    }
}

/// `is_current`: the applied state is not older than the token, so a shorter file was truncated.
async fn load_applied(
    server: &RpcServer,
    claim: &Claim,
    is_current: bool,
) -> Result<Bytes, ContentError> {
    let Extent { file, offset, length } = claim.extent;
    let is_located = |bytes: &Bytes| server.signer.is_for_bytes(claim, bytes);
    let retained = server.retained.get(claim.bytes, Instant::now()).filter(is_located);
    let find = |view: &CommittedView<'_>| {
        let retained = retained.clone();
        let Some(end) = view.file_end(file)? else {
            return Ok((retained.map_or(Source::Deleted, Source::Retained), length));
        };
        let left = end.file.length.saturating_sub(offset).min(length);
        // The digest cannot check a part of the bytes. So the file must be known to be the same.
        let is_same_file = is_current && end.atime == claim.atime;
        let source = match (retained, end.layout) {
            (Some(bytes), _) => Source::Retained(bytes),
            (None, _) if left < length && !is_same_file => Source::Shorter,
            // A striped file was never inline, so it is another one.
            (None, Layout::Striped { .. }) => Source::Deleted,
            (None, Layout::Inline { .. }) => {
                Source::Content(view.inline_content(file)?.unwrap_or_default())
            }
            (None, Layout::Replicated { .. }) => Source::Moved(
                view.block_pool()?.map(|pool| pool.pool_id).unwrap_or_default(),
                view.inode_blocks(file, offset, left)?.map(|f| f.blocks).unwrap_or_default(),
            ),
        };
        Ok((source, left))
    };
    let (source, left) = server.backend.fetch(find).await?;
    let extent = Extent { length: left, ..claim.extent };
    let bytes = match source {
        Source::Retained(bytes) => return Ok(bytes.slice(..left as usize)),
        Source::Deleted => return Err(ContentError::Deleted),
        Source::Shorter => return Err(ContentError::Shorter),
        Source::Content(content) => part(content, extent),
        Source::Moved(pool, blocks) => {
            let connector =
                Connector { backend: server.backend.clone(), user: "metafs".into(), pool };
            let fetched = timeout(FETCH_TIMEOUT, Box::pin(fetch(connector, blocks, extent))).await;
            Some(fetched.map_err(|_| ContentError::Late)??)
        }
    };
    bytes.filter(|bytes| left < length || is_located(bytes)).ok_or(ContentError::Changed)
}

/// Copies a part, so that a slow reader keeps no more memory than it has reserved.
pub(super) fn part(content: Bytes, extent: Extent) -> Option<Bytes> {
    match extent.of(&content)? {
        all if all.len() == content.len() => Some(content),
        part => Some(Bytes::copy_from_slice(part)),
    }
}

async fn fetch(
    connector: Connector,
    blocks: Vec<(u64, FileBlock)>,
    extent: Extent,
) -> Result<Bytes, FsError> {
    let datanodes = connector.backend.datanodes();
    if let Some((_, first)) = blocks.first()
        && datanodes.awaits_reports(Instant::now())
        && metafs_frontend::locate(datanodes, first, Instant::now()).is_empty()
    {
        datanodes.wait_for_replica(&first.block, REPORT_TIMEOUT).await;
    }
    let _permit = FETCHES.enter().await;
    let mut reader = Reader::new(connector, blocks, extent.offset..extent.offset + extent.length);
    let mut bytes = Vec::with_capacity(extent.length as usize);
    while let Some(part) = reader.next().await? {
        bytes.extend_from_slice(&part);
    }
    Ok(bytes.into())
}
