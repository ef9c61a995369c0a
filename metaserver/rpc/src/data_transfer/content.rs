//! Finds the bytes that a token stands for: in memory, in the namespace, or on DataNodes.

use std::time::{Duration, Instant};

use bytes::Bytes;
use metafs_frontend::replicas::Connector;
use metafs_frontend::replicas::reader::Reader;
use metafs_frontend::{CommittedView, Freshness};
use metafs_namespace::FsError;
use metafs_namespace::blocks::FileBlock;
use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::token::{Claim, Extent};
use crate::server::RpcServer;

/// Limits the reads from DataNodes of this process, and so their file descriptors.
static FETCHES: Semaphore = Semaphore::const_new(16);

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
    Truncated,
    Deleted,
}

/// Returns the bytes that were located for a valid token, and never others.
pub(super) async fn load(server: &RpcServer, claim: &Claim) -> Result<Bytes, ContentError> {
    match load_applied(server, claim).await {
        // After a restart, the server may not have applied all that it had before.
        Err(ContentError::Deleted) => {
            server.backend.catch_up(Freshness::Relayed).await?;
            load_applied(server, claim).await
        }
        result => result,
    }
}

async fn load_applied(server: &RpcServer, claim: &Claim) -> Result<Bytes, ContentError> {
    let extent @ Extent { inode, offset, length } = claim.extent;
    // A part is copied, so that a slow reader keeps no more memory than it has reserved.
    let part = |content: Bytes| match extent.of(&content)? {
        all if all.len() == content.len() => Some(content),
        part => Some(Bytes::copy_from_slice(part)),
    };
    let is_located = |bytes: &Bytes| server.signer.is_for_bytes(claim, bytes);
    let retained = server.retained.get(inode, Instant::now()).and_then(part).filter(is_located);
    let find = |view: &CommittedView<'_>| {
        Ok(match (view.file_end(inode)?, retained) {
            (Some(end), _) if end.file.length < offset.saturating_add(length) => Source::Truncated,
            (_, Some(bytes)) => Source::Retained(bytes),
            (Some(end), None) if !end.layout.is_inline() => Source::Moved(
                view.block_pool()?.map(|pool| pool.pool_id).unwrap_or_default(),
                view.inode_blocks(inode, offset, length)?.map(|f| f.blocks).unwrap_or_default(),
            ),
            (Some(_), None) => Source::Content(view.inline_content(inode)?.unwrap_or_default()),
            (None, None) => Source::Deleted,
        })
    };
    let bytes = match server.backend.applied(find)? {
        Source::Retained(bytes) => return Ok(bytes),
        Source::Deleted => return Err(ContentError::Deleted),
        Source::Truncated => None,
        Source::Content(content) => part(content),
        Source::Moved(pool, blocks) => {
            let connector =
                Connector { backend: server.backend.clone(), user: "metafs".into(), pool };
            let fetched = timeout(FETCH_TIMEOUT, Box::pin(fetch(connector, blocks, extent))).await;
            Some(fetched.map_err(|_| ContentError::Late)??)
        }
    };
    bytes.filter(is_located).ok_or(ContentError::Changed)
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
    let _permit = FETCHES.acquire().await;
    let mut reader = Reader::new(connector, blocks, extent.offset..extent.offset + extent.length);
    let mut bytes = Vec::with_capacity(extent.length as usize);
    while let Some(part) = reader.next().await? {
        bytes.extend_from_slice(&part);
    }
    Ok(bytes.into())
}
