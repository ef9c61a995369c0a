//! Answers the URLs that are not those of WebHDFS, with a router that the server may supply.

use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::response::Html;
use axum::routing::get;
use http::{Method, Request, Response, StatusCode};
use hyper::body::Incoming;
use metafs_frontend::Backend;
use metafs_ports::Client;
use metafs_types::markup::escape;
use tower::ServiceExt;

use crate::body::{Body, reserve};
use crate::dispatch::error_response;
use crate::error::WebHdfsError;

pub(crate) struct Pages {
    pub(crate) router: Router,
}

/// The pages of the frontend alone: a small one at `/`, and 404 elsewhere.
pub(crate) fn plain(backend: Arc<dyn Backend>) -> Router {
    Router::new()
        .route("/", get(front_page))
        .fallback(async || (StatusCode::NOT_FOUND, "Not found. WebHDFS is at /webhdfs/v1\n"))
        .with_state(backend)
}

impl Pages {
    pub(crate) async fn respond(
        &self,
        request: Request<Incoming>,
        client: &Client,
    ) -> Response<Body> {
        // The web page reserves the memory of its answers itself.
        let is_report =
            request.method() == Method::GET && matches!(request.uri().path(), "/jmx" | "/conf");
        let Ok(response) = self.router.clone().oneshot(request.map(axum::body::Body::new)).await;
        if !is_report {
            return response.map(Body::Page);
        }
        let (head, body) = response.into_parts();
        let bytes = axum::body::to_bytes(body, usize::MAX).await;
        let bytes = bytes.map_err(|error| WebHdfsError::io(error.to_string()));
        match bytes.and_then(|bytes| reserve(bytes, client)) {
            Ok(bytes) => Response::from_parts(head, Body::full(bytes)),
            Err(error) => error_response(&error),
        }
    }
}

async fn front_page(State(backend): State<Arc<dyn Backend>>) -> Html<String> {
    let role = backend.ha_state();
    let name = match backend.settings() {
        Ok(settings) => escape(&settings.nameservice),
        Err(_) => "not formed yet".to_owned(),
    };
    Html(format!(
        "<!doctype html>\n<html lang=\"en\"><head><meta charset=\"utf-8\"><title>metafs: {name}\
         </title></head>\n<body><h1>metafs: {name}</h1>\n<p>This server is <b>{role}</b>.</p>\n\
         <p>Files: <a href=\"/webhdfs/v1/?op=LISTSTATUS\">/webhdfs/v1/?op=LISTSTATUS</a>, by the \
         <a href=\"https://hadoop.apache.org/docs/stable/hadoop-project-dist/hadoop-hdfs/\
         WebHDFS.html\">WebHDFS REST API</a>.</p></body></html>\n"
    ))
}
