//! The protocol between members, on one TCP port (8030 by default).
//!
//! In the [`handshake`] both sides prove that they have the cluster's key, agree on the
//! [`protocol`], and check the other side's identity. After it they exchange length-prefixed
//! [`frame`]s, with many requests in flight.
//!
//! The key only controls who can connect. All this is encrypted if the [`transport`] has TLS.

mod admission;
mod append_stream;
pub mod client;
mod commit_notifier;
pub mod connection;
mod context;
pub mod frame;
pub mod handshake;
pub(crate) mod lost_leader;
pub mod message;
pub mod pacing;
pub mod protocol;
pub mod server;
#[cfg(test)]
pub(crate) mod testing;
pub mod transport;

pub use context::{
    AdvertisedCommit, Context, LeaderContact, PurgeTarget, ReplicationError, SnapshotTransfer,
    SnapshotTransfers, Transport,
};
pub use lost_leader::LostLeader;
