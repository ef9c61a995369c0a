//! Tests that measure latencies, or need all cores. Only one of them runs at a time.
//!
//! `cargo test` runs test programs one after another. So those of `tests/it` do not run meanwhile.

mod connections;
mod flood;
mod large_trees;
mod limits;
mod snapshot;

use std::time::Duration;

use metafs_e2e::cluster::{self, Cluster, Options};
use tokio::sync::Mutex;

/// Maximum 99th percentile of latencies. It may be higher only if it is high without load, too.
const MAX_P99: Duration = Duration::from_millis(100);

/// Whether latencies have limits. Only `e2e/bench/run latency` asks for that.
fn is_benchmark() -> bool {
    std::env::var_os("METAFS_LATENCY_LIMITS").is_some()
}

/// Held by the test that runs.
static RUNNING: Mutex<()> = Mutex::const_new(());

/// Like [`cluster::with_cluster`], but waits until no other test runs.
async fn with_cluster(
    options: Options,
    timeout: Duration,
    test: impl AsyncFnOnce(&mut Cluster) -> anyhow::Result<()>,
) {
    let _running = RUNNING.lock().await;
    cluster::with_cluster(options, timeout, test).await;
}
