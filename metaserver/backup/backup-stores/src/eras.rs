//! Deletes whole eras of the block backup.

use futures::TryFutureExt as _;
use futures::future::{BoxFuture, join_all};
use metafs_backup::objects::{Requests, once};
use metafs_backup::{MAX_DELETES, OperationError, Retrier};

use crate::Bucket;

/// So many directories are emptied at a time.
const IN_FLIGHT: usize = 8;

/// An object that exists while a move still needs the eras under a prefix. It names the target.
pub fn borrowed_note(prefix: &str) -> String {
    format!("{prefix}/borrowed")
}

/// Deletes the [`borrowed_note`], and what a killed writer has left of one.
///
/// It ignores failures. A key may be valid only for the blocks, and then there is no note.
pub async fn delete_borrowed_note(bucket: &dyn Bucket, requests: &Requests, prefix: &str) {
    if requests.delete(&[borrowed_note(prefix)]).await.is_ok() {
        requests.send(|| bucket.remove_leftovers(format!("{prefix}/"))).await.ok();
    }
}

/// Deletes all below an [`crate::era_path`]. `deleted` gets the number of objects of each step.
pub fn delete_era<'a>(
    bucket: &'a dyn Bucket,
    era: String,
    retrier: &'a Retrier,
    deleted: &'a (dyn Fn(u64) + Sync),
) -> BoxFuture<'a, ()> {
    Box::pin(async move {
        let list = || once(bucket.directories(era.clone())).map_err(OperationError::Store);
        let directories = retrier.retry(list).await;
        let deletion = Deletion { bucket, retrier, deleted, directories: &directories };
        // The era's own objects go first. Without them, a cluster that still runs trusts no mark.
        deletion.empty(&era).await;
        for some in directories.chunks(IN_FLIGHT) {
            let all = Vec::from_iter(some.iter().map(|directory| deletion.empty(directory)));
            join_all(all).await;
        }
    })
}

struct Deletion<'a> {
    bucket: &'a dyn Bucket,
    retrier: &'a Retrier,
    deleted: &'a (dyn Fn(u64) + Sync),
    directories: &'a [String],
}

impl Deletion<'_> {
    async fn empty(&self, directory: &str) {
        let mut after: Option<String> = None;
        loop {
            let list = || once(self.bucket.list(directory.to_owned(), after.clone(), MAX_DELETES));
            let page = self.retrier.retry(|| list().map_err(OperationError::Store)).await;
            let mut names = Vec::from_iter(page.into_iter().map(|entry| entry.name));
            after = names.get(MAX_DELETES - 1).cloned();
            // A file system lists its directories too.
            names.retain(|name| !self.directories.contains(&format!("{name}/")));
            let delete = || once(self.bucket.delete(names.clone())).map_err(OperationError::Store);
            self.retrier.retry(delete).await;
            (self.deleted)(names.len() as u64);
            if after.is_none() {
                return;
            }
        }
    }
}
