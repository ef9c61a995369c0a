//! What a separate worker asks the leader (`POST /v1/blocks/catalog`).

use std::net::{IpAddr, SocketAddr};

use metafs_namespace::block_backup::{Era, Line, Mark};
use metafs_namespace::blocks::{FileBlock, Target};
use metafs_namespace::settings::BackupSettings;
use metafs_namespace::striping::Striping;
use serde::{Deserialize, Serialize};

/// Limit of the questions in a request.
pub const MAX_QUESTIONS: usize = 256;
/// Limit of the separate workers of a cluster.
pub const MAX_WORKERS: usize = 64;

/// Each request also announces its worker.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CatalogRequest {
    /// Where the worker takes jobs. An unspecified IP address stands for that of the connection.
    pub worker: SocketAddr,
    /// It may be empty.
    pub questions: Vec<Question>,
    /// Workers of 0.3.0 leave it out. They would take a block with several pieces for damaged.
    #[serde(default)]
    pub pieces: bool,
}

/// Asks for the row of a block.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Question {
    /// Its id.
    pub block: u64,
    /// A DataNode whose address is needed too.
    pub datanode: Option<Target>,
}

/// A state that includes all that was acknowledged before the request.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CatalogReply {
    /// The id of the cluster.
    pub cluster: String,
    /// The admin addresses of its voters.
    pub voters: Vec<String>,
    /// The id of the block pool.
    pub pool: String,
    /// The oldest first.
    pub eras: Vec<Era>,
    /// The setting `backup`.
    pub backup: Option<BackupSettings>,
    /// Whether finished blocks should get objects.
    pub uploads: bool,
    /// The setting `auditLog`.
    pub audits: bool,
    /// `None` in an open cluster.
    pub access: Option<SealedAccess>,
    /// One for each question.
    pub answers: Vec<Answer>,
}

/// The answer to a [`Question`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Answer {
    /// `None`: no file has the block.
    pub block: Option<FileBlock>,
    /// The JSON of a [`FileBlock`] leaves its mark out.
    pub mark: Option<Mark>,
    /// Likewise.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub line: Option<Box<Line>>,
    /// Likewise.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub striping: Option<Striping>,
    /// `None`: the question names no DataNode that has registered.
    pub datanode: Option<DatanodeAddress>,
}

/// Where a DataNode transfers blocks.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct DatanodeAddress {
    /// The address of its connection to the server.
    pub ip: IpAddr,
    /// Its data port.
    pub port: u32,
    /// For messages.
    pub host_name: String,
    /// The id of the storage that was asked for.
    pub storage: String,
    /// The number of the storage's type in Hadoop's protocol.
    pub storage_type: i32,
}

/// The block keys, and the protection of data transfer.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SealedAccess {
    /// Encrypted with the cluster key.
    pub keys: Vec<u8>,
    /// The lifetime of a block token.
    pub lifetime_ms: u64,
    /// The time between new keys.
    pub key_interval_ms: u64,
    /// How far the wall clock is ahead of the cluster time of the keys.
    pub offset_ms: i64,
    /// `security.encryptDataTransfer`.
    pub encrypts: bool,
    /// The names of the accepted protections; empty: there is no handshake.
    pub protection: Vec<String>,
}
