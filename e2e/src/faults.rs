//! Faults for campaigns. [`schedule`] derives them from a seed, and [`inject`] executes them.

use std::fmt;
use std::time::Duration;

use anyhow::{Context as _, bail};
use futures::future::try_join_all;
use metafs_admin_api::{CompactRequest, Role, TransferRequest};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use tokio::time::{sleep, timeout};

use crate::cluster::{Cluster, TIMEOUT};
use crate::disk::Lost;
use crate::wait::eventually;

/// Timeout of a call to the admin API, so that it does not delay the schedule.
const ADMIN_TIMEOUT: Duration = Duration::from_secs(1);

/// Maximum time from a failed sync to the end of the server's process.
const EXIT_TIMEOUT: Duration = Duration::from_secs(10);

/// Bandwidth of a slow network in bits per second.
const SLOW_BANDWIDTH: u64 = 2_000_000;

/// How far a clock jumps: a day in ms.
const CLOCK_JUMP: i64 = 86_400_000;

/// How much longer a sync takes on a slow disk.
const SYNC_DELAY: Duration = Duration::from_millis(100);

/// Selects the server of a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    /// The leader when the fault starts, or the first server if there is none.
    Leader,
    /// The server that comes so many positions after the leader.
    AfterLeader(usize),
}

/// What happens to a server. Each fault is repaired after a while.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// SIGKILL.
    Kill,
    /// SIGSTOP.
    Freeze,
    /// Drops all packets from other servers.
    DropIncoming,
    /// Drops all packets to other servers.
    DropOutgoing,
    /// Drops all packets from and to other servers. Clients still reach the server.
    Isolate,
    /// Drops all packets between the server and the next one. The third server reaches both.
    CutPair,
    /// Drops all packets from and to the server, also those of clients, and then sends SIGKILL.
    /// So no connection is closed or refused.
    LostMachine,
    /// SIGKILL for all servers.
    KillAll,
    /// SIGKILL, and the disk loses what is not synced.
    PowerLoss,
    /// A power loss of all servers at the same moment.
    PowerLossAll,
    /// Limits the bandwidth to the server, so that it falls behind.
    SlowNetwork,
    /// Delays each sync of the disk.
    SlowDisk,
    /// Fails one sync of the disk. The server must end, and is started again.
    FailedSync,
    /// Moves the wall clock a day ahead. It stays wrong until it jumps again, or all steps end.
    ClockAhead,
    /// Moves the wall clock a day back, for as long.
    ClockBehind,
    /// Fills the disk. The server may stop or reject writes, and must recover.
    FullDisk,
    /// Transfers the leadership.
    Transfer,
    /// Flushes the state and purges the log. Servers that are behind then need a snapshot.
    Compact,
}

impl Fault {
    /// Whether the fault needs network namespaces.
    fn cuts_connections(self) -> bool {
        matches!(
            self,
            Fault::DropIncoming
                | Fault::DropOutgoing
                | Fault::Isolate
                | Fault::CutPair
                | Fault::LostMachine
        )
    }

    fn hits_all_servers(self) -> bool {
        matches!(self, Fault::KillAll | Fault::PowerLossAll)
    }
}

/// Returns the faults for servers with or without network namespaces and simulated disks.
/// Duplicates make a fault more frequent.
pub fn possible_faults(network: bool, disks: bool) -> Vec<Fault> {
    let mut faults = vec![
        Fault::Kill,
        Fault::Kill,
        Fault::Freeze,
        Fault::Freeze,
        Fault::KillAll,
        Fault::ClockAhead,
        Fault::ClockBehind,
        Fault::Transfer,
        Fault::Compact,
    ];
    if network {
        faults.extend([
            Fault::Isolate,
            Fault::DropIncoming,
            Fault::DropOutgoing,
            Fault::CutPair,
            Fault::LostMachine,
            Fault::LostMachine,
            Fault::SlowNetwork,
        ]);
    }
    if disks {
        faults.extend([
            Fault::PowerLoss,
            Fault::PowerLossAll,
            Fault::SlowDisk,
            Fault::FailedSync,
            Fault::FullDisk,
        ]);
    }
    faults
}

