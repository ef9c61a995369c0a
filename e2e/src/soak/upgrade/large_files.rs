//! A client that writes files of two blocks to DataNodes, and reads them back.
//!
//! It follows the redirects of WebHDFS. So Hadoop's client in a DataNode makes the calls.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use rand::rngs::StdRng;
use rand::{Rng as _, SeedableRng as _};

use crate::cluster::{Cluster, SUPERUSER, TIMEOUT};
use crate::wait::eventually;
use crate::webhdfs::{self, CallError};

const BLOCK_SIZE: usize = 1 << 20;
/// The length of a new file.
const LENGTH: usize = BLOCK_SIZE + 1000;
const APPENDED_BYTES: usize = 700;

/// Time between two files. It limits the disk space of a long campaign.
const PAUSE: Duration = Duration::from_secs(2);

pub struct LargeFiles {
    servers: webhdfs::Client,
    datanodes: reqwest::Client,
    started: u64,
    acknowledged: Vec<u64>,
    /// Files whose write has failed since the last check, with the error.
    failed: Vec<(u64, anyhow::Error)>,
    /// Number of the acknowledged files that were read back.
    checked: usize,
    /// Number of the acknowledged files that were appended to. These are the oldest ones.
    appended: usize,
}

impl LargeFiles {
    pub fn new(servers: webhdfs::Client) -> anyhow::Result<Self> {
        let datanodes = metafs_tls::http_client().no_proxy().timeout(TIMEOUT * 4).build()?;
        let (acknowledged, failed) = (Vec::new(), Vec::new());
        Ok(Self { servers, datanodes, started: 0, acknowledged, failed, checked: 0, appended: 0 })
    }

    pub async fn write_until(&mut self, stop: &AtomicBool) {
        while !stop.load(Ordering::Relaxed) {
            self.started += 1;
            match self.write(self.started).await {
                Ok(()) => self.acknowledged.push(self.started),
                Err(error) => self.failed.push((self.started, error)),
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Reads the files since the last check, and deletes those of failed writes.
    pub async fn verify_new(&mut self) -> anyhow::Result<()> {
        let failed = std::mem::take(&mut self.failed);
        ensure!(self.checked < self.acknowledged.len(), "no file was written: {failed:?}");
        for (number, error) in failed {
            eprintln!("           {} was not written: {}", path(number), error.root_cause());
            self.servers.delete(&path(number)).await?;
        }
        while let Some(&number) = self.acknowledged.get(self.checked) {
            // A DataNode may not have reported to a restarted server yet.
            let read = async || self.read(number).await.map(Some);
            let found = eventually(&path(number), TIMEOUT * 2, read).await?;
            ensure!(found == self.expected(number), "{} has other bytes", path(number));
            self.checked += 1;
        }
        Ok(())
    }

    pub async fn verify_all(&mut self) -> anyhow::Result<()> {
        self.checked = 0;
        self.verify_new().await
    }

    /// Writes one file, and appends to the oldest one without an append. That changes three blocks.
    pub async fn write_and_append(&mut self) -> anyhow::Result<()> {
        self.started += 1;
        let number = self.started;
        // The DataNodes may not have registered with a restarted server yet.
        eventually(&path(number), TIMEOUT * 2, async || self.write(number).await.map(Some)).await?;
        self.acknowledged.push(number);

        let oldest = self.acknowledged[self.appended];
        let location = self.locate("POST", oldest, "op=APPEND").await?;
        let end = content(oldest, LENGTH + APPENDED_BYTES).split_off(LENGTH);
        let response = self.datanodes.post(location).body(end).send().await?;
        ensure!(response.status().is_success(), "append: {:.300}", response.text().await?);
        self.appended += 1;
        self.verify_new().await
    }

    /// Reads all files from a restored cluster with one server.
    pub async fn verify_restored(&self, restored: &Cluster) -> anyhow::Result<()> {
        let address = restored.server(0).webhdfs_address();
        for &number in &self.acknowledged {
            let path = path(number);
            let url = format!("http://{address}/webhdfs/v1{path}?op=OPEN&user.name={SUPERUSER}");
            let found = eventually(&path, TIMEOUT * 2, async || {
                let response = self.datanodes.get(&url).send().await?;
                ensure!(response.status().is_success(), "{:.300}", response.text().await?);
                Ok(Some(response.bytes().await?))
            })
            .await?;
            ensure!(found == self.expected(number), "{path} has other bytes");
        }
        Ok(())
    }

    fn expected(&self, number: u64) -> Vec<u8> {
        let has_grown = self.acknowledged[..self.appended].contains(&number);
        content(number, if has_grown { LENGTH + APPENDED_BYTES } else { LENGTH })
    }

    async fn write(&mut self, number: u64) -> anyhow::Result<()> {
        let query = format!("op=CREATE&overwrite=true&replication=2&blocksize={BLOCK_SIZE}");
        let location = self.locate("PUT", number, &query).await?;
        let response = self.datanodes.put(location).body(content(number, LENGTH)).send().await?;
        ensure!(response.status().is_success(), "{:.300}", response.text().await?);
        Ok(())
    }

    async fn read(&mut self, number: u64) -> anyhow::Result<bytes::Bytes> {
        let location = self.locate("GET", number, "op=OPEN").await?;
        Ok(self.datanodes.get(location).send().await?.error_for_status()?.bytes().await?)
    }

    /// Asks for the redirect. That changes nothing, so it is repeated if a server is killed while
    /// the request waits there for a leader.
    async fn locate(&mut self, method: &str, number: u64, query: &str) -> anyhow::Result<String> {
        let deadline = Instant::now() + self.servers.retry_timeout;
        let response = loop {
            match self.servers.call(method, &path(number), query, b"").await {
                Err(CallError::Unknown(_)) if Instant::now() < deadline => {
                    self.servers.next_server();
                }
                result => break result?,
            }
        };
        Ok(response.header("location").context("the answer is no redirect")?.to_owned())
    }
}

impl std::fmt::Display for LargeFiles {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} of {} files written to DataNodes", self.acknowledged.len(), self.started)
    }
}

fn path(number: u64) -> String {
    format!("/large/{number}")
}

fn content(number: u64, length: usize) -> Vec<u8> {
    let mut bytes = vec![0; LENGTH + APPENDED_BYTES];
    StdRng::seed_from_u64(number).fill_bytes(&mut bytes);
    bytes.truncate(length);
    bytes
}
