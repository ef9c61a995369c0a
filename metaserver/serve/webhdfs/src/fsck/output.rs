//! Sends a report in parts while it is produced.

use std::io;
use std::time::{Duration, Instant};

use bytes::Bytes;
use metafs_namespace::{ErrorKind, FsError};
use tokio::sync::mpsc;

use crate::body::Body;

/// Bytes that are sent at a time.
const PART: usize = 8 << 10;

/// Maximum time without a byte. Hadoop's client waits for a minute.
const MAX_SILENCE: Duration = Duration::from_secs(10);

pub(super) struct Output {
    text: String,
    parts: mpsc::Sender<io::Result<Bytes>>,
    last_sent: Instant,
}

impl Output {
    pub(super) fn new() -> (Self, Body) {
        let (parts, receiver) = mpsc::channel(1);
        (Self { text: String::new(), parts, last_sent: Instant::now() }, Body::Stream(receiver))
    }

    /// Adds text, and waits while the client reads slowly. Fails if the client is gone.
    pub(super) async fn write(&mut self, text: &str) -> Result<(), FsError> {
        self.text.push_str(text);
        if self.text.len() >= PART {
            self.flush().await;
        }
        match self.parts.is_closed() {
            true => Err(FsError::new(ErrorKind::Io, "The client has closed the connection")),
            false => Ok(()),
        }
    }

    /// Sends an empty line if the client has waited long. Fails if the client is gone.
    pub(super) async fn keep_alive(&mut self) -> Result<(), FsError> {
        if self.last_sent.elapsed() >= MAX_SILENCE {
            self.text.push('\n');
            self.flush().await;
        }
        self.write("").await
    }

    /// Ends the report with its last lines.
    pub(super) async fn finish(mut self, text: &str) {
        self.text.push_str(text);
        self.flush().await;
    }

    /// Closes the connection before the end of the body.
    pub(super) async fn abort(self, error: FsError) {
        let _ = self.parts.send(Err(io::Error::other(error))).await;
    }

    async fn flush(&mut self) {
        // `write` notices that the client is gone.
        let _ = self.parts.send(Ok(std::mem::take(&mut self.text).into())).await;
        self.last_sent = Instant::now();
    }
}
