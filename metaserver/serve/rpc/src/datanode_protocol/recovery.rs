//! `commitBlockSynchronization`, with which a DataNode ends the recovery of a block.

use std::time::Instant;

use metafs_datanodes::Version;
use metafs_frontend::CommittedView;
use metafs_namespace::blocks::{Block, FileBlock, Target};

use crate::call::{Call, CallResult, decode_nested};
use crate::datanodes;
use crate::error::RpcError;
use crate::proto::hdfs::datanode::CommitBlockSynchronizationRequestProto;

/// Commits the result of a block's recovery.
pub(super) async fn commit(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let request: CommitBlockSynchronizationRequestProto = decode_nested(request)?;
    let (before, known) = (datanodes::block(&request.block), call.backend().datanodes());
    let length = if request.delete_block { 0 } else { request.new_length };
    let find = |view: &CommittedView<'_>| {
        let named = view.block_by_id(before.id)?;
        // After a truncation that copies a block for a snapshot, the DataNode names the source.
        // The stamp tells that from a recovery of the source itself.
        let source = named.as_ref().map(|stored| &stored.block).filter(|row| {
            recovery_stamp(row).unwrap_or(row.block.generation_stamp) != request.new_gen_stamp
        });
        match source.and_then(|row| row.copied_to()) {
            Some(copy) => Ok((copy, view.block_by_id(copy)?)),
            None => Ok((before.id, named)),
        }
    };
    let (id, stored) = call.read_active(|view, _| find(view)).await?;
    let block = Block { id, generation_stamp: request.new_gen_stamp, length };
    let row = stored.as_ref().map(|stored| &stored.block);
    if row.is_some_and(|row| known.has_more_data(row, length, Instant::now())) {
        let message =
            format!("{before} has more than {length} bytes: its recovery missed a replica");
        return Err(RpcError::io(message));
    }
    // Clients read the file as soon as it is closed.
    let version = Version { block, striping: row.and_then(|row| row.striping) };
    if length > 0 && !known.has_replica(version) {
        // What a former recovery has finalized may have changed since.
        if row.and_then(recovery_stamp) == Some(block.generation_stamp) {
            known.note_recovered(before.id, version, &targets(&request), Instant::now());
        }
        known.wait_for_replica(version, datanodes::REPORT_TIMEOUT).await;
    }
    call.backend().commit_recovery(block).await?;
    tracing::info!(%block, length, "recovered a block");
    Ok(Vec::new())
}

fn recovery_stamp(row: &FileBlock) -> Option<u64> {
    row.recovery?.stamp
}

/// The storages on which a recovery has finalized a replica.
fn targets(request: &CommitBlockSynchronizationRequestProto) -> Vec<Target> {
    let pairs = request.new_taragets.iter().zip(&request.new_target_storages);
    pairs
        .map(|(id, storage)| Target {
            datanode: id.datanode_uuid.clone(),
            storage: storage.clone(),
        })
        .collect()
}
