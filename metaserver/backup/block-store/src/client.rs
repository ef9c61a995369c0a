//! Sends requests for the objects of an era to a store, with the retries of [`Requests`].

use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use metafs_backup::objects::Requests;
use metafs_backup::{StoreError, StoreErrorKind};
use metafs_backup_stores::{Bucket, Stores, era_path};
use metafs_load::Gate;
use metafs_namespace::block_backup::{Eras, Piece};
use metafs_namespace::settings::BlockPlace;
use parking_lot::Mutex;

use crate::homes::Originals;
use crate::layout::Layout;
use crate::multipart::Multipart;

/// For how long a request is retried if no client waits for it. It is short, because the leader
/// repeats whole jobs.
pub(crate) const SHORT_RETRY_TIME: Duration = Duration::from_secs(1);
/// The record with the time of the last verification. Its absence shows that a store was emptied.
const VERIFIED: &str = "verified";
/// The record with the time of the last search for garbage.
const SEARCHED: &str = "searched";
/// The number of entries that one listing request asks for.
pub(crate) const PAGE: usize = 1000;
/// Limit of concurrent reads from one store, and so of their file descriptors.
const MAX_READS: usize = 32;

type Connection = (Arc<dyn Bucket>, Requests, Gate);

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

    /// Returns a client for each place where an era may be. All but the one for the place in the
    /// settings are read-only.
    ///
    /// # Errors
    /// If the namespace has no such era, or an invalid place for it.
    pub fn clients(&self, eras: &Eras, era: u32) -> Result<Vec<BlockObjectClient>, StoreError> {
        let unknown = || StoreErrorKind::Rejected.error(format!("the era {era} is unknown"));
        let name = eras.get(era).ok_or_else(unknown)?.name;
        let open = |place: &BlockPlace| -> Result<BlockObjectClient, StoreError> {
            let bucket = self.originals.open(self, eras, place)?;
            let client = self.client(place, name)?;
            let requests = client.requests.through(bucket.clone());
            Ok(BlockObjectClient { bucket, requests, ..client })
        };
        eras.places(era).map(open).collect()
    }

    /// Returns the client for the era with this name at one place.
    ///
    /// # Errors
    /// If the place is invalid.
    pub fn client(&self, place: &BlockPlace, era: u64) -> Result<BlockObjectClient, StoreError> {
        let (bucket, requests, reads) = self.connect(place)?;
        let path = era_path(&place.prefix, era);
        Ok(BlockObjectClient { bucket, requests, reads, path, era, retry_time: SHORT_RETRY_TIME })
    }

    /// Returns the client for an era that this cluster writes.
    ///
    /// # Errors
    /// If the era is unknown, or is not at the place in the settings.
    pub fn own_client(&self, eras: &Eras, era: u32) -> Result<BlockObjectClient, StoreError> {
        let client = self.clients(eras, era)?.into_iter().next().filter(|_| eras.is_own(era));
        client.ok_or_else(|| StoreErrorKind::Rejected.error("the store has changed"))
    }

    pub fn bucket(&self, place: &BlockPlace) -> Result<Arc<dyn Bucket>, StoreError> {
        Ok(self.connect(place)?.0)
    }

    /// Lets `name` lead to the store of another place, as a gateway does.
    #[cfg(test)]
    pub(crate) fn route(&self, name: &BlockPlace, store: &BlockPlace) {
        let connection = self.connect(store).unwrap();
        self.known.lock().push((name.clone(), connection));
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
        let requests = Requests::new(bucket.clone());
        let connection = (bucket, requests, Gate::new(MAX_READS));
        known.push((place.clone(), connection.clone()));
        Ok(connection)
    }
}

/// A client for the objects of one era at one place. All methods fail with the error of its store.
#[derive(Clone, Debug)]
pub struct BlockObjectClient {
    bucket: Arc<dyn Bucket>,
    requests: Requests,
    reads: Gate,
    /// The era's directory. It ends with a slash.
    path: String,
    pub(crate) era: u64,
    /// For how long a request is retried.
    pub(crate) retry_time: Duration,
}

fn time_ms(record: &[u8]) -> Option<i64> {
    String::from_utf8_lossy(record).trim().parse().ok()
}

impl BlockObjectClient {
    pub(crate) fn layout(&self, piece: Piece) -> Layout {
        Layout::new(self.era, piece)
    }

    pub(crate) fn full_name(&self, name: &str) -> String {
        format!("{}{name}", self.path)
    }

    fn requests(&self) -> Requests {
        self.requests.retrying(self.retry_time)
    }

    /// Reads a range. An object that is missing or too short gives fewer bytes.
    pub(crate) async fn get(&self, name: &str, range: Range<u64>) -> Result<Bytes, StoreError> {
        let attempt = || async {
            let _turn = self.reads.enter().await;
            self.bucket.get_range(self.full_name(name), range.clone()).await
        };
        Ok(self.requests().send(attempt).await?.unwrap_or_default())
    }

    /// Stores an object whose name always means the same bytes.
    pub(crate) async fn put(&self, name: &str, value: Bytes) -> Result<(), StoreError> {
        self.requests().put(&self.full_name(name), value).await
    }

    pub(crate) async fn put_parts(&self, name: &str) -> Result<Multipart, StoreError> {
        Multipart::start(self.bucket.clone(), self.requests(), self.full_name(name)).await
    }

