//! The configuration of a node, the errors of its start, and openraft's configuration.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use metafs_cluster_key::KeyFile;
use openraft::{Config, SnapshotPolicy};
use tokio::net::TcpListener;

use crate::identity::IdentityError;
use crate::net::Transport;
use crate::net::pacing::MAX_ENTRIES;
use crate::types::Peer;
use crate::volume::REPAIR;

use super::maintenance::LogLimits;
use super::write::MAX_IN_FLIGHT;

/// Raft's timings in milliseconds. The defaults suit a network.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timings {
    /// Interval of the leader's heartbeats.
    pub heartbeat_ms: u64,
    /// Minimum election timeout. Each follower draws its timeout at random from the range.
    pub election_min_ms: u64,
    /// Maximum election timeout. A follower also waits this long after the leader's last message,
    /// or after its own start, before it grants votes, and before its own timeout starts.
    pub election_max_ms: u64,
    /// Whether a confirmation of the leadership also serves the reads of the next moments.
    pub read_leases: bool,
}

impl Default for Timings {
    fn default() -> Self {
        Self { heartbeat_ms: 250, election_min_ms: 1500, election_max_ms: 3000, read_leases: true }
    }
}

impl Timings {
    /// Returns short timings for members on one machine.
    pub fn loopback() -> Self {
        Self { heartbeat_ms: 50, election_min_ms: 200, election_max_ms: 400, ..Self::default() }
    }

    /// The interval of heartbeats.
    pub fn heartbeat(&self) -> Duration {
        Duration::from_millis(self.heartbeat_ms)
    }

    /// The maximum election timeout.
    pub fn election_max(&self) -> Duration {
        Duration::from_millis(self.election_max_ms)
    }

    /// Time without an answer after which a connection is closed.
    pub fn request_timeout(&self) -> Duration {
        (self.election_max() * 3).max(Duration::from_secs(3))
    }
}

pub struct NodeConfig {
    /// The name and addresses of this member.
    pub own: Peer,
    /// Accepts connections from other members.
    pub listener: TcpListener,
    pub key: Arc<KeyFile>,
    pub transport: Transport,
    pub timings: Timings,
    pub limits: LogLimits,
}

/// Why a node does not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error(transparent)]
    Volume(#[from] IdentityError),
    #[error("the Raft log cannot be opened: {0}")]
    Log(#[source] io::Error),
    #[error("the state machine cannot be opened: {0}")]
    State(#[source] io::Error),
    /// Log entries that the state machine needs are missing.
    #[error(
        "the state machine is at log index {applied} but the log begins at {first}: this volume \
         is damaged; {REPAIR}"
    )]
    Gap { applied: u64, first: u64 },
    /// The log was lost, and with it this member's vote and the entries that it had confirmed.
    #[error(
        "the state machine is at log index {applied} but the Raft log is empty: this volume is \
         damaged; {REPAIR}"
    )]
    NoLog { applied: u64 },
    /// The member could vote twice in a term.
    #[error(
        "the Raft log has lost its end: its vote is of term {voted}, but the state machine has an \
         entry of term {applied}; {REPAIR}"
    )]
    LostVote { voted: u64, applied: u64 },
    #[error(
        "this server is a former member: its cluster has continued without it as {0}. Add it again \
         with `metactl members add`, which sets its files aside"
    )]
    FormerMember(String),
    #[error("invalid Raft timings: {0}")]
    Timings(String),
    #[error("cannot start Raft: {0}")]
    Raft(String),
}

/// Returns openraft's configuration.
pub fn raft_config(timings: Timings) -> Result<Config, StartError> {
    let config = Config {
        heartbeat_interval: timings.heartbeat_ms,
        election_timeout_min: timings.election_min_ms,
        election_timeout_max: timings.election_max_ms,
        enable_pre_vote: Some(true),
        // A former leader starts as a follower. A campaign at its start would depose its successor.
        enable_leader_restore: Some(false),
        // `maintenance.rs` triggers snapshots and purges.
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: u64::MAX,
        // A follower gets entries as long as the log has them, however far behind it is.
        replication_lag_threshold: u64::MAX / 2,
        // The log store limits the bytes of a request. These limit only the number of entries.
        max_payload_entries: MAX_ENTRIES as u64,
        max_append_entries: Some(4096),
        // `snapshot/send.rs` has its own timeouts.
        install_snapshot_timeout: 24 * 3600 * 1000,
        api_channel_size: Some(16 << 10),
        // This channel must never be full: Raft's core task would wait for it, and would neither
        // send heartbeats nor grant votes. A leader has fewer commands in flight. A standby gets
        // only a few commit notifications a second.
        state_machine_channel_size: Some(4 * MAX_IN_FLIGHT as u64),
        ..Config::default()
    };
    config.validate().map_err(|e| StartError::Timings(e.to_string()))
}
