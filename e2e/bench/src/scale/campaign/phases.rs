//! The course of the campaign. Each phase prints a row when it ends.

use std::rc::Rc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use metafs_e2e::cluster::{Cluster, TIMEOUT};
use metafs_e2e::flood::create_directories;
use metafs_e2e::procfs;
use metafs_e2e::server::Server;
use metafs_e2e::slow_disk::SlowDisk;

use super::figures::{self, Phase};
use super::fleet::Fleet;
use super::link::Endpoint;
use super::mix::{Mix, OUTPUT};
use super::{Args, setup};
use crate::rig::Metrics;

const POLL_INTERVAL: Duration = Duration::from_secs(2);
const PROGRESS_INTERVAL: Duration = Duration::from_secs(15);

/// A DataNode is dead after this many heartbeats.
const MISSED_HEARTBEATS: u32 = 9;

/// What ends a phase.
#[derive(Clone, Copy)]
enum Goal {
    Time(Duration),
    /// All servers have the reports of all DataNodes.
    Reports,
    /// The backup has all files.
    Backup,
    /// The leader counts this many DataNodes as dead.
    Dead(u64),
    /// The DataNodes have made `copies` in all, and the leader has at most `backlog` blocks to
    /// check or to repair.
    Sound {
        copies: u64,
        backlog: u64,
    },
}

struct Course<'a> {
    args: &'a Args,
    cluster: &'a mut Cluster,
    disk: &'a SlowDisk,
    fleet: Rc<Fleet>,
    endpoints: Vec<Rc<Endpoint>>,
    mix: Mix,
    phase: Phase,
    calls: usize,
}

/// Runs all phases on servers that have the files. Returns the number of calls.
pub async fn run(args: &Args, cluster: &mut Cluster, disk: &SlowDisk) -> anyhow::Result<usize> {
    let leader = cluster.server(cluster.leader().await?);
    let settings = args.topology.settings(MISSED_HEARTBEATS * args.heartbeat_seconds);
    leader.admin().put_datanode_settings(&settings).await?;
    create_directories(leader.rpc_address(), &[OUTPUT.into()]).await?;
    // So the base backup, the warming of the caches and all block reports need memory at once.
    setup::start_backup(cluster, leader).await?;

    let fleet = Rc::new(Fleet::new(args.topology));
    let heartbeat = Duration::from_secs(args.heartbeat_seconds.into());
    let connect = |server: &Server| Endpoint::connect(&fleet, server.rpc_address(), heartbeat);
    let endpoints = cluster.servers().iter().map(connect).collect();
    let (mix, phase) = (Mix::default(), Phase::begin(cluster, disk.reads()?.all));
    Course { args, cluster, disk, fleet, endpoints, mix, phase, calls: 0 }.run().await
}

