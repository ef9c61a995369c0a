//! The state that all parts of a server share, and the way to propose commands.

mod announced_workers;
mod background_check;
pub(crate) mod backup_checks;
pub(crate) mod block_backup;
pub(crate) mod block_ids;
pub(crate) mod certificates;
pub(crate) mod hosts;
pub(crate) mod live_backup;
pub(crate) mod member_authentication;
pub(crate) mod notice;
mod outgoing;
pub(crate) mod peers;
mod point_gate;
pub(crate) mod security_problems;
mod team_directories;
pub(crate) mod zone_keys;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use metafs_admin_api::verdict::Verdict;
use metafs_admin_api::{
    ExceededLimit, Integrity, NodeId, ScheduleFailure, TeamsStatus, TrashStatus,
};
use metafs_config::Config;
use metafs_consensus::{KeyFile, ProposeError, set_aside};
use metafs_datanodes::Datanodes;
use metafs_load::{Load, disk};
use metafs_namespace::block_backup::BlockBackupOp::{ApplyTiers, RecordFlushed, ReleaseFiles};
use metafs_namespace::command::BlockOp;
use metafs_namespace::features::RUNNING_TIME;
use metafs_namespace::{Command, Op};
use metafs_ports::Connections;
use tokio_util::sync::CancellationToken;

use self::certificates::Certificates;
use self::live_backup::LiveStatus;
use self::member_authentication::MemberAuthentication;
use self::notice::Notice;
use self::peers::Peers;
use self::security_problems::Problems;
use self::team_directories::TeamDirectories;
pub use crate::clock::now_ms;
use crate::clock::{Clock, Stamp};
use crate::cutover::seals::Confirmations;
use crate::damage::halted::Halted;
use crate::damage::verifier::Verifier;
use crate::ranger::RangerState;
use crate::replica::{Applied, Replica};

/// The state of one server.
pub struct ServerState {
    config: Config,
    commit: &'static str,
    started: Instant,
    node: OnceLock<Arc<Replica>>,
    stopped: parking_lot::RwLock<Option<String>>,
    /// Whether `stopped` has a reason. Every request checks it, and so needs no lock.
    is_stopped: AtomicBool,
    backup: Arc<LiveStatus>,
    block_backup: block_backup::BlockBackup,
    datanodes: Arc<Datanodes>,
    hosts: hosts::Work,
    trash: parking_lot::Mutex<Option<TrashStatus>>,
    teams: parking_lot::Mutex<Option<TeamsStatus>>,
    team_directories: TeamDirectories,
    failing_schedules: parking_lot::Mutex<BTreeMap<String, ScheduleFailure>>,
    exceeded_limits: parking_lot::Mutex<Vec<ExceededLimit>>,
    verdict: parking_lot::Mutex<Option<Verdict>>,
    move_problem: parking_lot::Mutex<Option<String>>,
    seals: Confirmations,
    ranger: RangerState,
    clock: Clock,
    verifier: Arc<Verifier>,
    peers: Peers,
    outgoing: outgoing::Outgoing,
    zone_keys: zone_keys::ZoneKeys,
    notice: Notice,
    halted: OnceLock<Halted>,
    healing: parking_lot::Mutex<Option<String>>,
    restart: CancellationToken,
    certificates: Option<Certificates>,
    security_problems: Problems,
    member_authentication: MemberAuthentication,
    connections: Arc<Connections>,
}

/// Whether later commands may pass `op` while the leader loads its rows. The steps of a restore,
/// for example, must keep their order.
fn may_wait_for_rows(op: &Op) -> bool {
    matches!(
        op,
        Op::Client(..)
            | Op::AtMostOnce(..)
            | Op::RecordAccess { .. }
            | Op::Tokens(_)
            | Op::RemoveSubtree { .. }
            | Op::Reap { .. }
            | Op::ExpireLeases { .. }
            | Op::ExpireKept
            | Op::MergeSnapshots { .. }
            | Op::Census { .. }
            | Op::Blocks(BlockOp::CommitRecovery(_) | BlockOp::AcceptLosses(_))
            | Op::Blocks(BlockOp::Backup(ApplyTiers | RecordFlushed(_) | ReleaseFiles(_)))
    )
}

