//! Clients that use many connections, file descriptors or much memory. The servers must still
//! answer other clients and probes.

use std::net::{Ipv6Addr, SocketAddr, TcpListener};
use std::time::Duration;

use anyhow::{Context as _, ensure};
use bytes::BytesMut;
use futures::future::{join_all, try_join_all};
use metafs_e2e::cluster::{Cluster, Options, SUPERUSER, with_cluster};
use metafs_e2e::http::Connection;
use metafs_e2e::procfs;
use metafs_e2e::rpc::{self, CLIENT_PROTOCOL, Session};
use metafs_e2e::server::{Server, ports};
use metafs_e2e::wait::eventually;
use metafs_e2e::webhdfs;
use metafs_rpc::proto::common::{IpcConnectionContextProto, UserInformationProto};
use metafs_rpc::proto::hdfs::{
    GetFileInfoRequestProto, GetFileInfoResponseProto, GetListingRequestProto,
};
use metafs_rpc::wire;
use prost::Message as _;
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;

const TEST_TIMEOUT: Duration = Duration::from_secs(120);
const CALL_TIMEOUT: Duration = Duration::from_secs(5);

fn one_server() -> Options {
    Options { servers: 1, ..Options::default() }
}

/// Opens connections that send nothing.
async fn open_idle(address: SocketAddr, count: usize) -> anyhow::Result<Vec<TcpStream>> {
    let mut connections = Vec::with_capacity(count);
    while connections.len() < count {
        let missing = (count - connections.len()).min(100);
        let opening = try_join_all((0..missing).map(|_| TcpStream::connect(address)));
        let opened = tokio::time::timeout(CALL_TIMEOUT, opening).await;
        connections.extend(opened.context("cannot open more connections")??);
    }
    Ok(connections)
}

