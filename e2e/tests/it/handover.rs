//! Planned changes of the leader, with clients that retry little or not at all.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{bail, ensure};
use futures::future::try_join_all;
use metafs_admin_api::TransferRequest;
use metafs_e2e::cluster::{Cluster, Options, SUPERUSER, TIMEOUT, with_cluster};
use metafs_e2e::rpc::{Connection, Session};
use metafs_e2e::server::{Server, ports};
use metafs_e2e::wait::eventually;
use metafs_e2e::{http, webhdfs};
use metafs_rpc::proto::hdfs::MkdirsRequestProto;

/// A client that tries each server once, and only after a StandbyException or without a connection.
struct Client {
    session: Session,
    /// The servers, and until when each is avoided.
    servers: Vec<(SocketAddr, Instant)>,
    avoidance: Duration,
    current: Option<(usize, Connection)>,
}

impl Client {
    async fn call(&mut self, method: &str, request: &MkdirsRequestProto) -> anyhow::Result<()> {
        let first = self.current.as_ref().map(|(index, _)| *index);
        let others = (0..self.servers.len()).filter(|index| Some(*index) != first);
        for index in first.into_iter().chain(others) {
            let (address, avoided_until) = &mut self.servers[index];
            let connection = match self.current.take() {
                Some((_, connection)) => Ok(connection),
                None if Instant::now() < *avoided_until => continue,
                None => Connection::open(&self.session, *address).await,
            };
            if let Ok(mut connection) = connection {
                let result = connection.call::<()>(&mut self.session, method, request).await?;
                if !result.as_ref().is_err_and(|error| error.name() == "StandbyException") {
                    self.current = Some((index, connection));
                    return Ok(result?);
                }
            }
            *avoided_until = Instant::now() + self.avoidance;
        }
        bail!("no server has answered {method}")
    }
}

