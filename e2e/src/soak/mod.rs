//! Campaigns: a seed decides the faults, and every answer that clients get is checked.
//!
//! `e2e/soak` runs a campaign for as long as you like. The tests run each for a minute, except
//! `overload`, and `upgrade`, which needs the programs of the last release.

mod cold;
mod flooder;
mod losses;
mod members;
mod overload;
mod sessions;
mod upgrade;

use std::io::Write as _;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context as _, anyhow, ensure};
use metafs_admin_api::NodeId;

use self::flooder::Flooder;
pub use self::flooder::Intensity;
use crate::cluster::{Cluster, Options, TIMEOUT};
use crate::faults::{self, Fault, FaultStats};
use crate::server::Server;
use crate::slow_disk::SlowDisk;
use crate::workload::{Endpoints, Recorder, Stats};
use crate::{disk, netns};

const CLIENTS: usize = 6;

/// Duration of a round. After it, all faults are repaired and everything is checked.
const ROUND: Duration = Duration::from_secs(20);

/// Minimum duration of the last round. A shorter one might have no faults and no writes.
const MIN_ROUND: Duration = Duration::from_secs(5);

/// Held by the campaign that runs as a test. Two at the same time would be too slow on two cores.
static RUNNING_TEST: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Campaign {
    /// All faults: of processes, networks, disks, power, clocks, leadership and members. Also
    /// flipped bytes, and the loss of a majority.
    Faults,
    /// Power losses, half of them of all servers at the same moment, and failing disks.
    Power,
    /// All faults, with clients that read at an observer.
    Sessions,
    /// A flood without any fault, which must cause no election.
    Overload,
    /// Rollouts from the last release and back, with DataNodes, a backup and kills.
    Upgrade,
}

impl Campaign {
    /// The name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Campaign::Faults => "faults",
            Campaign::Power => "power",
            Campaign::Sessions => "sessions",
            Campaign::Overload => "overload",
            Campaign::Upgrade => "upgrade",
        }
    }
}

/// The kinds of faults that this machine allows.
#[derive(Clone, Copy, Debug)]
pub struct Capabilities {
    /// Whether servers can run in network namespaces, so that connections can be cut.
    pub network: bool,
    /// Whether disks can be simulated.
    pub disks: bool,
}

impl Capabilities {
    /// Tests the machine and prints what is impossible. Fails if `CI` is set and anything is.
    pub async fn detect() -> anyhow::Result<Self> {
        let network = netns::unavailable_reason().await;
        let disks = disk::unavailable_reason();
        let ci = std::env::var_os("CI").is_some_and(|value| !value.is_empty());
        for (what, reason) in
            [("NETWORK FAULTS ARE LEFT OUT", &network), ("POWER LOSSES ARE LEFT OUT", &disks)]
        {
            if let Some(reason) = reason {
                print_line(format_args!("{what}: {reason}"));
                ensure!(!ci, "CI must run as root, with iproute2 and /dev/fuse");
            }
        }
        Ok(Self { network: network.is_none(), disks: disks.is_none() })
    }

    /// Options for a cluster that allows as many faults as possible.
    fn options(self) -> Options {
        Options {
            network_namespaces: self.network,
            simulated_disks: self.disks,
            mixed_threads: true,
            ..Options::default()
        }
    }
}

/// Prints a line to standard error. Unlike `eprintln!`, it also works in tests that pass.
fn print_line(line: std::fmt::Arguments<'_>) {
    // A closed standard error does not stop the campaign.
    let _ = writeln!(std::io::stderr().lock(), "{line}");
}

/// Runs a campaign for about `length`. The same seed gives the same faults.
///
/// `is_cold` gives the servers tiny caches and a slow disk.
///
/// If it fails, the logs of the cluster have been printed.
pub async fn run(
    campaign: Campaign,
    seed: u64,
    length: Duration,
    flood: Intensity,
    is_cold: bool,
) -> anyhow::Result<()> {
    let name = campaign.name();
    let minutes = length.as_secs_f64() / 60.0;
    let cold = if is_cold { " --cold" } else { "" };
    print_line(format_args!(
        "{name}: repeat with e2e/soak {name} --minutes {minutes} --seed {seed}{cold}"
    ));
    let start = Instant::now();
    let result = match campaign {
        Campaign::Faults => {
            let capabilities = Capabilities::detect().await?;
            let faults = faults::possible_faults(capabilities.network, capabilities.disks);
            // Half of the seeds run with an observer that answers reads.
            let observers = usize::from(seed % 2 == 1);
            let options = Options { observers, spares: 1, ..capabilities.options() };
            run_rounds(options, &faults, seed, length, flood, is_cold).await
        }
        Campaign::Power => {
            let options = Options { simulated_disks: true, ..Options::default() };
            run_rounds(
                options,
                &faults::POWER_FAULTS,
                seed,
                length,
                Intensity { connections: 0, ..flood },
                is_cold,
            )
            .await
        }
        Campaign::Sessions => {
            sessions::run(Capabilities::detect().await?, seed, length, flood, is_cold).await
        }
        Campaign::Overload => overload::run(length, flood.connections, is_cold).await,
        Campaign::Upgrade if is_cold => Err(anyhow!("this campaign has no option --cold")),
        Campaign::Upgrade => upgrade::run(seed, length).await,
    };
    let seconds = start.elapsed().as_secs();
    match &result {
        Ok(summary) => {
            print_line(format_args!("{name}: PASSED, seed {seed}, {seconds} s: {summary}"));
        }
        Err(error) => {
            print_line(format_args!("{name}: FAILED, seed {seed}, {seconds} s: {error:#}"));
        }
    }
    result.map(drop)
}

