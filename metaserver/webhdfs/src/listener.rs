//! Serves WebHDFS on a listening port.

use std::convert::Infallible;
use std::future::Future;
use std::sync::Arc;

use hyper::service::service_fn;
use metafs_frontend::http::{self, HttpLimits};
use metafs_frontend::port::{self, Handler, Port};
use metafs_frontend::{Backend, Connection, Connections};
use tokio::net::{TcpListener, TcpStream};
use tokio_util::sync::CancellationToken;

use crate::error::{RETRY_AFTER_SECONDS, WebHdfsError};
use crate::json;
use crate::server::WebHdfsServer;

/// Serves WebHDFS on `listener` until `shutdown` resolves.
///
/// Then it accepts no more connections. It returns when the requests in progress are finished, or
/// after the grace period.
pub async fn serve<B: Backend>(
    listener: TcpListener,
    connections: Arc<Connections>,
    server: Arc<WebHdfsServer<B>>,
    shutdown: impl Future<Output = ()>,
) {
    let port = Port {
        connections,
        metrics: server.metrics.port.clone(),
        peer_timeout: server.limits.peer_timeout,
        grace: server.limits.grace,
    };
    port::serve(listener, port, server, shutdown).await;
}

impl<B: Backend> Handler for WebHdfsServer<B> {
    async fn serve(
        self: Arc<Self>,
        stream: TcpStream,
        connection: Connection,
        shutdown: CancellationToken,
    ) {
        let limits = HttpLimits {
            max_header_bytes: self.limits.max_header_bytes,
            max_headers: self.limits.max_headers,
            header_timeout: self.limits.header_timeout,
            write_timeout: self.limits.write_timeout,
        };
        let (server, client) = (&self, connection.client());
        let service = service_fn(|request| async move {
            Ok::<_, Infallible>(server.respond(request, client).await)
        });
        if let Err(error) = http::serve(stream, &connection, limits, service, shutdown).await {
            self.metrics.port.failed.inc();
            let peer = connection.client().peer();
            tracing::debug!(%peer, %error, "closed a connection because of an error");
        }
    }

    fn reject(&self, stream: &TcpStream) {
        let error = WebHdfsError::busy("Too many connections; try again");
        let body = json::remote_exception(&error);
        let mut response = format!(
            "HTTP/1.1 {} Service Unavailable\r\ncontent-type: application/json\r\n\
             retry-after: {RETRY_AFTER_SECONDS}\r\ncontent-length: {}\r\nconnection: close\r\n\r\n",
            error.status.as_u16(),
            body.len()
        )
        .into_bytes();
        response.extend_from_slice(&body);
        let _ = stream.try_write(&response);
    }
}
