//! Runs the survey of directories while this server leads; see [`metafs_namespace::survey`].

use std::sync::Arc;
use std::time::{Duration, Instant};

use metafs_namespace::{Op, survey};

use crate::replica::Replica;
use crate::state::ServerState;
use crate::state::block_ids::leader_term;

const INODES_PER_STEP: usize = 20_000;
/// Pause when there is nothing to do.
const IDLE_PAUSE: Duration = Duration::from_secs(1);

/// Runs until the server stops.
pub async fn run(server: Arc<ServerState>, node: Arc<Replica>) {
    loop {
        let start = Instant::now();
        let has_more = step(&server, &node).await.unwrap_or_else(|error| {
            tracing::debug!(%error, "the survey of directories is postponed");
            false
        });
        // So the survey takes half a core at most.
        tokio::time::sleep(if has_more { start.elapsed() } else { IDLE_PAUSE }).await;
    }
}

/// Takes the next step, if there is one. Returns whether another one follows.
async fn step(server: &ServerState, node: &Arc<Replica>) -> anyhow::Result<bool> {
    #[allow(clippy::redundant_closure, reason = "the function is not generic over the lifetime")]
    if leader_term(node).is_none() || node.view(|view| survey::pending(view))??.is_none() {
        return Ok(false);
    }
    let node = node.clone();
    let read = move || node.with_snapshot(|rows| survey::next_step(rows, INODES_PER_STEP));
    let Some(step) = tokio::task::spawn_blocking(read).await?? else { return Ok(false) };
    let has_more = step.next.is_some();
    server.propose(Op::Survey(step)).await?.reply?;
    if !has_more {
        tracing::info!("the survey of directories is complete");
    }
    Ok(has_more)
}
