//! The small objects that tell a store from its copy.
//!
//! Two addresses lead to one store if an object that is written through the first appears at once
//! through the second. Each such object has a name of its own, so the store needs neither
//! overwrites nor conditional writes.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use metafs_backup::objects::{Entry, Reply, Requests, once};
use metafs_backup::{Random, StoreError, retry_for};
use metafs_backup_stores::{Bucket, era_path};
use metafs_namespace::block_backup::StoreComparison;
use metafs_namespace::settings::BlockPlace;
use tokio::time::timeout;

use crate::client::{Buckets, PAGE, SHORT_RETRY_TIME};

/// How long a former address may take for a small request.
pub(super) const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
/// The number of markers that must agree.
const ROUNDS: usize = 3;

pub(super) async fn send<'a, T>(request: impl Fn() -> Reply<'a, T>) -> Result<T, StoreError> {
    retry_for(SHORT_RETRY_TIME, || once(request())).await
}

/// A small object with a random name. A process that reads it sees the store of its writer.
#[derive(Debug)]
pub struct Marker {
    requests: Requests,
    name: String,
}

impl Marker {
    /// The `directory` ends with a slash. The `number` is random, and used only once.
    pub fn new(requests: Requests, directory: &str, number: u64) -> Self {
        Self { requests, name: format!("{directory}marker-{number:016x}") }
    }

    pub async fn put(&self) -> Result<(), StoreError> {
        let text = Bytes::from_static(b"metafs checks this store. This object can be deleted.\n");
        self.requests.put(&self.name, text).await
    }

    pub async fn exists(&self) -> Result<bool, StoreError> {
        Ok(self.requests.get(&self.name).await?.is_some())
    }

    /// Returns whether it has succeeded. A backup works without the right to delete.
    pub async fn delete(&self) -> bool {
        let deleted = self.requests.delete(std::slice::from_ref(&self.name)).await;
        deleted.inspect_err(|error| tracing::debug!(%error, "cannot delete a marker")).is_ok()
    }

    /// `None`: the store does not answer.
    async fn look(&self) -> Option<bool> {
        timeout(ANSWER_TIMEOUT, self.exists()).await.ok()?.ok()
    }
}

pub(super) fn requests(bucket: Arc<dyn Bucket>) -> Requests {
    Requests::new(bucket).retrying(SHORT_RETRY_TIME)
}

/// The directory of an era at one place.
#[derive(Debug)]
pub(super) struct EraDirectory {
    pub bucket: Arc<dyn Bucket>,
    pub path: String,
}

impl EraDirectory {
    pub fn new(buckets: &Buckets, place: &BlockPlace, era: u64) -> Result<Self, StoreError> {
        Ok(Self { bucket: buckets.bucket(place)?, path: era_path(&place.prefix, era) })
    }

    pub fn full_name(&self, name: &str) -> String {
        format!("{}{name}", self.path)
    }

    pub async fn directories(&self) -> Result<Vec<String>, StoreError> {
        send(|| self.bucket.directories(self.path.clone())).await
    }

    pub async fn list(&self, start: &str) -> Result<Vec<Entry>, StoreError> {
        send(|| self.bucket.list(self.full_name(start), None, PAGE)).await
    }

    pub async fn exists(&self) -> Result<bool, StoreError> {
        Ok(!self.directories().await?.is_empty() || !self.list("").await?.is_empty())
    }
}

/// Finds out whether two places of an era are one store. It writes only through `present`.
///
/// # Errors
/// If `present` fails.
pub async fn compare(
    buckets: &Buckets,
    era: u64,
    present: &BlockPlace,
    former: &BlockPlace,
) -> Result<StoreComparison, StoreError> {
    if present.is_same(former) {
        return Ok(StoreComparison::Same);
    }
    let there = EraDirectory::new(buckets, former, era)?;
    // An empty mount point lacks each marker, although its store may be mounted elsewhere.
    if !matches!(timeout(2 * ANSWER_TIMEOUT, there.exists()).await, Ok(Ok(true))) {
        return Ok(StoreComparison::Unknown);
    }
    exchange(buckets, (present, &era_path(&present.prefix, era)), (former, &there.path)).await
}

/// Like [`compare`], for the places of two backups of the namespace. Both must exist.
///
/// # Errors
/// If `present` fails.
pub async fn compare_backups(
    buckets: &Buckets,
    present: &BlockPlace,
    former: &BlockPlace,
) -> Result<StoreComparison, StoreError> {
    let [here, there] = [present, former].map(|place| format!("{}/probe/", place.prefix));
    exchange(buckets, (present, &here), (former, &there)).await
}

/// Writes markers into a directory of one place, and looks for them in that of the other.
async fn exchange(
    buckets: &Buckets,
    (present, here): (&BlockPlace, &str),
    (former, there): (&BlockPlace, &str),
) -> Result<StoreComparison, StoreError> {
    let writer = requests(buckets.bucket(present)?);
    let reader = requests(buckets.bucket(former)?);
    let mut rounds = Vec::new();
    for _ in 0..ROUNDS {
        let number = Random::default().nonce() as u64;
        let written = Marker::new(writer.clone(), here, number);
        let read = Marker::new(reader.clone(), there, number);
        written.put().await?;
        let appears = read.look().await;
        let stays = if written.delete().await { read.look().await } else { Some(false) };
        let Some((appears, stays)) = appears.zip(stays) else {
            return Ok(StoreComparison::Unknown);
        };
        // A client of NFS may remember a file that another mount has deleted.
        rounds.push((appears, stays && !(appears && former.directory.is_some())));
    }
    Ok(judge(&rounds))
}

/// Each round says whether its marker was visible after its write, and after its deletion.
///
/// A marker that appears or vanishes late proves nothing: a bucket may be replicated, or cached.
pub(super) fn judge(rounds: &[(bool, bool)]) -> StoreComparison {
    let are_all = |seen: (bool, bool)| rounds.iter().all(|round| *round == seen);
    match (are_all((true, false)), are_all((false, false))) {
        (true, _) => StoreComparison::Same,
        (_, true) => StoreComparison::Different,
        _ => StoreComparison::Unknown,
    }
}
