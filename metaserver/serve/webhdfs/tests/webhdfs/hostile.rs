//! Slow clients, closed connections, exhausted limits and invalid HTTP.

use std::io::{ErrorKind, Read, Write};
use std::net::Shutdown;
use std::time::{Duration, Instant};

use metafs_ports::Capacity;
use metafs_webhdfs::Limits;

use crate::common::{
    self, chunked, limits, parse, settings, short_timeouts, start, start_with, start_with_capacity,
};

const IOE: &str = "java.io.IOException";
const LIMIT: &str = "4096 bytes, the most this cluster keeps in one file";

/// Waits until `done` returns true, for at most ten seconds.
fn wait_for(mut done: impl FnMut() -> bool) {
    let start = Instant::now();
    while !done() {
        assert!(start.elapsed() < Duration::from_secs(10), "timed out");
        std::thread::sleep(Duration::from_millis(2));
    }
}

#[test]
fn files_above_the_inline_limit_are_rejected_and_not_created() {
    let server = start();
    let big = vec![b'x'; 4097];
    server.upload("PUT", "/f?op=CREATE", &big).expect_error(403, IOE, LIMIT);
    server.upload_chunked("PUT", "/f?op=CREATE", &[&big]).expect_error(403, IOE, LIMIT);
    server.get("/f?op=GETFILESTATUS").expect(404);
    server.upload("PUT", "/f?op=CREATE", &big[..4096]).expect(201);
    server.upload("POST", "/f?op=APPEND", b"1").expect_error(403, IOE, LIMIT);
    server.upload_chunked("POST", "/f?op=APPEND", &[b"1"]).expect_error(403, IOE, LIMIT);
    let status = server.get("/f?op=GETFILESTATUS").expect(200).json();
    assert_eq!(status["FileStatus"]["length"], 4096);
    // The file was abandoned, so it can be written again at once.
    server.post("/f?op=TRUNCATE&newlength=0").expect(200);
    server.upload("POST", "/f?op=APPEND", b"1").expect(200);
}

#[test]
fn a_client_that_sends_everything_first_gets_the_error() {
    let server = start();
    let big = vec![b'x'; 3 << 20];
    let chunks: Vec<&[u8]> = big.chunks(32 << 10).collect();
    let body = chunked(&chunks);
    let mut stream = server.connect();
    let head = "PUT /webhdfs/v1/f?op=CREATE&data=true&user.name=joe HTTP/1.1\r\nhost: x\r\n\
                transfer-encoding: chunked\r\n\r\n";
    stream.write_all(head.as_bytes()).unwrap();
    stream.write_all(&body).unwrap();
    // The connection stays open.
    stream
        .write_all(
            b"GET /webhdfs/v1/f?op=GETFILESTATUS HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n",
        )
        .unwrap();
    let mut answers = String::new();
    stream.read_to_string(&mut answers).unwrap();
    assert!(answers.starts_with("HTTP/1.1 403 "), "{answers}");
    assert!(answers.contains(LIMIT), "{answers}");
    assert!(answers.contains("HTTP/1.1 404 "), "{answers}");
}

#[test]
fn a_body_above_the_discard_limit_closes_the_connection() {
    let limits = Limits { discard_bytes: 100_000, ..limits() };
    let server = start_with(settings(), limits);
    let mut stream = server.connect();
    stream
        .write_all(
            b"PUT /webhdfs/v1/f?op=CREATE&data=true HTTP/1.1\r\nhost: x\r\n\
              content-length: 1000000000000\r\n\r\n",
        )
        .unwrap();
    let chunk = vec![0; 64 << 10];
    let mut sent = 0_u64;
    while stream.write_all(&chunk).is_ok() {
        sent += chunk.len() as u64;
        assert!(sent < 1 << 30, "the server never stops reading");
    }
}

