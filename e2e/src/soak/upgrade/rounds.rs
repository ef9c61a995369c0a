//! The rounds of the campaign: clients write during a change and random kills. Then all is checked.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use super::large_files::LargeFiles;
use super::stored_blocks::StoredBlocks;
use crate::cluster::{Cluster, TIMEOUT};
use crate::datanodes::DataNodes;
use crate::faults::{self, Fault};
use crate::replication::make_leader;
use crate::workload::{Endpoints, Recorder, Stats};

const CLIENTS: usize = 4;
pub const DATANODES: u16 = 3;

const FAULTS: [Fault; 6] =
    [Fault::Kill, Fault::Kill, Fault::Kill, Fault::KillAll, Fault::Transfer, Fault::Compact];

pub struct Rounds {
    datanodes: DataNodes,
    files: LargeFiles,
    /// `None`: the old version has no block backup.
    stored: Option<StoredBlocks>,
    recorders: Vec<Recorder>,
    random: StdRng,
    /// Duration of the faults of a round.
    length: Duration,
    start: Instant,
    steps: usize,
    clients: Stats,
}

impl Rounds {
    pub fn new(
        cluster: &Cluster,
        datanodes: DataNodes,
        stored: Option<StoredBlocks>,
        seed: u64,
        length: Duration,
    ) -> anyhow::Result<Self> {
        Ok(Self {
            datanodes,
            files: LargeFiles::new(cluster.client())?,
            stored,
            recorders: Vec::new(),
            random: StdRng::seed_from_u64(seed),
            length,
            start: Instant::now(),
            steps: 0,
            clients: Stats::default(),
        })
    }

    pub async fn run(
        &mut self,
        cluster: &mut Cluster,
        name: &str,
        change: impl AsyncFnOnce(&mut Cluster) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let timeout = self.length + TIMEOUT * 16;
        let clients = tokio::time::timeout(timeout, self.write_and_check(cluster, change))
            .await
            .with_context(|| format!("{name}: the round did not end within {timeout:?}"))?
            .context(name.to_owned())?;
        self.check_uploads(cluster).await.with_context(|| format!("{name}: the block backup"))?;
        eprintln!("  {:>5} s  {name}: {clients}", self.start.elapsed().as_secs());
        self.clients += clients;
        Ok(())
    }

    async fn write_and_check(
        &mut self,
        cluster: &mut Cluster,
        change: impl AsyncFnOnce(&mut Cluster) -> anyhow::Result<()>,
    ) -> anyhow::Result<Stats> {
        let root = format!("/round-{}", self.recorders.len());
        let recorder = Recorder::new(&root, &mut cluster.client()).await?;
        let (seed, endpoints) = (self.random.random(), Endpoints::of(cluster));
        let stop = AtomicBool::new(false);
        let disturb = async {
            change(cluster).await?;
            if self.recorders.len() % 3 == 1 {
                self.datanodes.kill(self.random.random_range(1..=DATANODES)).await?;
                self.datanodes.start_all(DATANODES).await?;
            }
            faults::inject(cluster, &faults::schedule(seed, self.length, &FAULTS)).await
        };
        let disturb_and_stop = async {
            let faults = disturb.await;
            stop.store(true, Ordering::Relaxed);
            let written = recorder.stop_after_a_write().await;
            faults.and_then(|faults| written.map(|()| faults))
        };
        let (faults, (), ()) = tokio::join!(
            disturb_and_stop,
            recorder.run_clients(CLIENTS, &endpoints, seed),
            self.files.write_until(&stop)
        );
        self.steps += faults?.steps;

        cluster.wait_until_ready().await?;
        let clients = recorder.verify(&mut cluster.client()).await?;
        ensure!(clients.acknowledged > 0, "no write succeeded: {clients}");
        self.files.verify_new().await?;
        cluster.wait_until_converged().await?;
        self.recorders.push(recorder);
        Ok(clients)
    }

    /// Lets each running version lead while blocks are stored. The followers are the workers, so
    /// a leader that is alone with its version has only workers of the other one.
    async fn check_uploads(&mut self, cluster: &Cluster) -> anyhow::Result<()> {
        let Some(stored) = &mut self.stored else { return Ok(()) };
        let first = cluster.leader().await?;
        let version = cluster.server(first).programs();
        let other = cluster.servers().iter().position(|server| server.programs() != version);
        for leader in std::iter::once(first).chain(other) {
            make_leader(cluster, leader).await?;
            stored.check(cluster, 0).await?;
            self.files.write_and_append().await?;
            stored.check(cluster, 3).await?;
        }
        Ok(())
    }

    /// The files whose bytes a restore must serve.
    pub fn stored_files(&self) -> Option<&LargeFiles> {
        self.stored.as_ref().map(|_| &self.files)
    }

    /// Reads the files of all rounds once more. Returns a summary.
    pub async fn finish(mut self, cluster: &Cluster) -> anyhow::Result<String> {
        for recorder in &self.recorders {
            recorder.verify_again(&mut cluster.client()).await?;
        }
        self.files.verify_all().await?;
        if let Some(stored) = &mut self.stored {
            stored.check(cluster, 0).await?;
        }
        let Self { recorders, steps, files, clients, .. } = &self;
        Ok(format!("{} rounds, {steps} steps, {files}; {clients}", recorders.len()))
    }
}
