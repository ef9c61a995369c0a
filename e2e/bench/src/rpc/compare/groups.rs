//! What each group of rows measures, and its targets.

use std::time::Duration;

use anyhow::Context as _;
use metafs_e2e::paths;

use super::args::{Args, Group, Scale};
use crate::rpc::connection::{ConnectionConfig, run_load};
use crate::rpc::load::{Outcome, Until};
use crate::rpc::report::{Goals, Report, Sample};
use crate::rpc::target::{System, Target};
use crate::rpc::warehouse::Read;
use crate::rpc::workloads::{FILES_PER_DIRECTORY, FileNames, Operation, Workload};
use crate::rpc::{blocks, floor, throughput};
use crate::user::USER;

/// Number of clients in the rows with many clients.
pub const CLIENTS: usize = 64;

/// Number of operations in flight on each connection while the large tree is created.
const TREE_WINDOW: u32 = 4;

/// A JVM discards compiled code when it meets another operation, so the warm-up repeats them.
pub const WARM_UP_TURNS: u32 = 2;

const WRITE_GOALS: Goals = Goals::rate(2.0, Some(0.45));
const RENAME_GOALS: Goals = Goals::rate(1.5, Some(0.6));
const READ_GOALS: Goals = Goals::rate(1.6, Some(0.5));
const LISTING_GOALS: Goals = Goals::rate(1.5, Some(0.6));
const BLOCK_GOALS: Goals = Goals::rate(2.0, None);
const SINGLE_GOALS: Goals = Goals::rate(1.3, None);
const SECURE_GOALS: Goals = Goals::rate(1.0, None);
const THROUGHPUT_GOALS: Goals = Goals::rate(1.1, None);

/// One turn of a running system.
pub struct Turn<'a> {
    pub(super) args: &'a Args,
    pub(super) scale: Scale,
    pub(super) target: &'a Target,
    /// Each turn has directories of its own.
    pub(super) number: u32,
    report: &'a mut Report,
}

impl<'a> Turn<'a> {
    pub fn new(args: &'a Args, target: &'a Target, number: u32, report: &'a mut Report) -> Self {
        Self { args, scale: args.scale(target.system), target, number, report }
    }

    pub async fn measure(&mut self, group: Group) -> anyhow::Result<()> {
        match group {
            Group::Writes => self.measure_writes(CLIENTS, WRITE_GOALS, RENAME_GOALS).await,
            Group::Reads => self.measure_reads().await,
            Group::Single => self.measure_writes(1, SINGLE_GOALS, SINGLE_GOALS).await,
            Group::Blocks => self.measure_blocks().await,
            Group::Throughput => self.measure_throughput().await,
            Group::Observer => self.measure_mixed().await,
            Group::Large => self.measure_large().await,
            Group::Flood => self.measure_floods().await,
            Group::Listings => self.measure_engine("listing", Read::Listing).await,
            Group::LocatedListings => {
                self.measure_engine("located listing", Read::LocatedListing).await
            }
            Group::Locations => self.measure_engine("getBlockLocations", Read::Locations).await,
            Group::Mix => self.measure_production().await,
        }
    }

    /// The warm-up and the duration of a load that the common warm-up lacks.
    pub(super) fn times(&self, first_warm_up: Duration) -> (Duration, Duration) {
        let Until::Time { warm_up, duration } = self.scale.until else { return Default::default() };
        (if self.number == 0 { first_warm_up } else { warm_up }, duration)
    }

    pub(super) fn config(&self) -> ConnectionConfig {
        ConnectionConfig {
            login: self.target.login(USER),
            active: self.target.active,
            observer: None,
            window: self.args.window,
            interval: None,
        }
    }

    async fn run_load(
        &self,
        operation: Operation,
        root: &str,
        names: FileNames,
        count: Option<Vec<u64>>,
        clients: usize,
        until: Until,
    ) -> anyhow::Result<Outcome> {
        let workload = Workload { operation, root: root.to_owned(), names, count };
        // Only what is measured is slowed down, not its preparation.
        let rate = self.args.rate.filter(|_| matches!(until, Until::Time { .. }));
        let interval = rate.map(|rate| Duration::from_secs_f64(clients as f64 / rate));
        let config = ConnectionConfig { interval, ..self.config() };
        let outcome = run_load(config, workload.clients(clients), until, &self.target.pids()).await;
        outcome.with_context(|| format!("{operation:?}"))
    }

    pub(super) fn add(&mut self, name: &str, unit: &'static str, goals: Goals, sample: Sample) {
        let is_secure_rate = self.args.protection.is_some() && goals.at_least.is_some();
        let goals = if is_secure_rate { SECURE_GOALS } else { goals };
        self.report.add(name, unit, goals, self.target.system, sample);
    }

