//! Reads the replicas that former leaders have recorded as damaged.
//!
//! Any reader can report a replica. Without this check, a wrong report would last for ever.

use std::sync::Arc;
use std::time::{Duration, Instant};

use metafs_frontend::Backend;
use metafs_frontend::replicas::{Connector, verify};

use super::runner::{Duty, IDLE_PAUSE, Member, Step, Term};

pub(super) struct Rereading(pub Arc<dyn Backend>);

impl Duty for Rereading {
    const NAME: &'static str = "the check of corrupt replicas";

    async fn lead(&mut self, Member { server, node }: &Member, _: Term) -> Step {
        let Some(pool) = node.view(|view| view.block_pool())?? else { return Ok(IDLE_PAUSE) };
        let Some((block, from)) = server.datanodes().next_to_reread(Instant::now()) else {
            return Ok(IDLE_PAUSE);
        };
        let connector =
            Connector { backend: self.0.clone(), user: "metafs".into(), pool: pool.pool_id };
        let datanode = &from.datanode.registration.uuid;
        match verify(&connector, block, &from).await {
            Ok(()) => {
                tracing::info!(%block, datanode, "a replica that was reported as corrupt is intact");
                server.datanodes().mark_intact(datanode, &block, Instant::now());
            }
            Err(error) => tracing::warn!(%block, datanode, error, "a replica stays corrupt"),
        }
        Ok(Duration::ZERO)
    }
}
