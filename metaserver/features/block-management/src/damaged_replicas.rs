//! Reads the replicas whose reports of damage are doubtful, such as those of former leaders.
//!
//! Any reader can report a replica. Without this check, a wrong report would last for ever.

use std::sync::Arc;
use std::time::{Duration, Instant};

use metafs_frontend::Backend;
use metafs_frontend::replicas::{Connector, verify};
use metafs_server_member::duty::{Duty, IDLE_PAUSE, Step, Term};

use crate::state::{BlockManagementState, Member};

pub(crate) struct Rereading {
    backend: Arc<dyn Backend>,
}

impl Rereading {
    pub fn new(backend: Arc<dyn Backend>) -> Self {
        Self { backend }
    }
}

impl Duty<BlockManagementState> for Rereading {
    const NAME: &'static str = "the check of corrupt replicas";
    const RUNS_BEFORE_TAKEOVER: bool = true;

    async fn lead(&mut self, Member { server, node }: &Member, _: Term) -> Step {
        let Some(pool) = node.view(|view| view.block_pool())?? else { return Ok(IDLE_PAUSE) };
        let Some((block, from)) = server.datanodes().next_to_reread(Instant::now()) else {
            return Ok(IDLE_PAUSE);
        };
        let connector =
            Connector { backend: self.backend.clone(), user: "metafs".into(), pool: pool.pool_id };
        let datanode = &from.datanode.registration.uuid;
        match verify(&connector, block, &from).await {
            Ok(Some(true)) => {
                tracing::info!(%block, datanode, "a replica that was reported as corrupt is intact");
                server.datanodes().mark_intact(datanode, &block, Instant::now());
            }
            Ok(Some(false)) => {
                tracing::warn!(%block, datanode, "a replica is corrupt");
                server.datanodes().mark_damaged(datanode, &block, Instant::now());
            }
            Ok(None) => tracing::warn!(%block, datanode, "a replica has no checksums"),
            Err(error) => {
                tracing::warn!(%block, datanode, error, "cannot check a replica that was reported as corrupt");
                server.datanodes().defer_rereads(datanode, Instant::now());
                return Ok(Duration::ZERO);
            }
        }
        server.datanodes().end_reread(datanode, &block);
        Ok(Duration::ZERO)
    }
}
