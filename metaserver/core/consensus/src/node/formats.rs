//! The format version of this node, and those that other servers support.

use std::io;
use std::time::Duration;

use metafs_format::Format;
use tokio::net::TcpStream;

use super::Node;
use crate::net::handshake::{HandshakeError, Rejection};
use crate::net::{protocol, transport};
use crate::types::Peer;

/// Below the timeouts of `metactl` and the operator, which wait for the result.
const TIMEOUT: Duration = Duration::from_secs(2);

impl Node {
    /// The format version of the cluster. It is at least that of the state that readers see.
    pub fn format(&self) -> Format {
        self.context.identity.format()
    }

    /// Returns the newest format that both this node and node `id` support, or why it is unknown.
    ///
    /// A new handshake asks the process that runs now. An earlier answer could be that of a server
    /// that was rolled back since.
    pub async fn newest_format_of(&self, id: u64, peer: &Peer) -> Result<Format, String> {
        if id == self.id() {
            return Ok(Format::NEWEST);
        }
        let asked = tokio::time::timeout(TIMEOUT, async {
            let socket = TcpStream::connect(&peer.raft).await?;
            transport::connect(&self.context, socket, id, &peer.raft)
                .await
                .map(|(_, format)| format)
        });
        match asked.await.unwrap_or_else(|_| Err(io::Error::from(io::ErrorKind::TimedOut).into())) {
            Err(HandshakeError::RejectedByPeer(Rejection::Version { ours, theirs }))
                if ours < theirs =>
            {
                Ok(protocol::format(ours))
            }
            answer => answer.map_err(|error| error.to_string()),
        }
    }
}