#[test]
fn expect_continue_is_answered_before_the_body_is_sent() {
    let server = start();
    let target = "/webhdfs/v1/f?op=CREATE&data=true&user.name=joe";
    let head = |length: usize| {
        format!(
            "PUT {target} HTTP/1.1\r\nhost: x\r\nexpect: 100-continue\r\nconnection: close\r\n\
             content-length: {length}\r\n\r\n"
        )
    };
    let refused = server.send_raw(head(5000).as_bytes());
    assert!(!String::from_utf8_lossy(&refused).contains("100 Continue"));
    parse(&refused).expect_error(403, IOE, LIMIT);
    let mut stream = server.connect();
    stream.write_all(head(2).as_bytes()).unwrap();
    let mut go = [0; 25];
    stream.read_exact(&mut go).unwrap();
    assert_eq!(&go, b"HTTP/1.1 100 Continue\r\n\r\n");
    stream.write_all(b"ok").unwrap();
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer).unwrap();
    parse(&answer).expect(201);
}

#[test]
fn an_incomplete_body_abandons_the_file() {
    let server = start();
    let head = "PUT /webhdfs/v1/f?op=CREATE&data=true&user.name=joe HTTP/1.1\r\nhost: x\r\n\
                transfer-encoding: chunked\r\n\r\n5\r\nhello\r\n";
    let mut stream = server.connect();
    stream.write_all(head.as_bytes()).unwrap();
    // The file is visible while it is written.
    wait_for(|| server.get("/f?op=GETFILESTATUS").status == 200);
    server.upload("PUT", "/f?op=CREATE", b"x").expect_error(
        403,
        "org.apache.hadoop.hdfs.protocol.AlreadyBeingCreatedException",
        "/f",
    );
    stream.shutdown(Shutdown::Both).unwrap();
    wait_for(|| server.get("/f?op=GETFILESTATUS").status == 404);

    server.create_file("/g", "12");
    let head = "POST /webhdfs/v1/g?op=APPEND&data=true&user.name=joe HTTP/1.1\r\nhost: x\r\n\
                content-length: 10\r\n\r\n34";
    let mut stream = server.connect();
    stream.write_all(head.as_bytes()).unwrap();
    stream.shutdown(Shutdown::Both).unwrap();
    drop(stream);
    wait_for(|| server.upload("POST", "/g?op=APPEND", b"56").status == 200);
    assert_eq!(server.download("/g?op=OPEN").text(), "1256");
}

#[test]
fn a_stalled_body_times_out() {
    let server = start_with(settings(), short_timeouts());
    let head = "PUT /webhdfs/v1/f?op=CREATE&data=true&user.name=joe HTTP/1.1\r\nhost: x\r\n\
                connection: close\r\ntransfer-encoding: chunked\r\n\r\n5\r\nhello\r\n";
    let started = Instant::now();
    let answer = server.send_raw(head.as_bytes());
    parse(&answer).expect_error(403, IOE, "was not received in time");
    assert!(started.elapsed() < Duration::from_secs(5));
    server.get("/f?op=GETFILESTATUS").expect(404);
}

#[test]
fn a_slow_body_is_rejected_after_the_total_timeout() {
    let limits = Limits { body_timeout: Duration::from_millis(900), ..limits() };
    let server = start_with(settings(), limits);
    let mut stream = server.connect();
    let head = "PUT /webhdfs/v1/f?op=CREATE&data=true&user.name=joe HTTP/1.1\r\nhost: x\r\n\
                content-length: 1000\r\n\r\n";
    stream.write_all(head.as_bytes()).unwrap();
    stream.set_read_timeout(Some(Duration::from_millis(100))).unwrap();
    let mut answer = Vec::new();
    let mut buffer = [0; 1024];
    for _ in 0..100 {
        let _ = stream.write_all(b".");
        match stream.read(&mut buffer) {
            Ok(0) => break,
            Ok(count) => answer.extend_from_slice(&buffer[..count]),
            Err(error) if error.kind() == ErrorKind::WouldBlock => {}
            Err(_) => break,
        }
    }
    parse(&answer).expect_error(403, IOE, "was not received in time");
}

