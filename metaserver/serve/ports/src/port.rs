//! Listening ports: accept connections, enforce the limits, and shut down gracefully.

use std::any::Any;
use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::panic::AssertUnwindSafe;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use prometheus_client::metrics::counter::Counter;
use socket2::{SockRef, TcpKeepalive};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{JoinSet, yield_now};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::connections::{Connection, Connections};
use crate::metrics::PortMetrics;

/// Pause after `accept` failed because file descriptors or memory ran out.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// Minimum interval between log messages about failures of `accept`.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// Maximum number of connections that are taken from the queue of a listener at shutdown.
const MAX_QUEUED: usize = 4096;

/// Serves the connections of a port.
pub trait Handler: Send + Sync + 'static {
    /// Serves a connection until it closes.
    ///
    /// Once `shutdown` is cancelled, it finishes the requests in progress and accepts no more.
    fn serve(
        self: Arc<Self>,
        stream: TcpStream,
        connection: Connection,
        shutdown: CancellationToken,
    ) -> impl Future<Output = ()> + Send;

    /// Returns the error for a client that is rejected because `limit` connections are open.
    fn rejection(&self, _limit: usize) -> Vec<u8> {
        Vec::new()
    }
}

/// The connections, metrics and timeouts of a port.
#[derive(Clone, Debug)]
pub struct Port {
    /// Admits the connections. Several ports may share it.
    pub connections: Arc<Connections>,
    pub metrics: PortMetrics,
    /// A connection closes when the peer has not acknowledged data or probes for this long.
    pub peer_timeout: Duration,
    /// Time for the requests in progress at shutdown.
    pub grace: Duration,
}

/// Serves `listener` until `shutdown` resolves.
///
/// Then it accepts only the connections that wait already, because their clients may have sent a
/// request. It returns when the requests in progress are finished, or after the grace period.
pub async fn serve<H: Handler>(
    listener: TcpListener,
    port: Port,
    handler: Arc<H>,
    shutdown: impl Future<Output = ()>,
) {
    let Port { connections, metrics, peer_timeout, grace } = port;
    let shutdown_token = CancellationToken::new();
    let mut tasks = JoinSet::new();
    let mut last_logged: Option<Instant> = None;
    let mut shutdown = pin!(shutdown);
    let (mut is_closing, mut taken_from_queue) = (false, 0);
    while taken_from_queue < MAX_QUEUED {
        let accepted = if is_closing {
            taken_from_queue += 1;
            accept_queued(&listener)
        } else {
            tokio::select! {
                () = &mut shutdown => {
                    is_closing = true;
                    continue;
                }
                accepted = listener.accept() => accepted,
                Some(_) = tasks.join_next() => continue,
            }
        };
        let (stream, peer) = match accepted {
            Ok(accepted) => accepted,
            Err(error) if is_client_failure(&error) => continue,
            Err(_) if is_closing => break,
            Err(error) => {
                if last_logged.is_none_or(|at| at.elapsed() >= LOG_INTERVAL) {
                    tracing::warn!(%error, "cannot accept a connection");
                    last_logged = Some(Instant::now());
                }
                connections.reclaim_connections();
                tokio::select! {
                    () = &mut shutdown => break,
                    () = sleep(ACCEPT_PAUSE) => continue,
                }
            }
        };
        metrics.accepted.inc();
        let local = match configure_socket(&stream, peer_timeout) {
            Ok(local) => local,
            Err(error) => {
                tracing::debug!(%error, "the client closed the connection before it was served");
                continue;
            }
        };
        if connections.is_full() {
            // Lets the tasks of reclaimed connections end, which frees their file descriptors.
            yield_now().await;
        }
        let (peer, local) = (canonical(peer), canonical(local));
        let Some(connection) = connections.admit(peer, local, &metrics.reclaimed) else {
            metrics.rejected.inc();
            // This does not wait. `try_write` would send nothing before the socket's first poll.
            let _ = SockRef::from(&stream).send(&handler.rejection(connections.limit()));
            continue;
        };
        let client = connection.client().clone();
        let (handler, metrics) = (Arc::clone(&handler), metrics.clone());
        // Each poll of a token takes its lock, so connections do not share one.
        let shutdown = shutdown_token.child_token();
        let task = tasks.spawn(async move {
            let _open = metrics.open.begin();
            catch_panic(&metrics.panics, handler.serve(stream, connection, shutdown)).await;
        });
        client.set_task(task);
    }
    drop(listener);
    shutdown_token.cancel();
    let finished = async { while tasks.join_next().await.is_some() {} };
    if timeout(grace, finished).await.is_err() {
        tasks.shutdown().await;
    }
}

/// Accepts a connection without waiting. It asks the kernel, as Tokio may not know of it yet.
fn accept_queued(listener: &TcpListener) -> io::Result<(TcpStream, SocketAddr)> {
    let (socket, peer) = SockRef::from(listener).accept()?;
    socket.set_nonblocking(true)?;
    let peer = peer.as_socket().ok_or(io::ErrorKind::InvalidData)?;
    Ok((TcpStream::from_std(socket.into())?, peer))
}

