//! Lists the blocks of a file, missing blocks, and open files.

use std::time::Instant;

use metafs_datanodes::Location;
use metafs_frontend::{locate, needed_replicas, require_superuser};
use metafs_namespace::Failure;
use serde_json::{Value, json};

use super::reader::Scope;

const LIMIT: usize = 100;

/// Lists the blocks from a byte of the file on, with their DataNodes.
pub(crate) fn of_file(at: Scope<'_, '_>, offset: u64) -> Result<Value, Failure> {
    let all = at.view.file_blocks(at.caller, at.path, offset, u64::MAX)?.blocks;
    // A snapshot shares its last block with the live file, which may have grown since.
    let frozen = at.view.find(at.caller, at.path)?.filter(|it| it.snapshot().is_some());
    let end = frozen.as_ref().map_or(u64::MAX, |file| file.usage().length);
    let replica = |Location { datanode, is_corrupt, index, .. }| {
        let own = datanode.registration;
        let name = format!("{}:{}", own.host_name, own.data_port);
        json!({"name": name, "corrupt": is_corrupt, "index": index})
    };
    let blocks = all.iter().take(LIMIT).map(|(offset, stored)| {
        let replicas = locate(at.datanodes, stored, Instant::now()).into_iter().map(replica);
        json!({
            "name": format!("blk_{}", stored.block.id.cast_signed()),
            "needed": if stored.is_being_written() { 1 } else { needed_replicas(stored) },
            "offset": offset,
            "bytes": stored.block.length.min(end.saturating_sub(*offset)),
            "open": frozen.is_none() && stored.is_being_written(),
            "awaited": at.datanodes.awaits_reports(Instant::now()),
            "backedUp": stored.backed_up().is_some(),
            "readFromStore": at.datanodes.is_read_from_store(stored, Instant::now()),
            "replicas": Value::from_iter(replicas),
        })
    });
    Ok(json!({"blocks": Value::from_iter(blocks), "next": all.get(LIMIT).map(|next| next.0)}))
}

/// Lists the first missing blocks. Only the leader knows them; elsewhere the count is null.
pub(crate) fn lost(at: Scope<'_, '_>) -> Result<Value, Failure> {
    check_superuser(at)?;
    let mut files = Vec::new();
    for id in at.datanodes.first_missing() {
        if let Some(stored) = at.view.block_by_id(id)?
            && let Some(path) = at.view.visible_path(stored.file)?
        {
            files.push(json!({"path": path, "detail": format!("blk_{}", id.cast_signed())}));
        }
    }
    Ok(json!({"count": at.datanodes.blocks_status().map(|blocks| blocks.missing), "files": files}))
}

/// Lists the oldest files that are open for writing, with their writers.
pub(crate) fn open_files(at: Scope<'_, '_>) -> Result<Value, Failure> {
    check_superuser(at)?;
    let (ids, mut files) = (at.view.open_files(0)?, Vec::new());
    for &id in ids.iter().take(LIMIT) {
        if let Some(path) = at.view.short_path_of(id)?
            && let Some(open) = at.view.file_end(id)?.and_then(|end| end.file.lease)
        {
            files.push(json!({"path": path, "detail": open.holder}));
        }
    }
    Ok(json!({"count": ids.len(), "files": files}))
}

/// These lists have paths from the whole namespace.
fn check_superuser(at: Scope<'_, '_>) -> Result<(), Failure> {
    if at.view.settings().is_none_or(|settings| settings.permissions_enabled) {
        require_superuser(at.caller)?;
    }
    Ok(())
}
