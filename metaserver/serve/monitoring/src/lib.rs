//! What tools for HDFS read from a NameNode's web port: `/jmx`, `/conf` and `/isActive`.
//!
//! Each server answers from what it knows, also without a leader.
//!
//! - `facts`: what the server supplies.
//! - `beans`, `datanodes`, `snapshots`, `top_users`: that state under a NameNode's names.
//! - `jmx`, `object_name`: queries for beans, and their answers.
//! - `conf`: the settings under Hadoop's names.

mod beans;
mod conf;
mod datanodes;
mod facts;
mod jmx;
mod object_name;
mod slow;
mod snapshots;
#[cfg(test)]
mod tests;
mod top_users;

use std::sync::Arc;

use axum::extract::{Query, State};
use axum::http::header::{ACCEPT, CACHE_CONTROL, CONTENT_TYPE};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Extension, Router};
use metafs_auth::Visitor;
use metafs_frontend::Role;
use metafs_load::Gate;
use metafs_namespace::FsError;

pub use facts::{Addresses, Facts, Source};
pub use snapshots::SnapshotLists;

const JSON: &str = "application/json; charset=utf-8";
const TEXT: &str = "text/plain; charset=utf-8";
const XML: &str = "text/xml; charset=utf-8";

#[derive(Clone)]
struct Monitoring {
    source: Arc<dyn Source>,
    /// Held while beans are built, so that a flood of requests takes one thread.
    turn: Gate,
}

pub fn router(source: Arc<dyn Source>) -> Router {
    Router::new()
        .route("/jmx", get(get_jmx))
        .route("/conf", get(get_conf))
        .route("/isActive", get(is_active))
        .with_state(Monitoring { source, turn: Gate::new(1) })
}

fn answer(content_type: &'static str, (status, body): (StatusCode, String)) -> Response {
    (status, [(CONTENT_TYPE, content_type), (CACHE_CONTROL, "no-cache")], body).into_response()
}

type Parameters = Vec<(String, String)>;

fn first<'a>(parameters: &'a Parameters, name: &str) -> Option<&'a str> {
    parameters.iter().find(|(key, _)| key == name).map(|(_, value)| value.as_str())
}

async fn get_jmx(
    State(state): State<Monitoring>,
    Query(query): Query<Parameters>,
    visitor: Option<Extension<Result<Visitor, FsError>>>,
) -> Response {
    let shows_users = match visitor {
        Some(Extension(Ok(visitor))) => state.source.shows_users_to(&visitor.identity.user).await,
        _ => false,
    };
    let Monitoring { source, turn } = state;
    let built = turn.run_blocking(move || {
        let facts = source.facts(shows_users);
        jmx::answer(&facts, first(&query, "qry"), first(&query, "get"))
    });
    match built.await {
        Some(built) => answer(JSON, built),
        None => answer(
            TEXT,
            (StatusCode::INTERNAL_SERVER_ERROR, "Cannot build the beans; see the log\n".to_owned()),
        ),
    }
}

async fn get_conf(
    State(Monitoring { source, .. }): State<Monitoring>,
    Query(query): Query<Parameters>,
    headers: HeaderMap,
) -> Response {
    let settings = match source.settings() {
        Ok(settings) => settings,
        Err(error) => return answer(TEXT, (StatusCode::SERVICE_UNAVAILABLE, format!("{error}\n"))),
    };
    let mut properties = conf::properties(&settings, &source.addresses());
    properties.extend(source.security().into_iter().map(|(name, value)| (name.to_owned(), value)));
    let accept = headers.get(ACCEPT).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let name = first(&query, "name").filter(|name| !name.is_empty());
    // Hadoop 2 had the parameter `format`, and scripts still send it.
    let (content_type, body) = match first(&query, "format").unwrap_or(accept).contains("json") {
        true => (JSON, conf::json(&properties, name)),
        false => (XML, conf::xml(&properties, name)),
    };
    match body {
        Some(body) => answer(content_type, (StatusCode::OK, body)),
        None => {
            let message = format!("Property {} not found\n", name.unwrap_or_default());
            answer(TEXT, (StatusCode::NOT_FOUND, message))
        }
    }
}

async fn is_active(State(state): State<Monitoring>) -> Response {
    match state.source.role() {
        Role::Active => answer(TEXT, (StatusCode::OK, "I am Active!".into())),
        _ => answer(TEXT, (StatusCode::METHOD_NOT_ALLOWED, "I am not Active!".into())),
    }
}