/// Runs a campaign as a test, which panics if it fails.
///
/// It takes a minute and has a random seed. `METAFS_SOAK_SECONDS` and `METAFS_SOAK_SEED` change
/// this.
pub async fn run_in_test(campaign: Campaign) {
    let _running = RUNNING_TEST.lock().await;
    // Unlike `e2e/soak`, a test leaves out no kind of fault.
    assert_eq!(disk::unavailable_reason(), None, "this test needs root and /dev/fuse");
    if campaign != Campaign::Power {
        assert_eq!(netns::unavailable_reason().await, None, "this test needs root and iproute2");
    }
    let variable = |name| std::env::var(name).ok().and_then(|value| value.parse::<u64>().ok());
    let seed = variable("METAFS_SOAK_SEED").unwrap_or_else(|| u64::from(rand::random::<u32>()));
    let length = Duration::from_secs(variable("METAFS_SOAK_SECONDS").unwrap_or(60));
    if let Err(error) = run(campaign, seed, length, Intensity::GENTLE, false).await {
        panic!("{error:#}");
    }
}

/// The results of one or more rounds.
#[derive(Clone, Copy, Debug, Default)]
struct Totals {
    rounds: usize,
    faults: FaultStats,
    joined: usize,
    /// Rounds that ended with a damaged member and a lost majority.
    losses: usize,
    clients: Stats,
}

impl std::fmt::Display for Totals {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { rounds, faults, joined, losses, clients } = self;
        write!(f, "{rounds} rounds, {faults}, {joined} members joined and left, ")?;
        write!(f, "{losses} members healed, {losses} majorities lost; {clients}")
    }
}

/// Runs rounds on a new cluster. Returns a summary.
async fn run_rounds(
    options: Options,
    faults: &[Fault],
    seed: u64,
    length: Duration,
    flood: Intensity,
    is_cold: bool,
) -> anyhow::Result<String> {
    on_new_cluster(options, is_cold, async |cluster| {
        let mut flooder = Flooder::new(cluster, flood).await?;
        let totals = run_rounds_on(cluster, &mut flooder, faults, seed, length).await?;
        Ok(totals.to_string() + &flooder.summary())
    })
    .await
}

/// Runs a campaign, which returns its summary. Prints the logs if it fails.
async fn on_new_cluster(
    options: Options,
    is_cold: bool,
    campaign: impl AsyncFnOnce(&mut Cluster) -> anyhow::Result<String>,
) -> anyhow::Result<String> {
    if is_cold {
        let disk = SlowDisk::new().await?;
        let mut cluster = cold::form(options, &disk).await?;
        let result = Box::pin(cold::run(&mut cluster, &disk, campaign)).await;
        cluster.unless_panicked(result).inspect_err(|_| cluster.show_logs())
    } else {
        let mut cluster = Cluster::formed(options).await?;
        let result = Box::pin(campaign(&mut cluster)).await;
        cluster.unless_panicked(result).inspect_err(|_| cluster.show_logs())
    }
}

