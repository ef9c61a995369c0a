//! Lists the files that are open for writing.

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
    if !types.is_empty() && !types.contains(&i32::from(OpenFilesTypeProto::AllOpenFiles)) {
        return Err(RpcError::unsupported("-blockingDecommission is not supported by metafs"));
    }
    let (after, limit) = (u64::try_from(id).unwrap_or(0), call.server.limits.list_page);
    let ids = call.read_active(|view, _| Ok(view.open_files(after)?)).await?;
    let mut entries = Vec::new();
    for step in ids.chunks(STEP) {
        let found = call.read_active(|view, _| describe(view, step, &top)).await?;
        entries.extend(found);
        if entries.len() > limit {
            break;
        }
        tokio::task::yield_now().await;
    }
    let has_more = entries.len() > limit;
    entries.truncate(limit);
    encode(&ListOpenFilesResponseProto { entries, has_more, types })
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
                // Leases do not record the address of their holder.
                client_machine: String::new(),
            });
        }
    }
    Ok(entries)
}
