//! Closes a file whose unfinished last block is lost, so that its other blocks can be read.

use std::time::Instant;

use axum::Json;
use axum::body::Bytes;
use axum::extract::State;
use metafs_admin_api::{GiveUpRequest, GivenUp};
use metafs_datanodes::Datanodes;
use metafs_frontend::CommittedView;
use metafs_namespace::blocks::Block;
use metafs_namespace::command::BlockOp;
use metafs_namespace::{Op, RowsError};

use super::undelete::read;
use super::{AdminError, AdminState, parse};

/// `POST /v1/blocks/give-up`.
pub async fn post(
    State(admin): State<AdminState>,
    body: Bytes,
) -> Result<Json<GivenUp>, AdminError> {
    let GiveUpRequest { path } = parse(&body)?;
    let known = admin.server.datanodes();
    let found = read(&admin, |view| {
        let (offset, block) = known.block_to_give_up(view, &path, Instant::now())?;
        Ok((block, describe(view, known, offset, block)?))
    });
    let (block, loss) = found.await?;
    tracing::warn!(path, %block, "an administrator gives up the last block of a file");
    let _ = admin.propose(Op::Blocks(BlockOp::GiveUp(block))).await?;
    Ok(Json(loss))
}

/// Says what a file loses with its last block, which starts at `offset`.
pub(super) fn describe(
    view: &CommittedView<'_>,
    known: &Datanodes,
    offset: u64,
    block: Block,
) -> Result<GivenUp, RowsError> {
    let row = view.block_by_id(block.id)?.map(|stored| stored.block);
    let (flushed, kept) = row.map_or((0, 0), |row| (row.extent(), known.stored_length(&row)));
    let lost_bytes = block.length.max(flushed).saturating_sub(kept);
    Ok(GivenUp { block: block.to_string(), lost_bytes, kept_bytes: offset + kept })
}
