//! Starts a verification of the backup.

use axum::Json;
use axum::extract::State;
use metafs_admin_api::{Done, ErrorCode, UploadPhase};
use metafs_namespace::settings::BackupMode;

use super::{AdminError, AdminState};
use crate::backup::backup_status;

/// `POST /v1/backup/verify`.
pub async fn verify(State(admin): State<AdminState>) -> Result<Json<Done>, AdminError> {
    let node = admin.node()?;
    node.read().await?;
    let phase = backup_status(&admin.server, node)
        .filter(|status| status.mode == BackupMode::AsyncUpload)
        .map(|status| status.upload.map(|upload| upload.phase).unwrap_or_default());
    let (code, message) = match phase {
        Some(UploadPhase::Backfill | UploadPhase::Tailing) => {
            admin.server.backup().verify_requested.send_replace(true);
            admin.server.block_backup().request_verification();
            admin.server.datanodes().request_replacement();
            admin.server.block_backup().garbage.lock().is_requested = true;
            return Ok(Json(Done::default()));
        }
        Some(UploadPhase::Starting | UploadPhase::TakingOver) => {
            (ErrorCode::Unavailable, "the upload has not started yet; retry")
        }
        _ => (ErrorCode::Conflict, "this cluster uploads no backup, so it verifies none"),
    };
    Err(AdminError::new(code, message))
}
