//! Serves the admin API (port 8031) to callers with the cluster key.
//!
//! `metafs-admin-api` has the messages. Most handlers only call [`Replica`].

mod audit;
mod backup;
mod backup_move;
mod block_backup;
mod catalog;
mod datanodes;
mod events;
mod export;
mod follow;
mod format;
mod hdfs_tokens;
mod key_in_clear;
mod later_image;
mod losses;
mod members;
mod move_in;
mod move_out;
mod network;
mod query;
mod ranger;
mod redundancy;
mod relay;
mod roles;
mod settings;
mod status;
mod top;
mod undelete;
mod vitals;
mod volume;

use std::sync::Arc;

use axum::Router;
use axum::body::Bytes;
use axum::extract::{DefaultBodyLimit, Request, State};
use axum::http::{HeaderMap, StatusCode};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use axum::routing::{delete, get, post, put};
use metafs_admin_api::{
    ApiError, Credentials, Done, ErrorCode, Guard, Leader, LogLevel, NodeId, VERSION,
    VERSION_HEADER, authenticate,
};
use metafs_config::Config;
use metafs_consensus::{ClusterError, KeyFile, Peer, ProposeError};
use metafs_frontend::security::Keyring;
use metafs_namespace::Op;
use serde::de::DeserializeOwned;

pub(crate) use audit::Routine;
pub use members::peer;
pub use status::readiness;
pub(crate) use status::server_status;

use crate::replica::Replica;
use crate::state::ServerState;
use crate::state::certificates;
use crate::telemetry::logging::LogFilter;

/// Maximum size of a request body in bytes. An import is streamed and has no limit.
const MAX_BODY: usize = 4 << 20;

/// The state of the handlers.
#[derive(Clone)]
pub struct AdminState {
    pub server: Arc<ServerState>,
    pub log_filter: LogFilter,
    /// Held to add a member and to raise the format version, so that a raise misses no member.
    pub admission: Arc<tokio::sync::Mutex<()>>,
    /// Held to replace the files of the volume.
    pub replacing: Arc<tokio::sync::Mutex<()>>,
}

impl AdminState {
    async fn propose(&self, op: Op) -> Result<axum::Json<Done>, AdminError> {
        let applied = self.server.propose(op).await?;
        match applied.reply {
            Ok(_) => Ok(done(applied.index)),
            Err(error) => Err(AdminError::new(ErrorCode::Conflict, error.message)),
        }
    }

    fn node(&self) -> Result<&Arc<Replica>, AdminError> {
        self.server.node().ok_or_else(|| {
            let reason =
                self.server.stopped_reason().unwrap_or_else(|| "the server is starting".into());
            AdminError::new(ErrorCode::Unavailable, reason)
        })
    }
}

/// An [`ApiError`] as a response.
#[derive(Debug)]
pub struct AdminError(Box<ApiError>);

impl AdminError {
    pub(crate) fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self(Box::new(ApiError { code, message: message.into(), leader: None }))
    }
}

impl IntoResponse for AdminError {
    fn into_response(self) -> Response {
        let status = StatusCode::from_u16(self.0.code.http_status())
            .unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        (status, axum::Json(*self.0)).into_response()
    }
}

fn not_leader(leader: Option<(u64, Peer)>) -> AdminError {
    let message = match &leader {
        Some((_, peer)) => format!("this server is not the leader; {} is", peer.name),
        None => "this server is not the leader, and no leader is known".to_owned(),
    };
    let leader =
        leader.map(|(id, peer)| Leader { node_id: NodeId(id), member: Some(status::member(peer)) });
    AdminError(Box::new(ApiError { code: ErrorCode::NotLeader, message, leader }))
}

impl From<ProposeError> for AdminError {
    fn from(error: ProposeError) -> Self {
        match error {
            ProposeError::NotLeader { leader } => not_leader(leader),
            ProposeError::Retriable(message) | ProposeError::OutcomeUnknown(message) => {
                AdminError::new(ErrorCode::Unavailable, message)
            }
            ProposeError::Stopped(message) => AdminError::new(ErrorCode::Internal, message),
        }
    }
}

