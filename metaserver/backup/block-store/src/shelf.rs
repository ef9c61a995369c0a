//! Sends requests for the objects of an era to a store, with timeouts and retries.

use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use metafs_backup::objects::{IfExists, Reply};
use metafs_backup::{MAX_DELETES, OperationError, StoreError, StoreErrorKind};
use metafs_backup_stores::{Bucket, Parts, Stores, era_path};
use metafs_namespace::block_backup::Eras;
use metafs_namespace::blocks::Block;
use metafs_namespace::settings::BlockPlace;
use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep, timeout};

use crate::homes::Originals;
use crate::layout::Layout;

/// Time for a request. A file system that hangs has no timeout of its own.
const TIMEOUT: Duration = Duration::from_secs(45);
/// Time in which a request that no client waits for is repeated. The leader repeats whole jobs.
pub(crate) const SHORT_RETRY_TIME: Duration = Duration::from_secs(1);
/// The object with the time of the last verification. Its absence shows that a store was emptied.
const VERIFIED: &str = "verified";
/// Likewise for the last search for garbage.
const SEARCHED: &str = "searched";
pub(crate) const PAGE: usize = 1000;
/// Limit of the reads from one store at a time, and so of their file descriptors.
const MAX_READS: usize = 32;

type Connection = (Arc<dyn Bucket>, Arc<Semaphore>);

/// The connections of a server to the stores with blocks.
#[derive(Debug)]
pub struct Buckets {
    credentials: Option<PathBuf>,
    known: Mutex<Vec<(BlockPlace, Connection)>>,
    originals: Originals,
}

impl Buckets {
    /// `credentials` is the directory with the keys of the backup.
    pub fn new(credentials: Option<PathBuf>) -> Self {
        Self { credentials, known: Mutex::default(), originals: Originals::default() }
    }

    /// Returns each place where an era may be. All but the one in the settings are only read.
    ///
    /// # Errors
    /// If the namespace has no such era, or an invalid place for it.
    pub fn shelves(&self, eras: &Eras, era: u32) -> Result<Vec<Shelf>, StoreError> {
        let unknown = || StoreErrorKind::Rejected.error(format!("the era {era} is unknown"));
        let name = eras.get(era).ok_or_else(unknown)?.name;
        let open = |place: &BlockPlace| -> Result<Shelf, StoreError> {
            Ok(Shelf {
                bucket: self.originals.open(self, eras, place)?,
                ..self.shelf(place, name)?
            })
        };
        eras.places(era).map(open).collect()
    }

    /// Returns the era with this name at one place.
    ///
    /// # Errors
    /// If the place is invalid.
    pub fn shelf(&self, place: &BlockPlace, era: u64) -> Result<Shelf, StoreError> {
        let ((bucket, reads), path) = (self.connect(place)?, era_path(&place.prefix, era));
        Ok(Shelf { bucket, reads, path, era, retry_time: SHORT_RETRY_TIME })
    }

    /// Like [`Self::shelves`], for an era that this cluster writes.
    ///
    /// # Errors
    /// Also if the era is not at the place in the settings.
    pub fn own_shelf(&self, eras: &Eras, era: u32) -> Result<Shelf, StoreError> {
        let shelf = self.shelves(eras, era)?.into_iter().next().filter(|_| eras.is_own(era));
        shelf.ok_or_else(|| StoreErrorKind::Rejected.error("the store has changed"))
    }

    pub(crate) fn bucket(&self, place: &BlockPlace) -> Result<Arc<dyn Bucket>, StoreError> {
        Ok(self.connect(place)?.0)
    }

    fn connect(&self, place: &BlockPlace) -> Result<Connection, StoreError> {
        let mut known = self.known.lock();
        if let Some((_, connection)) = known.iter().find(|(at, _)| at == place) {
            return Ok(connection.clone());
        }
        let invalid = |message: String| StoreErrorKind::Rejected.error(message);
        let stores =
            Stores::connect(&place.location().map_err(invalid)?, self.credentials.clone())?;
        let bucket = stores.bucket().ok_or_else(|| invalid(format!("{place} is no bucket")))?;
        let connection = (bucket, Arc::new(Semaphore::new(MAX_READS)));
        known.push((place.clone(), connection.clone()));
        Ok(connection)
    }
}

/// An era at one place. All methods fail with the error of its store.
#[derive(Clone, Debug)]
pub struct Shelf {
    bucket: Arc<dyn Bucket>,
    reads: Arc<Semaphore>,
    /// Ends with a slash.
    path: String,
    pub(crate) era: u64,
    /// Time in which a request is repeated.
    pub(crate) retry_time: Duration,
}

