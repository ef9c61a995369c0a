//! The campaign with clients that keep state ids and read at an observer; see [`crate::sessions`].

use std::time::{Duration, Instant};

use anyhow::ensure;

use super::flooder::{Flooder, Intensity};
use super::{Capabilities, ROUND, on_new_cluster, print_line};
use crate::cluster::{Cluster, Options, TIMEOUT};
use crate::faults::{self, FaultStats};
use crate::sessions::Sessions;
use crate::wait::eventually;

/// Number of keys. Each has its own writer.
const KEYS: usize = 4;
/// Number of sessions that only read.
const READERS: usize = 4;

/// Runs the campaign on a new cluster. Returns a summary.
pub(super) async fn run(
    capabilities: Capabilities,
    seed: u64,
    length: Duration,
    flood: Intensity,
    is_cold: bool,
) -> anyhow::Result<String> {
    let options = Options { observers: 1, ..capabilities.options() };
    on_new_cluster(options, is_cold, async |cluster| {
        run_on(cluster, capabilities, seed, length, flood).await
    })
    .await
}

async fn run_on(
    cluster: &mut Cluster,
    capabilities: Capabilities,
    seed: u64,
    length: Duration,
    flood: Intensity,
) -> anyhow::Result<String> {
    let observer = cluster.servers().len() - 1;
    cluster.wait_for_roles(&[observer]).await?;
    let mut flooder = Flooder::new(cluster, flood).await?;
    let servers = cluster.servers().iter().map(|server| server.rpc_address()).collect();
    let sessions = Sessions::new(KEYS, servers, vec![observer]).await?;
    let faults = async {
        let result = run_rounds(cluster, &mut flooder, &sessions, capabilities, seed, length).await;
        sessions.stop();
        result
    };
    let (sessions_result, faults) = tokio::join!(sessions.run(READERS, seed), faults);
    // A violation explains more than the errors that follow from it.
    sessions_result?;
    let faults = faults?;
    cluster.wait_until_converged().await?;
    let stats = sessions.stats();
    ensure!(stats.writes > 100 && stats.msyncs > 10, "too few calls succeeded: {stats:?}");
    Ok(format!("{faults}; {stats}{}", flooder.summary()))
}

async fn run_rounds(
    cluster: &mut Cluster,
    flooder: &mut Flooder,
    sessions: &Sessions,
    capabilities: Capabilities,
    seed: u64,
    length: Duration,
) -> anyhow::Result<FaultStats> {
    let possible = faults::possible_faults(capabilities.network, capabilities.disks);
    let start = Instant::now();
    let mut stats = FaultStats::default();
    for round in 0.. {
        let left = length.saturating_sub(start.elapsed());
        if left.is_zero() {
            break;
        }
        let steps = faults::schedule(seed.wrapping_add(round), left.min(ROUND), &possible);
        flooder.start()?;
        stats += faults::inject(cluster, &steps).await?;
        for server in cluster.servers_mut() {
            server.wait_for_admin_api(TIMEOUT).await?;
        }
        cluster.wait_until_ready().await?;
        cluster.wait_for_roles(&[cluster.servers().len() - 1]).await?;
        // Without faults, the observer must answer reads again.
        let before = sessions.stats().observer_reads;
        eventually("reads at the observer", TIMEOUT, async || {
            Ok((sessions.stats().observer_reads > before + 100).then_some(()))
        })
        .await?;
        flooder.stop().await?;
        print_line(format_args!(
            "  {:>5} s  round {round}: {stats}; {}{}",
            start.elapsed().as_secs(),
            sessions.stats(),
            flooder.summary()
        ));
    }
    Ok(stats)
}
