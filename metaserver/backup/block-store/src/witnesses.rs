//! The witnesses in an era's directory, which show how far a bucket was set back.
//!
//! A witness is an empty object with a rising number. None is ever overwritten, and old ones need
//! not be deleted, so they work in any bucket.
//!
//! A witness is *valid* only together with its predecessor. A bucket may be set back between the
//! leader's listing and its next write, and that write must not hide the loss.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use metafs_backup::{BlockObjects, StoreError, StoreErrorKind, WitnessReader};
use metafs_namespace::block_backup::Piece;
use metafs_namespace::settings::BlockPlace;
use tokio::time::timeout;

use crate::client::{BlockObjectClient, Buckets};

const PREFIX: &str = "witness-";
/// Older witnesses are deleted after so many writes.
const TIDY_EVERY: u64 = 16;
/// The number of witnesses that a listing asks for.
const LISTED: usize = 4 * TIDY_EVERY as usize;
/// For how long a restore or a command waits for one place.
const READ_TIMEOUT: Duration = Duration::from_secs(15);

/// The digits fall, so that the newest witness is listed first.
fn name(number: u64) -> String {
    format!("{PREFIX}{:016x}", !number)
}

fn number_of(name: &str) -> Option<u64> {
    let digits = name.strip_prefix(PREFIX).filter(|digits| digits.len() == 16)?;
    u64::from_str_radix(digits, 16).ok().map(|inverse| !inverse)
}

/// The numbers of the newest witnesses of an era, the newest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Witnesses(Vec<u64>);

impl Witnesses {
    /// The highest number, or 0.
    pub fn newest(&self) -> u64 {
        self.0.first().copied().unwrap_or(0)
    }

    /// The highest number of a valid witness, or 0.
    pub fn last_valid(&self) -> u64 {
        let is_valid = |number: &u64| *number <= 1 || self.0.contains(&(number - 1));
        self.0.iter().copied().find(is_valid).unwrap_or(0)
    }

    /// Whether the bucket has lost writes. `known` is the highest number that it has confirmed.
    pub fn is_set_back(&self, known: u64) -> bool {
        self.last_valid() < known.max(self.newest())
    }
}

impl BlockObjectClient {
    pub async fn witnesses(&self) -> Result<Witnesses, StoreError> {
        let names = self.first_names(PREFIX, LISTED).await?;
        Ok(Witnesses(names.iter().filter_map(|name| number_of(name)).collect()))
    }

    /// Writes the witness after the `listed` ones, and returns its number. It stands for the
    /// objects that were stored before that listing.
    pub async fn add_witness(&self, listed: &Witnesses) -> Result<u64, StoreError> {
        let number = listed.newest().saturating_add(1);
        self.put(&name(number), Bytes::new()).await?;
        if number.is_multiple_of(TIDY_EVERY)
            && let Err(error) = self.delete(listed.0.iter().skip(1).copied().map(name)).await
        {
            tracing::debug!(%error, "cannot delete former witnesses");
        }
        Ok(number)
    }

    /// Lets the witnesses continue after a set-back, above the `known` number and the `listed`
    /// ones. That hides the loss, so the times that they stood for must be withdrawn by then.
    pub async fn resume_witnesses(
        &self,
        listed: &Witnesses,
        known: u64,
    ) -> Result<u64, StoreError> {
        let first = known.max(listed.newest()).saturating_add(1);
        self.put(&name(first), Bytes::new()).await?;
        self.add_witness(&Witnesses(vec![first])).await
    }

    /// Whether the object of a piece exists. It reads one byte, which costs less than a listing.
    pub async fn has_object(&self, piece: Piece) -> Result<bool, StoreError> {
        let name = self.layout(piece).name;
        match self.get(&name, 0..1).await {
            Ok(first) => Ok(!first.is_empty()),
            Err(error) if error.kind == StoreErrorKind::Archived => Ok(true),
            // One unreadable object must not hold up the witness of all others.
            Err(_) => Ok(self.first_names(&name, 1).await?.contains(&name)),
        }
    }
}

/// Looks for witnesses where a restore or a verification looks for objects.
#[derive(Debug)]
pub struct BucketWitnesses {
    pub buckets: Arc<Buckets>,
    /// The place that the settings or the command name. It may be a copy of the recorded one.
    pub place: Option<BlockPlace>,
    /// Whether the recorded place counts as well. A restored cluster reads from both.
    pub with_recorded: bool,
}

impl BucketWitnesses {
    async fn last_at(&self, place: &BlockPlace, era: u64) -> Result<u64, StoreError> {
        let client = self.buckets.client(place, era)?;
        let silent = |_| StoreErrorKind::Unreachable.error(format!("{place} does not answer"));
        Ok(timeout(READ_TIMEOUT, client.witnesses()).await.map_err(silent)??.last_valid())
    }
}

