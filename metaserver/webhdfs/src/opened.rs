//! Keeps a reader with its file when another file takes the path.
//!
//! Hadoop's client requests the location of its OPEN again after each seek. So a location names the
//! inode id of the file.

use std::borrow::Cow;

use http::header::USER_AGENT;
use metafs_frontend::CommittedView;
use metafs_namespace::{Caller, path};

use crate::ops::Op;
use crate::request::Call;

/// The parameter with the inode id, in a location at this server.
pub(crate) const FILE_ID: &str = "fileid";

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

/// Returns the path at which the second step finds the file `inode` of the first one.
///
/// `is_whole`: the request is for the whole file, so it cannot mix two. If the file was overwritten
/// between the steps, such a request gets the new one: its path has never been missing.
pub(crate) fn present_path<'p>(
    view: &CommittedView<'_>,
    caller: &Caller,
    path: &'p str,
    inode: u64,
    is_whole: bool,
) -> Cow<'p, str> {
    let is_at =
        |path: &str| matches!(view.find(caller, path), Ok(Some(found)) if found.id == inode);
    if is_at(path) || is_whole && !is_at(&by_id(inode)) { path.into() } else { by_id(inode) }
}

/// Returns the path for a location at a DataNode, which does not know [`FILE_ID`].
///
/// Only Hadoop's stream gets the id, because it asks again if the file is gone. Other clients use a
/// location once, and would take a file that was just overwritten for a missing one.
pub(crate) fn path_for_datanode<'c>(call: &'c Call<'_>, inode: Option<u64>) -> Cow<'c, str> {
    let is_stream = call.op == Op::Open
        && call.params.get("buffersize").is_some()
        && call.headers.get(USER_AGENT).is_some_and(|agent| agent.as_bytes().starts_with(b"Java/"));
    let inode = inode.filter(|_| is_stream && !path::is_reserved(&call.path));
    inode.map_or(call.path.as_str().into(), by_id)
}
