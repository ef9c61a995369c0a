//! The protocol between members, on one TCP port (8030 by default).
//!
//! In the [`handshake`] both sides prove that they have the cluster's key, agree on the
//! [`protocol`], and check the other side's identity. After it they exchange length-prefixed
//! [`frame`]s, with many requests in flight.
//!
//! The connection is not encrypted. The key only controls who can connect: an attacker who can read
//! the network traffic can read the data.

mod admission;
mod append_stream;
pub mod client;
mod commit_notifier;
pub mod connection;
mod context;
pub mod frame;
pub mod handshake;
pub mod message;
pub mod pacing;
pub mod protocol;
pub mod server;
#[cfg(test)]
pub(crate) mod testing;

pub use context::{
    AdvertisedCommit, Context, LeaderContact, LostLeader, PurgeTarget, ReplicationError,
    SnapshotTransfer, SnapshotTransfers,
};
