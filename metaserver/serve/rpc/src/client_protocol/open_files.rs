//! Lists the files that are open for writing.

use std::time::Instant;

use metafs_frontend::CommittedView;
use metafs_namespace::{Failure, path};

use crate::call::{Call, CallResult, decode, encode};
use crate::error::RpcError;
use crate::proto::hdfs::{
    ListOpenFilesRequestProto, ListOpenFilesResponseProto, OpenFilesBatchResponseProto,
    OpenFilesTypeProto,
};

/// Number of files that one query describes. The state machine applies no commands meanwhile.
const STEP: usize = 256;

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
    let mut entries = Vec::new();
    for step in ids.chunks(STEP) {
        let found = call.read_active(|view, _| describe(view, step, &top)).await?;
        for entry in found {
            if wants_all || holds_up_leaving(call, entry.id.cast_unsigned()).await? {
                entries.push(entry);
            }
        }
        if entries.len() > limit {
            break;
        }
        tokio::task::yield_now().await;
    }
    let has_more = entries.len() > limit;
    entries.truncate(limit);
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

/// Describes those of the files that are still open, and are at or below `top`.
fn describe(
    view: &CommittedView<'_>,
    ids: &[u64],
    top: &str,
) -> Result<Vec<OpenFilesBatchResponseProto>, Failure> {
    let mut entries = Vec::new();
    for &id in ids {
        if let Some(found) = view.path_of(id)?
            && path::starts_with(&found, top)
            && let Some(open) = view.file_end(id)?.and_then(|end| end.file.lease)
        {
            entries.push(OpenFilesBatchResponseProto {
                id: id.cast_signed(),
                path: found,
                client_name: open.holder,
                client_machine: open.host.map(|host| host.to_string()).unwrap_or_default(),
            });
        }
    }
    Ok(entries)
}
