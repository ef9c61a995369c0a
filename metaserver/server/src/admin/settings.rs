//! Reads and replaces the replicated settings.

use axum::Json;
use axum::body::Bytes;
use axum::extract::State;
use metafs_admin_api::{Done, ErrorCode};
use metafs_namespace::{Op, Settings};

use super::{AdminError, AdminState, parse};
use crate::backup::check_target_time;

/// `GET /v1/settings`: the settings that this server has applied.
pub async fn get(State(admin): State<AdminState>) -> Result<Json<Settings>, AdminError> {
    let settings = admin
        .node()?
        .settings()
        .ok_or_else(|| AdminError::new(ErrorCode::Unavailable, "the cluster is not formed yet"))?;
    Ok(Json(Settings::clone(&settings)))
}

/// Validates settings before they are replicated.
pub fn check(settings: &Settings) -> Result<(), AdminError> {
    settings.check().map_err(|error| AdminError::new(ErrorCode::BadRequest, error.message))
}

/// `PUT /v1/settings`.
pub async fn put(State(admin): State<AdminState>, body: Bytes) -> Result<Json<Done>, AdminError> {
    let settings: Settings = parse(&body)?;
    check(&settings)?;
    let node = admin.node()?;
    if let Some(present) = node.settings()
        && matches!(node.view(|view| view.restore_state()), Ok(Ok(Some(_))))
    {
        check_target_time(&present, &settings)
            .map_err(|message| AdminError::new(ErrorCode::Conflict, message))?;
    }
    admin.propose(Op::SetSettings(Box::new(settings))).await
}
