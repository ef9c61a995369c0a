//! Measures the phases and the servers, as tables in Markdown.

use std::collections::HashMap;
use std::time::Instant;

use anyhow::{Context as _, ensure};
use metafs_e2e::cluster::Cluster;
use metafs_e2e::procfs;
use metafs_e2e::server::Server;

use super::client::Calls;

pub const PHASES: &str = "| phase | s | calls/s | p50, p99, longest (ms) | retried calls \
    | disk reads | CPU of each server (s) | leader | term |\n|---|--:|--:|--:|--:|--:|--:|--:|--:|";

/// The counters at the start of a phase.
pub struct Phase {
    pub start: Instant,
    disk_reads: u64,
    /// By process id.
    cpu_us: HashMap<u32, u64>,
}

impl Phase {
    pub fn begin(cluster: &Cluster, disk_reads: u64) -> Self {
        let pids = cluster.servers().iter().filter_map(Server::pid);
        let cpu_us = pids.map(|pid| (pid, procfs::cpu_us(pid).unwrap_or(0))).collect();
        Self { start: Instant::now(), disk_reads, cpu_us }
    }

    /// Returns the cells of [`PHASES`] after the name.
    pub async fn cells(
        &self,
        cluster: &Cluster,
        disk_reads: u64,
        calls: Calls,
    ) -> anyhow::Result<String> {
        let (Calls { mut times, retried }, seconds) = (calls, self.start.elapsed().as_secs_f64());
        times.sort_unstable();
        let [p50, p99, longest] = [50_usize, 99, 100].map(|percent| {
            let time = times.get(times.len().saturating_sub(1) * percent / 100);
            time.map_or(0.0, |time| time.as_secs_f64() * 1e3)
        });
        let used = |server: &Server| {
            let pid = server.pid()?;
            let before = self.cpu_us.get(&pid).copied().unwrap_or(0);
            Some(format!("{:.0}", (procfs::cpu_us(pid).ok()? - before) as f64 / 1e6))
        };
        let cpu = cluster.servers().iter().map(|server| used(server).unwrap_or_else(|| "-".into()));
        let cpu = Vec::from_iter(cpu).join(", ");
        let (rate, reads) = (times.len() as f64 / seconds, disk_reads - self.disk_reads);
        let leader = cluster.leader().await?;
        let term = cluster.server(leader).status().await?.term;
        Ok(format!(
            "{seconds:.0} | {rate:.0} | {p50:.1}, {p99:.1}, {longest:.0} | {retried} | {reads} \
             | {cpu} | {leader} | {term}"
        ))
    }
}

/// Fails if a server has ever had more resident memory than its `budget`, although that suffices by
/// the sizing page: the locations of blocks take at most 40% of it, and leave 900 MiB.
pub async fn check_memory(cluster: &Cluster, budget: u64) -> anyhow::Result<()> {
    for server in cluster.servers() {
        let peak = procfs::peak_resident(server.pid().context("a server does not run")?)?;
        let locations = server.metric("metafs_blocks_memory_bytes").await? as u64;
        let suffices = locations <= budget / 5 * 2 && locations + (900 << 20) <= budget;
        let remark = if suffices { "" } else { ", which is too little for its blocks" };
        let name = server.name();
        eprintln!("  {name} has had at most {} of {} MiB{remark}", peak >> 20, budget >> 20);
        ensure!(peak <= budget || !suffices, "{name} has exceeded its memory");
    }
    Ok(())
}

pub async fn print_sizes(cluster: &Cluster, files: u64) -> anyhow::Result<()> {
    println!(
        "\n| server | resident (MiB) | peak (MiB) | bytes of locations for each block \
         | bytes of table files for each file |\n|---|--:|--:|--:|--:|"
    );
    for (index, server) in cluster.servers().iter().enumerate() {
        let pid = server.pid().context("a server does not run")?;
        let (resident, peak) = (procfs::resident(pid)? >> 20, procfs::peak_resident(pid)? >> 20);
        let locations = server.metric("metafs_blocks_memory_bytes").await? / files as f64;
        let state = server.data_dir().join("state");
        let generation = std::fs::read_to_string(state.join("CURRENT"))?;
        let tables = metafs_e2e::healing::files(&state.join(generation.trim()), ".sst")?;
        let bytes: u64 = tables.iter().filter_map(|path| Some(path.metadata().ok()?.len())).sum();
        println!("| {index} | {resident} | {peak} | {locations:.1} | {} |", bytes / files);
    }
    Ok(())
}