#[test]
fn the_lease_of_a_slow_upload_is_renewed() {
    let settings = metafs_namespace::Settings { lease_soft_limit_seconds: 2, ..settings() };
    let server = start_with(settings, limits());
    let mut stream = server.connect();
    let head = "PUT /webhdfs/v1/f?op=CREATE&data=true&user.name=joe HTTP/1.1\r\nhost: x\r\n\
                connection: close\r\ntransfer-encoding: chunked\r\n\r\n";
    stream.write_all(head.as_bytes()).unwrap();
    stream.set_read_timeout(Some(Duration::from_millis(250))).unwrap();
    let started = Instant::now();
    while started.elapsed() < Duration::from_secs(3) {
        stream.write_all(b"1\r\n.\r\n").unwrap();
        // There is no response before the end, so this waits between two chunks.
        assert!(stream.read(&mut [0; 100]).is_err());
    }
    server.upload("PUT", "/f?op=CREATE", b"x").expect_error(
        403,
        "org.apache.hadoop.hdfs.protocol.AlreadyBeingCreatedException",
        "/f",
    );
    stream.write_all(b"0\r\n\r\n").unwrap();
    stream.set_read_timeout(None).unwrap();
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer).unwrap();
    parse(&answer).expect(201);
}

#[test]
fn a_closed_connection_is_no_longer_counted() {
    let server = start();
    let mut stream = server.connect();
    let head = "PUT /webhdfs/v1/f?op=CREATE&data=true&user.name=joe HTTP/1.1\r\nhost: x\r\n\
                content-length: 10\r\n\r\n1";
    stream.write_all(head.as_bytes()).unwrap();
    wait_for(|| server.metrics_text().contains("metafs_webhdfs_in_flight 1"));
    drop(stream);
    wait_for(|| server.metrics_text().contains("metafs_webhdfs_in_flight 0"));
    wait_for(|| server.metrics_text().contains("metafs_webhdfs_connections 0"));
}

#[test]
fn slow_heads_and_idle_connections_time_out() {
    let server = start_with(settings(), short_timeouts());
    for sent in ["", "GET /webhdfs/v1/?op=GETFILESTATUS HTTP/1.1\r\nhost: x\r\nx-"] {
        let started = Instant::now();
        let answer = server.send_raw(sent.as_bytes());
        let elapsed = started.elapsed();
        assert!(
            elapsed >= Duration::from_millis(500) && elapsed < Duration::from_secs(5),
            "{elapsed:?}"
        );
        assert!(answer.is_empty() || answer.starts_with(b"HTTP/1.1 408 "), "{answer:?}");
    }
    // An idle connection closes after a response too.
    let answer = server.send_raw(b"GET /webhdfs/v1/?op=GETFILESTATUS HTTP/1.1\r\nhost: x\r\n\r\n");
    parse(&answer).expect(200);
}

#[test]
fn a_client_that_does_not_read_times_out() {
    let limits = Limits { list_page: 100, ..short_timeouts() };
    let server = start_with(settings(), limits);
    let name = "n".repeat(200);
    for index in 0..200 {
        server.put(&format!("/d/{name}{index:03}?op=MKDIRS")).expect(200);
    }
    let stream = server.connect();
    socket2::SockRef::from(&stream).set_recv_buffer_size(4096).unwrap();
    let request = "GET /webhdfs/v1/d?op=LISTSTATUS HTTP/1.1\r\nhost: x\r\n\r\n".repeat(500);
    let mut writer = stream.try_clone().unwrap();
    let sender = std::thread::spawn(move || {
        let _ = writer.write_all(request.as_bytes());
    });
    wait_for(|| server.metrics_text().contains("metafs_webhdfs_connections 1"));
    wait_for(|| server.metrics_text().contains("metafs_webhdfs_connections 0"));
    drop(stream);
    sender.join().unwrap();
}