/// Faults of power and disks. Half of them are power losses of all servers.
pub const POWER_FAULTS: [Fault; 8] = [
    Fault::PowerLossAll,
    Fault::PowerLossAll,
    Fault::PowerLossAll,
    Fault::PowerLossAll,
    Fault::PowerLoss,
    Fault::PowerLoss,
    Fault::FailedSync,
    Fault::SlowDisk,
];

/// One or two faults at the same time, after a pause.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    pub pause: Duration,
    pub faults: Vec<(Target, Fault)>,
    /// Time until the faults are repaired.
    pub duration: Duration,
    /// Decides which unsynced data survives a power loss. With `None`, none does.
    pub survivor_seed: Option<u64>,
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "after {:?}: {:?} for {:?}", self.pause, self.faults, self.duration)
    }
}

/// Returns the schedule of a seed. All steps together take at most `total`.
pub fn schedule(seed: u64, total: Duration, possible: &[Fault]) -> Vec<Step> {
    let mut random = StdRng::seed_from_u64(seed);
    let mut steps = Vec::new();
    let mut used = Duration::ZERO;
    loop {
        let pause = Duration::from_millis(random.random_range(50..1500));
        let duration = Duration::from_millis(random.random_range(100..2000));
        used += pause + duration;
        if used > total {
            return steps;
        }
        let targets =
            [Target::Leader, Target::Leader, Target::AfterLeader(1), Target::AfterLeader(2)];
        let count = if random.random_ratio(1, 4) { 2 } else { 1 };
        let mut faults: Vec<(Target, Fault)> = Vec::new();
        for _ in 0..count {
            let target = targets.choose(&mut random).copied().unwrap_or(Target::Leader);
            let fault = possible.choose(&mut random).copied().unwrap_or(Fault::Kill);
            if faults.is_empty() || is_compatible(&faults, target, fault) {
                faults.push((target, fault));
            }
        }
        let survivor_seed = random.random::<bool>().then(|| random.random());
        steps.push(Step { pause, faults, duration, survivor_seed });
    }
}

/// Whether a fault can happen together with others: on another server, and only one may cut
/// connections.
fn is_compatible(others: &[(Target, Fault)], target: Target, fault: Fault) -> bool {
    !fault.hits_all_servers()
        && others.iter().all(|(other_target, other)| {
            *other_target != target
                && !other.hits_all_servers()
                && !(fault.cuts_connections() && other.cuts_connections())
        })
}

/// The number and effect of the injected faults.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FaultStats {
    pub steps: usize,
    /// Power losses. One of all servers counts once for each.
    pub power_losses: usize,
    /// What the power losses have dropped.
    pub lost: Lost,
}

impl std::ops::AddAssign for FaultStats {
    fn add_assign(&mut self, other: Self) {
        self.steps += other.steps;
        self.power_losses += other.power_losses;
        self.lost += other.lost;
    }
}

impl fmt::Display for FaultStats {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { steps, power_losses, lost } = self;
        write!(f, "{steps} steps, {power_losses} power losses dropped {lost}")
    }
}

/// Executes a schedule. Fails if a server ends without a reason.
///
/// At the end, all servers run, but may not be ready yet.
pub async fn inject(cluster: &mut Cluster, steps: &[Step]) -> anyhow::Result<FaultStats> {
    let mut stats = FaultStats::default();
    // After a failed sync or a full disk, a server may end, even after the fault was repaired.
    let mut may_end = vec![false; cluster.servers().len()];
    for step in steps {
        sleep(step.pause).await;
        restart_ended(cluster, &mut may_end)?;
        let leader =
            cluster.statuses().await.into_iter().find(|(_, status)| status.role == Role::Active);
        let leader = leader.map_or(0, |(index, _)| index);
        let count = cluster.servers().len();
        let faults: Vec<(usize, Fault)> = step
            .faults
            .iter()
            .map(|(target, fault)| match target {
                Target::Leader => (leader, *fault),
                Target::AfterLeader(positions) => ((leader + positions) % count, *fault),
            })
            .collect();
        for (index, fault) in &faults {
            may_end[*index] |= matches!(fault, Fault::FailedSync | Fault::FullDisk);
            let started = start_fault(cluster, *index, *fault, step.survivor_seed).await;
            stats +=
                started.with_context(|| format!("cannot start {fault:?} of server {index}"))?;
        }
        sleep(step.duration).await;
        for (index, fault) in &faults {
            let repaired = repair(cluster, *index, *fault).await;
            repaired.with_context(|| format!("cannot repair {fault:?} of server {index}"))?;
        }
        stats.steps += 1;
    }
    for server in cluster.servers() {
        server.set_clock_offset(0)?;
    }
    for (server, _) in cluster.servers_mut().iter_mut().zip(&may_end).filter(|(_, may)| **may) {
        let what = format!("{} to be ready after a fault of its disk", server.name());
        eventually(&what, TIMEOUT, async || {
            if server.try_wait()?.is_some() {
                server.start()?;
            }
            Ok((server.health("/readyz").await?.0 == 200).then_some(()))
        })
        .await?;
    }
    may_end.fill(false);
    restart_ended(cluster, &mut may_end)?;
    Ok(stats)
}