impl ServerState {
    pub(crate) fn new(
        config: Config,
        commit: &'static str,
        certificates: Option<Certificates>,
        connections: Arc<Connections>,
    ) -> Self {
        let tls = certificates.as_ref().map(|certificates| certificates.tls().clone());
        Self {
            peers: Peers::new(KeyFile::new(&config.key_file), tls),
            block_backup: block_backup::BlockBackup::new(config.tablestore_credentials.clone()),
            datanodes: Arc::new(Datanodes::new(config.hosts.has_host_files())),
            config,
            commit,
            started: Instant::now(),
            node: OnceLock::new(),
            stopped: parking_lot::RwLock::new(None),
            is_stopped: AtomicBool::new(false),
            backup: Arc::default(),
            hosts: hosts::Work::default(),
            trash: parking_lot::Mutex::default(),
            teams: parking_lot::Mutex::default(),
            team_directories: TeamDirectories::default(),
            failing_schedules: parking_lot::Mutex::default(),
            exceeded_limits: parking_lot::Mutex::default(),
            verdict: parking_lot::Mutex::default(),
            move_problem: parking_lot::Mutex::default(),
            seals: Confirmations::default(),
            ranger: RangerState::default(),
            clock: Clock::default(),
            verifier: Arc::default(),
            notice: Notice::default(),
            outgoing: outgoing::Outgoing::default(),
            zone_keys: zone_keys::ZoneKeys::default(),
            halted: OnceLock::new(),
            healing: Default::default(),
            restart: CancellationToken::new(),
            certificates,
            security_problems: Problems::default(),
            member_authentication: MemberAuthentication::default(),
            connections,
        }
    }

    pub fn config(&self) -> &Config {
        &self.config
    }