impl WitnessReader for BucketWitnesses {
    fn last<'a>(
        &'a self,
        objects: &'a BlockObjects,
        era: u64,
    ) -> BoxFuture<'a, Result<u64, StoreError>> {
        Box::pin(async move {
            let former = objects.former.iter().filter(|own| own.eras.contains(&era));
            let recorded = self.with_recorded.then_some(&objects.place);
            let mut places = Vec::from_iter(self.place.iter().chain(recorded));
            places.extend(former.map(|own| &own.home.place));
            places.dedup();
            let mut last = 0;
            let mut failure = None;
            for place in places {
                match self.last_at(place, era).await {
                    Ok(number) => last = last.max(number),
                    Err(error) => failure = Some(error),
                }
            }
            // If there is a copy, an original that does not answer counts as empty.
            failure.filter(|_| last == 0).map_or(Ok(last), Err)
        })
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::PathBuf;

    use metafs_namespace::settings::DirectoryLocation;
    use tempfile::TempDir;

    use super::*;

    struct Site {
        dir: TempDir,
        place: BlockPlace,
        client: BlockObjectClient,
    }

    impl Site {
        async fn with_witnesses(count: u64) -> Self {
            let dir = TempDir::new().unwrap();
            let directory = Some(DirectoryLocation { path: dir.path().display().to_string() });
            let place = BlockPlace { prefix: "p".into(), directory, ..Default::default() };
            let client = Buckets::new(None).client(&place, 1).unwrap();
            for number in 1..=count {
                let listed = client.witnesses().await.unwrap();
                assert!(!listed.is_set_back(number - 1));
                assert_eq!(client.add_witness(&listed).await.unwrap(), number);
            }
            Self { dir, place, client }
        }

        fn path(&self, number: u64) -> PathBuf {
            self.dir.path().join(self.client.full_name(&name(number)))
        }

        async fn listed(&self) -> Witnesses {
            self.client.witnesses().await.unwrap()
        }
    }

    #[tokio::test]
    async fn a_witness_that_follows_a_set_back_does_not_hide_it() {
        for kept in [0, 3] {
            let site = Site::with_witnesses(5).await;
            let before = site.listed().await;
            (kept + 1..=5).for_each(|number| fs::remove_file(site.path(number)).unwrap());
            assert!(site.listed().await.is_set_back(5));
            assert_eq!(site.client.add_witness(&before).await.unwrap(), 6);
            let listed = site.listed().await;
            assert_eq!(listed.last_valid(), kept);
            assert!(listed.is_set_back(0), "the next leader sees it too");

            let resumed = site.client.resume_witnesses(&listed, 5).await.unwrap();
            assert!(resumed > 6 && !site.listed().await.is_set_back(resumed));
        }
    }

    #[tokio::test]
    async fn an_object_that_cannot_be_read_exists_if_it_is_listed() {
        let mut site = Site::with_witnesses(0).await;
        site.client.retry_time = Duration::ZERO;
        let piece = Piece { block: 1, line: 1, start: 0, end: 1 };
        assert!(!site.client.has_object(piece).await.unwrap());
        let name = site.client.layout(piece).name;
        fs::create_dir_all(site.dir.path().join(site.client.full_name(&name))).unwrap();
        assert!(site.client.get(&name, 0..1).await.is_err());
        assert!(site.client.has_object(piece).await.unwrap());
        site.dir.close().unwrap();
        assert!(site.client.has_object(piece).await.is_err(), "an outage is no absence");
    }

    #[tokio::test]
    async fn only_a_few_witnesses_stay() {
        let site = Site::with_witnesses(2 * TIDY_EVERY + 1).await;
        assert_eq!(site.listed().await, Witnesses(vec![33, 32, 31]));
    }

    #[tokio::test]
    async fn a_restore_finds_the_witnesses_of_a_copy_and_of_its_original() {
        let (original, copy) = (Site::with_witnesses(3).await, Site::with_witnesses(2).await);
        let mut objects = BlockObjects::default();
        objects.place = original.place.clone();
        let last = async |with_recorded| {
            let (buckets, place) = (Arc::new(Buckets::new(None)), Some(copy.place.clone()));
            BucketWitnesses { buckets, place, with_recorded }.last(&objects, 1).await.ok()
        };
        assert_eq!((last(true).await, last(false).await), (Some(3), Some(2)));
        original.dir.close().unwrap();
        assert_eq!(last(true).await, Some(2));
        fs::remove_dir_all(copy.dir.path().join("p")).unwrap();
        assert_eq!(last(true).await, None, "an error is no loss");
    }
}
