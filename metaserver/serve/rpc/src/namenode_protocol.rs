//! `NamenodeProtocol`, as far as Hadoop's tools need it.

use std::sync::Arc;
use std::time::Instant;

use metafs_datanodes::{Location, Version};
use metafs_frontend::replicas::BlockAccess;
use metafs_frontend::{CommittedView, safe_mode};
use metafs_namespace::blocks::Block;
use metafs_namespace::striping::InternalId;
use metafs_namespace::{ErrorKind, FsError, RowsError};
use metafs_types::wall_clock::now_ms;

use crate::call::{Call, CallResult, decode, encode};
use crate::datanodes::{block_to_proto, storage_kind, storage_type};
use crate::error::RpcError;
use crate::method_table::method_table;
use crate::namespace_info::namespace_info;
use crate::proto::hdfs::namenode::{
    GetBlockKeysResponseProto, GetBlocksRequestProto, GetBlocksResponseProto,
    IsRollingUpgradeResponseProto, IsUpgradeFinalizedResponseProto,
};
use crate::proto::hdfs::{BlockWithLocationsProto, BlocksWithLocationsProto, VersionResponseProto};

/// Limit of blocks in one answer to the Balancer. It asks again for more.
const MAX_BLOCKS: usize = 500;

/// Limit of blocks that are looked up before other calls run. Their rows are rarely cached.
const SLICE: usize = 4;

method_table! {
    /// Runs a method of `NamenodeProtocol`.
    fn dispatch {
        "versionRequest" => version,
        "getBlocks" => blocks,
        "getBlockKeys" => block_keys,
        "isUpgradeFinalized" => is_upgrade_finalized,
        "isRollingUpgrade" => is_rolling_upgrade,
    }
}

async fn version(call: &mut Call<'_>, _request: &[u8]) -> CallResult {
    encode(&VersionResponseProto { info: namespace_info(call.backend()).await? })
}

/// Returns random blocks of a DataNode, of which the Balancer moves some. Those of files that were
/// used within the request's interval come last.
async fn blocks(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    call.require_superuser()?;
    let request: GetBlocksRequestProto = decode(request)?;
    let (mut wanted, min_length) = (request.size, request.min_block_size());
    let kind = request.storage_type.map(|_| storage_kind(request.storage_type()));
    if wanted.cast_signed() <= 0 || min_length.cast_signed() < 0 {
        let message = "getBlocks needs a positive size, and a minimum that is not negative";
        return Err(FsError::new(ErrorKind::IllegalArgument, message).into());
    }
    let hot_since =
        i64::try_from(request.time_interval()).ok().filter(|ms| *ms > 0).map(|ms| now_ms() - ms);
    call.read_active(|view, _| safe_mode::check_off(view, "Cannot execute getBlocks")).await?;
    let (backend, uuid) = (Arc::clone(&call.server.backend), request.datanode.datanode_uuid);
    if backend.datanodes().datanode(&uuid, Instant::now()).is_none() {
        let message = format!("Datanode {uuid:.256} not found.");
        return Err(FsError::new(ErrorKind::HadoopIllegalArgument, message).into());
    }
    let source = uuid.clone();
    let sample = move || backend.datanodes().sample(&source, kind, min_length, MAX_BLOCKS);
    let stopped = |_| RpcError::io("The server is stopping");
    let sample = tokio::task::spawn_blocking(sample).await.map_err(stopped)?;
    let (datanodes, now) = (call.backend().datanodes(), Instant::now());
    let (mut blocks, mut hot) = (Vec::new(), Vec::new());
    let mut take = |version: Version, wanted: &mut u64| {
        if *wanted > 0
            && version.block.length >= min_length
            && !datanodes.is_move_futile(&uuid, version, now)
        {
            // The Balancer moves one internal block of a group.
            let length = version.block.length;
            let moved = version.striping.map_or(length, |own| own.internal_length(length, 0));
            *wanted = wanted.saturating_sub(moved);
            blocks.push(with_locations(version, datanodes.locations(version, now)));
        }
    };
    for slice in sample.chunks(SLICE) {
        if wanted == 0 {
            break;
        }
        let lookup = call.backend().query_uncached(|view| Ok(movable(view, slice, hot_since)?));
        for (block, is_hot) in lookup.await? {
            if is_hot { hot.push(block) } else { take(block, &mut wanted) }
        }
        tokio::task::yield_now().await;
    }
    hot.into_iter().for_each(|block| take(block, &mut wanted));
    encode(&GetBlocksResponseProto { blocks: BlocksWithLocationsProto { blocks } })
}

/// Returns the finished blocks and groups of these replicas, each with whether its file was used
/// after `hot_since`.
fn movable(
    view: &CommittedView<'_>,
    replicas: &[Block],
    hot_since: Option<i64>,
) -> Result<Vec<(Version, bool)>, RowsError> {
    let mut found = Vec::new();
    for &block in replicas {
        let Some(stored) = view.block_by_id(block.id)? else { continue };
        let version = Version::from(&stored.block);
        let mut current = Block { id: block.id, ..version.block };
        if let Some((striping, id)) = version.striping.zip(InternalId::of(block.id)) {
            current.length = striping.internal_length(current.length, id.index());
        }
        if current == block && stored.block.is_finished() {
            let is_hot = match hot_since {
                None => false,
                Some(since) => view.inode(stored.file)?.is_some_and(|inode| {
                    inode.mtime.max(inode.atime) > since
                        || inode.file().is_some_and(|file| file.lease.is_some())
                }),
            };
            found.push((version, is_hot));
        }
    }
    Ok(found)
}

fn with_locations(version: Version, locations: Vec<Location>) -> BlockWithLocationsProto {
    let mut proto = BlockWithLocationsProto {
        block: block_to_proto(version.block),
        indices: version.striping.map(|_| Vec::new()),
        data_block_num: version.striping.map(|own| own.data.into()),
        cell_size: version.striping.map(|own| own.cell),
        ..Default::default()
    };
    for Location { datanode, storage, kind, index, .. } in locations {
        if let Some(indices) = &mut proto.indices {
            // The Balancer drops a second location on a DataNode, but not its index.
            if proto.datanode_uuids.contains(&datanode.registration.uuid) {
                continue;
            }
            indices.extend(index);
        }
        proto.datanode_uuids.push(datanode.registration.uuid);
        proto.storage_uuids.push(storage);
        proto.storage_types.push(storage_type(kind).into());
    }
    proto
}

/// Returns the keys with which the Balancer makes its tokens, or that block tokens are off.
async fn block_keys(call: &mut Call<'_>, _request: &[u8]) -> CallResult {
    call.require_superuser()?;
    if call.backend().security().has_block_tokens() {
        // Another server may have old keys, or old settings about who is a superuser.
        call.read_active(|_, _| Ok(())).await?;
    }
    encode(&GetBlockKeysResponseProto { keys: Some(BlockAccess::of(call.backend())?.export()) })
}

async fn is_upgrade_finalized(_call: &mut Call<'_>, _request: &[u8]) -> CallResult {
    encode(&IsUpgradeFinalizedResponseProto { is_upgrade_finalized: true })
}

async fn is_rolling_upgrade(call: &mut Call<'_>, _request: &[u8]) -> CallResult {
    let start = call.backend().peek(|view| Ok(view.rolling_upgrade()?)).flatten();
    encode(&IsRollingUpgradeResponseProto { is_rolling_upgrade: start.is_some() })
}
