//! Sends requests for the objects of an era to a store, by the rules of [`Requests`].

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

/// Time in which a request that no client waits for is repeated. The leader repeats whole jobs.
pub(crate) const SHORT_RETRY_TIME: Duration = Duration::from_secs(1);
/// The record with the time of the last verification. Its absence shows that a store was emptied.
const VERIFIED: &str = "verified";
/// Likewise for the last search for garbage.
const SEARCHED: &str = "searched";
pub(crate) const PAGE: usize = 1000;
/// Limit of the reads from one store at a time, and so of their file descriptors.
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

    /// Returns each place where an era may be. All but the one in the settings are only read.
    ///
    /// # Errors
    /// If the namespace has no such era, or an invalid place for it.
    pub fn shelves(&self, eras: &Eras, era: u32) -> Result<Vec<Shelf>, StoreError> {
        let unknown = || StoreErrorKind::Rejected.error(format!("the era {era} is unknown"));
        let name = eras.get(era).ok_or_else(unknown)?.name;
        let open = |place: &BlockPlace| -> Result<Shelf, StoreError> {
            let (bucket, shelf) =
                (self.originals.open(self, eras, place)?, self.shelf(place, name)?);
            let requests = shelf.requests.through(bucket.clone());
            Ok(Shelf { bucket, requests, ..shelf })
        };
        eras.places(era).map(open).collect()
    }

    /// Returns the era with this name at one place.
    ///
    /// # Errors
    /// If the place is invalid.
    pub fn shelf(&self, place: &BlockPlace, era: u64) -> Result<Shelf, StoreError> {
        let ((bucket, requests, reads), path) =
            (self.connect(place)?, era_path(&place.prefix, era));
        Ok(Shelf { bucket, requests, reads, path, era, retry_time: SHORT_RETRY_TIME })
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
        let requests = Requests::new(bucket.clone());
        let connection = (bucket, requests, Gate::new(MAX_READS));
        known.push((place.clone(), connection.clone()));
        Ok(connection)
    }
}

/// An era at one place. All methods fail with the error of its store.
#[derive(Clone, Debug)]
pub struct Shelf {
    bucket: Arc<dyn Bucket>,
    requests: Requests,
    reads: Gate,
    /// Ends with a slash.
    path: String,
    pub(crate) era: u64,
    /// Time in which a request is repeated.
    pub(crate) retry_time: Duration,
}

fn time_ms(record: &[u8]) -> Option<i64> {
    String::from_utf8_lossy(record).trim().parse().ok()
}

impl Shelf {
    pub(crate) fn layout(&self, piece: Piece) -> Layout {
        Layout::new(self.era, piece)
    }

    pub(crate) fn whole(&self, name: &str) -> String {
        format!("{}{name}", self.path)
    }

    fn requests(&self) -> Requests {
        self.requests.retrying(self.retry_time)
    }

    /// Reads a range. An object that is missing or too short gives fewer bytes.
    pub(crate) async fn get(&self, name: &str, range: Range<u64>) -> Result<Bytes, StoreError> {
        let attempt = || async {
            let _turn = self.reads.enter().await;
            self.bucket.get_range(self.whole(name), range.clone()).await
        };
        Ok(self.requests().send(attempt).await?.unwrap_or_default())
    }

    /// Stores an object whose name always means the same bytes.
    pub(crate) async fn put(&self, name: &str, value: Bytes) -> Result<(), StoreError> {
        self.requests().put(&self.whole(name), value).await
    }

    pub(crate) async fn put_parts(&self, name: &str) -> Result<Multipart, StoreError> {
        Multipart::start(self.bucket.clone(), self.requests(), self.whole(name)).await
    }

    pub(crate) async fn delete(
        &self,
        names: impl IntoIterator<Item = String>,
    ) -> Result<(), StoreError> {
        let names = Vec::from_iter(names.into_iter().map(|name| self.whole(&name)));
        self.requests().delete(&names).await
    }

    /// Deletes what killed writers have left in one of [`Self::directories`], or else in the era's.
    pub(crate) async fn remove_leftovers(&self, directory: Option<&str>) -> Result<(), StoreError> {
        let directory = directory.unwrap_or(&self.path);
        self.requests().send(|| self.bucket.remove_leftovers(directory.to_owned())).await
    }

    /// Reads a small value that changes. It may be damaged, and is empty if it is archived.
    pub async fn record(&self, name: &str) -> Result<Option<Bytes>, StoreError> {
        self.requests().record(&self.whole(name)).await
    }

    /// It also works in a bucket that forbids overwrites.
    pub async fn set_record(&self, name: &str, value: Bytes) -> Result<(), StoreError> {
        self.requests().set_record(&self.whole(name), value).await
    }

    pub async fn delete_record(&self, name: &str) -> Result<(), StoreError> {
        self.requests().delete_record(&self.whole(name)).await
    }

    pub async fn searched_ms(&self) -> Result<Option<i64>, StoreError> {
        Ok(self.record(SEARCHED).await?.as_deref().and_then(time_ms))
    }

    pub async fn set_searched_ms(&self, time_ms: i64) -> Result<(), StoreError> {
        self.set_record(SEARCHED, format!("{time_ms}\n").into()).await
    }

    /// Reads the time of some verification, or 0, usually with one request. `None`: there was none.
    pub async fn verified_ms(&self) -> Result<Option<i64>, StoreError> {
        let first = self.requests().peek_record(&self.whole(VERIFIED)).await?;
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

    /// Lists the directories of the era, for [`Self::list`].
    pub async fn directories(&self) -> Result<Vec<String>, StoreError> {
        self.requests().send(|| self.bucket.directories(self.path.clone())).await
    }

    /// Lists a page of the pieces whose objects have the right size. It starts `after` a name,
    /// and also returns that for the next page, if there is one.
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
            let (start, mut next) = (self.whole(&Layout::prefix(*block)), Some(None));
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
        // A failure makes a long verification start again.
        let page = self.requests.retrying(10 * self.retry_time).send(attempt).await?;
        let wanted = page.iter().filter(|entry| with_archived || !entry.is_archived);
        let pieces = wanted.filter_map(|entry| {
            Layout::recognize(entry.name.strip_prefix(&self.path)?, entry.size)
        });
        Ok((pieces.collect(), page.get(PAGE - 1).map(|last| last.name.clone())))
    }
}
