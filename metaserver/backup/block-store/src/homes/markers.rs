//! The small objects that tell a store from its copy, and give a copy one owner.
//!
//! Each has a name of its own, so the store needs neither overwrites nor conditional writes.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use metafs_backup::objects::{Entry, Reply, Requests, once};
use metafs_backup::{Random, StoreError, retry_for};
use metafs_backup_stores::{Bucket, era_path};
use metafs_namespace::block_backup::Likeness;
use metafs_namespace::settings::BlockPlace;
use tokio::time::timeout;
use xxhash_rust::xxh3::xxh3_64;

use crate::shelf::{Buckets, PAGE, SHORT_RETRY_TIME};

/// How long a former address may take for a small request.
pub(super) const SILENCE: Duration = Duration::from_secs(5);
/// So many markers must agree.
const ROUNDS: usize = 3;

pub(super) async fn send<'a, T>(request: impl Fn() -> Reply<'a, T>) -> Result<T, StoreError> {
    retry_for(SHORT_RETRY_TIME, || once(request())).await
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

    fn whole(&self, name: &str) -> String {
        format!("{}{name}", self.path)
    }

    pub async fn directories(&self) -> Result<Vec<String>, StoreError> {
        send(|| self.bucket.directories(self.path.clone())).await
    }

    async fn list(&self, start: &str) -> Result<Vec<Entry>, StoreError> {
        send(|| self.bucket.list(self.whole(start), None, PAGE)).await
    }

    pub async fn exists(&self) -> Result<bool, StoreError> {
        Ok(!self.directories().await?.is_empty() || !self.list("").await?.is_empty())
    }

    /// `None`: the store does not answer.
    async fn has(&self, name: &str) -> Option<bool> {
        let read = timeout(SILENCE, send(|| self.bucket.get(self.whole(name)))).await;
        Some(read.ok()?.ok()?.is_some())
    }

    async fn put(&self, name: &str, text: &str) -> Result<(), StoreError> {
        let value = Bytes::from(format!("{text}\n"));
        let requests = Requests::new(self.bucket.clone()).retrying(SHORT_RETRY_TIME);
        requests.put(&self.whole(name), value).await
    }

    /// Returns whether it has succeeded. A backup works without the right to delete.
    async fn delete(&self, name: &str) -> bool {
        send(|| self.bucket.delete(vec![self.whole(name)])).await.is_ok()
    }

    /// Claims the era for a `backup`. Returns false if another one has claimed it, except for its
    /// `former` owners. Each writes before it lists, so of two at a time, at most one succeeds.
    pub async fn claim(&self, backup: &str, former: &[String]) -> Result<bool, StoreError> {
        let name = |backup: &str| format!("claim-{:016x}", xxh3_64(backup.as_bytes()));
        let own = name(backup);
        let mut known = Vec::from_iter(former.iter().map(|backup| self.whole(&name(backup))));
        known.push(self.whole(&own));
        // In a directory, an interrupted write leaves a file with a longer name.
        let is_known = |entry: &Entry| known.iter().any(|name| entry.name.starts_with(name));
        let before = self.list("claim-").await?;
        let is_free = before.iter().all(is_known);
        if !is_free || before.iter().any(|entry| entry.name == self.whole(&own)) {
            return Ok(is_free);
        }
        self.put(&own, backup).await?;
        let is_alone = self.list("claim-").await?.iter().all(is_known);
        if !is_alone {
            self.delete(&own).await;
        }
        Ok(is_alone)
    }
}

/// Finds out whether two places of an era are one store. It writes only through `present`.
///
/// Each marker must be there at the first read, and gone right after its deletion. A replication
/// takes longer than that.
///
/// # Errors
/// If `present` fails.
pub async fn compare(
    buckets: &Buckets,
    era: u64,
    present: &BlockPlace,
    former: &BlockPlace,
) -> Result<Likeness, StoreError> {
    if present.is_same(former) {
        return Ok(Likeness::Same);
    }
    let here = EraDirectory::new(buckets, present, era)?;
    let there = EraDirectory::new(buckets, former, era)?;
    // An empty mount point lacks each marker, although its store may be mounted elsewhere.
    if !matches!(timeout(2 * SILENCE, there.exists()).await, Ok(Ok(true))) {
        return Ok(Likeness::Unknown);
    }
    let mut matches = 0;
    for _ in 0..ROUNDS {
        let name = format!("marker-{:032x}", Random::default().nonce());
        here.put(&name, "metafs compares two addresses. This object can be deleted.").await?;
        let appears = there.has(&name).await;
        let stays = if here.delete(&name).await { there.has(&name).await } else { Some(false) };
        let Some((appears, stays)) = appears.zip(stays) else { return Ok(Likeness::Unknown) };
        // A client of NFS may remember a file that another mount has deleted.
        matches += usize::from(appears && (!stays || former.directory.is_some()));
    }
    Ok(match matches {
        0 => Likeness::Different,
        ROUNDS => Likeness::Same,
        _ => Likeness::Unknown,
    })
}
