//! The user who floods all members during a campaign.

use std::time::Duration;

use anyhow::ensure;

use crate::cluster::{Cluster, TIMEOUT};
use crate::flood::{self, Flood, Plan, Stats};
use crate::server::Server;
use crate::wait::eventually;

/// How hard the user floods.
#[derive(Clone, Copy, Debug)]
pub struct Intensity {
    /// Connections of Hadoop RPC to each member. WebHDFS gets a sixteenth as many.
    pub connections: usize,
    /// See [`Plan::pause`].
    pub pause: Option<Duration>,
}

impl Intensity {
    /// Leaves the cores to the tests that run at the same time.
    pub(super) const GENTLE: Self =
        Self { connections: 2, pause: Some(Duration::from_millis(100)) };
}

/// Does nothing if it has no connections.
#[derive(Default)]
pub(super) struct Flooder {
    plan: Option<Plan>,
    running: Option<Flood>,
    listings: u64,
    writes: u64,
}

impl Flooder {
    pub async fn new(cluster: &Cluster, intensity: Intensity) -> anyhow::Result<Self> {
        let Intensity { connections, pause } = intensity;
        if connections == 0 {
            return Ok(Self::default());
        }
        eventually("the directory of the flood", TIMEOUT, async || {
            flood::prepare(cluster.server(cluster.leader().await?).rpc_address()).await.map(Some)
        })
        .await?;
        let members = Vec::from_iter(cluster.servers().iter().map(Server::rpc_address));
        let plan = Plan {
            rpc: members.repeat(connections),
            webhdfs: cluster.webhdfs_addresses().repeat(connections.div_ceil(16)),
            window: 8,
            writes: true,
            pause,
            timeout: Duration::from_secs(5),
        };
        Ok(Self { plan: Some(plan), ..Self::default() })
    }

    pub fn start(&mut self) -> anyhow::Result<()> {
        self.running = self.plan.clone().map(Flood::start).transpose()?;
        Ok(())
    }

    /// Call this when all faults are repaired. Fails unless each kind of call succeeds again.
    pub async fn stop(&mut self) -> anyhow::Result<()> {
        let Some(flood) = self.running.take() else { return Ok(()) };
        let before = flood.stats();
        eventually("listings and writes of the flooding user", TIMEOUT, async || {
            let now = flood.stats();
            let is_served = now.listings > before.listings
                && now.webhdfs_listings > before.webhdfs_listings
                && now.writes > before.writes;
            ensure!(is_served, "first {before:?}, then {now:?}");
            Ok(Some(()))
        })
        .await?;
        let Stats { listings, webhdfs_listings, writes, .. } = flood.stop().await?;
        self.listings += listings + webhdfs_listings;
        self.writes += writes;
        Ok(())
    }

    /// The work of all rounds so far, for the end of a line.
    pub fn summary(&self) -> String {
        let Self { plan: Some(_), listings, writes, .. } = self else { return String::new() };
        format!("; flood in total: {listings} listings, {writes} writes")
    }
}
