//! Directory snapshots: what both protocols do besides passing a call to the namespace.
//!
//! - [`diff`]: compares two versions of a tree in steps.
//! - `room`: the memory of diffs and lists.

pub mod diff;
mod room;

use jiff::Timestamp;
use metafs_namespace::features::SNAPSHOTS;
use metafs_namespace::reply::FileStatus;
use metafs_namespace::snapshots::{
    DOT_SNAPSHOT, ListedSnapshot, MAX_SNAPSHOTS, SnapshotOp, Snapshottable,
};
use metafs_namespace::{Caller, ErrorKind, Failure, FsError, Mutation, Reply, path};
use metafs_ports::Client;

use self::room::Room;
use crate::backend::{Backend, CommittedView, Freshness};
use crate::safe_mode;
use crate::superuser::require_superuser;

/// Snapshots that one query lists. Commands are applied between the queries.
const STEP: usize = 250;

/// Limit of the paths in a list, which is one response.
const MAX_LIST_BYTES: usize = 32 << 20;

/// Returns the path of a snapshot, or `root` for the empty name, which means the present.
pub fn path_of(root: &str, name: &str) -> String {
    match name {
        "" => root.to_owned(),
        name => path::join(&path::join(root, DOT_SNAPSHOT), name),
    }
}

/// Whether `path` is a directory `.snapshot`, or below one.
pub fn is_below(path: &str) -> bool {
    path::components(path).any(|name| name == DOT_SNAPSHOT)
}

/// Moves the start of a page in a snapshot past the entries that the directory had at other times.
///
/// It takes many short queries if those are many. Any other start stays as it is.
///
/// # Errors
/// AccessControl; Standby or Retriable.
pub async fn start_of_page(
    backend: &dyn Backend,
    freshness: Freshness,
    caller: &Caller,
    path: &str,
    mut after: Vec<u8>,
) -> Result<Vec<u8>, FsError> {
    while let Some(name) =
        backend.query(freshness, |view| view.pass_other_entries(caller, path, &after)).await?
    {
        after = name;
        tokio::task::yield_now().await;
    }
    Ok(after)
}

/// Refuses a change below `.snapshot`, for calls that succeed without a mutation.
pub(crate) fn check_changeable(path: &str) -> Result<(), FsError> {
    if is_below(path) {
        let message = "Modification on a read-only snapshot is disallowed";
        return Err(FsError::new(ErrorKind::SnapshotAccessControl, message));
    }
    Ok(())
}

/// Returns the mutation that creates a snapshot. Without a name, it is named after the time in UTC.
///
/// # Errors
/// Io if the path is too long.
pub fn create(backend: &dyn Backend, root: &str, name: Option<&str>) -> Result<Mutation, FsError> {
    path::check_length("createSnapshot", root)?;
    let name = name.filter(|name| !name.is_empty());
    let name = name.map_or_else(|| default_name(backend.time_ms()), str::to_owned);
    Ok(Mutation::Snapshot(SnapshotOp::Create { path: root.to_owned(), name, schedule: None }))
}

fn default_name(time_ms: i64) -> String {
    let time = Timestamp::from_millisecond(time_ms).unwrap_or_default();
    time.strftime("s%Y%m%d-%H%M%S%.3f").to_string()
}

/// Reads the path of the new snapshot from the reply to [`create`].
///
/// # Errors
/// Io if the reply is that of another call with the same id.
pub fn created_path(reply: Reply) -> Result<String, FsError> {
    match reply {
        Reply::Path(path) => Ok(path),
        _ => Err(FsError::new(ErrorKind::Io, "The id of this call was used for another one")),
    }
}

/// Returns the mutation that disallows snapshots of `path`.
///
/// `None`: the request is valid, but the cluster has no snapshots yet.
///
/// # Errors
/// AccessControl; SafeMode; FileNotFound; PathIsNotDirectory.
pub fn disallow(
    view: &CommittedView<'_>,
    caller: &Caller,
    path: &str,
) -> Result<Option<Mutation>, Failure> {
    if view.format().has(SNAPSHOTS) {
        return Ok(Some(Mutation::Snapshot(SnapshotOp::Disallow { path: path.to_owned() })));
    }
    require_superuser(caller)?;
    safe_mode::check_off(view, format_args!("Cannot disallow snapshot for {path}"))?;
    let (kind, message) = match view.readable(caller, path)? {
        Some(inode) if inode.is_directory() => return Ok(None),
        Some(_) => (ErrorKind::PathIsNotDirectory, format!("`{path}': Is not a directory")),
        None => (ErrorKind::FileNotFound, format!("Directory does not exist: {path}")),
    };
    Err(FsError::new(kind, message).into())
}