    pub(crate) async fn delete(
        &self,
        names: impl IntoIterator<Item = String>,
    ) -> Result<(), StoreError> {
        let names = Vec::from_iter(names.into_iter().map(|name| self.full_name(&name)));
        self.requests().delete(&names).await
    }

    /// Deletes what killed writers have left in one of [`Self::directories`], or else in the era's.
    pub(crate) async fn remove_leftovers(&self, directory: Option<&str>) -> Result<(), StoreError> {
        let directory = directory.unwrap_or(&self.path);
        self.requests().send(|| self.bucket.remove_leftovers(directory.to_owned())).await
    }

    /// Reads a *record*: a small value that changes, unlike the objects of blocks. It may be
    /// damaged, and is empty if it is archived.
    pub async fn record(&self, name: &str) -> Result<Option<Bytes>, StoreError> {
        self.requests().record(&self.full_name(name)).await
    }

    /// Writes a record. That also works in a bucket that forbids overwrites.
    pub async fn set_record(&self, name: &str, value: Bytes) -> Result<(), StoreError> {
        self.requests().set_record(&self.full_name(name), value).await
    }

    pub async fn delete_record(&self, name: &str) -> Result<(), StoreError> {
        self.requests().delete_record(&self.full_name(name)).await
    }

    pub async fn searched_ms(&self) -> Result<Option<i64>, StoreError> {
        Ok(self.record(SEARCHED).await?.as_deref().and_then(time_ms))
    }

    pub async fn set_searched_ms(&self, time_ms: i64) -> Result<(), StoreError> {
        self.set_record(SEARCHED, format!("{time_ms}\n").into()).await
    }

    /// Tells cheaply whether the era was ever verified, usually with one request. The time may be
    /// that of an earlier verification, or 0. `None`: there was none, or the store was emptied.
    pub async fn verified_ms(&self) -> Result<Option<i64>, StoreError> {
        let first = self.requests().peek_record(&self.full_name(VERIFIED)).await?;
        match first.as_deref().map(time_ms) {
            Some(None) => self.read_verified_ms(Some(0)).await,
            time => Ok(time.flatten()),
        }
    }

    /// Reads the time of the last verification, in ms since the epoch.
    ///
    /// The `known` time saves requests, and stands in for an archived one.
    pub async fn last_verified_ms(&self, known: Option<i64>) -> Result<Option<i64>, StoreError> {
        match self.verified_ms().await? {
            first if first.is_none() || first == known => Ok(first),
            _ => self.read_verified_ms(known).await,
        }
    }

    async fn read_verified_ms(&self, if_archived: Option<i64>) -> Result<Option<i64>, StoreError> {
        let last = self.record(VERIFIED).await?;
        Ok(last.and_then(|last| if last.is_empty() { if_archived } else { time_ms(&last) }))
    }

    pub async fn set_verified_ms(&self, time_ms: i64) -> Result<(), StoreError> {
        self.set_record(VERIFIED, format!("{time_ms}\n").into()).await
    }

    /// Lists the first objects in the era's directory whose names begin with `start`.
    pub(crate) async fn first_names(
        &self,
        start: &str,
        limit: usize,
    ) -> Result<Vec<String>, StoreError> {
        let listed =
            self.requests().send(|| self.bucket.list(self.full_name(start), None, limit)).await?;
        let names = listed.iter().filter_map(|entry| entry.name.strip_prefix(&self.path));
        Ok(names.map(str::to_owned).collect())
    }

    /// Lists the directories of the era, for [`Self::list`].
    pub async fn directories(&self) -> Result<Vec<String>, StoreError> {
        self.requests().send(|| self.bucket.directories(self.path.clone())).await
    }

    /// Lists a page of pieces, without the objects that have a wrong size. The page starts `after`
    /// a name. Also returns the name after which the next page starts, if there is one.
    pub async fn list(
        &self,
        directory: &str,
        after: Option<String>,
    ) -> Result<(Vec<Piece>, Option<String>), StoreError> {
        self.page(directory, after, true).await
    }

    /// Like [`Self::list`], without the objects whose storage class is an archive.
    pub async fn list_readable(
        &self,
        directory: &str,
        after: Option<String>,
    ) -> Result<(Vec<Piece>, Option<String>), StoreError> {
        self.page(directory, after, false).await
    }

    /// Lists all pieces of the blocks with these ids.
    pub(crate) async fn pieces_of(&self, blocks: &[u64]) -> Result<Vec<Piece>, StoreError> {
        let mut all = Vec::new();
        for block in blocks {
            let start = self.full_name(&Layout::prefix(*block));
            let mut next = Some(None);
            while let Some(after) = next {
                let (page, last) = self.list(&start, after).await?;
                all.extend(page);
                next = last.map(Some);
            }
        }
        Ok(all)
    }

    async fn page(
        &self,
        directory: &str,
        after: Option<String>,
        with_archived: bool,
    ) -> Result<(Vec<Piece>, Option<String>), StoreError> {
        let attempt = || self.bucket.list(directory.to_owned(), after.clone(), PAGE);
        // Retry for longer, because a failure makes a long verification start again.
        let page = self.requests.retrying(10 * self.retry_time).send(attempt).await?;
        let wanted = page.iter().filter(|entry| with_archived || !entry.is_archived);
        let pieces = wanted.filter_map(|entry| {
            Layout::recognize(entry.name.strip_prefix(&self.path)?, entry.size)
        });
        Ok((pieces.collect(), page.get(PAGE - 1).map(|last| last.name.clone())))
    }
}
