//! What a reader gets in a cluster with block tokens, besides the locations of blocks.

use std::mem;
use std::time::Instant;

use metafs_frontend::hold_memory;
use metafs_frontend::replicas::BlockAccess;
use metafs_hadoop_client::token::{Grant, Mode};
use metafs_namespace::blocks::Target;

use crate::call::Call;
use crate::error::RpcError;
use crate::proto::hdfs::{DatanodeInfoProto, LocatedBlocksProto};
use crate::{datanodes, groups};

/// Number of tokens that are signed before other calls run.
const SLICE: usize = 256;
/// Approximate bytes of a block with its token, and of each of its locations.
const PART_BYTES: usize = 512;

/// Adds tokens to the blocks of a file. The permission to read it must have been checked.
pub(super) async fn grant(call: &Call<'_>, file: &mut LocatedBlocksProto) -> Result<(), RpcError> {
    if file.last_block.is_none() {
        return Ok(());
    }
    let all = file.blocks.iter().chain(&file.last_block);
    let tokens: usize = all.map(|block| 1 + block.block_tokens.len()).sum();
    let may_wait = tokens >= SLICE || !file.is_last_block_complete;
    let parts = if may_wait {
        file.blocks.iter().map(|block| 1 + block.locs.len() + block.block_tokens.len()).sum()
    } else {
        0_usize
    };
    let _memory = hold_memory(call.client, parts * PART_BYTES)?;
    let access = BlockAccess::of(call.backend())?;
    let mut signed = 0;
    for block in file.blocks.iter_mut().chain(&mut file.last_block) {
        block.block_token = access.sign(Grant {
            user: call.context.identity.user.to_string(),
            pool: block.b.pool_id.clone(),
            block: block.b.block_id,
            mode: Mode::Read,
            // Only the block of an inline file has a token already.
            inline: mem::take(&mut block.block_token.password),
        });
        groups::sign(block, &access, &call.context.identity.user, Mode::Read);
        signed += 1 + block.block_tokens.len();
        if signed >= SLICE {
            signed = 0;
            tokio::task::yield_now().await;
        }
    }
    let security = call.backend().security();
    if !file.is_last_block_complete && security.is_on() && security.kerberos.is_none() {
        add_flushed_length(call, &access, file).await;
    }
    Ok(())
}

/// Describes a block that is being written as a complete one of its present length.
///
/// Otherwise the client asks the RPC port of a DataNode, which must be closed to it if only
/// ServiceAccounts authenticate.
async fn add_flushed_length(call: &Call<'_>, access: &BlockAccess, file: &mut LocatedBlocksProto) {
    let Some(last) = &file.last_block else { return };
    let target = |(datanode, storage): (&DatanodeInfoProto, &String)| Target {
        datanode: datanode.id.datanode_uuid.clone(),
        storage: storage.clone(),
    };
    let targets: Vec<_> = last.locs.iter().zip(&last.storage_ids).map(target).collect();
    let locations = call.backend().datanodes().pipeline(&targets, Instant::now());
    if locations.is_empty() {
        return;
    }
    let (user, block) = (&call.context.identity.user, datanodes::block(&last.b));
    let length = match access.visible_length(user, &last.b.pool_id, block, &locations).await {
        Ok(length) => length,
        // The client then fails as with HDFS, and does not take a part for the whole file.
        Err(error) => return tracing::warn!(%block, %error, "cannot get the length of a block"),
    };
    (file.file_length, file.is_last_block_complete) = (last.offset.saturating_add(length), true);
    for located in file.blocks.last_mut().into_iter().chain(&mut file.last_block) {
        if located.b.block_id == block.id {
            located.b.num_bytes = Some(length);
        }
    }
}