async fn transfer(cluster: &Cluster, to: usize) -> anyhow::Result<()> {
    let request = TransferRequest { to: Some(cluster.server(to).status().await?.node_id) };
    eventually("the transfer", TIMEOUT, async || {
        let leader = cluster.leader().await?;
        if leader != to {
            cluster.server(leader).admin().transfer_leader(&request).await?;
        }
        Ok((leader == to).then_some(()))
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_next_leader_sends_no_client_away_after_its_notice() {
    with_cluster(Options::stable_leader(), TIMEOUT * 4, async |cluster| {
        let next = (cluster.leader().await? + 1) % 3;
        let (server, path) = (cluster.server(next), "/".to_owned());
        let mut session = Session::new(SUPERUSER);
        let mut rpc = Connection::open(&session, server.rpc_address()).await?;

        // Without a handover, the call waits until the notice expires.
        let start = Instant::now();
        server.admin().give_notice().await?;
        let result = rpc.call::<()>(&mut session, "getFileInfo", &path).await?;
        ensure!(result.is_err_and(|error| error.name() == "StandbyException"));
        ensure!(start.elapsed() >= Duration::from_secs(1));

        // The leader sends a notice by itself, which the audit log shows.
        transfer(cluster, next).await?;
        rpc.call::<()>(&mut session, "getFileInfo", &path).await??;
        eventually("the second notice", TIMEOUT, async || {
            let log = std::fs::read_to_string(server.log_file())?;
            Ok((log.matches("/v1/notice").count() >= 2).then_some(()))
        })
        .await
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_reports_whether_a_transfer_has_named_it() {
    with_cluster(Options::stable_leader(), TIMEOUT * 4, async |cluster| {
        let is_named = async |index| {
            let vitals = cluster.server(index).status().await?.vitals;
            anyhow::Ok(vitals.is_some_and(|vitals| vitals.leads_on_request))
        };
        let elected = cluster.leader().await?;
        ensure!(!is_named(elected).await?);
        let next = (elected + 1) % 3;
        transfer(cluster, next).await?;
        ensure!(is_named(next).await?);
        let back = TransferRequest { to: Some(cluster.server(elected).status().await?.node_id) };
        eventually("the automatic transfer", TIMEOUT, async || {
            let leader = cluster.leader().await?;
            if leader != elected {
                cluster.server(leader).admin().transfer_leader_automatically(&back).await?;
            }
            Ok((leader == elected).then_some(()))
        })
        .await?;
        ensure!(!is_named(elected).await? && !is_named(next).await?);
        Ok(())
    })
    .await;
}

const LAST_BYTE: &[u8] = b"o";

/// Appends "two" to `/log`, except for the [`LAST_BYTE`]. Returns when the file is open.
async fn begin_append(server: &Server) -> anyhow::Result<http::Connection> {
    let request = webhdfs::request("POST", "h", "/log", "op=APPEND&data=true", SUPERUSER, b"two");
    let mut upload = http::Connection::open(server.webhdfs_address(), TIMEOUT).await?;
    upload.send(&request[..request.len() - 1]).await?;
    let mut session = Session::new(SUPERUSER);
    let mut rpc = Connection::open(&session, server.rpc_address()).await?;
    while rpc.call::<bool>(&mut session, "isFileClosed", &"/log".to_owned()).await?? {}
    Ok(upload)
}

async fn wait_until_closed(address: SocketAddr) -> anyhow::Result<()> {
    let is_closed = async || Ok(http::Connection::open(address, TIMEOUT).await.err());
    eventually("the port to close", TIMEOUT, is_closed).await.map(drop)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_call_fails_in_a_transfer_or_when_the_leader_is_terminated() {
    with_cluster(Options::stable_leader(), TIMEOUT * 4, async |cluster| {
        // So the Go clients avoid both other servers at first.
        transfer(cluster, 2).await?;
        let servers: Vec<_> =
            cluster.servers().iter().map(|server| (server.rpc_address(), Instant::now())).collect();
        let (is_done, calls) = (AtomicBool::new(false), [const { AtomicU64::new(0) }; 8]);
        let run = async |number: usize| {
            let (session, avoidance) = match number < 4 {
                true => (Session::like_go(SUPERUSER), Duration::from_secs(5)),
                false => (Session::new(SUPERUSER), Duration::ZERO),
            };
            let mut client = Client { session, servers: servers.clone(), avoidance, current: None };
            let request = MkdirsRequestProto { src: format!("/{number}"), ..Default::default() };
            while !is_done.load(Ordering::Relaxed) {
                client
                    .call(["mkdirs", "mkdirs", "mkdirs", "getFileInfo"][number % 4], &request)
                    .await?;
                calls[number].fetch_add(1, Ordering::Relaxed);
            }
            anyhow::Ok(())
        };
        let all_continue = async || {
            calls.iter().for_each(|count| count.store(0, Ordering::Relaxed));
            let have_called = || calls.iter().all(|count| count.load(Ordering::Relaxed) > 2);
            eventually("calls of all clients", TIMEOUT, async || Ok(have_called().then_some(())))
                .await
        };
        let changes = async {
            all_continue().await?;
            transfer(cluster, 1).await?;
            all_continue().await?;
            ensure!(cluster.server_mut(1).terminate(TIMEOUT).await?.success());
            all_continue().await?;
            is_done.store(true, Ordering::Relaxed);
            Ok(())
        };
        tokio::try_join!(try_join_all((0..calls.len()).map(&run)), changes).map(drop)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_former_leader_finishes_uploads_and_redirected_reads() {
    with_cluster(Options::stable_leader(), TIMEOUT * 4, async |cluster| {
        let mut client = cluster.client();
        for is_terminated in [false, true] {
            client.create("/log", b"one", true).await?;
            let leader = cluster.leader().await?;
            let address = cluster.server(leader).webhdfs_address();
            let mut upload = begin_append(cluster.server(leader)).await?;
            let response = if is_terminated {
                let finish = async {
                    wait_until_closed(address).await?;
                    Ok(upload.call(LAST_BYTE).await?)
                };
                tokio::try_join!(finish, cluster.server_mut(leader).terminate(TIMEOUT))?.0
            } else {
                transfer(cluster, (leader + 1) % 3).await?;
                let response = upload.call(LAST_BYTE).await?;
                let read = webhdfs::request(
                    "GET",
                    "h",
                    "/log",
                    "op=OPEN&redirected=true&data=true",
                    SUPERUSER,
                    b"",
                );
                ensure!(upload.call(&read).await?.text() == "onetwo", "{response:?}");
                response
            };
            ensure!(response.status == 200, "{response:?}");
            client.call("POST", "/log", "op=APPEND&data=true", b"three").await?;
            ensure!(client.open("/log").await? == b"onetwothree");
        }
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_terminated_leader_answers_redirected_reads_until_it_closes_the_connection() {
    with_cluster(Options::stable_leader(), TIMEOUT * 4, async |cluster| {
        cluster.client().create("/log", b"one", true).await?;
        let leader = cluster.server_mut(cluster.leader().await?);
        let query = "op=OPEN&redirected=true&data=true";
        let read = webhdfs::request("GET", "h", "/log", query, SUPERUSER, b"");
        let mut reader = http::Connection::open(leader.webhdfs_address(), TIMEOUT).await?;
        ensure!(reader.call(&read).await?.text() == "one");
        let reads = async {
            while let Ok(response) = reader.call(&read).await {
                ensure!(response.text() == "one", "{response:?}");
            }
            Ok(())
        };
        ensure!(tokio::try_join!(reads, leader.terminate(TIMEOUT))?.1.success());
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_terminated_leader_without_a_successor_stops_raft_before_it_waits_for_uploads() {
    with_cluster(Options::stable_leader(), TIMEOUT * 4, async |cluster| {
        cluster.client().create("/log", b"one", true).await?;
        let leader = cluster.leader().await?;
        let mut upload = begin_append(cluster.server(leader)).await?;
        for other in [1, 2] {
            cluster.server_mut((leader + other) % 3).kill().await?;
        }
        let raft = cluster.server(leader).address(ports::RAFT);
        let finish = async {
            wait_until_closed(raft).await?;
            Ok(upload.call(LAST_BYTE).await?)
        };
        let response = tokio::try_join!(finish, cluster.server_mut(leader).terminate(TIMEOUT))?.0;
        let exception = webhdfs::remote_exception(&response).exception;
        ensure!(["StandbyException", "RetriableException"].contains(&&*exception), "{response:?}");
        Ok(())
    })
    .await;
}
