//! Keeps a reader with its file when another file takes the path.
//!
//! Hadoop's client requests the location of its OPEN again after each seek. So a location names the
//! inode id of the file, and the id of its snapshot.

use std::borrow::Cow;
use std::fmt;

use http::header::USER_AGENT;
use metafs_frontend::CommittedView;
use metafs_namespace::snapshots::FileRef;
use metafs_namespace::{Caller, ErrorKind, FsError, path};

use crate::error::WebHdfsError;
use crate::ops::Op;
use crate::request::Call;

/// The parameter with the inode id, in a location at this server.
pub(crate) const FILE_ID: &str = "fileid";

/// The parameter with the id of the snapshot. It follows [`FILE_ID`].
pub(crate) const SNAPSHOT_ID: &str = "snapshotid";

/// The file that a client reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct OpenedFile {
    inode: u64,
    snapshot: Option<u32>,
}

impl OpenedFile {
    /// Returns the file that the location of a second step names.
    pub(crate) fn of(call: &Call<'_>) -> Result<Option<Self>, WebHdfsError> {
        let inode = call.params.long(FILE_ID, 0, i64::MAX)?.map(i64::unsigned_abs);
        let snapshot = call.params.long(SNAPSHOT_ID, 0, u32::MAX.into())?.map(|id| id as u32);
        Ok(inode.map(|inode| Self { inode, snapshot }))
    }
}

impl From<FileRef> for OpenedFile {
    fn from(FileRef { inode, snapshot }: FileRef) -> Self {
        Self { inode, snapshot: snapshot.map(|snapshot| snapshot.id) }
    }
}

/// Formats it as parameters of a location.
impl fmt::Display for OpenedFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{FILE_ID}={}", self.inode)?;
        self.snapshot.map_or(Ok(()), |id| write!(f, "&{SNAPSHOT_ID}={id}"))
    }
}

fn by_id<'a>(inode: u64) -> Cow<'a, str> {
    format!("/.reserved/.inodes/{inode}").into()
}

/// Whether the second step downloads the whole file, as the first one has asked.
///
/// A location has the client's parameters before [`FILE_ID`]. An offset after it was added for a
/// seek, also if it is 0, and that reader may have other parts of the file already.
pub(crate) fn is_whole(call: &Call<'_>, offset: u64, length: Option<u64>) -> bool {
    let pairs = call.uri.query().unwrap_or_default().split('&');
    let names = pairs.filter_map(|pair| Some(pair.split_once('=')?.0));
    let mut added = names.skip_while(|name| *name != FILE_ID);
    offset == 0 && length.is_none() && !added.any(|name| name.eq_ignore_ascii_case("offset"))
}

/// Returns the path at which the second step finds the `file` of the first one.
///
/// `is_whole`: the request is for the whole file, so it cannot mix two. If the file was overwritten
/// between the steps, such a request gets the new one: its path has never been missing.
///
/// # Errors
/// FileNotFound if the snapshot of the file no longer has this path. Its inode id would lead to the
/// present version.
pub(crate) fn present_path<'p>(
    view: &CommittedView<'_>,
    caller: &Caller,
    path: &'p str,
    file: OpenedFile,
    is_whole: bool,
) -> Result<Cow<'p, str>, FsError> {
    let is_at = |path: &str| matches!(view.find(caller, path), Ok(Some(found)) if file == found.file_ref().into());
    if is_at(path) || is_whole && !is_at(&by_id(file.inode)) {
        return Ok(path.into());
    }
    if file.snapshot.is_some() {
        let message = format!("The snapshot of {path} was deleted or renamed during the read");
        return Err(FsError::new(ErrorKind::FileNotFound, message));
    }
    Ok(by_id(file.inode))
}

/// Returns the path for a location at a DataNode, which does not know [`FILE_ID`].
///
/// Only Hadoop's stream gets the id, because it asks again if the file is gone. Other clients use a
/// location once, and would take a file that was just overwritten for a missing one.
pub(crate) fn path_for_datanode<'c>(call: &'c Call<'_>, file: Option<OpenedFile>) -> Cow<'c, str> {
    let is_stream = call.op == Op::Open
        && call.params.get("buffersize").is_some()
        && call.headers.get(USER_AGENT).is_some_and(|agent| agent.as_bytes().starts_with(b"Java/"));
    let file =
        file.filter(|file| is_stream && file.snapshot.is_none() && !path::is_reserved(&call.path));
    file.map_or(call.path.as_str().into(), |file| by_id(file.inode))
}
