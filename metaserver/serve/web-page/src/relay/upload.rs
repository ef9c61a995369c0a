//! Streams the body of an upload.

use std::io;
use std::pin::pin;

use axum::body::{Body, Bytes};
use axum::http::Method;
use futures::channel::mpsc;
use futures::{SinkExt as _, StreamExt as _};
use metafs_namespace::FsError;
use tokio::time::{sleep, timeout};

use super::upstream::{Answer, IDLE_TIMEOUT, Upstream, no_answer, parts};

/// Sends a body of `length` bytes. What the peer does not take stays in `body`.
pub(super) async fn send(
    upstream: Upstream,
    url: &str,
    length: u64,
    body: &mut Option<Body>,
) -> Result<Answer, FsError> {
    let address = upstream.address().to_owned();
    let (mut sender, receiver) = mpsc::channel::<io::Result<Bytes>>(1);
    let mut rest = Box::pin(parts(body.take().unwrap_or_default()).fuse());
    let feed = async {
        while let Some(part) = rest.next().await {
            if !matches!(timeout(IDLE_TIMEOUT, sender.send(part)).await, Ok(Ok(()))) {
                break;
            }
        }
        sender.close_channel();
        sleep(IDLE_TIMEOUT).await;
    };
    let answer = tokio::select! {
        answer = upstream.send(Method::PUT, url, length, Body::from_stream(receiver)) => answer,
        () = feed => Err(no_answer(&address, "the time is up")),
    };
    *body = Some(Body::from_stream(rest));
    answer
}

/// Reads the rest of a rejected body for a while. A browser shows no answer before it has sent all.
pub(super) async fn discard(body: Body) {
    let mut rest = pin!(parts(body));
    let _ = timeout(IDLE_TIMEOUT, async { while let Some(Ok(_)) = rest.next().await {} }).await;
}