impl From<ClusterError> for AdminError {
    fn from(error: ClusterError) -> Self {
        match error {
            ClusterError::NotLeader { leader } => not_leader(leader),
            ClusterError::Unavailable(message) => AdminError::new(ErrorCode::Unavailable, message),
            ClusterError::Stopped(message) => AdminError::new(ErrorCode::Internal, message),
            error => AdminError::new(ErrorCode::Conflict, error.to_string()),
        }
    }
}

pub fn router(admin: AdminState, key: Arc<KeyFile>, config: &Config) -> Router {
    let guard = guard(key)
        .allow_key_in_clear(config.allow_key_in_clear)
        .require_certificate(!config.security.allow_signed_admin_calls);
    let routes = Router::new()
        .route("/v1/status", get(status::get))
        .route("/v1/credentials", get(credentials))
        .route("/v1/top/{minutes}", get(top::get))
        .route("/v1/init", post(members::init))
        .route("/v1/learners", post(members::add_learner))
        .route("/v1/voters", put(members::set_voters))
        .route("/v1/members/{node}", delete(members::remove))
        .route("/v1/transfer-leader", post(members::transfer_leader))
        .route("/v1/notice", post(members::notice))
        .route("/v1/compact", post(members::compact))
        .route("/v1/verify", post(verify))
        .route("/v1/set-aside", post(volume::set_aside))
        .route("/v1/continue", post(volume::continue_from))
        .route("/v1/halt", post(volume::halt))
        .route("/v1/backup", get(volume::stored_backup))
        .route("/v1/backup/verify", post(backup::verify))
        .route("/v1/backup/check", post(backup_move::check))
        .route("/v1/backup/former", delete(backup_move::delete_former))
        .route("/v1/backup/drain", put(block_backup::drain).delete(block_backup::drain))
        .route("/v1/settings", get(settings::get).put(settings::put))
        .route("/v1/format", put(format::put))
        .route("/v1/roles/{name}", put(roles::force))
        .route("/v1/roles", delete(roles::clear))
        .route("/v1/datanodes", get(datanodes::get))
        .route("/v1/datanodes/settings", put(datanodes::put_settings))
        .route("/v1/datanodes/refresh", post(datanodes::refresh))
        .route("/v1/safe-mode", put(datanodes::set_safe_mode))
        .route("/v1/orphans", get(datanodes::orphans).delete(datanodes::delete_orphans))
        .route("/v1/blocks/give-up", post(losses::give_up))
        .route("/v1/losses/search", post(losses::search))
        .route("/v1/losses/accept", post(losses::accept))
        .route("/v1/blocks/lost-ends", get(losses::lost_ends).delete(losses::lost_ends))
        .route("/v1/blocks/catalog", post(catalog::post))
        .route("/v1/blocks/work", post(block_backup::work))
        .route("/v1/deletions/search", post(undelete::search))
        .route("/v1/deletions/undelete", post(undelete::restore))
        .route("/v1/deletions/release", post(undelete::release))
        .route("/v1/events", post(events::post))
        .route("/v1/ranger", get(ranger::get))
        .route("/v1/ranger/explain", post(ranger::explain))
        .route("/v1/move-in", get(move_in::get))
        .route("/v1/move-in/seal", post(move_in::seal))
        .route("/v1/move-in/unseal", post(move_in::unseal))
        .route("/v1/move-in/take-over", post(move_in::take_over))
        .route("/v1/move-in/finalize", post(move_in::finalize))
        .route("/v1/move-in/make-room", post(later_image::post))
        .route("/v1/move-out", get(move_out::get))
        .route("/v1/move-out/prepare", post(move_out::prepare))
        .route("/v1/move-out/stop", post(move_out::stop))
        .route("/v1/move-out/hand-over", post(move_out::hand_over))
        .route("/v1/move-out/cancel", post(move_out::cancel))
        .route("/v1/log-level", get(log_level).put(set_log_level))
        .route("/v1/relay", post(relay::post))
        .route("/v1/export", get(export::export))
        .route("/v1/external", get(network::external))
        .layer(DefaultBodyLimit::max(MAX_BODY))
        .route(
            "/v1/machines",
            put(network::put_machines).layer(DefaultBodyLimit::max(network::MAX_UPDATE)),
        )
        .route(
            "/v1/move-in/datanodes",
            put(move_in::put_datanodes).layer(DefaultBodyLimit::max(move_in::MAX_LIST)),
        )
        .route(
            "/v1/move-in/edits",
            post(follow::post).layer(DefaultBodyLimit::max(follow::MAX_EDITS)),
        )
        .route(
            "/v1/move-in/tokens",
            post(hdfs_tokens::post).layer(DefaultBodyLimit::max(follow::MAX_EDITS)),
        )
        .route(
            "/v1/ranger/policies",
            put(ranger::load).layer(DefaultBodyLimit::max(ranger::MAX_LOAD)),
        )
        .route("/v1/import", post(export::import).layer(DefaultBodyLimit::disable()))
        .fallback(|| async {
            AdminError::new(ErrorCode::BadRequest, "the admin API has no such method and path")
        })
        .layer(middleware::from_fn_with_state(admin.clone(), key_in_clear::translate));
    protect(routes.with_state(admin), guard)
}

