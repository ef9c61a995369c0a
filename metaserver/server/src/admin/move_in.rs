//! Shows a move from HDFS, and takes its steps; see [`metafs_namespace::move_in`].

use std::time::{Duration, Instant};

use axum::Json;
use axum::body::Bytes;
use axum::extract::State;
use metafs_admin_api::{
    Done, ErrorCode, MoveInStatus, SealRequest, TakeOverRequest, UnsealRequest,
};
use metafs_namespace::move_in::{Accepted, Facts, MoveIn, MoveOp, Obstacle, Phase, Seal};
use metafs_namespace::{Op, RowsError};

use super::{AdminError, AdminState, hdfs_tokens, parse};
use crate::replica::Replica;
use crate::state::ServerState;

/// How long a takeover waits for the count of the blocks that the last edits have changed.
const COUNT_TIMEOUT: Duration = Duration::from_secs(3);
const COUNT_INTERVAL: Duration = Duration::from_millis(20);

fn observe(server: &ServerState, node: &Replica) -> Result<Option<(MoveIn, Facts)>, RowsError> {
    node.view(|view| {
        let Some(record) = view.move_in()? else { return Ok(None) };
        let facts = server.datanodes().takeover_facts(view, Instant::now())?;
        let lacks_tokens = hdfs_tokens::are_missing(server, view.rows())?;
        Ok(Some((record, Facts { lacks_tokens, ..facts })))
    })?
}

fn reporting_datanodes(server: &ServerState) -> u64 {
    let datanodes = server.datanodes().datanodes(Instant::now());
    datanodes.iter().filter(|own| own.is_live && own.is_reported).count() as u64
}

/// Returns the state that this server has applied; `None`: the namespace is not from HDFS.
pub(super) fn status(
    server: &ServerState,
    node: &Replica,
) -> Result<Option<MoveInStatus>, RowsError> {
    let Some((record, facts)) = observe(server, node)? else { return Ok(None) };
    let (pool, time_ms) = node.view(|view| (view.block_pool(), view.time_ms()))?;
    let now_ms = server.clock().time(time_ms);
    let counts = server.datanodes().move_counts();
    let obstacles = record.obstacles(&facts, Accepted::default());
    Ok(Some(MoveInStatus {
        phase: record.phase,
        importing: facts.is_importing,
        block_pool: pool?.unwrap_or_default().pool_id,
        txid: record.txid,
        checksum: record.checksum,
        lag: record.lag(),
        followed_seconds_ago: record
            .followed_ms
            .map(|time_ms| u64::try_from(now_ms.saturating_sub(time_ms) / 1000).unwrap_or(0)),
        stopped: record.stopped,
        name_nodes: record.name_nodes.into_iter().map(|(id, seal)| (id, seal.is_some())).collect(),
        name_node_addresses: record.addresses,
        data_nodes: reporting_datanodes(server),
        missing_blocks: facts.missing_blocks,
        under_replicated_blocks: counts.under_replicated,
        obstacles: obstacles.iter().map(Obstacle::to_string).collect(),
        held_blocks: counts.held_blocks,
        held_bytes: counts.held_bytes,
    }))
}

fn found<T>(read: Result<Option<T>, RowsError>) -> Result<T, AdminError> {
    let message = "this cluster has not imported an HDFS; see `metactl move-in import`";
    read.map_err(|error| AdminError::new(ErrorCode::Internal, error.to_string()))?
        .ok_or_else(|| AdminError::new(ErrorCode::Conflict, message))
}

/// `GET /v1/move-in`.
pub async fn get(State(admin): State<AdminState>) -> Result<Json<MoveInStatus>, AdminError> {
    let node = admin.node()?;
    node.read().await?;
    found(status(&admin.server, node)).map(Json)
}

/// `POST /v1/move-in/seal`.
pub async fn seal(State(admin): State<AdminState>, body: Bytes) -> Result<Json<Done>, AdminError> {
    let SealRequest { name_node, txid, configured } = parse(&body)?;
    let seal = txid.map_or(Seal::Gone, |txid| Seal::Directories { txid });
    admin.propose(Op::MoveIn(MoveOp::Seal { name_node, seal, configured })).await
}

/// `POST /v1/move-in/unseal`.
pub async fn unseal(
    State(admin): State<AdminState>,
    body: Bytes,
) -> Result<Json<Done>, AdminError> {
    let UnsealRequest { name_node, without_reports } = parse(&body)?;
    let node = admin.node()?;
    node.read().await?;
    let (record, facts) = found(observe(&admin.server, node))?;
    let problem = if facts.shows_a_takeover() {
        Some(
            "DataNodes have blocks that a cluster of metafs has written after its takeover. A \
             NameNode would delete them, so it must stay sealed",
        )
    } else if !without_reports
        && (facts.missing_blocks.is_none() || reporting_datanodes(&admin.server) == 0)
    {
        // This may be a restored cluster, or one of an earlier trial.
        Some(
            "only the DataNodes can show that no cluster has taken over, and they have not reported \
             to this one yet; retry when `metactl move-in status` counts their blocks",
        )
    } else {
        None
    };
    if let Some(message) = problem.filter(|_| record.phase == Phase::Following) {
        return Err(AdminError::new(ErrorCode::Conflict, message));
    }
    admin.propose(Op::MoveIn(MoveOp::Unseal { name_node })).await
}

/// `POST /v1/move-in/take-over`.
pub async fn take_over(
    State(admin): State<AdminState>,
    body: Bytes,
) -> Result<Json<Done>, AdminError> {
    let TakeOverRequest { missing_in_hdfs, orphan_newer_blocks } = parse(&body)?;
    let accepted = Accepted { missing_blocks: missing_in_hdfs, newer_blocks: orphan_newer_blocks };
    let node = admin.node()?;
    node.read().await?;
    let (index, deadline) = (node.applied_index(), Instant::now() + COUNT_TIMEOUT);
    let (obstacles, reported) = loop {
        let is_counted = admin.server.datanodes().move_counts().index >= index;
        let (record, mut facts) = found(observe(&admin.server, node))?;
        facts.missing_blocks.take_if(|_| !is_counted);
        let obstacles = record.obstacles(&facts, accepted);
        if !obstacles.contains(&Obstacle::Counting) || Instant::now() >= deadline {
            break (obstacles, facts.reported);
        }
        tokio::time::sleep(COUNT_INTERVAL).await;
    };
    if !obstacles.is_empty() {
        let list: String = obstacles.iter().map(|obstacle| format!("\n- {obstacle}.")).collect();
        return Err(AdminError::new(ErrorCode::Conflict, format!("cannot take over:{list}")));
    }
    admin.propose(Op::MoveIn(MoveOp::TakeOver { reported })).await
}

/// `POST /v1/move-in/finalize`.
pub async fn finalize(State(admin): State<AdminState>) -> Result<Json<Done>, AdminError> {
    admin.propose(Op::MoveIn(MoveOp::Finalize)).await
}