async fn run_rounds_on(
    cluster: &mut Cluster,
    flooder: &mut Flooder,
    faults: &[Fault],
    seed: u64,
    length: Duration,
) -> anyhow::Result<Totals> {
    let mut spare = cluster.take_spare();
    let mut totals = Totals::default();
    let mut recorders = Vec::new();
    let start = Instant::now();
    loop {
        let left = length.saturating_sub(start.elapsed());
        if totals.rounds > 0 && left < MIN_ROUND {
            break;
        }
        let round = totals.rounds as u64;
        let seed = seed.wrapping_add(round);
        let recorder = Recorder::new(&format!("/round-{round}"), &mut cluster.client()).await?;
        let timeout = ROUND + TIMEOUT * 8;
        let running =
            run_round(cluster, flooder, spare.as_mut(), &recorder, faults, seed, left.min(ROUND));
        let Totals { faults, joined, clients, .. } = tokio::time::timeout(timeout, running)
            .await
            .with_context(|| format!("round {round} did not end within {timeout:?}"))?
            .with_context(|| format!("round {round} (seed {seed})"))?;
        print_line(format_args!(
            "  {:>5} s  round {round}: {faults}, {joined} joined; {clients}{}",
            start.elapsed().as_secs(),
            flooder.summary()
        ));
        totals.rounds += 1;
        totals.faults += faults;
        totals.joined += joined;
        totals.clients += clients;
        recorders.push(recorder);
        // The campaign with changing members.
        if spare.is_some() {
            let recorder =
                Recorder::new(&format!("/losses-{round}"), &mut cluster.client()).await?;
            let survived =
                tokio::time::timeout(timeout, run_losses(cluster, flooder, &recorder, seed)).await;
            let what = || format!("the losses after round {round} (seed {seed})");
            totals.clients += survived.with_context(what)?.with_context(what)?;
            totals.losses += 1;
            recorders.push(recorder);
        }
    }
    for recorder in &recorders {
        recorder.verify_again(&mut cluster.client()).await?;
    }
    Ok(totals)
}

/// Runs clients during faults. Then repairs all faults and checks everything.
async fn run_round(
    cluster: &mut Cluster,
    flooder: &mut Flooder,
    spare: Option<&mut Server>,
    recorder: &Recorder,
    possible: &[Fault],
    seed: u64,
    length: Duration,
) -> anyhow::Result<Totals> {
    let nodes = intact_nodes(cluster).await?;
    let steps = faults::schedule(seed, length, possible);
    let endpoints = Endpoints::of(cluster);
    let members = cluster.servers().iter().map(|server| server.admin().clone()).collect();
    flooder.start()?;
    let stop = AtomicBool::new(false);
    let additional_member = async {
        match spare {
            Some(server) => members::join_and_leave(server, members, &stop, seed).await,
            None => Ok(0),
        }
    };
    let faults = async {
        let stats = faults::inject(cluster, &steps).await;
        stop.store(true, Ordering::Relaxed);
        let written = recorder.stop_after_a_write().await;
        stats.and_then(|stats| written.map(|()| stats))
    };
    let clients = recorder.run_clients(CLIENTS, &endpoints, seed);
    let ((), faults, joined) = tokio::join!(clients, faults, additional_member);
    let (faults, joined) = (faults?, joined?);
    for server in cluster.servers_mut() {
        server.wait_for_admin_api(TIMEOUT).await?;
    }
    cluster.wait_until_ready().await?;
    flooder.stop().await?;
    let clients = recorder.verify(&mut cluster.client()).await?;
    cluster.wait_until_converged().await?;
    ensure!(intact_nodes(cluster).await? == nodes, "these faults have damaged a volume");
    ensure!(clients.acknowledged > 0, "no write succeeded: {clients}");
    Ok(Totals { rounds: 1, faults, joined, losses: 0, clients })
}

/// Returns the node ids of the intact servers. A replacement would otherwise hide damage.
async fn intact_nodes(cluster: &Cluster) -> anyhow::Result<Vec<NodeId>> {
    let mut nodes = Vec::new();
    for server in cluster.servers() {
        let status = server.status().await?;
        nodes.extend(status.integrity.damage.is_none().then_some(status.node_id));
    }
    Ok(nodes)
}

/// Runs clients while a member is damaged, and while a majority is lost. Then checks everything.
async fn run_losses(
    cluster: &mut Cluster,
    flooder: &mut Flooder,
    recorder: &Recorder,
    seed: u64,
) -> anyhow::Result<Stats> {
    let endpoints = Endpoints::of(cluster);
    let losses = async {
        losses::damage_member(cluster, seed).await?;
        cluster.wait_until_ready().await?;
        losses::lose_majority(cluster, seed).await?;
        recorder.stop();
        anyhow::Ok(())
    };
    let clients = async {
        recorder.run_clients(CLIENTS, &endpoints, seed).await;
        Ok(())
    };
    flooder.start()?;
    tokio::try_join!(clients, losses)?;
    flooder.stop().await?;
    let clients = recorder.verify(&mut cluster.client()).await?;
    cluster.wait_until_converged().await?;
    // As an administrator would. Each status adds up these files, which is slow on such a disk.
    for server in cluster.servers() {
        let dir = server.data_dir().join("set-aside");
        tokio::task::spawn_blocking(|| std::fs::remove_dir_all(dir)).await??;
    }
    Ok(clients)
}