    /// Performs all kinds of operations, without measuring them.
    pub async fn warm_up(&self) -> anyhow::Result<()> {
        eprintln!("{:?}: warming up", self.target.system);
        let [c, m, r, l] = ["c", "m", "r", "l"].map(|name| format!("/warm-{}/{name}", self.number));
        let per_client = FileNames::PerClient;
        let listed = FileNames::Listed { files: 100 * FILES_PER_DIRECTORY };
        let renamed = FileNames::for_renames(self.args.window);
        let part = Until::Time {
            warm_up: Duration::ZERO,
            duration: self.scale.warm_up / WARM_UP_TURNS / 7,
        };
        let created = self.run_load(Operation::Create, &c, per_client, None, CLIENTS, part).await?;
        self.run_load(Operation::Mkdirs, &m, per_client, None, CLIENTS, part).await?;
        self.prepare_renames(&r, renamed, CLIENTS).await?;
        self.run_load(Operation::Rename, &r, renamed, None, CLIENTS, part).await?;
        self.run_load(Operation::Create, &l, listed, None, CLIENTS, Until::Done).await?;
        for operation in [Operation::FileInfo, Operation::Listing, Operation::Locations] {
            self.run_load(operation, &l, listed, None, CLIENTS, part).await?;
        }
        let files = Some(created.operations);
        self.run_load(Operation::Delete, &c, per_client, files, CLIENTS, part).await?;
        Ok(())
    }

    /// Creates the files that are then renamed.
    async fn prepare_renames(
        &self,
        root: &str,
        names: FileNames,
        clients: usize,
    ) -> anyhow::Result<()> {
        if let FileNames::Renamed { files } = names {
            let count = Some(vec![files; clients]);
            self.run_load(Operation::Create, root, names, count, clients, Until::Done).await?;
        }
        Ok(())
    }

    async fn measure_writes(
        &mut self,
        clients: usize,
        goals: Goals,
        rename_goals: Goals,
    ) -> anyhow::Result<()> {
        let turn = self.number;
        let root = |operation: &str| format!("/bench-{clients}-{turn}/{operation}");
        let name = |operation: &str| match clients {
            1 => format!("{operation}, 1 client"),
            _ => format!("{operation}, {clients} clients"),
        };
        let (names, until) = (FileNames::PerClient, self.scale.until);
        let created =
            self.run_load(Operation::Create, &root("create"), names, None, clients, until).await?;
        let sample = Sample::rate(&created.measurement);
        self.add(&name("create + complete"), "/s", goals, sample);

        let outcome =
            self.run_load(Operation::Mkdirs, &root("mkdirs"), names, None, clients, until).await?;
        self.add(&name("mkdirs"), "/s", goals, Sample::rate(&outcome.measurement));

        let renamed = FileNames::for_renames(self.args.window);
        self.prepare_renames(&root("rename"), renamed, clients).await?;
        let outcome = self
            .run_load(Operation::Rename, &root("rename"), renamed, None, clients, until)
            .await?;
        self.add(&name("rename"), "/s", rename_goals, Sample::rate(&outcome.measurement));

        // Deletes the files of the first row. There is no warm-up, as there are not many.
        let files = Some(created.operations);
        let until = until.with_warm_up(Duration::ZERO);
        let outcome =
            self.run_load(Operation::Delete, &root("create"), names, files, clients, until).await?;
        self.add(&name("delete"), "/s", goals, Sample::rate(&outcome.measurement));
        Ok(())
    }

    async fn measure_reads(&mut self) -> anyhow::Result<()> {
        const ROOT: &str = "/bench-read";
        let names = FileNames::Listed { files: self.scale.listed };
        if self.number == 0 {
            self.run_load(Operation::Create, ROOT, names, None, CLIENTS, Until::Done).await?;
        }
        for (operation, name, goals) in [
            (Operation::FileInfo, "getFileInfo", READ_GOALS),
            (Operation::Listing, "getListing (10 entries)", LISTING_GOALS),
            (Operation::Locations, "getBlockLocations", READ_GOALS),
        ] {
            let until = self.scale.until;
            let outcome = self.run_load(operation, ROOT, names, None, CLIENTS, until).await?;
            let name = format!("{name}, {CLIENTS} clients");
            self.add(&name, "/s", goals, Sample::rate(&outcome.measurement));
        }
        if self.target.system == System::Metafs {
            self.measure_floor(ROOT, names).await?;
        }
        Ok(())
    }

