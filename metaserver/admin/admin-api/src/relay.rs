//! The messages with which a former leader finishes the requests of its clients.

use metafs_namespace::{FsError, Reply};
use serde::{Deserialize, Serialize};

/// The body of `POST /v1/relay`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct RelayRequest {
    /// A client's command as the log has it, in Base64. Without one, the leader only confirms that
    /// it leads.
    pub command: Option<String>,
    /// The member has not authenticated its client. A leader that authenticates refuses that.
    #[serde(default)]
    pub unauthenticated: bool,
}

/// The response to a [`RelayRequest`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Relayed {
    /// A log index that includes the command, and all that was acknowledged before the request.
    pub index: u64,
    /// What the namespace has replied.
    pub reply: Result<Reply, FsError>,
}