/// Starts uploads that do not finish, so their requests stay in progress.
fn start_uploads(server: &common::Server, count: usize) -> Vec<std::net::TcpStream> {
    let head = |file| {
        format!(
            "PUT /webhdfs/v1/up-{file}?op=CREATE&data=true&user.name=joe HTTP/1.1\r\nhost: x\r\n\
             content-length: 2\r\n\r\n1"
        )
    };
    let held = (0..count)
        .map(|file| {
            let mut stream = server.connect();
            stream.write_all(head(file).as_bytes()).unwrap();
            stream
        })
        .collect();
    wait_for(|| server.metrics_text().contains(&format!("metafs_webhdfs_in_flight {count}\n")));
    held
}

#[test]
fn connections_above_the_limit_are_rejected() {
    let capacity = Capacity { connections: 2, memory: 64 << 20 };
    let server = start_with_capacity(settings(), limits(), capacity);
    let held = start_uploads(&server, 2);
    let mut third = server.connect();
    let mut answer = Vec::new();
    let _ = third.read_to_end(&mut answer);
    let refused = parse(&answer);
    assert_eq!(refused.headers["retry-after"], "1");
    refused.expect_error(503, "org.apache.hadoop.ipc.RetriableException", "Too many");
    drop(held);
    wait_for(|| server.metrics_text().contains("metafs_webhdfs_connections 0"));
    server.get("/?op=GETFILESTATUS").expect(200);
}

#[test]
fn idle_connections_are_closed_for_new_ones() {
    let capacity = Capacity { connections: 10, memory: 64 << 20 };
    let server = start_with_capacity(settings(), limits(), capacity);
    let mut upload = start_uploads(&server, 1).remove(0);
    let idle: Vec<_> = (0..500).map(|_| server.connect()).collect();
    for _ in 0..20 {
        server.get("/?op=GETFILESTATUS").expect(200);
    }
    upload.write_all(b"2").unwrap();
    let mut answer = [0; 12];
    upload.read_exact(&mut answer).unwrap();
    assert_eq!(&answer, b"HTTP/1.1 201");
    drop(idle);
}

/// Announces a file of 1 MiB without sending it. The server reserves memory for it.
fn announce_large_file(server: &common::Server) -> std::net::TcpStream {
    let mut slow = server.connect();
    let head = "PUT /webhdfs/v1/slow?op=CREATE&data=true&user.name=joe HTTP/1.1\r\nhost: x\r\n\
                connection: close\r\ncontent-length: 1048576\r\n\r\n";
    slow.write_all(head.as_bytes()).unwrap();
    wait_for(|| server.metrics_text().contains("metafs_webhdfs_in_flight 1"));
    slow
}

#[test]
fn large_bodies_without_memory_get_a_retriable_error() {
    let settings = metafs_namespace::Settings { inline_limit: 1 << 20, ..settings() };
    let limits = Limits { memory_timeout: Duration::from_millis(200), ..limits() };
    // Enough for one body at a time, because there are up to three copies of it.
    let capacity = Capacity { connections: 100, memory: 3 << 20 };
    let server = start_with_capacity(settings, limits, capacity);
    let mut slow = announce_large_file(&server);
    let large = vec![b'x'; 1 << 20];
    let refused = server.upload("PUT", "/large?op=CREATE", &large);
    assert_eq!(refused.headers["retry-after"], "1");
    refused.expect_error(503, "org.apache.hadoop.ipc.RetriableException", "memory");
    // Small bodies need no memory, and the rejected one created no file.
    server.upload("PUT", "/small?op=CREATE", b"x").expect(201);
    server.get("/large?op=GETFILESTATUS").expect(404);
    slow.write_all(&large).unwrap();
    let mut answer = Vec::new();
    slow.read_to_end(&mut answer).unwrap();
    parse(&answer).expect(201);
    server.upload("PUT", "/large?op=CREATE", &large).expect(201);
}