/// Runs a future that serves one client, and logs and counts a panic in it.
///
/// Returns `None` after a panic. Other clients are not affected.
pub async fn catch_panic<F: Future>(panics: &Counter, future: F) -> Option<F::Output> {
    match AssertUnwindSafe(future).catch_unwind().await {
        Ok(output) => Some(output),
        Err(panic) => {
            panics.inc();
            tracing::error!(panic = panic_message(&*panic), "panic while serving a client");
            None
        }
    }
}

/// Returns the message of a panic.
pub fn panic_message(panic: &(dyn Any + Send)) -> &str {
    panic
        .downcast_ref::<&str>()
        .copied()
        .or_else(|| panic.downcast_ref::<String>().map(String::as_str))
        .unwrap_or("no message")
}

/// Returns whether only this connection failed, so that the next one can be accepted at once.
fn is_client_failure(error: &io::Error) -> bool {
    use io::ErrorKind::{ConnectionAborted, ConnectionRefused, ConnectionReset, Interrupted};
    matches!(error.kind(), ConnectionAborted | ConnectionRefused | ConnectionReset | Interrupted)
}

/// Converts an IPv4-mapped IPv6 address to IPv4.
fn canonical(address: SocketAddr) -> SocketAddr {
    match address.ip().to_canonical() {
        ip if ip == address.ip() => address,
        ip => SocketAddr::new(ip, address.port()),
    }
}

/// Sets the options of the socket. Returns its local address.
fn configure_socket(stream: &TcpStream, peer_timeout: Duration) -> io::Result<SocketAddr> {
    stream.set_nodelay(true)?;
    let socket = SockRef::from(stream);
    socket.set_tcp_user_timeout(Some(peer_timeout))?;
    let probe = (peer_timeout / 3).max(Duration::from_secs(1));
    socket.set_tcp_keepalive(
        &TcpKeepalive::new().with_time(probe).with_interval(probe).with_retries(3),
    )?;
    stream.local_addr()
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::sync::oneshot;

    use super::*;
    use crate::connections::Capacity;

    /// Echoes every byte, and panics at `!`.
    struct Echo;

    impl Handler for Echo {
        async fn serve(
            self: Arc<Self>,
            mut stream: TcpStream,
            _connection: Connection,
            shutdown: CancellationToken,
        ) {
            let echo = async {
                while let Ok(byte) = stream.read_u8().await {
                    assert_ne!(byte, b'!', "a bug");
                    let _ = stream.write_u8(byte).await;
                }
            };
            shutdown.run_until_cancelled(echo).await;
        }
    }

    struct TestServer {
        address: SocketAddr,
        metrics: PortMetrics,
        stop: oneshot::Sender<()>,
        task: tokio::task::JoinHandle<()>,
    }

    async fn start(connections: usize) -> TestServer {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let metrics = PortMetrics::default();
        let port = Port {
            connections: Connections::new(Capacity { connections, memory: 0 }),
            metrics: metrics.clone(),
            peer_timeout: Duration::from_secs(30),
            grace: Duration::from_secs(5),
        };
        let (stop, stopped) = oneshot::channel::<()>();
        let task = tokio::spawn(serve(listener, port, Arc::new(Echo), async {
            let _ = stopped.await;
        }));
        TestServer { address, metrics, stop, task }
    }

    async fn echoes(stream: &mut TcpStream) -> bool {
        stream.write_u8(b'a').await.is_ok() && stream.read_u8().await.is_ok_and(|byte| byte == b'a')
    }

    #[tokio::test]
    async fn a_panic_closes_only_its_connection_and_is_counted() {
        let server = start(10).await;
        let mut good = TcpStream::connect(server.address).await.unwrap();
        let mut bad = TcpStream::connect(server.address).await.unwrap();
        assert!(echoes(&mut good).await && echoes(&mut bad).await);
        bad.write_u8(b'!').await.unwrap();
        assert!(bad.read_u8().await.is_err());
        assert_eq!(server.metrics.panics.get(), 1);
        assert!(echoes(&mut good).await);
        assert!(echoes(&mut TcpStream::connect(server.address).await.unwrap()).await);
        server.stop.send(()).unwrap();
        server.task.await.unwrap();
        assert!(!echoes(&mut good).await);
    }

    #[tokio::test]
    async fn a_thousand_idle_connections_do_not_lock_out_new_ones() {
        let server = start(20).await;
        let mut silent = Vec::new();
        for _ in 0..1000 {
            silent.push(TcpStream::connect(server.address).await.unwrap());
        }
        for _ in 0..50 {
            assert!(echoes(&mut TcpStream::connect(server.address).await.unwrap()).await);
        }
        assert!(server.metrics.open.get() <= 21, "{}", server.metrics.open.get());
        assert!(server.metrics.reclaimed.get() >= 980);
    }

    #[test]
    fn ipv4_mapped_addresses_are_shown_as_ipv4() {
        let shown = |text: &str| canonical(text.parse().unwrap()).to_string();
        assert_eq!(shown("[::ffff:10.0.0.1]:80"), "10.0.0.1:80");
        assert_eq!(shown("[fd00::1]:80"), "[fd00::1]:80");
    }
}
