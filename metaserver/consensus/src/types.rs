//! The types that openraft is instantiated with.

use std::fmt;

use bytes::Bytes;
use metafs_namespace::{Command, FsError, Reply};
use openraft::alias;
use serde::{Deserialize, Serialize};

use crate::codec::{self, CodecError};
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

/// An encoded [`Command`].
///
/// The leader encodes it once, and each replica decodes it when it applies it. The log and the
/// network only pass the bytes on.
#[derive(Clone, PartialEq, Eq)]
pub struct CommandBytes(pub Bytes);

impl CommandBytes {
    #[cfg(test)]
    pub fn encode(command: &Command) -> Result<Self, CodecError> {
        codec::encode_command(command).map(|bytes| Self(bytes.into()))
    }

    pub fn decode(&self) -> Result<Command, CodecError> {
        codec::decode_command(&self.0)
    }
}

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

/// The result of applying a log entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The reply of the namespace to a command.
    Command(Result<Reply, FsError>),
    /// Raft's own entry: a membership, or the blank entry of a new leader.
    Internal,
}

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
/// A vote: the term, the candidate, and whether a quorum has granted it.
pub type Vote = alias::VoteOf<TypeConfig>;
pub type Entry = alias::EntryOf<TypeConfig>;
/// A membership with the log id of its entry.
pub type StoredMembership = alias::StoredMembershipOf<TypeConfig>;
/// The addresses of all members, and the voters: one set, or two during a change (joint consensus).
pub type Membership = openraft::Membership<u64, Peer>;
/// The last applied log id and membership of a snapshot.
pub type SnapshotMeta = alias::SnapshotMetaOf<TypeConfig>;
pub type Raft = openraft::Raft<TypeConfig, crate::state::machine::StateMachine>;