#[test]
fn collecting_many_trash_directories_needs_shared_memory() {
    let settings = metafs_namespace::Settings { inline_limit: 1 << 20, ..settings() };
    let capacity = Capacity { connections: 100, memory: 3 << 20 };
    let server = start_with_capacity(settings, limits(), capacity);
    for user in 0..200 {
        server.put(&format!("/user/{user}/.Trash?op=MKDIRS&user.name=hdfs")).expect(200);
    }
    let status = || server.get("/?op=GETTRASHROOTS&allusers=true").status;
    let slow = announce_large_file(&server);
    wait_for(|| status() == 503);
    drop(slow);
    wait_for(|| status() == 200);
}

#[test]
fn collecting_a_diff_or_a_list_of_snapshots_needs_shared_memory() {
    let settings = metafs_namespace::Settings { inline_limit: 1 << 20, ..settings() };
    let capacity = Capacity { connections: 100, memory: 3 << 20 };
    let server = crate::snapshots::with_root(start_with_capacity(settings, limits(), capacity));
    for number in 0..150 {
        crate::snapshots::take(&server, &number.to_string());
        for name in ["a", "b"] {
            server.put(&format!("/d/{name}{number}?op=MKDIRS")).expect(200);
        }
    }
    // The responses themselves are too small to need it.
    let statuses = || {
        let get = |op| server.get(&format!("/d?op=GETSNAPSHOT{op}&oldsnapshotname=0")).status;
        ["LIST", "DIFF"].map(get)
    };
    let slow = announce_large_file(&server);
    wait_for(|| statuses() == [403; 2]);
    server.get("/d?op=GETSNAPSHOTLIST").expect_error(
        403,
        "org.apache.hadoop.ipc.RetriableException",
        "memory",
    );
    drop(slow);
    wait_for(|| statuses() == [200; 2]);
}

#[test]
fn unread_listings_use_no_more_than_the_shared_memory() {
    let capacity = Capacity { connections: 100, memory: 1 << 20 };
    let limits = Limits { memory_timeout: Duration::from_millis(200), ..limits() };
    let server = start_with_capacity(settings(), limits, capacity);
    let name = "n".repeat(200);
    for index in 0..1000 {
        server.put(&format!("/d/{name}{index:03}?op=MKDIRS")).expect(200);
    }
    let request = "GET /webhdfs/v1/d?op=LISTSTATUS HTTP/1.1\r\nhost: x\r\n\r\n";
    // Two listings fill the memory. A client holds one only when the kernel has buffered about ten
    // others, and some of its requests are refused until then.
    let slow = [(); 3].map(|()| {
        let mut stream = server.connect();
        socket2::SockRef::from(&stream).set_recv_buffer_size(4096).unwrap();
        stream.write_all(request.repeat(200).as_bytes()).unwrap();
        stream
    });
    let mut answers = (0..200).map(|_| server.get("/d?op=LISTSTATUS"));
    let refused = answers.find(|answer| answer.status != 200).expect("the memory is exhausted");
    refused.expect_error(503, "org.apache.hadoop.ipc.RetriableException", "memory");
    server.get("/d?op=GETFILESTATUS").expect(200);
    drop(slow);
    wait_for(|| server.get("/d?op=LISTSTATUS").status == 200);
}

#[test]
fn a_listing_that_has_begun_outlasts_a_handover() {
    let server = start_with(settings(), Limits { list_page: 1, ..limits() });
    for index in 0..300 {
        server.put(&format!("/d/{index:03}?op=MKDIRS")).expect(200);
    }
    let (mut stream, mut text) = (server.connect(), String::new());
    stream
        .write_all(
            b"GET /webhdfs/v1/d?op=LISTSTATUS HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n",
        )
        .unwrap();
    stream.peek(&mut [0]).unwrap();
    server.backend.set_state(metafs_frontend::Role::Standby);
    stream.read_to_string(&mut text).unwrap();
    assert_eq!(text.matches("pathSuffix").count(), 300);
}