/// Starts servers again that have ended, as Kubernetes would. Fails if one has ended without a
/// reason.
fn restart_ended(cluster: &mut Cluster, may_end: &mut [bool]) -> anyhow::Result<()> {
    for (server, may_end) in cluster.servers_mut().iter_mut().zip(may_end) {
        if let Some(status) = server.try_wait()? {
            if !std::mem::take(may_end) {
                bail!("{} ended with {status}:\n{}", server.name(), server.log_tail(20));
            }
            server.start()?;
        }
    }
    Ok(())
}

/// The connections that a fault cuts, as pairs of sender and receiver.
fn cut_connections(count: usize, index: usize, fault: Fault) -> Vec<(usize, usize)> {
    let others = (0..count).filter(|other| *other != index);
    match fault {
        Fault::DropIncoming => others.map(|other| (other, index)).collect(),
        Fault::DropOutgoing => others.map(|other| (index, other)).collect(),
        Fault::Isolate => others.flat_map(|other| [(other, index), (index, other)]).collect(),
        Fault::CutPair => {
            let other = (index + 1) % count;
            vec![(other, index), (index, other)]
        }
        _ => Vec::new(),
    }
}

/// Kills servers at the same moment, and drops what their disks have not synced.
async fn lose_power(
    cluster: &mut Cluster,
    indices: std::ops::Range<usize>,
    survivor_seed: Option<u64>,
) -> anyhow::Result<FaultStats> {
    let servers = &mut cluster.servers_mut()[indices];
    try_join_all(servers.iter_mut().map(|server| server.kill())).await?;
    let mut stats = FaultStats { power_losses: servers.len(), ..FaultStats::default() };
    for (server, number) in servers.iter_mut().zip(0..) {
        stats.lost += server.lose_power(survivor_seed.map(|seed| seed.wrapping_add(number)))?;
    }
    Ok(stats)
}

async fn start_fault(
    cluster: &mut Cluster,
    index: usize,
    fault: Fault,
    survivor_seed: Option<u64>,
) -> anyhow::Result<FaultStats> {
    let count = cluster.servers().len();
    match fault {
        Fault::Kill => cluster.server_mut(index).kill().await?,
        Fault::Freeze => cluster.server_mut(index).freeze()?,
        Fault::KillAll => {
            try_join_all(cluster.servers_mut().iter_mut().map(|server| server.kill())).await?;
        }
        Fault::PowerLoss => return lose_power(cluster, index..index + 1, survivor_seed).await,
        Fault::PowerLossAll => return lose_power(cluster, 0..count, survivor_seed).await,
        Fault::DropIncoming | Fault::DropOutgoing | Fault::Isolate | Fault::CutPair => {
            let network = cluster.network().context("there are no network namespaces")?;
            for (from, to) in cut_connections(count, index, fault) {
                network.cut(from, to).await?;
            }
        }
        Fault::LostMachine => {
            let network = cluster.network().context("there are no network namespaces")?;
            network.silence(index).await?;
            cluster.server_mut(index).kill().await?;
        }
        Fault::SlowNetwork => {
            let network = cluster.network().context("there are no network namespaces")?;
            network.limit_bandwidth(index, SLOW_BANDWIDTH).await?;
        }
        Fault::SlowDisk => cluster.server(index).disk()?.delay_syncs(SYNC_DELAY),
        Fault::FailedSync => cluster.server(index).disk()?.fail_syncs(1),
        Fault::FullDisk => cluster.server(index).disk()?.leave_free(Some(0)),
        Fault::ClockAhead => cluster.server(index).set_clock_offset(CLOCK_JUMP)?,
        Fault::ClockBehind => cluster.server(index).set_clock_offset(-CLOCK_JUMP)?,
        // The server may reject the next two, for example if it is not the leader.
        Fault::Transfer => {
            let request = TransferRequest { to: None };
            let transfer = cluster.server(index).admin().transfer_leader(&request);
            let _ = timeout(ADMIN_TIMEOUT, transfer).await;
        }
        Fault::Compact => {
            let request = CompactRequest { keep_entries: 0 };
            let _ = timeout(ADMIN_TIMEOUT, cluster.server(index).admin().compact(&request)).await;
        }
    }
    Ok(FaultStats::default())
}

