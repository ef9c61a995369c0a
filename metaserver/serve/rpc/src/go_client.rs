//! Retries on behalf of the Go client `colinmarc/hdfs`, which rclone uses too.
//!
//! That client gives up after a RetriableException, and if a connection closes. After a
//! StandbyException it tries the other servers, except those that have failed it in the last five
//! seconds. See `docs/adr/0054-handovers-without-errors.md`.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use metafs_namespace::ErrorKind;
use tokio::time::Instant;

use crate::proto::common::RpcRequestHeaderProto;

/// How long the client avoids a server that has failed it, with a margin.
const AVOIDANCE: Duration = Duration::from_millis(5050);

/// How long the server repeats a call that ends with a RetriableException.
const RETRY_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// A connection of the Go client.
#[derive(Debug)]
pub(crate) struct GoClient {
    /// The client has one connection at a time. So other servers have failed it before this time.
    connected: Instant,
    /// Whether this server has been the active one for this connection.
    was_active: AtomicBool,
}

impl GoClient {
    /// Recognizes the client by the header of its context: it has no retry count, and an id of
    /// letters and digits where other clients have a UUID.
    pub(crate) fn recognize(
        header: &RpcRequestHeaderProto,
        is_active: bool,
        now: Instant,
    ) -> Option<Self> {
        (header.retry_count.is_none()
            && header.client_id.len() == 16
            && header.client_id.iter().all(u8::is_ascii_alphanumeric))
        .then(|| Self { connected: now, was_active: is_active.into() })
    }

    /// Returns whether the server repeats a call that has ended with `error`.
    pub(crate) fn repeats(
        &self,
        error: Option<ErrorKind>,
        received: Instant,
        now: Instant,
    ) -> bool {
        match error {
            // The client may still avoid the new leader.
            Some(ErrorKind::Standby) => {
                self.was_active.load(Ordering::Relaxed) && now < self.connected + AVOIDANCE
            }
            Some(ErrorKind::Retriable) => now < received + RETRY_TIMEOUT,
            _ => {
                self.was_active.store(true, Ordering::Relaxed);
                false
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire;

    #[test]
    fn only_a_former_leader_delays_its_standby_exception_and_all_retries_end() {
        let (mut header, start) =
            (wire::call_header(b"0123456789abcdef", wire::CONTEXT_CALL, -1), Instant::now());
        assert!(GoClient::recognize(&header, true, start).is_none());
        header.retry_count = None;
        let client = GoClient::recognize(&header, false, start).unwrap();
        let repeats = |kind, after| client.repeats(Some(kind), start, start + after);
        assert!(repeats(ErrorKind::Retriable, AVOIDANCE));
        assert!(!repeats(ErrorKind::Retriable, RETRY_TIMEOUT));
        assert!(!repeats(ErrorKind::Standby, Duration::ZERO));
        assert!(!repeats(ErrorKind::FileNotFound, Duration::ZERO));
        assert!(repeats(ErrorKind::Standby, Duration::from_secs(5)));
        assert!(!repeats(ErrorKind::Standby, AVOIDANCE));
    }
}
