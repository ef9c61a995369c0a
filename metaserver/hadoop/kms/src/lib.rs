//! A client of Hadoop's KMS. It gets wrapped keys for new files, and never unwraps one.
//!
//! - `protocol`: the two requests, and their answers.
//! - `hosts`: finds a host that answers.
//! - `pool`: keeps wrapped keys ready, so that a new file seldom waits.

mod hosts;
mod pool;
mod protocol;
#[cfg(test)]
mod tests;

use std::time::Duration;

pub use hosts::{Answer, Transport};
pub use metafs_hadoop_client::http::Error as HttpError;
pub use pool::Kms;

/// The longest wait for one host, with the login.
pub const TIMEOUT: Duration = Duration::from_secs(10);

/// The key of one file, encrypted with the key of its zone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WrappedKey {
    pub key: Vec<u8>,
    pub iv: Vec<u8>,
    /// The version of the zone's key, such as `sales@0`.
    pub version: String,
}

/// What the KMS says about the key of a zone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Metadata {
    pub cipher: String,
    /// By the clock of the KMS. In Hadoop's KMS, a roll does not change it.
    pub created_ms: Option<i64>,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// Hadoop's tools expect these words.
    #[error("Key {0} doesn't exist.")]
    UnknownKey(String),
    #[error("The KMS refuses this server: {0}")]
    Refused(String),
    /// Another attempt may succeed.
    #[error("The KMS is not available: {0}")]
    Unavailable(String),
}
