//! Tests the client and the middleware over TCP, and the client against hostile servers.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use axum::body::Body;
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use axum::routing::{get, post, put};
use axum::{Json, Router, middleware};
use bytes::Bytes;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use metafs_admin_api::{
    Client, ClusterKey, Done, ErrorCode, Guard, LogLevel, authenticate, sign_request,
};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

const KEY: &str = "0123456789abcdef0123456789abcdef";
const TIMEOUT: Duration = Duration::from_secs(5);

/// Starts a server with the middleware.
async fn server(key: &'static str) -> SocketAddr {
    guarded_by(Guard::new(move || Ok(ClusterKey::from(key)))).await
}

async fn guarded_by(guard: Guard) -> SocketAddr {
    let export = || async {
        let parts = stream::iter((0..100).map(|_| std::io::Result::Ok(Bytes::from(vec![7; 9999]))));
        Response::new(Body::from_stream(parts))
    };
    let import = |body: Body| async {
        let read = body.into_data_stream().try_fold(0, async |sum, part| Ok(sum + part.len()));
        match read.await {
            Ok(bytes) => Json(Done { applied_index: Some(bytes as u64) }).into_response(),
            Err(_) => StatusCode::IM_A_TEAPOT.into_response(),
        }
    };
    let routes = Router::new()
        .route("/v1/log-level", put(|Json(level): Json<LogLevel>| async { Json(level) }))
        .route("/v1/export", get(export))
        .route("/v1/import", post(import))
        .layer(middleware::from_fn_with_state(Arc::new(guard), authenticate));
    serve(routes).await
}

async fn serve(routes: Router) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move { axum::serve(listener, routes).await });
    address
}

fn client(address: SocketAddr, key: &str) -> Client {
    Client::new(address.to_string(), key, TIMEOUT).unwrap()
}

fn level(filter: &str) -> LogLevel {
    LogLevel { filter: filter.to_owned() }
}

/// Forwards connections to `to`, and records what clients send.
async fn recording_proxy(to: SocketAddr) -> (SocketAddr, Arc<Mutex<Vec<u8>>>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let recorded = Arc::new(Mutex::new(Vec::new()));
    let recording = recorded.clone();
    tokio::spawn(async move {
        loop {
            let (client, _) = listener.accept().await.unwrap();
            let (mut from_client, mut to_client) = client.into_split();
            let (mut from_server, mut to_server) =
                TcpStream::connect(to).await.unwrap().into_split();
            tokio::spawn(async move { tokio::io::copy(&mut from_server, &mut to_client).await });
            let recording = recording.clone();
            tokio::spawn(async move {
                let mut buffer = [0; 4096];
                while let Ok(read @ 1..) = from_client.read(&mut buffer).await {
                    recording.lock().unwrap().extend_from_slice(&buffer[..read]);
                    to_server.write_all(&buffer[..read]).await.unwrap();
                }
            });
        }
    });
    (address, recorded)
}

#[tokio::test]
async fn the_key_is_never_sent() {
    let (proxy, recorded) = recording_proxy(server(KEY).await).await;
    let client = client(proxy, KEY);
    assert_eq!(client.set_log_level(&level("debug")).await.unwrap(), level("debug"));
    let recorded = recorded.lock().unwrap();
    assert!(recorded.windows(5).any(|bytes| bytes == b"debug"));
    assert!(!recorded.windows(KEY.len()).any(|bytes| bytes == KEY.as_bytes()));
    assert!(!format!("{client:?}").contains(KEY));
}

#[tokio::test]
async fn a_byte_order_mark_on_one_side_does_no_harm() {
    for (of_server, of_client) in [("\u{feff}key\r\n", "key"), ("key", "\u{feff}key\r\n")] {
        let client = client(server(of_server).await, of_client);
        assert_eq!(client.set_log_level(&level("debug")).await.unwrap(), level("debug"));
    }
}

