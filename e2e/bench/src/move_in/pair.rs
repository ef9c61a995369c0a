//! A NameNode, and a cluster that has imported its image and has the reports of its blocks.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use futures::future::try_join_all;
use metafs_admin_api::{MoveInStatus, Status};
use metafs_e2e::cluster::{Cluster, SUPERUSER};
use metafs_e2e::daemon::Daemon;
use metafs_e2e::rpc::Session;
use metafs_e2e::server::Server;
use metafs_e2e::simulated_datanode::{Reporter, encode_report};

use super::hdfs::Hdfs;
use super::{TIMEOUT, image};
use crate::idle;
use crate::rpc::datanodes::{DATANODES, DataNodes};

pub const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The report of such a disk has 4 MB. Disks get larger if a DataNode would have too many.
const BLOCKS_PER_DISK: u64 = 250_000;
const MAX_DISKS: u64 = 100;

pub struct Pair {
    /// The connections of the DataNodes.
    pub to_servers: DataNodes,
    pub to_namenode: DataNodes,
    // Dropped before the NameNode, whose directory contains it.
    pub cluster: Cluster,
    pub hdfs: Hdfs,
}

impl Pair {
    /// `cluster` must have imported the image. Returns when both systems are idle.
    pub async fn new(hdfs: Hdfs, cluster: Cluster) -> anyhow::Result<Self> {
        eprintln!("reporting {} blocks to the servers", hdfs.files);
        let disks = hdfs.files.div_ceil(BLOCKS_PER_DISK).min(MAX_DISKS) as usize;
        let mut reporters = Vec::new();
        for server in cluster.servers() {
            reporters.extend(register(server.rpc_address(), disks).await?);
        }
        for disk in 0..disks {
            let report = encode_report((disk as u64..hdfs.files).step_by(disks).map(image::block));
            try_join_all(reporters.iter_mut().map(async |reporter| {
                reporter.full_report(disk, report.clone()).await?;
                reporter.send_heartbeat().await
            }))
            .await?;
        }
        let to_servers = DataNodes::run(reporters);
        hdfs.leave_safe_mode().await?;
        let to_namenode = DataNodes::run(register(hdfs.address, 1).await?);
        let pair = Self { to_servers, to_namenode, cluster, hdfs };
        eprintln!("waiting for the count of the blocks");
        pair.await_status("the count of the blocks", |status| {
            (status.data_nodes, status.missing_blocks, status.under_replicated_blocks)
                == (DATANODES.into(), Some(0), 0)
        })
        .await?;
        let servers = pair.cluster.servers().iter().filter_map(Server::pid);
        for pid in servers.chain([pair.hdfs.daemon.pid]) {
            idle::wait(&[pid], TIMEOUT / 15).await?;
        }
        Ok(pair)
    }

    /// DataNodes that report to both systems.
    pub fn datanodes(&self) -> DataNodes {
        self.to_servers.and(&self.to_namenode)
    }

    pub fn start_follower(&self) -> anyhow::Result<Daemon> {
        let mut command = self.cluster.metactl_command()?;
        command.args(["move-in", "follow"]).arg(self.hdfs.name_dir());
        Daemon::spawn(self.hdfs.scratch(), "follower", &mut command)
    }

    /// Waits until all servers have applied an edit.
    pub async fn await_edit(&self, txid: u64) -> anyhow::Result<()> {
        self.await_status("the edits", |status| status.txid >= txid).await?;
        await_replicas(&self.cluster).await.map(drop)
    }

    async fn await_status(
        &self,
        what: &str,
        holds: impl Fn(&MoveInStatus) -> bool,
    ) -> anyhow::Result<()> {
        let (start, mut leader) = (Instant::now(), self.cluster.leader().await?);
        loop {
            let status = self.cluster.server(leader).admin().move_in().await;
            match &status {
                Ok(status) if holds(status) => return Ok(()),
                Ok(status) => ensure!(status.stopped.is_none(), "{status:?}"),
                Err(_) => leader = self.cluster.leader().await?,
            }
            ensure!(start.elapsed() < TIMEOUT / 3, "timeout while waiting for {what}: {status:?}");
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

async fn register(server: SocketAddr, disks: usize) -> anyhow::Result<Vec<Reporter>> {
    let mut reporters = Vec::new();
    for number in 0..DATANODES {
        let mut session = Session::new(SUPERUSER);
        session.timeout = TIMEOUT;
        reporters.push(Reporter::in_session(session, number, disks, server).await?);
    }
    Ok(reporters)
}

/// Waits until all servers have applied what the foremost one has now. Returns its status.
pub async fn await_replicas(cluster: &Cluster) -> anyhow::Result<Status> {
    let (start, statuses) = (Instant::now(), cluster.statuses().await);
    let foremost = statuses.into_iter().max_by_key(|(_, status)| status.applied_index);
    let (_, foremost) = foremost.context("no server answers")?;
    for server in cluster.servers() {
        while !server.status().await.is_ok_and(|own| own.applied_index >= foremost.applied_index) {
            ensure!(start.elapsed() < TIMEOUT / 3, "a server lags:\n{}", server.log_tail(10));
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
    Ok(foremost)
}
