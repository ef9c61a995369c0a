//! Tests of requests that cross the shutdown of a port.

use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use ::http::Response;
use futures::FutureExt as _;
use futures::future::{BoxFuture, maybe_done};
use hyper::service::service_fn;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio_util::sync::CancellationToken;

use crate::http::{self, HttpLimits};
use crate::port::{self, Handler, Port};
use crate::{Capacity, Connection, Connections};

const LONG: Duration = Duration::from_secs(600);
const CAPACITY: Capacity = Capacity { connections: 100, memory: 0 };
const LIMITS: HttpLimits = HttpLimits {
    max_header_bytes: 8192,
    max_headers: 10,
    header_timeout: LONG,
    write_timeout: LONG,
    linger: Duration::from_secs(60),
};
const REQUEST: &[u8] = b"PUT / HTTP/1.1\r\nhost: x\r\n\r\n";

/// Answers each request with an empty body.
struct Empty;

impl Handler for Empty {
    async fn serve(
        self: Arc<Self>,
        stream: TcpStream,
        connection: Connection,
        shutdown: CancellationToken,
    ) {
        let service = service_fn(|_| ready(Ok::<_, !>(Response::new(String::new()))));
        http::serve(stream, &connection, LIMITS, service, shutdown).await.unwrap();
    }
}

/// Returns a client, and its server, which runs only while the test polls it.
async fn connect(shutdown: &CancellationToken) -> (TcpStream, BoxFuture<'static, ()>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    let (stream, peer) = listener.accept().await.unwrap();
    let connection = Connections::new(CAPACITY).admit(peer, peer, &Default::default()).unwrap();
    (client, maybe_done(Arc::new(Empty).serve(stream, connection, shutdown.clone())).boxed())
}

/// Sends a request. Returns whether the response announces that the connection closes.
async fn call(client: &mut TcpStream) -> bool {
    client.write_all(REQUEST).await.unwrap();
    is_last_response(client).await
}

async fn is_last_response(client: &mut TcpStream) -> bool {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        head.push(client.read_u8().await.expect("no response").into());
    }
    assert!(head.starts_with("HTTP/1.1 200"), "{head}");
    head.contains("connection: close")
}

async fn call_just_after_shutdown(earlier_calls: usize) {
    let shutdown = CancellationToken::new();
    let (mut client, mut server) = connect(&shutdown).await;
    for _ in 0..earlier_calls {
        tokio::select! {
            is_last = call(&mut client) => assert!(!is_last),
            () = &mut server => panic!("the server has closed the connection"),
        }
    }
    shutdown.cancel();
    (&mut server).now_or_never();
    let (is_last, ()) = tokio::join!(call(&mut client), server);
    assert!(is_last);
}

#[tokio::test]
async fn a_connection_that_was_just_accepted_gets_a_last_response() {
    call_just_after_shutdown(0).await;
}

#[tokio::test]
async fn a_connection_that_was_just_answered_gets_a_last_response() {
    call_just_after_shutdown(1).await;
}

#[tokio::test]
async fn connections_in_the_queue_of_the_listener_get_a_response() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut clients = Vec::new();
    for _ in 0..30 {
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        client.write_all(REQUEST).await.unwrap();
        clients.push(client);
    }
    let connections = Connections::new(CAPACITY);
    let port = Port { connections, metrics: Default::default(), peer_timeout: LONG, grace: LONG };
    let responses = async {
        for mut client in clients {
            is_last_response(&mut client).await;
        }
    };
    tokio::join!(port::serve(listener, port, Arc::new(Empty), ready(())), responses);
}

#[tokio::test(start_paused = true)]
async fn a_silent_connection_closes_after_it_has_lingered() {
    let shutdown = CancellationToken::new();
    let (mut client, server) = connect(&shutdown).await;
    shutdown.cancel();
    tokio::time::timeout(LIMITS.linger * 2, server).await.unwrap();
    assert_eq!(client.read(&mut [0]).await.unwrap(), 0);
}
