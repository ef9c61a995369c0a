//! The server with all files, and the figures for its size.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use metafs_e2e::cluster::{Cluster, Options, TIMEOUT};
use metafs_e2e::procfs;
use metafs_e2e::server::Server;
use metafs_e2e::simulated_datanode::{HEARTBEAT_INTERVAL, Reporter};

use super::layout::{self, DATANODES, DISKS};
use super::reader::{Reader, longest_wait};
use super::volume;
use crate::rig::{self, Cost, Fleet, Watch};

pub const REPORTED: &str = "metafs_blocks_reported";
pub const UNCHECKED: &str = "metafs_blocks_unchecked";
pub const CHECKS: &str = "metafs_blocks_checks_total";
pub const UNDER_REPLICATED: &str = "metafs_blocks_under_replicated";

/// Number of DataNodes that report at a time.
const REPORTING: usize = 2;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
const PROGRESS_INTERVAL: Duration = Duration::from_secs(15);

pub struct Subject {
    cluster: Cluster,
    pub files: u64,
}

impl Subject {
    /// Forms a cluster of one server, and starts it again with the files.
    pub async fn load(files: u64, base: &Path) -> anyhow::Result<Self> {
        let base_dir = Some(rig::create_data_dir(base)?);
        let log_filter = "info".into();
        let mut options = Options { servers: 1, base_dir, log_filter, ..Options::stable_leader() };
        options.settings.audit_log = false;
        let mut cluster = Cluster::formed(options).await?;
        let server = cluster.server_mut(0);
        // This creates the block pool.
        Reporter::register(0, server.rpc_address()).await?;
        server.terminate(TIMEOUT).await?;
        let start = Instant::now();
        volume::fill(&server.data_dir(), files).context("cannot store the files")?;
        println!("| bulk load | {:.1} s |", start.elapsed().as_secs_f64());
        let bytes = size(&server.data_dir())?;
        println!("| disk | {} MiB, {} bytes for each file |", bytes >> 20, bytes / files);
        server.start()?;
        cluster.wait_until_ready().await?;
        Ok(Self { cluster, files })
    }

    pub fn server(&self) -> &Server {
        self.cluster.server(0)
    }

    fn pid(&self) -> anyhow::Result<u32> {
        self.server().pid().context("the server does not run")
    }

    pub async fn metric(&self, name: &str) -> anyhow::Result<u64> {
        Ok(self.server().metric(name).await? as u64)
    }

    pub fn watch(&self) -> Watch<'_> {
        let timeout = 2 * TIMEOUT + Duration::from_micros(10 * self.files);
        Watch { server: self.server(), interval: POLL_INTERVAL, timeout }
    }

    /// Lets DataNodes send full reports, with the files for which `has` returns true.
    pub async fn report(
        &self,
        fleet: &Fleet,
        datanodes: impl IntoIterator<Item = u64>,
        has: impl Fn(u64) -> bool + Copy + Send + 'static,
    ) -> anyhow::Result<()> {
        let files = self.files;
        let replicas = |datanode, disk| {
            let found = layout::files_on(datanode, disk, files);
            found.filter(move |file| has(*file)).map(layout::block)
        };
        fleet.report(datanodes, REPORTING, replicas).await
    }

    /// Prints what `work` costs the server and its other clients. Returns the seconds of CPU.
    pub async fn measure(
        &self,
        what: &str,
        work: impl Future<Output = anyhow::Result<()>>,
    ) -> anyhow::Result<f64> {
        let file = layout::files_on(0, 0, self.files).next().context("a disk is empty")?;
        let work = longest_wait(self.server().rpc_address(), file, work);
        let (wait, cost) = tokio::select! {
            result = Cost::of(self.pid()?, work) => result.context(what.to_owned())?,
            never = self.show_progress(what) => match never {},
        };
        let Cost { seconds, cpu_seconds } = cost;
        let wait = wait.as_millis();
        println!("| {what} | {seconds:.1} s, {cpu_seconds:.2} s of CPU, longest wait {wait} ms |");
        Ok(cpu_seconds)
    }

    async fn show_progress(&self, what: &str) -> ! {
        loop {
            tokio::time::sleep(PROGRESS_INTERVAL).await;
            let status = self.server().admin().datanodes().await.unwrap_or_default();
            let reported = status.datanodes.iter().filter(|datanode| datanode.reported).count();
            let unchecked = self.metric(UNCHECKED).await.unwrap_or_default();
            let mib = self.pid().and_then(procfs::resident).unwrap_or_default() >> 20;
            eprintln!("{what}: {reported} DataNodes reported, {unchecked} unchecked, {mib} MiB");
        }
    }

    pub async fn print_memory(&self, when: &str) -> anyhow::Result<()> {
        let bytes = self.metric("metafs_blocks_memory_bytes").await? as f64;
        let each = bytes / self.metric(REPORTED).await? as f64;
        let mib = procfs::resident(self.pid()?)? >> 20;
        println!("| memory {when} | {mib} MiB resident, {each:.1} bytes for each block |");
        Ok(())
    }

    /// Starts the DataNodes, and waits until the server has found all blocks sound.
    pub async fn take_reports(&self) -> anyhow::Result<Fleet> {
        let address = self.server().rpc_address();
        let mut registered = Vec::new();
        for number in 0..DATANODES as u32 {
            registered.push(Reporter::with_disks(number, DISKS as usize, address).await?);
        }
        let mut fleet = Fleet::new(registered);
        fleet.start_heartbeats(HEARTBEAT_INTERVAL);
        // The client that measures the waits reads a file of this one.
        self.report(&fleet, [0], |_| true).await?;
        self.measure("first reports", self.report(&fleet, 1..DATANODES, |_| true)).await?;
        self.print_memory("with all reports").await?;
        self.measure("check after the start", self.watch().sound_blocks()).await?;
        Ok(fleet)
    }

    pub async fn read(&self, calls: usize) -> anyhow::Result<()> {
        let (mut reader, mut times) = (Reader::open(self.server().rpc_address()).await?, vec![]);
        for call in 0..calls as u64 {
            times.push(reader.locate(layout::hash(call, 7) % self.files).await?);
        }
        times.sort_unstable();
        let [p50, p99] = [50, 99].map(|percent| times[calls * percent / 100].as_secs_f64() * 1e3);
        println!("| random `getBlockLocations` | p50 {p50:.2} ms, p99 {p99:.2} ms |");
        self.print_memory("after the reads").await
    }

    pub async fn restart(&mut self) -> anyhow::Result<()> {
        let server = self.cluster.server_mut(0);
        server.kill().await?;
        let start = Instant::now();
        server.start()?;
        server.wait_until_ready(10 * TIMEOUT).await?;
        println!("| ready after `kill -9` | {:.2} s |", start.elapsed().as_secs_f64());
        Ok(())
    }
}

fn size(path: &Path) -> std::io::Result<u64> {
    if path.is_dir() {
        path.read_dir()?.map(|entry| size(&entry?.path())).sum()
    } else {
        Ok(path.metadata()?.len())
    }
}
