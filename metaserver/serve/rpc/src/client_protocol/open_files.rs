//! Lists the files that are open for writing.

use std::time::Instant;

use metafs_frontend::{CommittedView, hold_memory};
use metafs_namespace::{Failure, path};

use crate::call::{Call, CallResult, decode, encode};
use crate::error::RpcError;
use crate::proto::hdfs::{
    ListOpenFilesRequestProto, ListOpenFilesResponseProto, OpenFilesBatchResponseProto,
    OpenFilesTypeProto,
};

/// Number of files that one query describes. The state machine applies no commands meanwhile.
const STEP: usize = 256;
/// A query ends when it has built paths of so many bytes, and a page when it has that many.
const PATH_BYTES: usize = 256 << 10;

/// Returns the next files at or below a path, in the order of their inode ids.
///
/// Only the last page may be empty, because clients stop at an empty one.
pub(super) async fn list(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let ListOpenFilesRequestProto { id, types, path: top } = decode(request)?;
    let top = path::normalize(top.as_deref().filter(|top| !top.is_empty()).unwrap_or("/"))?;
    call.set_audit_path(&top);
    call.require_superuser()?;
    let wants_all =
        types.is_empty() || types.contains(&i32::from(OpenFilesTypeProto::AllOpenFiles));
    let (after, limit) = (u64::try_from(id).unwrap_or(0), call.server.limits.list_page);
    let ids = call.read_active(|view, _| Ok(view.open_files(after)?)).await?;
    let _memory = hold_memory(call.client, size_of_val(&ids[..]))?;
    let (mut entries, mut rest, mut bytes, mut has_more) = (Vec::new(), &ids[..], 0, false);
    while !rest.is_empty() && !has_more {
        let (found, count) = call.read_active(|view, _| describe(view, rest, &top)).await?;
        rest = &rest[count..];
        let new: usize = found.iter().map(|entry| entry.path.len()).sum();
        let _paths = hold_memory(call.client, bytes + new)?;
        for entry in found {
            if wants_all || holds_up_leaving(call, entry.id.cast_unsigned()).await? {
                has_more = entries.len() >= limit || bytes >= PATH_BYTES;
                if has_more {
                    break;
                }
                bytes += entry.path.len();
                entries.push(entry);
            }
        }
        tokio::task::yield_now().await;
    }
    encode(&ListOpenFilesResponseProto { entries, has_more, types })
}

/// Whether a block of the file keeps a DataNode from being decommissioned or entering maintenance.
async fn holds_up_leaving(call: &Call<'_>, id: u64) -> Result<bool, RpcError> {
    // A file may have thousands of blocks.
    tokio::task::yield_now().await;
    let (backend, default) = (call.backend(), call.settings()?.default_replication);
    let file = backend.applied(|view| Ok(view.inode_blocks(id, 0, u64::MAX)?))?;
    let Some(file) = file else { return Ok(false) };
    let (datanodes, own, now) = (backend.datanodes(), file.layout.replication(), Instant::now());
    Ok(file.blocks.iter().any(|(_, block)| datanodes.holds_up_leaving(block, own, default, now)))
}

/// Describes those of the first files that are still open, and are at or below `top`. Also returns
/// how many it has examined.
fn describe(
    view: &CommittedView<'_>,
    ids: &[u64],
    top: &str,
) -> Result<(Vec<OpenFilesBatchResponseProto>, usize), Failure> {
    let (mut entries, mut count, mut bytes) = (Vec::new(), 0, 0);
    while count < STEP
        && bytes < PATH_BYTES
        && let Some(&id) = ids.get(count)
    {
        count += 1;
        let Some(found) = view.path_of(id)? else { continue };
        bytes += found.len();
        if path::starts_with(&found, top)
            && let Some(open) = view.file_end(id)?.and_then(|end| end.file.lease)
        {
            entries.push(OpenFilesBatchResponseProto {
                id: id.cast_signed(),
                path: found,
                client_name: open.holder.into(),
                client_machine: open.host.map(|host| host.to_string()).unwrap_or_default(),
            });
        }
    }
    Ok((entries, count))
}