/// Sends a request as the programs of c32c2f0 do. Returns the status and the body of its answer.
async fn send_in_clear(address: SocketAddr, key: &str) -> (StatusCode, String) {
    let http = metafs_tls::http_client().no_proxy().build().unwrap();
    let request = http.put(format!("http://{address}/v1/log-level")).bearer_auth(key);
    let response = request.json(&level("debug")).send().await.unwrap();
    (response.status(), response.text().await.unwrap())
}

#[tokio::test]
async fn the_error_for_a_key_in_clear_names_the_setting_and_does_not_confirm_the_key() {
    let address = server(KEY).await;
    let (status, body) = send_in_clear(address, KEY).await;
    assert_eq!(status, StatusCode::UNAUTHORIZED);
    assert!(body.contains("allowKeyInClear"), "{body}");
    assert_eq!(send_in_clear(address, "another").await, (status, body));
}

#[tokio::test]
async fn the_setting_allows_only_the_right_key_in_clear() {
    let address = guarded_by(Guard::new(|| Ok(KEY.into())).allow_key_in_clear(true)).await;
    let plain = r#"{"filter":"debug"}"#.to_owned();
    assert_eq!(send_in_clear(address, KEY).await, (StatusCode::OK, plain));
    for key in ["", &KEY[1..], &format!("{KEY}0")] {
        assert_eq!(send_in_clear(address, key).await.0, StatusCode::UNAUTHORIZED);
    }
    assert_eq!(client(address, KEY).set_log_level(&level("x")).await.unwrap(), level("x"));
}

#[tokio::test]
async fn a_captured_request_is_rejected_by_all_servers() {
    let server_a = server(KEY).await;
    let (proxy, recorded) = recording_proxy(server_a).await;
    client(proxy, KEY).set_log_level(&level("debug")).await.unwrap();
    let recorded = recorded.lock().unwrap().clone();
    let start = recorded.windows(4).position(|bytes| bytes == b"PUT ").unwrap();
    for target in [server_a, server(KEY).await] {
        let mut connection = TcpStream::connect(target).await.unwrap();
        connection.write_all(&recorded[start..]).await.unwrap();
        let mut answer = [0; 12];
        connection.read_exact(&mut answer).await.unwrap();
        assert_eq!(&answer, b"HTTP/1.1 401");
    }
}

#[tokio::test]
async fn the_error_for_another_key_names_the_key_location() {
    let client = client(server(KEY).await, "another key, long enough");
    for error in [
        client.set_log_level(&level("x")).await.unwrap_err(),
        client.export().await.err().unwrap(),
        client.import("content".into()).await.unwrap_err(),
    ] {
        assert_eq!(error.api_error().unwrap().code, ErrorCode::Unauthorized);
        assert!(error.to_string().contains("Secret NAME-cluster"), "{error}");
    }
}

#[tokio::test]
async fn requests_succeed_after_a_server_restart() {
    let (first, second) = (server(KEY).await, server(KEY).await);
    let backend = Arc::new(Mutex::new(first));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = client(listener.local_addr().unwrap(), KEY);
    let current = backend.clone();
    tokio::spawn(async move {
        loop {
            let (mut from, _) = listener.accept().await.unwrap();
            let to = *current.lock().unwrap();
            tokio::spawn(async move {
                let mut to = TcpStream::connect(to).await.unwrap();
                // Closed early, so that the next request reaches the second server.
                let both = tokio::io::copy_bidirectional(&mut from, &mut to);
                let _ = tokio::time::timeout(Duration::from_millis(200), both).await;
            });
        }
    });
    client.set_log_level(&level("one")).await.unwrap();
    *backend.lock().unwrap() = second;
    tokio::time::sleep(Duration::from_millis(300)).await;
    assert_eq!(client.set_log_level(&level("two")).await.unwrap(), level("two"));
}