impl Course<'_> {
    async fn run(mut self) -> anyhow::Result<usize> {
        let Args { topology, rate, seconds, .. } = *self.args;
        let time = Goal::Time(Duration::from_secs(seconds.into()));
        let flawless = Goal::Sound { copies: 0, backlog: 0 };
        // The mix always keeps some blocks in flux.
        let backlog = u64::from(rate).max(100);
        println!("\n{}", figures::PHASES);
        self.reach("warming, base backup and first reports, fast disk", Goal::Reports).await?;
        self.reach("rest of the base backup, fast disk", Goal::Backup).await?;
        self.reach("rest of the first check, fast disk", flawless).await?;
        figures::check_memory(self.cluster, self.args.memory).await?;

        self.disk.set_delay(self.args.delay())?;
        let servers = Vec::from_iter(self.cluster.servers().iter().map(Server::rpc_address));
        self.mix.start(&servers, &self.fleet, rate);
        self.reach("the mix alone", time).await?;

        let killed = self.cluster.leader().await?;
        self.cluster.server_mut(killed).kill().await?;
        self.reach("failover after `kill -9`", time).await?;

        // The killed server is the first of the rolling restart, and the leader the last.
        let leader = self.cluster.leader().await?;
        for index in [killed, 3 - killed - leader, leader] {
            self.restart(index).await?;
        }
        self.settle("rest of the new leader's check", Goal::Sound { copies: 0, backlog }).await?;

        let lost = topology.first_rack().flat_map(|it| topology.files_on(it)).count() as u64;
        let (dead, copies) = (topology.datanodes / topology.racks, self.fleet.copies.get() + lost);
        topology.first_rack().for_each(|datanode| self.fleet.kill(datanode));
        self.reach(&format!("silent rack of {dead} DataNodes"), Goal::Dead(dead)).await?;
        self.settle(&format!("repair of {lost} replicas"), Goal::Sound { copies, backlog }).await?;

        self.mix.stop().await?;
        self.settle("last repairs, without the mix", flawless).await?;
        figures::print_sizes(self.cluster, topology.files).await?;
        figures::check_memory(self.cluster, self.args.memory).await?;
        self.cluster.wait_until_converged().await?;
        Ok(self.calls)
    }

    async fn restart(&mut self, index: usize) -> anyhow::Result<()> {
        let server = self.cluster.server_mut(index);
        if server.is_running() {
            let status = server.terminate(2 * TIMEOUT).await?;
            ensure!(status.success(), "server {index} exited with {status}");
        }
        self.endpoints[index].reported.borrow_mut().clear();
        let start = Instant::now();
        server.start()?;
        server.wait_until_ready(10 * TIMEOUT).await?;
        let name = format!("restart of server {index}, ready in {:.1?}; reports", start.elapsed());
        self.reach(&name, Goal::Reports).await?;
        let server = self.cluster.server(index);
        let snapshots = server.metric("metafs_raft_snapshots_received_total").await?;
        ensure!(snapshots == 0.0, "server {index} needed a Raft snapshot after its restart");
        Ok(())
    }

    /// Waits for work of the leader. What the slow disk leaves undone gets a fast one, and a row.
    async fn settle(&mut self, name: &str, goal: Goal) -> anyhow::Result<()> {
        let limit = Duration::from_secs(self.args.slow_seconds.into());
        if self.wait(name, goal, limit).await? {
            return self.end_phase(name).await;
        }
        let progress = self.progress().await?;
        self.end_phase(&format!("{name}, unfinished: {progress}")).await?;
        self.disk.set_delay(Duration::ZERO)?;
        self.reach("the rest of it, fast disk", goal).await?;
        Ok(self.disk.set_delay(self.args.delay())?)
    }

    async fn reach(&mut self, name: &str, goal: Goal) -> anyhow::Result<()> {
        let Args { topology, seconds, .. } = *self.args;
        let limit = Duration::from_secs(300 + u64::from(seconds) + topology.files / 10_000);
        let is_reached = self.wait(name, goal, limit).await?;
        ensure!(is_reached, "{name}: timeout after {limit:?}");
        self.end_phase(name).await
    }

    /// Returns whether the goal is reached in time. Fails as soon as a call or a server does.
    async fn wait(&mut self, name: &str, goal: Goal, limit: Duration) -> anyhow::Result<bool> {
        let mut shown = Instant::now();
        loop {
            self.mix.check().with_context(|| format!("{name}: a call has failed"))?;
            for server in self.cluster.servers_mut() {
                ensure!(server.try_wait()?.is_none(), "{name}: {} has exited", server.name());
            }
            let (is_reached, time) = (self.is_reached(goal).await?, self.phase.start.elapsed());
            if is_reached || time > limit {
                return Ok(is_reached);
            }
            if shown.elapsed() > PROGRESS_INTERVAL {
                shown = Instant::now();
                let progress = self.progress().await?;
                eprintln!("  {time:.0?} {name}: {progress}");
                self.show_servers();
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    async fn is_reached(&self, goal: Goal) -> anyhow::Result<bool> {
        let all = self.args.topology.datanodes as usize;
        Ok(match goal {
            Goal::Time(time) => self.phase.start.elapsed() >= time,
            Goal::Reports => self.endpoints.iter().all(|it| it.reported.borrow().len() == all),
            Goal::Backup => self.metrics().await?.get("upload_synced") == Some(1),
            Goal::Dead(dead) => {
                self.metrics().await?.get(r#"datanodes{state="dead"}"#) == Some(dead)
            }
            Goal::Sound { copies, .. } if self.fleet.copies.get() < copies => false,
            Goal::Sound { backlog, .. } => self.metrics().await?.ensure_sound(backlog).is_ok(),
        })
    }

    async fn metrics(&self) -> anyhow::Result<Metrics> {
        Ok(Metrics::of(self.cluster.server(self.cluster.leader().await?)).await)
    }

    async fn progress(&self) -> anyhow::Result<String> {
        let metrics = self.metrics().await?;
        let counts = ["unchecked", "under_replicated", "missing"].map(|name| {
            let count = metrics.get(&format!("blocks_{name}"));
            count.map(|count| format!(", {count} {name}")).unwrap_or_default()
        });
        let (calls, copies) = (self.mix.calls.borrow().times.len(), self.fleet.copies.get());
        Ok(format!("{calls} calls, {copies} copies{}", counts.concat()))
    }

    /// Shows the servers that lack reports, or at which a call of a DataNode has failed.
    fn show_servers(&self) {
        for (index, endpoint) in self.endpoints.iter().enumerate() {
            let (reports, error) = (endpoint.reported.borrow().len(), endpoint.last_error.take());
            if reports < self.args.topology.datanodes as usize || error.is_some() {
                let pid = self.cluster.server(index).pid();
                let mib = pid.and_then(|pid| procfs::resident(pid).ok()).unwrap_or(0) >> 20;
                let error = error.map(|it| format!("; a DataNode got: {it}")).unwrap_or_default();
                eprintln!("    server {index}: {reports} reports, {mib} MiB{error}");
            }
        }
    }

    async fn end_phase(&mut self, name: &str) -> anyhow::Result<()> {
        let (calls, disk_reads) = (self.mix.calls.take(), self.disk.reads()?.all);
        self.calls += calls.times.len();
        let ended = std::mem::replace(&mut self.phase, Phase::begin(self.cluster, disk_reads));
        let cells = ended.cells(self.cluster, disk_reads, calls).await?;
        println!("| {name} | {cells} |");
        Ok(())
    }
}