/// Limits the time of a request.
pub(crate) async fn once<T>(request: Reply<'_, T>) -> Result<T, StoreError> {
    match timeout(TIMEOUT, request).await {
        Ok(Ok(value)) => Ok(value),
        Ok(Err(OperationError::Store(error))) => Err(error),
        Ok(Err(other)) => Err(StoreErrorKind::Server.error(other.to_string())),
        Err(_) => Err(StoreErrorKind::Unreachable.error("the store of the blocks does not answer")),
    }
}

/// Repeats `attempt` for up to `retry_time`, if its error may pass by itself.
pub(crate) async fn retry<T, F: Future<Output = Result<T, StoreError>>>(
    retry_time: Duration,
    attempt: impl Fn() -> F,
) -> Result<T, StoreError> {
    use StoreErrorKind::{Server, Throttled, Unreachable};
    let (deadline, mut pause) = (Instant::now() + retry_time, Duration::from_millis(100));
    loop {
        match attempt().await {
            Err(StoreError { kind: Unreachable | Throttled | Server, .. })
                if Instant::now() + pause < deadline => {}
            result => return result,
        }
        sleep(pause).await;
        pause = (pause * 2).min(Duration::from_secs(3));
    }
}

impl Shelf {
    pub(crate) fn layout(&self, block: Block) -> Layout {
        Layout::new(self.era, block)
    }

    fn whole(&self, name: &str) -> String {
        format!("{}{name}", self.path)
    }

    /// Reads a range. An object that is missing or too short gives fewer bytes.
    pub(crate) async fn get(&self, name: &str, range: Range<u64>) -> Result<Bytes, StoreError> {
        let attempt = || {
            once(Box::pin(async {
                let _turn = self.reads.acquire().await;
                self.bucket.get_range(self.whole(name), range.clone()).await
            }))
        };
        Ok(retry(self.retry_time, attempt).await?.unwrap_or_default())
    }

    pub(crate) async fn put(&self, name: &str, value: Bytes) -> Result<(), StoreError> {
        let attempt = || once(self.bucket.put(self.whole(name), value.clone(), IfExists::Replace));
        retry(self.retry_time, attempt).await
    }

    pub(crate) async fn put_parts(&self, name: &str) -> Result<Parts, StoreError> {
        retry(self.retry_time, || once(self.bucket.put_parts(self.whole(name)))).await
    }

    pub(crate) async fn delete(
        &self,
        names: impl IntoIterator<Item = String>,
    ) -> Result<(), StoreError> {
        let names = Vec::from_iter(names.into_iter().map(|name| self.whole(&name)));
        for names in names.chunks(MAX_DELETES) {
            retry(self.retry_time, || once(self.bucket.delete(names.to_vec()))).await?;
        }
        Ok(())
    }

    async fn time_ms(&self, name: &str) -> Result<Option<i64>, StoreError> {
        Ok(String::from_utf8_lossy(&self.get(name, 0..32).await?).trim().parse().ok())
    }

    pub async fn searched_ms(&self) -> Result<Option<i64>, StoreError> {
        self.time_ms(SEARCHED).await
    }

    pub async fn set_searched_ms(&self, time_ms: i64) -> Result<(), StoreError> {
        self.put(SEARCHED, format!("{time_ms}\n").into()).await
    }

    /// Reads the time of the last verification, in ms since the epoch.
    pub async fn verified_ms(&self) -> Result<Option<i64>, StoreError> {
        self.time_ms(VERIFIED).await
    }

    pub async fn set_verified_ms(&self, time_ms: i64) -> Result<(), StoreError> {
        self.put(VERIFIED, format!("{time_ms}\n").into()).await
    }

    /// Lists the directories of the era, for [`Self::list`].
    pub async fn directories(&self) -> Result<Vec<String>, StoreError> {
        retry(self.retry_time, || once(self.bucket.directories(self.path.clone()))).await
    }

    /// Lists a page of the versions whose objects have the right size. It starts `after` a name,
    /// and also returns that for the next page, if there is one.
    pub async fn list(
        &self,
        directory: &str,
        after: Option<String>,
    ) -> Result<(Vec<Block>, Option<String>), StoreError> {
        let attempt = || once(self.bucket.list(directory.to_owned(), after.clone(), PAGE));
        // A failure makes a long verification start again.
        let page = retry(10 * self.retry_time, attempt).await?;
        let versions = page.iter().filter_map(|entry| {
            Layout::recognize(entry.name.strip_prefix(&self.path)?, entry.size)
        });
        Ok((versions.collect(), page.get(PAGE - 1).map(|last| last.name.clone())))
    }
}
