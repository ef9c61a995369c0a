//! Transfers one row at a time while the link to the store is slow.
//!
//! Large rows that share a slow link would time out together, and again at each retry.

use std::sync::Arc;
use std::time::Duration;

use metafs_tablestore::{Error, ErrorKind};
use tokio::time::Instant;
use tokio::time::error::Elapsed;
use tokio_util::task::AbortOnDropHandle;

use crate::client::REQUEST_TIMEOUT;
use crate::store::{Area, OperationError, StoreError, StoreErrorKind};

/// The link counts as slow for this time after the last sign of it.
const SLOW_FOR: Duration = Duration::from_secs(60);

/// Timeout for the metadata row. Several heartbeats can hang before the owner counts as dead.
const META_TIMEOUT: Duration = Duration::from_secs(10);

/// Rows that an upload has in flight, for its journal and its base backup together.
const USUAL_ROWS: u32 = 12;

/// The error of a request.
pub trait RequestError: Into<OperationError> + Send + 'static {
    fn is_timeout(&self) -> bool;
}

impl RequestError for Error {
    fn is_timeout(&self) -> bool {
        matches!(self.kind, ErrorKind::Timeout)
    }
}

impl RequestError for Elapsed {
    fn is_timeout(&self) -> bool {
        true
    }
}

impl From<Elapsed> for OperationError {
    fn from(_: Elapsed) -> Self {
        no_answer(REQUEST_TIMEOUT).into()
    }
}

fn no_answer(timeout: Duration) -> StoreError {
    StoreErrorKind::Unreachable.error(format!("the store did not answer within {timeout:?}"))
}

/// One direction of the network between this process and the store. Clones share it.
///
/// Reads and writes have one each, so that the journal never waits behind a verification.
#[derive(Clone, Debug, Default)]
pub struct Link {
    last_slow: Arc<parking_lot::Mutex<Option<Instant>>>,
    turn: Arc<tokio::sync::Mutex<()>>,
}

impl Link {
    /// Runs a request that reads or writes a row of `area`.
    pub async fn transfer<T: Send + 'static>(
        &self,
        area: Area,
        request: impl Future<Output = Result<T, impl RequestError>> + Send + 'static,
    ) -> Result<T, OperationError> {
        // The metadata row is small, and has the owner's heartbeat.
        if area == Area::Meta {
            let answer = tokio::time::timeout(META_TIMEOUT, request).await;
            return answer.map_err(|_| no_answer(META_TIMEOUT))?.map_err(Into::into);
        }
        if !self.is_slow() {
            let result = request.await;
            if result.as_ref().is_err_and(RequestError::is_timeout) {
                self.set_slow();
            }
            return result.map_err(Into::into);
        }
        // A task of its own, so that a caller that pauses this future does not keep the turn.
        let task = AbortOnDropHandle::new(tokio::spawn(self.clone().alone(request)));
        let kind = StoreErrorKind::Unreachable;
        task.await.map_err(|error| kind.error(error.to_string()))?.map_err(Into::into)
    }

    async fn alone<T>(self, request: impl Future<Output = T>) -> T {
        let _turn = self.turn.lock().await;
        let started = Instant::now();
        let result = request.await;
        if started.elapsed() * USUAL_ROWS > REQUEST_TIMEOUT {
            self.set_slow();
        }
        result
    }

    fn is_slow(&self) -> bool {
        self.last_slow.lock().is_some_and(|at| at.elapsed() < SLOW_FOR)
    }

    fn set_slow(&self) {
        *self.last_slow.lock() = Some(Instant::now());
    }
}

#[cfg(test)]
mod tests {
    use futures::future::join_all;
    use metafs_tablestore::Operation;

    use super::*;

    /// Transfers six rows that take `seconds` each. Returns the seconds for all.
    async fn six_rows(link: &Link, area: Area, seconds: u64) -> u64 {
        let row = move || async move {
            tokio::time::sleep(Duration::from_secs(seconds)).await;
            Ok::<_, Error>(())
        };
        let started = Instant::now();
        assert!(
            join_all((0..6).map(|_| link.transfer(area, row()))).await.iter().all(Result::is_ok)
        );
        started.elapsed().as_secs()
    }

    #[tokio::test(start_paused = true)]
    async fn rows_take_turns_from_a_timeout_until_they_are_fast_again() {
        let link = Link::default();
        assert_eq!(six_rows(&link, Area::Part, 20).await, 20);
        let (operation, kind) = (Operation::PutRow, ErrorKind::Timeout);
        let timeout = Error { operation, attempts: 1, earlier_unknown: false, kind };
        link.transfer::<()>(Area::Part, async { Err(timeout) }).await.unwrap_err();
        assert_eq!(six_rows(&link, Area::Part, 20).await, 120);
        assert_eq!(six_rows(&link, Area::Meta, 1).await, 1);
        for _ in 0..10 {
            assert_eq!(six_rows(&link, Area::Journal, 1).await, 6);
        }
        assert_eq!(six_rows(&link, Area::Journal, 1).await, 1);
    }

    #[tokio::test(start_paused = true)]
    async fn hanging_heartbeat_fails_after_ten_seconds() {
        let (link, started) = (Link::default(), Instant::now());
        let hanging = link.transfer(Area::Meta, std::future::pending::<Result<(), Error>>());
        tokio::time::timeout(REQUEST_TIMEOUT, hanging).await.unwrap().unwrap_err();
        assert_eq!(started.elapsed().as_secs(), 10);
    }
}
