//! The admin API (port 8031) of a metafs server: its messages, their authentication and a client.
//!
//! The API is JSON over HTTP/1.1. The operator, `metactl` and the other servers call it. Callers
//! prove that they hold the cluster key, which is never sent: requests and answers are signed with
//! a secret that is derived from it. With mutual TLS, callers also need a certificate of the
//! cluster. `docs/internals/admin-api.md` describes the format.
//!
//! Every request carries the header [`VERSION_HEADER`]. A server rejects other versions than its
//! own.
//!
//! [`routes`] declares each route once. A caller passes a route to [`Client::call`], or uses one of
//! the client's named methods. A server gives each route a handler with [`Routes::serve`].
//! [`ClusterClient`] finds the leader, and [`ClientError::may_retry`] decides about retries.
//!
//! Every error is an [`ApiError`] with a 4xx or 5xx status.

#![warn(missing_docs)]

mod body;
mod client;
mod cluster_client;
mod credentials;
mod error;
mod events;
mod follow;
pub mod formation;
mod give_up;
mod hot_directories;
mod losses;
mod move_out;
mod query;
mod ranger;
mod relay;
mod router;
pub mod routes;
mod server;
mod signature;

pub use client::{Client, ClientError, Silence, sign_request};
pub use cluster_client::{ClusterClient, ExternalRoutes, ROUTES_FILE, ServerReport, find_member};
pub use credentials::{Authentication, Credentials, TlsStatus};
pub use error::{ApiError, ErrorCode};
pub use events::{EventLine, Events, EventsFrom, EventsRequest, Txid};
pub use follow::{Followed, TokensRequest};
pub use give_up::{GiveUpRequest, GivenUp, LostEnds};
pub use hot_directories::HotDirectories;
pub use losses::{FileLoss, HistoryLoss, LossRequest, LossState, Losses};
pub use metafs_cluster_key::ClusterKey;
pub use metafs_types::*;
pub use move_out::{
    CancelRequest, Counted, HandOverRequest, Loss, MoveOutBlocks, MoveOutObstacle, MoveOutStatus,
    StopRequest, Stopped,
};
pub use query::Query;
pub use ranger::{
    AccessDecision, ExplainRequest, Explained, LoadPoliciesRequest, PoliciesInForce, RangerStatus,
    TagsInForce,
};
pub use relay::{RelayRequest, Relayed};
pub use router::{Call, Routes, Routine};
pub use server::{Certified, ForgedRequest, Guard, KeyInClear, authenticate};

use std::collections::{BTreeMap, BTreeSet};

use axum::http::HeaderName;
use serde::{Deserialize, Serialize};

/// Version of the admin API, sent in [`VERSION_HEADER`].
pub const VERSION: u32 = 1;

/// Request header with the caller's [`VERSION`].
pub const VERSION_HEADER: &str = "x-metafs-admin-version";

/// Response header with the challenge to sign the next request with.
pub const CHALLENGE_HEADER: HeaderName = HeaderName::from_static("x-metafs-challenge");

/// Forms a new cluster. Sent to one of its members; all of them must have unused volumes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct InitRequest {
    /// Id of the new cluster (a UUID).
    pub cluster_id: String,
    /// The first voters, including the receiver.
    pub members: BTreeMap<NodeId, Member>,
    /// The first replicated settings.
    pub settings: metafs_namespace::Settings,
    /// The format version; `None`: the newest one that all members confirm, but 3 if the settings
    /// name a resource that manages the cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub format: Option<Format>,
}

/// Raises the format version of the cluster. Idempotent, and cannot be undone.
///
/// The leader answers [`ErrorCode::Conflict`] unless every member confirms that it supports it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct FormatRequest {
    /// The new format version.
    pub version: Format,
}

/// Adds a learner, or changes the addresses of a member. Idempotent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct LearnerRequest {
    /// Node id of the learner, from its own [`Status`].
    pub node_id: NodeId,
    /// Name and addresses of the learner.
    pub member: Member,
}

/// Replaces the set of voters. Voters that are left out leave the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct VotersRequest {
    /// The new voters. Each must be a member already.
    pub voters: BTreeSet<NodeId>,
    /// [`Status::membership_index`] of the membership that the caller's decision is based on. If
    /// the membership has changed since, the leader answers [`ErrorCode::Conflict`].
    pub expected_membership_index: Option<u64>,
}

/// Transfers the leadership.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct TransferRequest {
    /// The new leader; `None`: the live voter with the longest log.
    pub to: Option<NodeId>,
}

/// Tells a voter why it is about to get the leadership. Version 0.2.0 ignores it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct NoticeRequest {
    /// A [`TransferRequest`] has named the voter.
    pub requested: bool,
}

/// Lets a server set its files aside, and start again with an empty volume and a new node id.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct SetAsideRequest {
    /// The present node id of the server. So a repeated request has no effect.
    pub node_id: NodeId,
}

/// Continues a cluster that has lost its majority from the volume of the receiver. The writes that
/// this volume lacks are lost.
///
/// The receiver answers [`ErrorCode::Conflict`] while a quorum answers. Otherwise it stops the
/// other members that answer, and starts again as the only member of a [`Continuation`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ContinueRequest {
    /// The present node id of the receiver. It gets a new one, so the request works only once.
    pub survivor: NodeId,
}

/// Halts a server for good, because its cluster has continued without it. Its files stay in place.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct HaltRequest {
    /// The id of a [`Continuation`] of the receiver's cluster.
    pub successor: String,
}

/// Flushes the state machine of a member and purges its log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct CompactRequest {
    /// Number of log entries to keep for members that are behind.
    pub keep_entries: u64,
}

/// Forces a role on a member until newer settings are applied (`haadmin -forcemanual`).
/// `DELETE /v1/roles` ends this for all members.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RoleRequest {
    /// The role; `None`: the one that the settings declare.
    pub role: Option<metafs_namespace::settings::DeclaredRole>,
}

/// The log filter, in the syntax of tracing's `EnvFilter`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct LogLevel {
    /// For example `info,metafs_consensus=debug`.
    pub filter: String,
}

/// The request succeeded.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Done {
    /// Log index that includes the change, if the request went through Raft.
    pub applied_index: Option<u64>,
}
