//! The commands of `dfsadmin` for a NameNode's image, edit log and other files.
//!
//! The servers keep their files by themselves. So these calls make HDFS's checks, and succeed.

use std::sync::atomic::Ordering;

use metafs_frontend::safe_mode;

use crate::call::{Call, CallResult, decode, encode};
use crate::error::RpcError;
use crate::proto::hdfs::{
    RestoreFailedStorageRequestProto, RestoreFailedStorageResponseProto, RollEditsResponseProto,
};

/// Every server answers, because `dfsadmin` calls all. An empty response means "saved".
pub(super) async fn save_namespace(call: &mut Call<'_>, _request: &[u8]) -> CallResult {
    call.require_superuser()?;
    if !safe_mode::causes(call.backend()).is_empty() {
        return Ok(Vec::new());
    }
    Err(RpcError::io("Safe mode should be turned ON in order to create namespace image."))
}

/// Returns the state id of the next change as the start of the new segment.
pub(super) async fn roll_edits(call: &mut Call<'_>, _request: &[u8]) -> CallResult {
    call.require_superuser()?;
    call.read_active(|view, _| safe_mode::check_off(view, "Log not rolled")).await?;
    encode(&RollEditsResponseProto { new_segment_tx_id: call.backend().state_id() + 1 })
}

pub(super) async fn restore_failed_storage(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    call.require_superuser()?;
    let RestoreFailedStorageRequestProto { arg } = decode(request)?;
    let flag = &call.server.restores_storage;
    if arg != "check" {
        flag.store(arg == "true", Ordering::Relaxed);
    }
    encode(&RestoreFailedStorageResponseProto { result: flag.load(Ordering::Relaxed) })
}

/// Does not raise the format version, which ends the time for a rollback.
pub(super) async fn finalize_upgrade(call: &mut Call<'_>, _request: &[u8]) -> CallResult {
    call.require_superuser()?;
    Ok(Vec::new())
}

/// Logs the counts of files and blocks. A server has no directory for log files.
pub(super) async fn meta_save(call: &mut Call<'_>, _request: &[u8]) -> CallResult {
    call.require_superuser()?;
    let totals = call.read_active(|view, _| Ok(view.totals()?)).await?;
    let blocks = call.backend().datanodes().blocks_status().unwrap_or_default();
    tracing::info!(totals.directories, totals.files, totals.open_files, ?blocks, "metasave");
    Ok(Vec::new())
}
