//! The campaign `e2e/soak scale`: three large servers with a slow disk serve the production mix
//! through a failover, a rolling restart and a dead rack. No call may fail.
//!
//! - `setup` stores the files, `phases` is the course, and `figures` measures it.
//! - `topology` places the replicas, `fleet` keeps them, and a `link` reports them to a server.
//! - `mix` makes the calls, each with a `client` that retries.

mod client;
mod figures;
mod fleet;
mod link;
mod mix;
mod phases;
mod setup;
mod topology;

use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use metafs_e2e::cluster::{Cluster, Options};
use metafs_e2e::procfs;
use metafs_e2e::slow_disk::SlowDisk;
use tokio::task::LocalSet;

use crate::rig;
use topology::Topology;

#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    #[command(flatten)]
    topology: Topology,
    /// The memory of each server, from which it sizes its caches.
    #[arg(long, default_value = "1536Mi", value_parser = metafs_config::parse_memory)]
    memory: u64,
    /// Microseconds by which each read of a table file is delayed.
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u32).range(1..))]
    delay_us: u32,
    /// Calls a second of all clients together.
    #[arg(long, default_value_t = 500, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    rate: u32,
    /// Seconds between two heartbeats of a DataNode. Hadoop's default of 3 needs more cores.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..=15))]
    heartbeat_seconds: u32,
    /// Duration of the mix alone, and of the absence of the killed leader.
    #[arg(long, default_value_t = 30)]
    seconds: u32,
    /// How long the leader's check and the repair each have the slow disk, before it turns fast.
    #[arg(long, default_value_t = 300)]
    slow_seconds: u32,
    /// An existing directory for the volumes. By default, the temporary directory.
    #[arg(long)]
    data_dir: Option<PathBuf>,
}

impl Args {
    fn delay(&self) -> Duration {
        Duration::from_micros(self.delay_us.into())
    }
}

/// Prints the figures as tables, and the progress to standard error.
pub async fn run(args: Args) -> anyhow::Result<()> {
    args.topology.check()?;
    rig::raise_open_file_limit()?;
    println!("scale: {}; {args:?}", procfs::machine());
    let (start, disk) = (Instant::now(), SlowDisk::new().await?);
    let options = Options { base_dir: args.data_dir.clone(), ..Options::stable_leader() };
    let mut cluster = Cluster::formed(options).await?;
    let result = LocalSet::new().run_until(Box::pin(run_on(&args, &mut cluster, &disk))).await;
    let summary = result.inspect_err(|_| cluster.show_logs()).context("scale: FAILED")?;
    println!("\nscale: PASSED, {} s: {summary}", start.elapsed().as_secs());
    Ok(())
}

async fn run_on(args: &Args, cluster: &mut Cluster, disk: &SlowDisk) -> anyhow::Result<String> {
    setup::store_files(cluster, args.topology.files).await?;
    for server in cluster.servers_mut() {
        server.set_env("METAFS_MEMORY", args.memory.to_string());
        disk.attach(server);
    }
    cluster.start_all().await?;
    cluster.wait_until_ready().await?;
    let (calls, reads) = (phases::run(args, cluster, disk).await?, disk.reads()?);
    ensure!(calls > 0 && reads.delayed > 0, "nothing was tested: {calls} calls, {reads}");
    Ok(format!("{calls} calls without a failure, {reads}"))
}
