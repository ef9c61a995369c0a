//! Compares two versions of a tree. Each step is one short query, so commands are applied between.
//!
//! A diff shows names from all directories, so the caller must be allowed to list each of them in
//! both versions. That holds in an open cluster too, as in HDFS.

use metafs_namespace::snapshots::{self, Change, ChangeKind, DiffPage, FileRef};
use metafs_namespace::{Caller, ErrorKind, Failure, FsError, ListCheck, path};
use tokio::sync::Semaphore;

use crate::backend::{Backend, CommittedView, Freshness};
use crate::counts;

/// Rows that one query compares.
const STEP: usize = 200;

/// A page ends after this number of steps, or when its paths have this number of bytes.
const PAGE_STEPS: usize = 500;
const PAGE_BYTES: usize = 1 << 20;

/// Entries of a report that needs no permit.
const SMALL_REPORT: usize = 1000;

/// Limits of a report, which is one response: its entries, and the bytes of their paths.
const MAX_CHANGES: usize = 100_000;
const MAX_BYTES: usize = 16 << 20;

/// Limits the large reports that this process collects, and so their memory.
static LARGE_REPORTS: Semaphore = Semaphore::const_new(4);

/// A request for the differences below `path`. An empty name stands for the present tree.
#[derive(Clone, Copy)]
pub struct Diff<'a> {
    pub backend: &'a dyn Backend,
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

/// The compared directory in both versions.
type Versions = [FileRef; 2];

impl Diff<'_> {
    /// Returns all differences.
    ///
    /// # Errors
    /// Io if there are too many; as [`Self::listing`].
    pub async fn report(self) -> Result<Report, FsError> {
        let versions = self.authorize().await?;
        let mut all = self.page(versions, "", SMALL_REPORT).await?;
        let (mut bytes, mut permit) = (path_bytes(&all.changes), None);
        while let Some(cursor) = all.next {
            if permit.is_none() {
                permit = LARGE_REPORTS.acquire().await.ok();
            }
            let page = self.page(versions, &cursor, SMALL_REPORT).await?;
            bytes += path_bytes(&page.changes);
            all.changes.extend(page.changes);
            all.next = page.next;
            if all.changes.len() > MAX_CHANGES || bytes > MAX_BYTES {
                return Err(self.too_large());
            }
        }
        // A caller that names an inode id may not learn the real path.
        let keeps_path = self.from == self.to || path::is_reserved(self.path);
        Ok(Report {
            root: if keeps_path { self.path.to_owned() } else { all.root },
            changes: snapshots::report(all.changes, all.is_from_earlier),
        })
    }

    /// Returns about `limit` differences after `cursor`, which is empty at first.
    ///
    /// # Errors
    /// FileNotFound; AccessControl; Snapshot; IllegalArgument for the cursor; Standby or Retriable.
    pub async fn listing(self, cursor: &str, limit: usize) -> Result<ListingPage, FsError> {
        let page = self.page(self.authorize().await?, cursor, limit).await?;
        let mut listing = ListingPage {
            is_from_earlier: page.is_from_earlier,
            cursor: page.next.unwrap_or_default(),
            ..ListingPage::default()
        };
        for Change { kind, path, target, inode, is_directory, directory } in page.changes {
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

    /// Checks the request and the caller's permissions. Returns what the names stand for.
    async fn authorize(self) -> Result<Versions, FsError> {
        let Self { backend, freshness, caller, path, .. } = self;
        let start = |view: &CommittedView<'_>| self.step(view, "", 1);
        let (_, versions) = backend.query(freshness, start).await?;
        for version in versions.into_iter().filter(|_| !caller.superuser) {
            let mut check = ListCheck::default();
            loop {
                let step = |view: &CommittedView<'_>| {
                    let Some(top) = view.path_of(version)? else { return Ok(None) };
                    let mut next = check.clone();
                    let is_complete = view.check_listable(caller, &top, &mut next, counts::STEP)?;
                    Ok((!is_complete).then_some(next))
                };
                let unfinished = backend.query(freshness, step).await;
                match unfinished.map_err(|error| self.conceal(error))? {
                    None => break,
                    Some(next) if next.cost < counts::LIMIT => check = next,
                    Some(_) => return Err(counts::too_long(caller, path, "Compare")),
                }
                tokio::task::yield_now().await;
            }
        }
        Ok(versions)
    }

    /// Runs steps until they have found `limit` differences, or the page is large or late.
    async fn page(
        self,
        versions: Versions,
        cursor: &str,
        limit: usize,
    ) -> Result<DiffPage, FsError> {
        let step = async |cursor: &str| {
            let step = |view: &CommittedView<'_>| self.step(view, cursor, limit.min(STEP));
            match self.backend.query(self.freshness, step).await? {
                (page, now) if now == versions => Ok(page),
                // The permissions were checked for others.
                _ => {
                    let message = format!("{} or its snapshots were replaced; retry", self.path);
                    Err(FsError::new(ErrorKind::Retriable, message))
                }
            }
        };
        let mut page = step(cursor).await?;
        let (mut steps, mut bytes) = (1, path_bytes(&page.changes));
        tokio::task::yield_now().await;
        while page.changes.len() < limit
            && steps < PAGE_STEPS
            && bytes < PAGE_BYTES
            && let Some(cursor) = &page.next
        {
            let DiffPage { changes, next, .. } = step(cursor).await?;
            (steps, bytes, page.next) = (steps + 1, bytes + path_bytes(&changes), next);
            page.changes.extend(changes);
            tokio::task::yield_now().await;
        }
        Ok(page)
    }

    fn step(
        self,
        view: &CommittedView<'_>,
        cursor: &str,
        budget: usize,
    ) -> Result<(DiffPage, Versions), Failure> {
        let Self { caller, path, from, to, .. } = self;
        let page = view.snapshot_diff(caller, path, from, to, cursor, budget)?;
        let find = |path: &str| -> Result<FileRef, Failure> {
            let missing = || FsError::new(ErrorKind::FileNotFound, "The directory does not exist");
            Ok(view.find(caller, path)?.ok_or_else(missing)?.file_ref())
        };
        let inode = find(path)?.inode;
        let version =
            |name| find(&super::path_of(&page.root, name)).map(|top| FileRef { inode, ..top });
        let versions = [version(from)?, version(to)?];
        Ok((page, versions))
    }

    /// Keeps a denial from naming a path that the caller knows only by its inode id.
    fn conceal(self, error: FsError) -> FsError {
        if error.kind != ErrorKind::AccessControl || !path::is_reserved(self.path) {
            return error;
        }
        let (user, path) = (&self.caller.user, self.path);
        FsError::new(error.kind, format!("Permission denied: {user} may not list all of {path}"))
    }

    fn too_large(self) -> FsError {
        let message = format!(
            "The diff of {} is too large for one response, which has at most {MAX_CHANGES} entries \
             and {} MiB of paths. Compare a subdirectory, or two snapshots: clients read their \
             diff in pages",
            self.path,
            MAX_BYTES >> 20
        );
        FsError::new(ErrorKind::Io, message)
    }
}

fn path_bytes(changes: &[Change]) -> usize {
    changes.iter().map(|one| one.path.len() + one.target.as_ref().map_or(0, String::len)).sum()
}
