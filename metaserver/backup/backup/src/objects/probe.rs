//! Finds out whether a store can fence a former owner.
//!
//! Some stores ignore the condition "create if absent" without an error, and some honour it only
//! if writes do not overlap. So two writers race for a few names.

use std::time::Duration;

use bytes::Bytes;
use futures::future::{join, join_all};

use super::interface::IfExists;
use super::names::{Name, start_of_probe};
use super::prefix::{PAGE, Prefix};
use crate::store::OperationError::{self, ConditionFailed};
use crate::store::StoreErrorKind;

const RACES: u64 = 4;

/// GCS allows one write a second for each name, and may tell the loser of a race so.
const THROTTLED_PAUSE: Duration = Duration::from_millis(1100);
const THROTTLED_REPEATS: u32 = 3;

/// Runs the probe with a number that no other probe has.
///
/// # Errors
/// [`StoreErrorKind::Unsafe`] if the store fails it. After any other error, that is not known.
pub async fn probe(prefix: &Prefix, number: u64) -> Result<(), OperationError> {
    let names = Vec::from_iter((0..RACES).map(|race| Name::Probe(number, race)));
    let result = check(prefix, number, &names).await;
    if !matches!(&result, Err(OperationError::Store(e)) if e.kind == StoreErrorKind::Unreachable)
        && let Err(error) = prefix.delete(names).await
    {
        tracing::debug!(%error, "cannot delete the objects of the probe");
    }
    result
}

/// Repeats a throttled write, as only a failed condition shows that the store honours it.
async fn create(prefix: &Prefix, name: Name, value: &'static str) -> Result<(), OperationError> {
    let put = || prefix.put(name, Bytes::from(value), IfExists::Fail);
    for _ in 0..THROTTLED_REPEATS {
        match put().await {
            Err(error) if error.is(StoreErrorKind::Throttled) => {
                tokio::time::sleep(THROTTLED_PAUSE).await;
            }
            result => return result,
        }
    }
    put().await
}

async fn check(prefix: &Prefix, number: u64, names: &[Name]) -> Result<(), OperationError> {
    let refuse = |fault: &str| {
        let message = format!(
            "the store of {prefix} {fault}. A former owner could damage the backup there: upgrade \
             the store, or choose another one"
        );
        Err(StoreErrorKind::Unsafe.error(message).into())
    };
    let races = Vec::from_iter(
        names.iter().map(|name| join(create(prefix, *name, "a"), create(prefix, *name, "b"))),
    );
    for race in join_all(races).await {
        match race {
            (Ok(()), Err(ConditionFailed)) | (Err(ConditionFailed), Ok(())) => {}
            (Ok(()), Ok(())) => {
                return refuse(
                    "does not honour \"create if absent\": two writers created one object",
                );
            }
            (Err(ConditionFailed), Err(ConditionFailed)) => {
                let message = format!("{prefix} refused both writers of a new object");
                return Err(StoreErrorKind::Server.error(message).into());
            }
            (Err(OperationError::Store(error)), _) | (_, Err(OperationError::Store(error))) => {
                return Err(error.into());
            }
        }
    }
    if prefix.names(&start_of_probe(number), None, PAGE).await? != names {
        return refuse("does not list new objects at once and in order");
    }
    Ok(())
}