/// Checks that the servers answer probes, the admin API, and clients of both protocols.
async fn ensure_serving(cluster: &Cluster) -> anyhow::Result<()> {
    for server in cluster.servers() {
        let (status, text) = server.health("/healthz").await?;
        ensure!(status == 200, "{} is not alive: {text}", server.name());
        let (status, text) = server.health("/readyz").await?;
        ensure!(status == 200, "{} is not ready: {text}", server.name());
        server.status().await?;
    }
    let leader = cluster.server(cluster.leader().await?);
    let mut client = webhdfs::Client::of(leader.webhdfs_address(), SUPERUSER);
    client.create("/file", b"fine", true).await?;
    let mut session = Session::new(SUPERUSER);
    let mut connection = rpc::Connection::open(&session, leader.rpc_address()).await?;
    let request = GetFileInfoRequestProto { src: "/file".into() };
    let info: GetFileInfoResponseProto =
        connection.call(&mut session, "getFileInfo", &request).await??;
    ensure!(info.fs.is_some(), "the file does not exist");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_soft_limit_of_open_files_is_raised_at_the_start() {
    let options = Options { open_files_limit: Some((256, 4096)), ..one_server() };
    with_cluster(options, TEST_TIMEOUT, async |cluster| {
        let server = cluster.server(0);
        let pid = server.pid().context("the server has ended")?;
        let limits = std::fs::read_to_string(format!("/proc/{pid}/limits"))?;
        let line = limits.lines().find(|line| line.starts_with("Max open files"));
        let words: Vec<&str> = line.context("no such limit")?.split_whitespace().collect();
        ensure!(words[3..5] == ["4096", "4096"], "{words:?}");
        let connections = server.metric("metafs_clients_connections_limit").await?;
        ensure!((1000.0..4096.0).contains(&connections), "{connections}");
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn with_1024_file_descriptors_a_server_answers_probes_and_hundreds_of_clients() {
    let options = Options { open_files_limit: Some((1024, 1024)), ..Options::stable_leader() };
    with_cluster(options, TEST_TIMEOUT, async |cluster| {
        let leader = cluster.leader().await?;
        let server = cluster.server(leader);
        let mut idle = Vec::new();
        for port in ports::ALL {
            idle.extend(open_idle(server.address(port), 600).await?);
        }
        ensure_serving(cluster).await?;
        let vitals = server.status().await?.vitals.context("the status has no vitals")?;
        ensure!(vitals.reached_connection_limit.is_some(), "{vitals:?}");
        let open = server.metric("process_open_fds").await?;
        ensure!(open < 900.0, "{open} file descriptors are open");
        // Each client keeps its connection.
        let clients = (0..250).map(async |number| {
            let mut client = webhdfs::Client::of(server.webhdfs_address(), SUPERUSER);
            for round in 0..5 {
                client.mkdirs(&format!("/clients/{number}/{round}")).await?;
            }
            anyhow::Ok(client)
        });
        let clients = try_join_all(clients).await?;
        ensure_serving(cluster).await?;
        drop((clients, idle));
        cluster.wait_until_converged().await?;
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn thousands_of_idle_connections_from_one_address_do_not_block_others() {
    with_cluster(one_server(), TEST_TIMEOUT, async |cluster| {
        let server = cluster.server(0);
        let mut used = Connection::open(server.webhdfs_address(), CALL_TIMEOUT).await?;
        let request = webhdfs::request("GET", "h", "/", "op=GETFILESTATUS", SUPERUSER, b"");
        ensure!(used.call(&request).await?.status == 200);
        let rpc = open_idle(server.rpc_address(), 5000).await?;
        ensure_serving(cluster).await?;
        let admin = open_idle(server.address(ports::ADMIN), 1000).await?;
        let health = open_idle(server.address(ports::HEALTH), 1000).await?;
        ensure_serving(cluster).await?;
        // The server has closed only connections that were never used.
        ensure!(used.call(&request).await?.status == 200);
        drop((rpc, admin, health));
        Ok(())
    })
    .await;
}

/// Opens a connection of Hadoop RPC and sends `bytes` after the connection context.
async fn send_rpc(address: SocketAddr, bytes: &[u8]) -> anyhow::Result<TcpStream> {
    let context = IpcConnectionContextProto {
        user_info: Some(UserInformationProto {
            effective_user: Some(SUPERUSER.into()),
            real_user: None,
        }),
        protocol: None,
    };
    let mut out = BytesMut::from(&wire::connection_header()[..]);
    let header = wire::call_header(&[1; 16], wire::CONTEXT_CALL, -1);
    wire::put_request(&mut out, &header, &[&context.encode_to_vec()]);
    let mut stream = TcpStream::connect(address).await?;
    stream.write_all(&out).await?;
    // The server may close the connection meanwhile.
    let _ = tokio::time::timeout(CALL_TIMEOUT, stream.write_all(bytes)).await;
    Ok(stream)
}

fn call(call_id: i32, method: &str, request: &impl prost::Message) -> BytesMut {
    let mut out = BytesMut::new();
    let header = wire::call_header(&[1; 16], call_id, 0);
    wire::put_call(&mut out, &header, CLIENT_PROTOCOL, method, &request.encode_to_vec());
    out
}

/// Returns the process id of a server, and the memory that it may use in bytes: what it uses now,
/// its limit for clients, 256 KiB for each connection, and 128 MiB.
async fn memory_limit(server: &Server, connections: u64) -> anyhow::Result<(u32, u64)> {
    let pid = server.pid().context("the server has ended")?;
    let for_clients = server.metric("metafs_clients_memory_limit_bytes").await? as u64;
    let limit = procfs::resident(pid)? + for_clients + connections * (256 << 10) + (128 << 20);
    Ok((pid, limit))
}

fn ensure_memory(pid: u32, limit: u64) -> anyhow::Result<()> {
    let resident = procfs::resident(pid)?;
    ensure!(resident < limit, "the server uses {} MiB of {}", resident >> 20, limit >> 20);
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn incomplete_large_requests_use_a_limited_amount_of_memory() {
    const CLIENTS: u64 = 200;
    with_cluster(one_server(), TEST_TIMEOUT, async |cluster| {
        let server = cluster.server(0);
        let (pid, limit) = memory_limit(server, CLIENTS).await?;
        // Each request lacks its last byte. Together, they have 1.5 GB.
        let request = GetFileInfoRequestProto { src: "x".repeat(7_500_000) };
        let frame = call(1, "getFileInfo", &request);
        let incomplete = &frame[..frame.len() - 1];
        let mut connections = Vec::new();
        for _ in 0..CLIENTS / 20 {
            let sending = (0..20).map(|_| send_rpc(server.rpc_address(), incomplete));
            connections.extend(try_join_all(sending).await?);
            ensure_memory(pid, limit)?;
            ensure_serving(cluster).await?;
        }
        drop(connections);
        eventually("the memory to be released", CALL_TIMEOUT, async || {
            let used = server.metric("metafs_clients_memory_used_bytes").await?;
            Ok((used == 0.0).then_some(()))
        })
        .await
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unread_responses_use_a_limited_amount_of_memory() {
    const CLIENTS: u64 = 200;
    with_cluster(one_server(), TEST_TIMEOUT, async |cluster| {
        let server = cluster.server(0);
        let name = "n".repeat(200);
        let creating = (0..1000).map(async |number| {
            let mut client = webhdfs::Client::of(server.webhdfs_address(), SUPERUSER);
            client.mkdirs(&format!("/large/{name}{number:03}")).await
        });
        for result in join_all(creating).await {
            result?;
        }
        let (pid, limit) = memory_limit(server, CLIENTS).await?;
        let listing = GetListingRequestProto {
            src: "/large".into(),
            start_after: vec![],
            need_location: false,
        };
        // With either protocol, the responses for each client have 30 MB.
        let calls: Vec<u8> =
            (0..100).flat_map(|number| call(number, "getListing", &listing).to_vec()).collect();
        let list = webhdfs::request("GET", "h", "/large", "op=LISTSTATUS", SUPERUSER, b"");
        let mut connections = Vec::new();
        for _ in 0..CLIENTS / 20 {
            for _ in 0..10 {
                connections.push(send_rpc(server.rpc_address(), &calls).await?);
                let mut connection = TcpStream::connect(server.webhdfs_address()).await?;
                connection.write_all(&list.repeat(100)).await?;
                connections.push(connection);
            }
            ensure_serving(cluster).await?;
            ensure_memory(pid, limit)?;
        }
        drop(connections);
        let mut client = webhdfs::Client::of(server.webhdfs_address(), SUPERUSER);
        let listed = eventually("the response to a listing", CALL_TIMEOUT, async || {
            Ok(Some(client.list("/large").await?))
        });
        ensure!(listed.await?.len() == 1000);
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs IPv6"]
async fn a_server_with_an_ipv6_address_serves_all_clients() {
    let address = Ipv6Addr::LOCALHOST;
    TcpListener::bind((address, 0)).expect("this test needs IPv6");
    let options = Options { addresses: Some(vec![address.into()]), ..one_server() };
    with_cluster(options, TEST_TIMEOUT, async |cluster| {
        ensure_serving(cluster).await?;
        let own = cluster.server(0).status().await?.own;
        ensure!(own.raft == "[::1]:8030" && own.web == "[::1]:9870", "{own:?}");
        let status = cluster.metactl_ok(["status"]).await?;
        ensure!(status.contains("::1"), "{status}");
        // A CREATE is redirected to the address in the request, or else to the server's own.
        for (version, host) in [("1.1", "Host: [::1]:9870\r\n"), ("1.0", "")] {
            let request = format!(
                "PUT /webhdfs/v1/f?op=CREATE&user.name={SUPERUSER} HTTP/{version}\r\n{host}\
                 Content-Length: 0\r\n\r\n"
            );
            let address = cluster.server(0).webhdfs_address();
            let mut connection = Connection::open(address, CALL_TIMEOUT).await?;
            let response = connection.call(request.as_bytes()).await?;
            let location = response.header("location").unwrap_or_default();
            let is_expected = location.starts_with("http://[::1]:9870/");
            ensure!(response.status == 307 && is_expected, "{response:?}");
        }
        Ok(())
    })
    .await;
}
