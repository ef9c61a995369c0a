//! Limits for the clients of Hadoop RPC.

use std::time::Duration;

/// Limits for each connection. The defaults suit a dedicated server.
#[derive(Clone, Debug)]
pub struct Limits {
    /// Maximum size of a request in bytes (HDFS: ipc.maximum.data.length).
    ///
    /// A larger request gets an error, and the connection stays open.
    pub max_frame: usize,
    /// Like `max_frame`, for the reports of a DataNode. A replica has about 14 bytes in a full
    /// report, and 21 in an incremental one.
    pub max_report: usize,
    /// Maximum number of calls without a response. Responses that the client has not read yet count
    /// too. The server reads no more calls meanwhile.
    pub max_calls: usize,
    /// Time for a new connection to authenticate and to send its context. Also the time for
    /// the next request of a connection that reads blocks.
    pub handshake_timeout: Duration,
    /// Maximum pause within a request. Afterwards the client must also send at
    /// [`metafs_ports::transfer_timeout::MIN_TRANSFER_RATE`] on average.
    pub frame_timeout: Duration,
    /// Time after which a connection without calls closes.
    pub idle_timeout: Duration,
    /// Like `frame_timeout`, for a client that reads responses.
    pub write_timeout: Duration,
    /// A connection closes when the peer has not acknowledged data or probes for this long.
    pub peer_timeout: Duration,
    /// Maximum number of entries in one page of a listing (dfs.ls.limit).
    pub list_page: usize,
    /// Time for the calls in progress at shutdown. A call of the Go client may wait for 5 s.
    pub grace: Duration,
    /// The port for peers outside the cluster's network.
    pub external_port: Option<u16>,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            max_frame: 8 << 20,
            max_report: 128 << 20,
            max_calls: 1024,
            handshake_timeout: Duration::from_secs(20),
            frame_timeout: Duration::from_secs(60),
            idle_timeout: Duration::from_secs(600),
            write_timeout: Duration::from_secs(60),
            peer_timeout: Duration::from_secs(120),
            list_page: 1000,
            grace: Duration::from_secs(7),
            external_port: None,
        }
    }
}
