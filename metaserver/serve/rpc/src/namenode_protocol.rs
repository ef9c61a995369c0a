//! `NamenodeProtocol`, as far as Hadoop's tools need it.

use std::sync::Arc;
use std::time::Instant;

use metafs_datanodes::Location;
use metafs_frontend::replicas::BlockAccess;
use metafs_namespace::blocks::{Block, FileBlock};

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

/// Returns random blocks of a DataNode, of which the Balancer moves some.
async fn blocks(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    call.require_superuser()?;
    let request: GetBlocksRequestProto = decode(request)?;
    let (mut wanted, min_length) = (request.size, request.min_block_size());
    let kind = request.storage_type.map(|_| storage_kind(request.storage_type()));
    let (backend, uuid) = (Arc::clone(&call.server.backend), request.datanode.datanode_uuid);
    let sample = move || backend.datanodes().sample(&uuid, kind, min_length, MAX_BLOCKS);
    let stopped = |_| RpcError::io("The server is stopping");
    let sample = tokio::task::spawn_blocking(sample).await.map_err(stopped)?;
    let (datanodes, now) = (call.backend().datanodes(), Instant::now());
    // A standby must reject the call, also if the sample is empty.
    call.read_active(|_, _| Ok(())).await?;
    let mut blocks = Vec::new();
    for slice in sample.chunks(SLICE) {
        if wanted == 0 {
            break;
        }
        let lookup = call.backend().query_uncached(|view| {
            let mut current = Vec::new();
            for &block in slice {
                let is_current = |own: FileBlock| own.block == block && own.is_finished();
                if view.block_by_id(block.id)?.is_some_and(|stored| is_current(stored.block)) {
                    current.push(block);
                }
            }
            Ok(current)
        });
        for block in lookup.await? {
            if wanted > 0 {
                wanted = wanted.saturating_sub(block.length);
                blocks.push(with_locations(block, datanodes.locations(&block, now)));
            }
        }
        tokio::task::yield_now().await;
    }
    encode(&GetBlocksResponseProto { blocks: BlocksWithLocationsProto { blocks } })
}

fn with_locations(block: Block, locations: Vec<Location>) -> BlockWithLocationsProto {
    let mut proto = BlockWithLocationsProto { block: block_to_proto(block), ..Default::default() };
    for Location { datanode, storage, kind, .. } in locations {
        proto.datanode_uuids.push(datanode.registration.uuid);
        proto.storage_uuids.push(storage);
        proto.storage_types.push(storage_type(kind).into());
    }
    proto
}

/// Returns the keys with which the Balancer makes its tokens, or that block tokens are off.
async fn block_keys(call: &mut Call<'_>, _request: &[u8]) -> CallResult {
    call.require_superuser()?;
    if call.backend().security().is_on() {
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