/// Adds the check of the version, the authentication and the audit log.
pub(crate) fn protect(routes: Router, guard: Guard) -> Router {
    routes
        .layer(middleware::from_fn(check_version))
        .layer(middleware::from_fn_with_state(Arc::new(guard), authenticate))
        .layer(middleware::from_fn(audit::record))
}

pub(crate) fn guard(key: Arc<KeyFile>) -> Guard {
    Guard::new(move || {
        key.read().map_err(|error| {
            tracing::error!(%error, "cannot authenticate a request of the admin API");
            error.to_string()
        })
    })
}

/// Rejects callers that use another version of the API.
async fn check_version(headers: HeaderMap, request: Request, next: Next) -> Response {
    let version = headers
        .get(VERSION_HEADER)
        .and_then(|value| value.to_str().ok())
        .and_then(|text| text.parse().ok());
    if version != Some(VERSION) {
        let message =
            format!("the header {VERSION_HEADER} must be {VERSION}, the version of this admin API");
        return AdminError::new(ErrorCode::VersionMismatch, message).into_response();
    }
    next.run(request).await
}

/// Parses a JSON body. The error names the invalid field.
pub(crate) fn parse<T: DeserializeOwned>(body: &Bytes) -> Result<T, AdminError> {
    serde_json::from_slice(body)
        .map_err(|error| AdminError::new(ErrorCode::BadRequest, error.to_string()))
}

fn done(applied_index: u64) -> axum::Json<Done> {
    axum::Json(Done { applied_index: Some(applied_index) })
}

async fn credentials(
    State(admin): State<AdminState>,
) -> Result<axum::Json<Credentials>, AdminError> {
    let peers = admin.server.peers();
    let key = peers.key().read();
    let key = key.map_err(|error| AdminError::new(ErrorCode::Internal, error.to_string()))?;
    let tls = peers.tls().and_then(certificates::status);
    let needed =
        admin.server.node().map(|node| node.view(|view| Keyring::needs_resealing(&key, view)));
    let resealing =
        admin.server.config().security.has_block_tokens() && !matches!(needed, Some(Ok(Ok(false))));
    let own = admin.server.member_authentication().own(&admin.server.config().security);
    Ok(axum::Json(Credentials {
        keys: key.fingerprints(),
        resealing,
        tls,
        authentication: Some(own),
    }))
}

async fn verify(State(admin): State<AdminState>) -> Result<axum::Json<Done>, AdminError> {
    let node = admin.node()?;
    admin.server.verifier().request();
    Ok(done(node.applied_index()))
}

async fn log_level(State(admin): State<AdminState>) -> axum::Json<LogLevel> {
    axum::Json(LogLevel { filter: admin.log_filter.current() })
}

async fn set_log_level(
    State(admin): State<AdminState>,
    body: Bytes,
) -> Result<axum::Json<LogLevel>, AdminError> {
    let LogLevel { filter } = parse(&body)?;
    admin
        .log_filter
        .replace(&filter)
        .map_err(|error| AdminError::new(ErrorCode::BadRequest, error.to_string()))?;
    tracing::info!(filter, "log filter replaced");
    Ok(log_level(State(admin)).await)
}