/// A snapshottable directory or a snapshot, in the form of both protocols.
pub struct Listed {
    /// The path of the directory above a snapshottable one, which is empty for `/`. For a snapshot,
    /// the path of its snapshottable directory.
    pub parent: String,
    /// With the name, and without the flags that HDFS leaves out here.
    pub status: FileStatus,
    /// The number of a directory's snapshots, or the id of a snapshot.
    pub number: u32,
    /// The deletion of this snapshot waits for that of the older ones.
    pub is_deleted: bool,
}

impl Listed {
    fn new(parent: &str, name: &str, status: FileStatus, number: u32) -> Self {
        let status = FileStatus {
            name: name.to_owned(),
            has_acl: false,
            is_snapshottable: false,
            storage_policy: 0,
            ec_policy: None,
            ..status
        };
        Self { parent: parent.to_owned(), status, number, is_deleted: false }
    }
}

/// Counts further entries of a list.
async fn grow(room: &mut Room, entries: usize, path_bytes: usize) -> Result<(), FsError> {
    if room.path_bytes + path_bytes > MAX_LIST_BYTES {
        let message = format!(
            "The list is too large for one response, which has at most {} MiB of paths. The web UI \
             shows it in pages",
            MAX_LIST_BYTES >> 20
        );
        return Err(FsError::new(ErrorKind::Io, message));
    }
    // With its status, an entry is twice as large as that of a diff.
    room.add(2 * entries, path_bytes).await
}

/// Lists the snapshottable directories that the caller owns, or all for a superuser.
///
/// `None`: no user has any. Clients of HDFS get null then, and otherwise a list that may be empty.
///
/// # Errors
/// Io if the list is too large; Standby or Retriable.
pub async fn directories(
    backend: &dyn Backend,
    client: &Client,
    freshness: Freshness,
    caller: &Caller,
) -> Result<Option<Vec<Listed>>, FsError> {
    let (mut room, mut found, mut start) = (Room::take(client).await, Vec::new(), 0);
    let counts = loop {
        let find = |view: &CommittedView<'_>| {
            Ok((view.snapshottable_from(caller, start)?, view.snapshot_counts()?))
        };
        let ((more, next), counts) = backend.query(freshness, find).await?;
        let bytes = more.iter().map(|root| root.path.len()).sum();
        grow(&mut room, more.len(), bytes).await?;
        found.extend(more);
        let Some(next) = next else { break counts };
        start = next;
        tokio::task::yield_now().await;
    };
    found.sort_by(|a: &Snapshottable, b| path::split(&a.path).cmp(&path::split(&b.path)));
    let listed = found.into_iter().map(|Snapshottable { path, status, snapshots, .. }| {
        let (parent, name) = path::split(&path).unwrap_or_default();
        Listed::new(parent, name, status, snapshots)
    });
    Ok((counts.directories > 0).then(|| listed.collect()))
}

/// Lists the snapshots of `root` by name.
///
/// # Errors
/// FileNotFound; AccessControl; Snapshot if it is not snapshottable; as [`directories`].
pub async fn list(
    backend: &dyn Backend,
    client: &Client,
    freshness: Freshness,
    caller: &Caller,
    root: &str,
) -> Result<Vec<Listed>, FsError> {
    let (mut room, mut all) = (Room::take(client).await, Vec::<Listed>::new());
    loop {
        let after = all.last().map_or("", |last| &last.status.name);
        let page = backend.query(freshness, |view| view.snapshots(caller, root, after, STEP));
        let page = page.await?;
        let is_last = page.len() < STEP;
        let bytes = page.iter().map(|one| root.len() + one.snapshot.name.len()).sum();
        grow(&mut room, page.len(), bytes).await?;
        all.extend(page.into_iter().map(|ListedSnapshot { snapshot, status, .. }| Listed {
            is_deleted: snapshot.is_deleted,
            ..Listed::new(root, &snapshot.name, status, snapshot.id)
        }));
        // Renames could keep the list from ending.
        if is_last || all.len() >= MAX_SNAPSHOTS as usize {
            return Ok(all);
        }
        tokio::task::yield_now().await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_default_name_has_the_time_with_three_digits_of_milliseconds() {
        assert_eq!(default_name(1_700_000_000_000), "s20231114-221320.000");
        assert_eq!(default_name(1_700_000_000_050), "s20231114-221320.050");
    }
}
