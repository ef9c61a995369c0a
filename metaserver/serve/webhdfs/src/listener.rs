//! Serves WebHDFS on a listening port.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use hyper::service::service_fn;
use metafs_load::Lane;
use metafs_ports::http::{self, HttpLimits};
use metafs_ports::port::{self, Handler, Port};
use metafs_ports::{Connection, Connections};
use metafs_tls::{Stream, Tls};
use tokio::io::{self, AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::error::{RETRY_AFTER_SECONDS, WebHdfsError};
use crate::json;
use crate::request::Origin;
use crate::server::WebHdfsServer;

/// The first byte of TLS. No request of HTTP starts with it.
const TLS_HANDSHAKE: u8 = 22;
/// Bytes that are read of a request without TLS.
const MAX_IGNORED: u64 = 64 << 10;
/// Time at shutdown for a handshake, and for a request that is on its way.
const LINGER: Duration = Duration::from_secs(1);

/// TLS on a port.
#[derive(Clone, Debug)]
pub struct Encryption {
    pub tls: Tls,
    /// Otherwise the port accepts clear text too.
    pub is_required: bool,
}

/// Serves WebHDFS on `listener` until `shutdown` resolves.
///
/// Then it accepts no more connections. It returns when the requests in progress are finished, or
/// after the grace period.
pub fn serve(
    listener: TcpListener,
    connections: Arc<Connections>,
    server: Arc<WebHdfsServer>,
    shutdown: BoxFuture<'static, ()>,
) -> BoxFuture<'static, ()> {
    serve_with(listener, connections, server, None, shutdown)
}

/// Like [`serve`], with TLS if there is an `encryption`.
pub fn serve_with(
    listener: TcpListener,
    connections: Arc<Connections>,
    server: Arc<WebHdfsServer>,
    encryption: Option<Encryption>,
    shutdown: BoxFuture<'static, ()>,
) -> BoxFuture<'static, ()> {
    let port = Port {
        connections,
        metrics: server.metrics.port.clone(),
        peer_timeout: server.limits.peer_timeout,
        grace: server.limits.grace,
    };
    Box::pin(port::serve(listener, port, Arc::new(WebPort { server, encryption }), shutdown))
}

struct WebPort {
    server: Arc<WebHdfsServer>,
    encryption: Option<Encryption>,
}

impl Encryption {
    /// Returns the stream, and whether it has TLS.
    async fn accept(&self, mut stream: TcpStream) -> io::Result<(Stream, bool)> {
        let mut first = [0];
        let is_closed = stream.peek(&mut first).await? == 0;
        if first == [TLS_HANDSHAKE] {
            return Ok((self.tls.accept_web(stream).await?, true));
        }
        if self.is_required && !is_closed {
            let error = WebHdfsError::illegal_argument("This port accepts only HTTPS");
            stream.write_all(&last_response(&error)).await?;
            stream.shutdown().await?;
            // Unread bytes would reset the connection, and the client could lose the answer.
            io::copy(&mut stream.take(MAX_IGNORED), &mut io::sink()).await?;
            return Err(io::Error::other(error.message));
        }
        Ok((stream.into(), false))
    }
}

impl WebPort {
    async fn run(
        &self,
        stream: TcpStream,
        connection: &Connection,
        shutdown: CancellationToken,
    ) -> io::Result<()> {
        let server = &self.server;
        let limits = HttpLimits {
            max_header_bytes: server.limits.max_header_bytes,
            max_headers: server.limits.max_headers,
            header_timeout: server.limits.header_timeout,
            write_timeout: server.limits.write_timeout,
            linger: LINGER,
        };
        let (stream, is_tls) = match &self.encryption {
            None => (stream.into(), false),
            Some(encryption) => {
                let share = connection.client().anonymous_share(Lane::Handshakes);
                let mut accept = Box::pin(encryption.accept(stream));
                let accept = timeout(limits.header_timeout, share.run(accept.as_mut()));
                let closing = async {
                    shutdown.cancelled().await;
                    sleep(LINGER).await;
                };
                tokio::select! {
                    biased;
                    accepted = accept => accepted?.0?,
                    () = closing => return Ok(()),
                }
            }
        };
        let origin = &Origin { client: connection.client(), is_tls, sender: None };
        let service =
            service_fn(|request| async move { Ok::<_, !>(server.respond(request, origin).await) });
        http::serve(stream, connection, limits, service, shutdown).await.map_err(io::Error::other)
    }
}

impl Handler for WebPort {
    async fn serve(
        self: Arc<Self>,
        stream: TcpStream,
        connection: Connection,
        shutdown: CancellationToken,
    ) {
        if let Err(error) = self.run(stream, &connection, shutdown).await {
            self.server.metrics.port.failed.inc();
            let peer = connection.client().peer();
            tracing::debug!(%peer, %error, "closed a connection because of an error");
        }
    }

    fn rejection(&self, _limit: usize) -> Vec<u8> {
        last_response(&WebHdfsError::busy("Too many connections; try again"))
    }
}

/// Encodes an error for a connection whose request is not read.
fn last_response(error: &WebHdfsError) -> Vec<u8> {
    let body = json::remote_exception(error);
    let head = format!(
        "HTTP/1.1 {}\r\ncontent-type: application/json\r\n\
         retry-after: {RETRY_AFTER_SECONDS}\r\ncontent-length: {}\r\nconnection: close\r\n\r\n",
        error.status,
        body.len()
    );
    [head.into_bytes(), body].concat()
}
