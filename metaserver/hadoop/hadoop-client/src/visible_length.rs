//! Asks a DataNode how much of a block its writer has flushed.
//!
//! This is one call of Hadoop RPC, on a connection that authenticates with the token of the block.
//! In an open cluster that token is empty, and the connection has no SASL.

use std::io;

use metafs_hadoop_proto::common::TokenProto;
use metafs_hadoop_proto::hdfs::{
    ExtendedBlockProto, GetReplicaVisibleLengthRequestProto, GetReplicaVisibleLengthResponseProto,
};
use metafs_sasl::Protection;
use tokio::io::{AsyncRead, AsyncWrite};

use crate::rpc::{Connection, Login, Options, wire};

const PROTOCOL: &str = "org.apache.hadoop.hdfs.protocol.ClientDatanodeProtocol";

/// A DataNode remembers no calls, so its clients need no ids of their own.
const CLIENT_ID: [u8; 16] = [0; 16];

/// Maximum size of a response in bytes. An error contains a stack trace.
const MAX_RESPONSE: usize = 32 << 10;

/// The DataNode's configuration decides. The call contains no path and no content.
const ANY_PROTECTION: &[Protection] =
    &[Protection::Privacy, Protection::Integrity, Protection::Authentication];

/// Returns the length that readers may see. The caller limits the time.
///
/// # Errors
/// The kind is `NotFound` if the DataNode has no replica.
pub async fn ask(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    block: ExtendedBlockProto,
    token: &TokenProto,
) -> io::Result<u64> {
    let (login, user) = match token.identifier.is_empty() {
        true => (Login::Simple, Some("metafs")),
        false => (Login::Token { token, protection: ANY_PROTECTION }, None),
    };
    let options =
        Options { user, max_response: MAX_RESPONSE, ..Options::new(PROTOCOL, &CLIENT_ID, login) };
    let mut connection = Connection::open(stream, options).await?;
    let header = wire::call_header(&CLIENT_ID, 0, 0);
    let request = GetReplicaVisibleLengthRequestProto { block };
    connection.send(&header, PROTOCOL, "getReplicaVisibleLength", &request).await?;
    let result = connection.receive(header.call_id).await?.result;
    let response: GetReplicaVisibleLengthResponseProto = match result {
        Err(exception) if exception.name() == "ReplicaNotFoundException" => {
            return Err(io::ErrorKind::NotFound.into());
        }
        result => result?,
    };
    // A replica that waits for its recovery has the length -1.
    match response.length.cast_signed() {
        0.. => Ok(response.length),
        _ => Err(io::Error::other("the replica waits for its recovery")),
    }
}
