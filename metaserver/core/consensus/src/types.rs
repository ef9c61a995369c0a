//! The types that openraft is instantiated with.

use std::any::Any;
use std::fmt;

use bytes::Bytes;
use openraft::alias;
use serde::{Deserialize, Serialize};

use crate::supervise::SupervisedRuntime;

/// Name and addresses of a member.
///
/// Addresses have the form `host:port`. Host names are resolved at each connection.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Peer {
    /// The pod's name.
    pub name: String,
    pub raft: String,
    /// Address of the admin API.
    pub admin: String,
    /// Address of WebHDFS.
    pub web: String,
}

impl fmt::Display for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.name, self.raft)
    }
}

/// An encoded command.
///
/// The leader encodes it once, and each replica decodes it when it applies it. The log and the
/// network only pass the bytes on.
#[derive(Clone, PartialEq, Eq)]
pub struct CommandBytes(pub Bytes);

impl fmt::Debug for CommandBytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "command of {} bytes", self.0.len())
    }
}

impl fmt::Display for CommandBytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// What the state machine returns for a command. It never leaves the process, and is not encoded.
pub type Reply = Box<dyn Any + Send + Sync>;

/// The result of applying a log entry. `None` for Raft's own entries: a membership, or the blank
/// entry of a new leader.
pub type Outcome = Option<Reply>;

openraft::declare_raft_types!(
    /// Openraft's type configuration.
    pub TypeConfig:
        D = CommandBytes,
        R = Outcome,
        NodeId = u64,
        Node = Peer,
        AsyncRuntime = SupervisedRuntime,
);

/// Identifies a log entry: its index, and the term and node id of the leader that created it.
pub type LogId = alias::LogIdOf<TypeConfig>;
/// A term, with the node id of its leader.
pub type Leadership = alias::CommittedLeaderIdOf<TypeConfig>;
/// A vote: the term, the candidate, and whether a quorum has granted it.
pub type Vote = alias::VoteOf<TypeConfig>;
pub type Entry = alias::EntryOf<TypeConfig>;
/// A membership with the log id of its entry.
pub type StoredMembership = alias::StoredMembershipOf<TypeConfig>;
/// The addresses of all members, and the voters: one set, or two during a change (joint consensus).
pub type Membership = openraft::Membership<u64, Peer>;
/// The last applied log id and membership of a snapshot.
pub type SnapshotMeta = alias::SnapshotMetaOf<TypeConfig>;
