//! Closes a file whose unfinished last block is lost, so that its other blocks can be read.

use std::time::Instant;

use axum::Json;
use axum::body::Bytes;
use axum::extract::State;
use metafs_admin_api::{GiveUpRequest, GivenUp};
use metafs_namespace::Op;
use metafs_namespace::command::BlockOp;

use super::undelete::read;
use super::{AdminError, AdminState, parse};

/// `POST /v1/blocks/give-up`.
pub async fn post(
    State(admin): State<AdminState>,
    body: Bytes,
) -> Result<Json<GivenUp>, AdminError> {
    let GiveUpRequest { path } = parse(&body)?;
    let known = admin.server.datanodes();
    let (kept_bytes, block) =
        read(&admin, |view| known.block_to_give_up(view, &path, Instant::now())).await?;
    tracing::warn!(path, %block, "an administrator gives up the last block of a file");
    let _ = admin.propose(Op::Blocks(BlockOp::GiveUp(block))).await?;
    Ok(Json(GivenUp { block: block.to_string(), lost_bytes: block.length, kept_bytes }))
}