#[tokio::test]
async fn exports_and_imports_are_streamed() {
    let client = client(server(KEY).await, KEY);
    let content: Vec<Bytes> = client.export().await.unwrap().try_collect().await.unwrap();
    assert_eq!(content.concat(), vec![7; 100 * 9999]);
    let parts = stream::iter((0..50).map(|_| std::io::Result::Ok(Bytes::from(vec![1; 100_000]))));
    let done = client.import(reqwest::Body::wrap_stream(parts)).await.unwrap();
    assert_eq!(done.applied_index, Some(50 * 100_000));
}

#[tokio::test]
async fn a_body_with_a_wrong_signature_is_rejected() {
    let address = server(KEY).await;
    let http = metafs_tls::http_client().build().unwrap();
    let url = format!("http://{address}/v1/import");
    let rejected = http.post(&url).send().await.unwrap();
    assert_eq!(rejected.status(), 401);
    let challenge = rejected.headers()["x-metafs-challenge"].to_str().unwrap();
    let (authorization, mut body) =
        sign_request(&KEY.into(), "POST", "/v1/import", challenge, b"content");
    *body.last_mut().unwrap() ^= 1;
    let request = http.post(&url).header("authorization", authorization).body(body);
    assert_eq!(request.send().await.unwrap().status(), StatusCode::IM_A_TEAPOT);
}

/// Starts a server that answers with `head`, then with `body` again and again.
async fn endless_server(head: &'static str, body: &'static [u8], pause: Duration) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        loop {
            let (mut connection, _) = listener.accept().await.unwrap();
            tokio::spawn(async move {
                let _ = connection.read(&mut [0; 4096]).await;
                let challenge = "x-metafs-challenge: 00000000000000000000000000000000\r\n";
                let _ = connection.write_all(format!("{head}{challenge}\r\n").as_bytes()).await;
                while connection.write_all(body).await.is_ok() {
                    tokio::time::sleep(pause).await;
                }
            });
        }
    });
    address
}

#[tokio::test]
async fn an_endless_response_ends_with_an_error() {
    static ZEROES: [u8; 65536] = [0; 65536];
    let signed = "HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-encoding: metafs-signed\r\n";
    let unsigned = "HTTP/1.1 500 Oh\r\nconnection: close\r\n";
    for (head, body, pause) in [
        (signed, &ZEROES[..], Duration::ZERO),
        (unsigned, &ZEROES[..], Duration::ZERO),
        (unsigned, &ZEROES[..1], Duration::from_millis(100)),
    ] {
        let address = endless_server(head, body, pause).await;
        let client = Client::new(address.to_string(), KEY, Duration::from_secs(1)).unwrap();
        let start = Instant::now();
        let error = client.status().await.unwrap_err();
        assert!(error.api_error().is_none(), "{error}");
        assert!(start.elapsed() < Duration::from_secs(4), "{:?}", start.elapsed());
    }
}

#[tokio::test]
async fn redirects_are_not_followed() {
    let visited = Arc::new(Mutex::new(false));
    let visit = visited.clone();
    let inner = Router::new().fallback(move || async move { *visit.lock().unwrap() = true });
    let inner = serve(inner).await;
    let location = format!("http://{inner}/");
    let redirect = move || async move {
        let challenge = ("x-metafs-challenge", "0".repeat(32));
        (StatusCode::TEMPORARY_REDIRECT, [challenge, ("location", location)]).into_response()
    };
    let client = client(serve(Router::new().fallback(redirect)).await, KEY);
    let error = client.remove_member(metafs_admin_api::NodeId(1)).await.unwrap_err();
    assert!(error.to_string().contains("not signed with the cluster's key"), "{error}");
    assert!(!*visited.lock().unwrap());
}

#[tokio::test]
async fn concurrent_requests_share_a_challenge() {
    let client = client(server(KEY).await, KEY);
    let calls = (0..50).map(|n| {
        let client = client.clone();
        async move { client.set_log_level(&level(&n.to_string())).await }
    });
    for answer in futures::future::join_all(calls).await {
        answer.unwrap();
    }
    let mut export = client.export().await.unwrap();
    assert!(export.next().await.unwrap().is_ok());
}