    /// Sends the calls of getFileInfo to a server that does no work.
    async fn measure_floor(&mut self, root: &str, names: FileNames) -> anyhow::Result<()> {
        let (server, active) = floor::start().await?;
        let (operation, root) = (Operation::FileInfo, root.to_owned());
        let clients = Workload { operation, root, names, count: None }.clients(CLIENTS);
        let config = ConnectionConfig { active, login: None, ..self.config() };
        let outcome = run_load(config, clients, self.scale.until, server.id().as_slice()).await?;
        let name = format!("a server that does no work, {CLIENTS} clients");
        self.add(&name, "/s", Goals::default(), Sample::rate(&outcome.measurement));
        Ok(())
    }

    async fn measure_blocks(&mut self) -> anyhow::Result<()> {
        // The common warm-up has no blocks.
        let until = match self.number {
            0 => self.scale.until.with_warm_up(self.scale.warm_up / 3),
            _ => self.scale.until,
        };
        let root = format!("/bench-blocks-{}", self.number);
        let outcome = blocks::run(self.target, &root, CLIENTS, until).await?;
        let name = format!("create + addBlock + complete, {CLIENTS} clients");
        self.add(&name, "/s", BLOCK_GOALS, Sample::rate(&outcome.measurement));
        Ok(())
    }

    async fn measure_throughput(&mut self) -> anyhow::Result<()> {
        for operation in &self.args.throughput_ops {
            let files = match operation.as_str() {
                "open" | "fileStatus" => self.scale.throughput_reads,
                _ => self.scale.throughput_writes,
            };
            let rate = throughput::run(self.target, operation, files).await?;
            let name = format!("NNThroughputBenchmark {operation}, 64 threads");
            self.add(&name, "/s", THROUGHPUT_GOALS, Sample::new(rate));
        }
        Ok(())
    }

    /// Measures the same load twice: first at the active server, then with reads at the observer.
    async fn measure_mixed(&mut self) -> anyhow::Result<()> {
        let observer = self.target.observer.context("there is no observer")?;
        for (root, observer, name) in [
            ("/bench-alone", None, "90% getFileInfo, 10% create, all at the active server"),
            ("/bench-observed", Some(observer), "the same, reads at one observer"),
        ] {
            let names = FileNames::Listed { files: self.scale.listed };
            let root = &format!("{root}-{}", self.number);
            self.run_load(Operation::Create, root, names, None, CLIENTS, Until::Done).await?;
            let operation = Operation::Mixed;
            let workload = Workload { operation, root: root.to_owned(), names, count: None };
            let clients = workload.clients(CLIENTS);
            let config = ConnectionConfig { observer, ..self.config() };
            let outcome = run_load(config, clients, self.scale.until, &self.target.pids()).await?;
            self.add(name, "/s", Goals::default(), Sample::rate(&outcome.measurement));
        }
        Ok(())
    }

    async fn measure_large(&mut self) -> anyhow::Result<()> {
        let files = self.scale.large;
        let names = FileNames::Large { files };
        let (operation, root) = (Operation::Create, paths::ROOT.to_owned());
        let clients = Workload { operation, root, names, count: None }.clients(CLIENTS);
        let config = ConnectionConfig { window: TREE_WINDOW, ..self.config() };
        let outcome = run_load(config, clients, Until::Done, &self.target.pids()).await?;
        let name = format!("{files} files of a tree, {} in flight", CLIENTS * TREE_WINDOW as usize);
        self.add(&name, "/s", Goals::default(), Sample::rate(&outcome.measurement));

        let until = self.scale.until;
        let outcome = self.run_load(Operation::Summary, paths::ROOT, names, None, 1, until).await?;
        let goals = Goals { at_most: Some(0.01), ..Goals::default() };
        let name = format!("getContentSummary of {files} files");
        self.add(&name, "ms", goals, Sample::latency(&outcome.measurement));

        let memory = self.target.memory()?;
        let goals = Goals { at_most: Some(0.25), ..Goals::default() };
        let active = memory.first().map_or(0.0, |(_, mib)| *mib);
        let all = memory.iter().map(|(_, mib)| mib).sum();
        eprintln!("memory with {files} files, MiB: {memory:?}");
        let name = |what: &str| format!("memory with {files} files, {what}");
        self.add(&name("active server"), "MiB", goals, Sample::new(active));
        self.add(&name("all servers"), "MiB", goals, Sample::new(all));
        // A JVM takes more memory than it needs. So this row compares its live heap with all memory
        // of metafs.
        let live = self.target.live_heap().await?.unwrap_or(active);
        self.add(&name("live heap against the active server"), "MiB", goals, Sample::new(live));
        Ok(())
    }
}
