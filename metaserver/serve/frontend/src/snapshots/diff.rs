//! Compares two versions of a tree. Each step is one short query, so commands are applied between.

use std::time::{Duration, Instant};

use metafs_load::disk;
use metafs_namespace::snapshots::{self, Change, ChangeKind, DiffPage, DiffStart};
use metafs_namespace::{Caller, ErrorKind, FsError, path};
use metafs_ports::Client;

use super::room::Room;
use crate::backend::{Backend, CommittedView, Freshness};

/// Rows that one query compares.
const STEP: usize = 200;

/// A page ends after this time, or when its paths have this number of bytes.
const PAGE_TIME: Duration = Duration::from_secs(1);
const PAGE_BYTES: usize = 1 << 20;

/// Limits of a report, which is one response: its entries, the bytes of their paths, and its time.
const MAX_CHANGES: usize = 100_000;
const MAX_BYTES: usize = 16 << 20;
const MAX_TIME: Duration = Duration::from_mins(5);

/// A request for the differences below `path`. An empty name stands for the present tree.
#[derive(Clone, Copy)]
pub struct Diff<'a> {
    pub backend: &'a dyn Backend,
    pub client: &'a Client,
    pub freshness: Freshness,
    pub caller: &'a Caller,
    pub path: &'a str,
    pub from: &'a str,
    pub to: &'a str,
}

/// The plain form of a diff.
pub struct Report {
    pub root: String,
    /// In HDFS's order, and in the direction of the request.
    pub changes: Vec<Change>,
}

/// A page of the listing form, from which the client builds the report.
#[derive(Default)]
pub struct ListingPage {
    pub modified: Vec<ListingEntry>,
    pub created: Vec<ListingEntry>,
    /// Also the sources of renames.
    pub deleted: Vec<ListingEntry>,
    pub is_from_earlier: bool,
    /// The start of the next page; empty after the last one.
    pub cursor: String,
}

pub struct ListingEntry {
    pub path: String,
    pub target: Option<String>,
    pub inode: u64,
    pub directory: u64,
    /// It is a modified directory, or a rename.
    pub is_reference: bool,
}

impl Diff<'_> {
    /// Returns all differences.
    ///
    /// # Errors
    /// Io if there are too many; as [`Self::listing`].
    pub async fn report(self) -> Result<Report, FsError> {
        let mut room = Room::take(self.client).await;
        let is_full = |room: &Room| room.entries > MAX_CHANGES || room.path_bytes > MAX_BYTES;
        let DiffPage { root, changes, is_from_earlier, next, .. } =
            self.collect(&mut room, "", STEP, MAX_TIME, is_full).await?;
        if next.is_some() || is_full(&room) {
            return Err(self.too_large());
        }
        let sort = move || snapshots::report(changes, is_from_earlier);
        // Sorting a large one takes too long for a turn.
        let changes = if room.is_large() { disk::read(sort).await } else { sort() };
        // A caller that names an inode id may not learn the real path.
        let keeps_path = self.from == self.to || path::is_reserved(self.path);
        Ok(Report { root: if keeps_path { self.path.to_owned() } else { root }, changes })
    }

    /// Returns about `limit` differences after `cursor`, which is empty at first.
    ///
    /// # Errors
    /// FileNotFound; AccessControl; Snapshot; IllegalArgument for the cursor; Standby or Retriable.
    pub async fn listing(self, cursor: &str, limit: usize) -> Result<ListingPage, FsError> {
        let mut room = Room::take(self.client).await;
        let is_full = |room: &Room| room.entries >= limit || room.path_bytes >= PAGE_BYTES;
        let page = self.collect(&mut room, cursor, limit.min(STEP), PAGE_TIME, is_full).await?;
        if !page.may_end() {
            let message = format!(
                "{} had too many entries between the two snapshots; compare closer ones",
                self.path
            );
            return Err(FsError::new(ErrorKind::Io, message));
        }
        let mut listing = ListingPage {
            is_from_earlier: page.is_from_earlier,
            cursor: page.next_page().unwrap_or_default().into(),
            ..ListingPage::default()
        };
        for Change { kind, path, target, inode, is_directory, directory, .. } in page.changes {
            let (list, is_reference) = match kind {
                ChangeKind::Modified => (&mut listing.modified, is_directory),
                ChangeKind::Created => (&mut listing.created, false),
                ChangeKind::Deleted => (&mut listing.deleted, false),
                ChangeKind::Renamed => (&mut listing.deleted, true),
            };
            list.push(ListingEntry { path, target, inode, directory, is_reference });
        }
        Ok(listing)
    }

    /// Runs steps of `budget` rows until the diff is complete, or full or late where a page may
    /// end.
    async fn collect(
        self,
        room: &mut Room,
        cursor: &str,
        budget: usize,
        time: Duration,
        is_full: impl Fn(&Room) -> bool,
    ) -> Result<DiffPage, FsError> {
        let started = Instant::now();
        let mut all = self.step(room, &cursor.into(), budget).await?;
        while !(all.may_end() && (is_full(room) || started.elapsed() >= time))
            && started.elapsed() < MAX_TIME
            && let Some(start) = all.next.take()
        {
            tokio::task::yield_now().await;
            let more = self.step(room, &start, budget).await?;
            if more.versions != all.versions {
                let message = format!("{} or its snapshots were replaced; retry", self.path);
                return Err(FsError::new(ErrorKind::Retriable, message));
            }
            all.append(more);
        }
        Ok(all)
    }

    async fn step(
        self,
        room: &mut Room,
        start: &DiffStart,
        budget: usize,
    ) -> Result<DiffPage, FsError> {
        let Self { backend, freshness, caller, path, from, to, .. } = self;
        let step =
            |view: &CommittedView<'_>| view.snapshot_diff(caller, path, from, to, start, budget);
        let page = backend.query(freshness, step).await?;
        let bytes = page.changes.iter().map(Change::path_bytes).sum();
        room.add(page.changes.len(), bytes).await?;
        Ok(page)
    }

    fn too_large(self) -> FsError {
        let message = format!(
            "The diff of {} is too large for one response, which has at most {MAX_CHANGES} entries \
             and {} MiB of paths, and takes at most {} s. Compare a subdirectory, or two \
             snapshots: clients read their diff in pages",
            self.path,
            MAX_BYTES >> 20,
            MAX_TIME.as_secs()
        );
        FsError::new(ErrorKind::Io, message)
    }
}