#[test]
fn malformed_http_is_rejected_and_others_are_served() {
    let server = start();
    for (bytes, status) in [
        (&b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03\r\n\r\n"[..], 400),
        (b"GET\r\n\r\n", 400),
        (b"GET /webhdfs/v1/\x01 HTTP/1.1\r\nhost: x\r\n\r\n", 400),
        (b"GET / HTTP/9.9\r\n\r\n", 400),
        (b"PUT /webhdfs/v1/f?op=CREATE&data=true HTTP/1.1\r\ncontent-length: -1\r\n\r\n", 400),
        (
            b"PUT /webhdfs/v1/f?op=CREATE&data=true HTTP/1.1\r\ncontent-length: 1\r\n\
              content-length: 2\r\n\r\n",
            400,
        ),
    ] {
        let answer = server.send_raw(bytes);
        assert_eq!(parse(&answer).status, status, "{}", String::from_utf8_lossy(bytes));
    }
    let answer = server.send_raw(
        b"PUT /webhdfs/v1/f?op=CREATE&data=true&user.name=joe HTTP/1.1\r\nhost: x\r\n\
          connection: close\r\ntransfer-encoding: chunked\r\n\r\nzz\r\nhello\r\n",
    );
    assert!(answer.is_empty() || parse(&answer).status >= 400);
    wait_for(|| server.get("/f?op=GETFILESTATUS").status == 404);
    let many = "x-a: b\r\n".repeat(101);
    let answer = server.send_raw(format!("GET / HTTP/1.1\r\n{many}\r\n").as_bytes());
    assert_eq!(parse(&answer).status, 431);
    let huge = "x".repeat(70_000);
    let answer = server.send_raw(format!("GET / HTTP/1.1\r\nx-a: {huge}\r\n\r\n").as_bytes());
    assert_eq!(parse(&answer).status, 431);
    let answer = server.send_raw(format!("GET /{huge} HTTP/1.1\r\n\r\n").as_bytes());
    assert!([414, 431].contains(&parse(&answer).status));
    server.get("/?op=GETFILESTATUS").expect(200);
}

#[test]
fn an_invalid_host_header_is_rejected() {
    let server = start();
    let put = |host: &str| {
        server.send_raw(
            format!(
                "PUT /webhdfs/v1/f?op=CREATE HTTP/1.1\r\n{host}connection: close\r\n\
                 content-length: 0\r\n\r\n"
            )
            .as_bytes(),
        )
    };
    parse(&put("host: a b/<script>\r\n")).expect(400);
    let ours = parse(&put("")).expect(307);
    assert!(ours.headers["location"].starts_with(&format!("http://{}/", server.addr)));
    let theirs = parse(&put("host: files.example:8443\r\n")).expect(307);
    assert!(theirs.headers["location"].starts_with("http://files.example:8443/webhdfs/v1/f?"));
}

#[test]
fn an_unexpected_body_does_not_affect_the_next_request() {
    let server = start();
    let requests = "PUT /webhdfs/v1/d?op=MKDIRS&user.name=joe HTTP/1.1\r\nhost: x\r\n\
                    content-length: 20\r\n\r\nGET / HTTP/1.1\r\n\r\n\r\n\
                    GET /webhdfs/v1/d?op=GETFILESTATUS HTTP/1.1\r\nhost: x\r\n\
                    connection: close\r\n\r\n";
    let answers = String::from_utf8(server.send_raw(requests.as_bytes())).unwrap();
    assert_eq!(answers.matches("HTTP/1.1 200 OK").count(), 2, "{answers}");
    assert!(answers.contains("{\"boolean\":true}") && answers.contains("DIRECTORY"));
}

#[test]
fn shutdown_finishes_requests_and_accepts_no_more() {
    let mut server = start();
    let mut stream = server.connect();
    let head = "PUT /webhdfs/v1/f?op=CREATE&data=true&user.name=joe HTTP/1.1\r\nhost: x\r\n\
                content-length: 4\r\n\r\nab";
    stream.write_all(head.as_bytes()).unwrap();
    wait_for(|| server.metrics_text().contains("metafs_webhdfs_in_flight 1"));
    server.stop();
    wait_for(|| std::net::TcpStream::connect(server.addr).is_err());
    stream.write_all(b"cd").unwrap();
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer).unwrap();
    parse(&answer).expect(201);
}
