//! Serves the service over HTTP and HTTPS, and the control API on a port of its own.

mod control;
mod tls;

pub use control::router as control_router;
pub use tls::{TlsError, acceptor};

use std::future::Future;
use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use http::{Request, Response, StatusCode};
use http_body_util::{BodyExt, Full};
use hyper::body::{Body, Incoming};
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;

use crate::engine::limits::REQUEST_BODY;
use crate::service::Service;

/// Maximum size of a request body that is read to its end, in bytes.
///
/// Clients that send the whole body before they read would miss the error response otherwise.
const MAX_BODY_READ: usize = 32 << 20;

/// Closes the connection without a response.
#[derive(Debug, thiserror::Error)]
#[error("closed without a response")]
struct CloseConnection;

/// Serves without TLS. The future is boxed, so that it is not compiled again in the caller's crate.
#[inline(never)]
pub fn serve_forever(
    listener: TcpListener,
    service: Arc<Service>,
) -> Pin<Box<dyn Future<Output = ()> + Send>> {
    Box::pin(serve(listener, None, service, std::future::pending()))
}

/// Serves until `stop` is ready, and then closes the connections.
///
/// Requests that are being executed still take effect.
pub async fn serve(
    listener: TcpListener,
    tls: Option<TlsAcceptor>,
    service: Arc<Service>,
    stop: impl Future<Output = ()> + Send,
) {
    let mut stop = pin!(stop);
    let mut connections = JoinSet::new();
    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            () = &mut stop => break,
            Some(_) = connections.join_next(), if !connections.is_empty() => continue,
        };
        match accepted {
            Ok((stream, _)) => {
                // A response is a single write, so there is nothing to collect.
                if let Err(error) = stream.set_nodelay(true) {
                    tracing::debug!(%error, "cannot set TCP_NODELAY");
                }
                let (tls, service) = (tls.clone(), service.clone());
                connections.spawn(async move {
                    match tls {
                        None => serve_connection(stream, service).await,
                        Some(tls) => match tls.accept(stream).await {
                            Ok(stream) => serve_connection(stream, service).await,
                            Err(error) => tracing::debug!(%error, "TLS handshake failed"),
                        },
                    }
                });
            }
            Err(error) => accept_failed(&error).await,
        }
    }
    connections.abort_all();
}

/// Waits after a failed `accept`, because the process may be out of file descriptors.
async fn accept_failed(error: &io::Error) {
    tracing::warn!(%error, "cannot accept a connection");
    tokio::time::sleep(std::time::Duration::from_millis(50)).await;
}

async fn serve_connection(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    service: Arc<Service>,
) {
    let handle = service_fn(move |request| handle(service.clone(), request));
    let served = hyper::server::conn::http1::Builder::new()
        .timer(TokioTimer::new())
        .serve_connection(TokioIo::new(stream), handle)
        .await;
    if let Err(error) = served {
        tracing::debug!(%error, "connection ended");
    }
}

async fn handle(
    service: Arc<Service>,
    request: Request<Incoming>,
) -> Result<Response<Full<Bytes>>, CloseConnection> {
    let (parts, body) = request.into_parts();
    let body = read_body(body).await?;
    let work = tokio::task::spawn_blocking(move || service.handle(&parts, body));
    let Ok(reply) = work.await else {
        tracing::error!("the handler of a request panicked");
        let mut response = Response::new(Full::default());
        *response.status_mut() = StatusCode::INTERNAL_SERVER_ERROR;
        return Ok(response);
    };
    if !reply.delay.is_zero() {
        tokio::time::sleep(reply.delay).await;
    }
    match reply.response {
        Some(response) => Ok(response.map(Full::new)),
        None => Err(CloseConnection),
    }
}

/// Reads a request body.
///
/// Of a body that is too large, it keeps just enough for the service to reject it.
async fn read_body(mut body: Incoming) -> Result<Bytes, CloseConnection> {
    if body.size_hint().upper().is_some_and(|size| size <= REQUEST_BODY as u64) {
        return Ok(body.collect().await.map_err(|_| CloseConnection)?.to_bytes());
    }
    let mut kept = BytesMut::new();
    let mut size = 0;
    while let Some(frame) = body.frame().await {
        let Ok(data) = frame.map_err(|_| CloseConnection)?.into_data() else { continue };
        size += data.len();
        if size > MAX_BODY_READ {
            return Err(CloseConnection);
        }
        let missing = (REQUEST_BODY + 1).saturating_sub(kept.len());
        kept.extend_from_slice(data.get(..missing.min(data.len())).unwrap_or_default());
    }
    Ok(kept.freeze())
}