async fn repair(cluster: &mut Cluster, index: usize, fault: Fault) -> anyhow::Result<()> {
    match fault {
        Fault::Kill | Fault::PowerLoss => cluster.server_mut(index).start()?,
        Fault::Freeze => cluster.server_mut(index).thaw()?,
        Fault::KillAll | Fault::PowerLossAll => {
            for server in cluster.servers_mut() {
                server.start()?;
            }
        }
        Fault::DropIncoming | Fault::DropOutgoing | Fault::Isolate | Fault::CutPair => {
            let network = cluster.network().context("there are no network namespaces")?;
            for (from, to) in cut_connections(cluster.servers().len(), index, fault) {
                network.heal(from, to).await?;
            }
        }
        Fault::LostMachine => {
            let network = cluster.network().context("there are no network namespaces")?;
            network.end_silence(index).await?;
            cluster.server_mut(index).start()?;
        }
        Fault::SlowNetwork => {
            let network = cluster.network().context("there are no network namespaces")?;
            network.unlimit_bandwidth(index).await?;
        }
        Fault::SlowDisk => cluster.server(index).disk()?.delay_syncs(Duration::ZERO),
        Fault::FailedSync => {
            let server = cluster.server_mut(index);
            if server.disk()?.failing_syncs() > 0 {
                server.disk()?.fail_syncs(0);
            } else {
                // The server may continue if the sync was of a snapshot that it received, which it
                // then discards. A power loss shows whether it relies on data that was not stored.
                if server.wait_for_exit(EXIT_TIMEOUT).await.is_err() {
                    server.kill().await?;
                    server.lose_power(None)?;
                }
                server.start()?;
            }
        }
        Fault::FullDisk => cluster.server(index).disk()?.leave_free(None),
        Fault::ClockAhead | Fault::ClockBehind | Fault::Transfer | Fault::Compact => {}
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_always_gives_the_same_schedule() {
        for seed in 0..200 {
            let total = Duration::from_secs(30);
            let steps = schedule(seed, total, &possible_faults(true, true));
            assert_eq!(steps, schedule(seed, total, &possible_faults(true, true)));
            let used: Duration = steps.iter().map(|step| step.pause + step.duration).sum();
            assert!(used <= total && !steps.is_empty());
            for step in &steps {
                let targets: Vec<_> = step.faults.iter().map(|(target, _)| target).collect();
                assert!(targets.len() == 1 || targets[0] != targets[1], "{step}");
                let is_alone = step.faults.len() == 1
                    || step.faults.iter().all(|(_, fault)| !fault.hits_all_servers());
                assert!(is_alone, "{step}");
            }
        }
    }

    #[test]
    fn without_network_namespaces_no_connection_is_cut() {
        assert!(possible_faults(false, true).iter().all(|fault| !fault.cuts_connections()));
    }

    #[test]
    fn half_of_the_power_faults_hit_all_servers() {
        let steps = schedule(7, Duration::from_secs(1000), &POWER_FAULTS);
        let all = steps.iter().filter(|step| step.faults[0].1 == Fault::PowerLossAll).count();
        assert!((steps.len() * 4 / 10..steps.len() * 6 / 10).contains(&all), "{all}");
    }

    #[test]
    fn an_isolated_server_is_cut_off_in_both_directions() {
        assert_eq!(cut_connections(3, 1, Fault::Isolate), [(0, 1), (1, 0), (2, 1), (1, 2)]);
        assert_eq!(cut_connections(3, 2, Fault::CutPair), [(0, 2), (2, 0)]);
        assert_eq!(cut_connections(3, 0, Fault::Kill), []);
    }
}
