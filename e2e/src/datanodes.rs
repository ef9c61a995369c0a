//! Hadoop's DataNodes beside a cluster or a NameNode.
//!
//! A DataNode is reached at the address that its connections to the servers come from. On one
//! machine this is 127.0.0.1 for all of them, so they differ by their ports.

use std::collections::BTreeMap;
use std::net::IpAddr;

use anyhow::{Context as _, ensure};

use crate::addresses::Ports;
use crate::daemon::Daemon;
use crate::hadoop::Hadoop;

/// Settings of DataNodes and clients for most tests.
pub const TEST_SETTINGS: &[(&str, &str)] = &[
    // Instead of 3 s. Reports wait for the next heartbeat.
    ("dfs.heartbeat.interval", "500ms"),
    // Writes continue after the loss of a DataNode even if no other one can take its place.
    ("dfs.client.block.write.replace-datanode-on-failure.best-effort", "true"),
    // As in the ConfigMap NAME-discovery.
    ("ipc.client.connect.timeout", "5000"),
    ("ipc.client.rpc-timeout.ms", "20000"),
    ("dfs.client.failover.max.attempts", "20"),
    ("dfs.client.failover.sleep.base.millis", "200"),
    ("dfs.client.failover.sleep.max.millis", "5000"),
];

/// DataNodes with the numbers 1, 2 and so on. They end when this is dropped.
#[derive(Debug)]
pub struct DataNodes {
    hadoop: Hadoop,
    servers: Vec<IpAddr>,
    running: BTreeMap<u16, Daemon>,
    ports: Ports,
}

impl DataNodes {
    /// Starts no DataNode yet.
    pub fn new(hadoop: Hadoop, servers: Vec<IpAddr>) -> anyhow::Result<Self> {
        Ok(Self { hadoop, servers, running: BTreeMap::new(), ports: Ports::reserve()? })
    }

    /// DataNode N has three ports from this one plus 3 N on: for data, HTTP or HTTPS, and RPC.
    pub fn base_port(&self) -> u16 {
        self.ports.base
    }

    /// Starts a DataNode unless it runs, by default with the tests' version of Hadoop. Its volume
    /// is the directory `datanodeN`, also after a restart.
    pub fn start(&mut self, number: u16, version: Option<&str>) -> anyhow::Result<()> {
        let last = Ports::COUNT / 3 - 1;
        ensure!((1..=last).contains(&number), "DataNodes have the numbers 1 to {last}");
        if self.running.contains_key(&number) {
            return Ok(());
        }
        let (name, port) = (format!("datanode{number}"), self.base_port() + 3 * number);
        let mut command = self.hadoop.command();
        command.envs(version.map(|version| ("CHOSEN_HADOOP_VERSION", version)));
        command.arg("datanode").args([
            format!("-Ddfs.datanode.address=127.0.0.1:{port}"),
            format!("-Ddfs.datanode.http.address=127.0.0.1:{}", port + 1),
            format!("-Ddfs.datanode.https.address=127.0.0.1:{}", port + 1),
            format!("-Ddfs.datanode.ipc.address=127.0.0.1:{}", port + 2),
            format!("-Ddfs.datanode.data.dir={}", self.hadoop.dir().join(&name).display()),
        ]);
        self.running.insert(number, self.hadoop.spawn(&name, &mut command)?);
        Ok(())
    }

    /// Starts the DataNodes 1 to `count` unless they run, and waits for their reports.
    pub async fn start_all(&mut self, count: u16) -> anyhow::Result<()> {
        (1..=count).try_for_each(|number| self.start(number, None))?;
        self.wait_for_reports().await
    }

    /// Waits until each DataNode has sent a full report to every server since it has started.
    pub async fn wait_for_reports(&mut self) -> anyhow::Result<()> {
        for daemon in self.running.values_mut() {
            let all = |log: &str| self.servers.iter().all(|server| has_reported(log, *server));
            daemon.wait_until("a block report to every server", all).await?;
        }
        Ok(())
    }

    /// Sends SIGKILL and waits until the process has ended.
    pub async fn kill(&mut self, number: u16) -> anyhow::Result<()> {
        let daemon = self.running.remove(&number);
        daemon.with_context(|| format!("DataNode {number} does not run"))?.kill().await
    }

    /// Kills all DataNodes, and waits until they have ended.
    pub async fn stop(self) -> anyhow::Result<()> {
        for daemon in self.running.into_values() {
            daemon.kill().await?;
        }
        Ok(())
    }
}

fn has_reported(log: &str, server: IpAddr) -> bool {
    let to = format!("/{server}:");
    log.lines().any(|line| line.contains("Successfully sent block report") && line.contains(&to))
}
