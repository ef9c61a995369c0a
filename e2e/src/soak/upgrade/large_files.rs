//! A client that writes files of two blocks to DataNodes, and reads them back.
//!
//! It follows the redirects of WebHDFS. So Hadoop's client in a DataNode makes the calls.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context as _, ensure};
use rand::rngs::StdRng;
use rand::{RngCore as _, SeedableRng as _};

use crate::cluster::TIMEOUT;
use crate::wait::eventually;
use crate::webhdfs;

const BLOCK_SIZE: usize = 1 << 20;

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
}

impl LargeFiles {
    pub fn new(servers: webhdfs::Client) -> anyhow::Result<Self> {
        let datanodes = reqwest::Client::builder().no_proxy().timeout(TIMEOUT * 4).build()?;
        let (acknowledged, failed) = (Vec::new(), Vec::new());
        Ok(Self { servers, datanodes, started: 0, acknowledged, failed, checked: 0 })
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
            ensure!(found == content(number), "{} has other bytes", path(number));
            self.checked += 1;
        }
        Ok(())
    }

    pub async fn verify_all(&mut self) -> anyhow::Result<()> {
        self.checked = 0;
        self.verify_new().await
    }

    async fn write(&mut self, number: u64) -> anyhow::Result<()> {
        let query = format!("op=CREATE&replication=2&blocksize={BLOCK_SIZE}");
        let location = self.locate("PUT", number, &query).await?;
        let response = self.datanodes.put(location).body(content(number)).send().await?;
        ensure!(response.status().is_success(), "{:.300}", response.text().await?);
        Ok(())
    }

    async fn read(&mut self, number: u64) -> anyhow::Result<bytes::Bytes> {
        let location = self.locate("GET", number, "op=OPEN").await?;
        Ok(self.datanodes.get(location).send().await?.error_for_status()?.bytes().await?)
    }

    async fn locate(&mut self, method: &str, number: u64, query: &str) -> anyhow::Result<String> {
        let response = self.servers.call(method, &path(number), query, b"").await?;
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

fn content(number: u64) -> Vec<u8> {
    let mut bytes = vec![0; BLOCK_SIZE + 1000];
    StdRng::seed_from_u64(number).fill_bytes(&mut bytes);
    bytes
}
