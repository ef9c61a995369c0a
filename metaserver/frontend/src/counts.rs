//! Keeps counts and sizes from showing what a caller may not list, in a secure cluster.

use metafs_namespace::{Caller, ErrorKind, FsError, ListCheck};

use crate::backend::{Backend, CommittedView, Freshness};

/// Entries that one query reads. Commands are applied between the queries.
const STEP: usize = 1000;
/// Entries that a check reads before it gives up.
const LIMIT: usize = 1_000_000;

/// Checks that the caller may see the totals of `path`. A missing path passes.
///
/// # Errors
/// AccessControl if the caller may not list a directory below, or if the check takes too long.
/// Standby or Retriable.
pub async fn check(
    backend: &impl Backend,
    freshness: Freshness,
    caller: &Caller,
    path: &str,
) -> Result<(), FsError> {
    if caller.superuser || !backend.security().is_on() {
        return Ok(());
    }
    // Boxed, because each call copies its future.
    Box::pin(async {
        let mut check = ListCheck::default();
        while check.cost < LIMIT {
            let step =
                |view: &CommittedView<'_>| view.check_listable(caller, path, &mut check, STEP);
            if backend.query(freshness, step).await? {
                return Ok(());
            }
            tokio::task::yield_now().await;
        }
        let message = format!(
            "Permission denied: checking whether {} may list all of {path} needs more than \
             {LIMIT} entries. Count its subdirectories, or ask a superuser",
            caller.user
        );
        Err(FsError::new(ErrorKind::AccessControl, message))
    })
    .await
}
