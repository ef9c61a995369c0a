//! Lists the files that have lost a block.

use metafs_frontend::lost_blocks::LostBlocks;
use metafs_frontend::walk::Walk;
use metafs_namespace::path;

use crate::call::{Call, CallResult, decode, encode};
use crate::proto::hdfs::{
    CorruptFileBlocksProto, ListCorruptFileBlocksRequestProto, ListCorruptFileBlocksResponseProto,
};

/// HDFS's cookie before the first file.
const START: &str = "0";

/// Returns the next files. The cookie is the last one, and the client calls until it gets none.
pub(super) async fn list(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let ListCorruptFileBlocksRequestProto { path: top, cookie } = decode(request)?;
    call.require_superuser()?;
    let (top, cookie) = (path::normalize(top)?, cookie.unwrap_or_else(|| START.to_owned()));
    let walk = match cookie.as_str() {
        "" | START => Walk::new(&top),
        // Renames may have made the path longer than those that clients may send.
        last if last.starts_with('/') && !last.contains("//") => Walk::resume(&top, last),
        last => Walk::resume(&top, &path::normalize(last)?),
    };
    let (backend, caller) = (call.backend(), call.caller()?);
    let (mut lost, mut files) = (LostBlocks::new(backend, walk, false).await, Vec::new());
    let exists = call.read_active(|view, caller| view.find(caller, &top)).await?.is_some();
    while exists
        && files.is_empty()
        && let Some(losses) = lost.next(backend, &caller).await?
    {
        files.extend(losses.into_iter().map(|loss| loss.path));
    }
    let cookie = files.last().cloned().unwrap_or(cookie);
    encode(&ListCorruptFileBlocksResponseProto {
        corrupt: CorruptFileBlocksProto { files, cookie },
    })
}