    /// The commit that the program was built from.
    pub fn commit(&self) -> &'static str {
        self.commit
    }

    /// The time at which the process started.
    pub fn started(&self) -> Instant {
        self.started
    }

    /// The status of an upload or a restore that runs on this server.
    pub fn backup(&self) -> &Arc<LiveStatus> {
        &self.backup
    }

    pub(crate) fn ranger(&self) -> &RangerState {
        &self.ranger
    }

    pub(crate) fn seals(&self) -> &Confirmations {
        &self.seals
    }

    pub(crate) fn block_backup(&self) -> &block_backup::BlockBackup {
        &self.block_backup
    }

    pub fn datanodes(&self) -> &Arc<Datanodes> {
        &self.datanodes
    }

    pub(crate) fn load(&self) -> &Arc<Load> {
        self.connections.load()
    }

    pub(crate) fn connections(&self) -> &Connections {
        &self.connections
    }

    pub fn verifier(&self) -> &Arc<Verifier> {
        &self.verifier
    }

    /// The last check of the teams, while this server leads.
    pub fn teams(&self) -> &parking_lot::Mutex<Option<TeamsStatus>> {
        &self.teams
    }

    pub(crate) fn team_directories(&self) -> &TeamDirectories {
        &self.team_directories
    }

    /// The snapshot schedules that do not work, while this server leads.
    pub fn failing_schedules(&self) -> &parking_lot::Mutex<BTreeMap<String, ScheduleFailure>> {
        &self.failing_schedules
    }

    /// The users and directories above a limit, while this server leads.
    pub fn exceeded_limits(&self) -> &parking_lot::Mutex<Vec<ExceededLimit>> {
        &self.exceeded_limits
    }

    /// The last measurement of the trash, while this server leads.
    pub fn trash(&self) -> &parking_lot::Mutex<Option<TrashStatus>> {
        &self.trash
    }

    /// The last verdict on the cluster's health, while this server leads.
    pub(crate) fn verdict(&self) -> &parking_lot::Mutex<Option<Verdict>> {
        &self.verdict
    }

    /// Why this leader has last failed to move an inline file for the way back to HDFS.
    pub(crate) fn move_problem(&self) -> &parking_lot::Mutex<Option<String>> {
        &self.move_problem
    }

    pub(crate) fn peers(&self) -> &Peers {
        &self.peers
    }

    pub(crate) fn certificates(&self) -> Option<&Certificates> {
        self.certificates.as_ref()
    }

    pub(crate) fn security_problems(&self) -> &Problems {
        &self.security_problems
    }

    pub(crate) fn member_authentication(&self) -> &MemberAuthentication {
        &self.member_authentication
    }

    pub(crate) fn notice(&self) -> &Notice {
        &self.notice
    }

    /// Set in place of the node, if that cannot start.
    pub(crate) fn halted(&self) -> &OnceLock<Halted> {
        &self.halted
    }

    /// What this leader does about a damaged member.
    pub(crate) fn healing(&self) -> &parking_lot::Mutex<Option<String>> {
        &self.healing
    }

    /// Cancelling it makes the process start this server again.
    pub(crate) fn restart(&self) -> &CancellationToken {
        &self.restart
    }

    /// The condition of the volume. It reads the sizes of the files that are set aside.
    pub fn integrity(&self) -> Integrity {
        let (dir, halted) = (&self.config.data_dir, self.halted.get());
        let found = match self.node() {
            Some(node) => self.verifier.integrity(node),
            None => Integrity {
                damage: halted.and_then(|halted| halted.damage.clone()),
                ..Integrity::default()
            },
        };
        Integrity {
            halted: halted.is_some(),
            replaces: set_aside::replaced_node(dir).map(NodeId),
            set_aside_bytes: crate::system::disk::usage(&set_aside::directory(dir)),
            healing: self.healing.lock().clone(),
            ..found
        }
    }

    pub fn clock(&self) -> &Clock {
        &self.clock
    }

    /// The Raft node; `None` until it has started.
    pub fn node(&self) -> Option<&Arc<Replica>> {
        self.node.get()
    }

    /// Sets the Raft node. Only the first call has an effect.
    ///
    /// From now on the probe, the status and the metrics can say that the server is ready. So its
    /// ports for clients must listen already, or it must be stopped.
    pub fn set_node(&self, node: Arc<Replica>) {
        let _ = node.load.set(self.load().clone());
        let _ = self.node.set(node);
    }

    /// Why this server does not serve; `None` if it does.
    pub fn stopped_reason(&self) -> Option<String> {
        if self.is_stopped.load(Ordering::Acquire) { self.stopped.read().clone() } else { None }
    }

    /// Stops serving clients for a reason, or starts again with `None`.
    pub fn set_stopped(&self, reason: Option<String>) {
        let mut stopped = self.stopped.write();
        self.is_stopped.store(reason.is_some(), Ordering::Release);
        *stopped = reason;
    }

    /// Returns the time for a command that this server proposes now.
    ///
    /// If clients could not renew their leases for a while, this server renews all of them first.
    ///
    /// # Errors
    /// The outcome is never unknown, as the command itself is not proposed yet.
    pub async fn stamp(&self, node: &Replica) -> Result<i64, ProposeError> {
        let anchor = match self.clock.stamp(node.leader_time()) {
            Stamp::At(time_ms) => return Ok(time_ms),
            Stamp::RestartLeasesFirst(anchor) => anchor,
        };
        let time_ms = anchor.time_ms;
        let op = match anchor.jumped_from_ms.filter(|_| node.format().has(RUNNING_TIME)) {
            None => Op::RestartLeases,
            jumped_from_ms => Op::RecordTime { jumped_from_ms },
        };
        // Concurrent commands may each do this. That is cheap, and avoids a lock between them.
        // Boxed, because it is rare, and each command copies its future.
        match Box::pin(node.propose(Command { time_ms, op })).await {
            Ok(_) => {}
            Err(ProposeError::OutcomeUnknown(reason)) => {
                return Err(ProposeError::Retriable(reason));
            }
            Err(error) => return Err(error),
        }
        self.clock.leases_restarted(anchor);
        Ok(time_ms)
    }

    /// Proposes an operation with the current cluster time, and waits until it is applied.
    pub async fn propose(&self, op: Op) -> Result<Applied, ProposeError> {
        if let Some(reason) = self.stopped_reason() {
            return Err(ProposeError::Retriable(reason));
        }
        let Some(node) = self.node() else {
            return Err(ProposeError::Retriable("the server is starting".into()));
        };
        // This comes before the gate and the time, which must be recent.
        let mut command = Command { time_ms: node.leader_time().unwrap_or(0), op };
        if may_wait_for_rows(&command.op) && node.should_read_ahead(&command) {
            disk::read(|| node.read_ahead(&command)).await;
            if let Some(reason) = self.stopped_reason() {
                return Err(ProposeError::Retriable(reason));
            }
        }
        if self.block_backup.gate.is_closed() && command.op.spoils_point() {
            Box::pin(self.block_backup.gate.pass()).await;
        }
        let time_ms = self.stamp(node).await?;
        // Boxed, because each command copies its future.
        if block_ids::is_needed(node, &command.op)
            && let Err(error) = Box::pin(block_ids::prepare(node, &self.datanodes, time_ms)).await?
        {
            return Ok(Applied { index: node.applied_index(), reply: Err(error) });
        }
        command.time_ms = time_ms;
        node.propose(command).await
    }

    /// Repeats `attempt` until the first election of a new cluster has ended.
    ///
    /// # Errors
    /// Another member leads, or there is no leader after ten election timeouts.
    pub async fn when_leader<T, F>(&self, attempt: impl Fn() -> F) -> Result<T, ProposeError>
    where
        F: Future<Output = Result<T, ProposeError>>,
    {
        let deadline =
            Instant::now() + Duration::from_millis(self.config.timings.election_max_ms * 10);
        let Some(node) = self.node() else {
            return Err(ProposeError::Retriable("the server is starting".into()));
        };
        let mut role = node.role();
        loop {
            match attempt().await {
                Err(ProposeError::Retriable(_) | ProposeError::NotLeader { leader: None })
                    if Instant::now() < deadline =>
                {
                    let _ = tokio::time::timeout(Duration::from_millis(100), role.changed()).await;
                }
                outcome => return outcome,
            }
        }
    }
}
