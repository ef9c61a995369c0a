//! Invalid input on all ports. The servers reject it and continue to serve.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use metafs_admin_api::{
    CHALLENGE_HEADER, Client as Admin, ErrorCode, InitRequest, LearnerRequest, Member, NodeId,
    sign_request,
};
use metafs_e2e::cluster::{Cluster, Options, SUPERUSER, with_cluster};
use metafs_e2e::http::Connection;
use metafs_e2e::server::{Server, ports};
use metafs_e2e::wait::eventually;
use metafs_e2e::webhdfs::Client;
use metafs_namespace::Settings;

const TEST_TIMEOUT: Duration = Duration::from_secs(120);
const CALL_TIMEOUT: Duration = Duration::from_secs(5);

fn pids(cluster: &Cluster) -> Vec<Option<u32>> {
    cluster.servers().iter().map(Server::pid).collect()
}

/// Checks that the cluster takes a write, and that no server has restarted or panicked.
async fn ensure_healthy(
    cluster: &mut Cluster,
    pids_before: &[Option<u32>],
    file: &str,
) -> anyhow::Result<()> {
    cluster.client().create(file, b"fine", true).await?;
    cluster.wait_until_ready().await?;
    let pids = pids(cluster);
    ensure!(pids == pids_before, "a server ended: {pids:?}, before {pids_before:?}");
    for server in cluster.servers_mut() {
        server.wait_for_admin_api(CALL_TIMEOUT).await?;
        let log = std::fs::read(server.log_file())?;
        ensure!(!String::from_utf8_lossy(&log).contains("panicked"), "{} panicked", server.name());
    }
    cluster.wait_until_converged().await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn malformed_http_requests_are_rejected() {
    with_cluster(Options::default(), TEST_TIMEOUT, async |cluster| {
        let pids = pids(cluster);
        let leader = cluster.server(cluster.leader().await?).webhdfs_address();
        let long = "x".repeat(200_000);
        let create = "PUT /webhdfs/v1/a?op=CREATE&data=true HTTP/1.1\r\nHost: h\r\n";
        let requests: Vec<(Vec<u8>, &str)> = vec![
            (b"\0\x01\x02\x03\x04\xff\xfe\r\n\r\n".to_vec(), "binary data"),
            (b"NONSENSE\r\n\r\n".to_vec(), "no request line"),
            (
                b"GET /webhdfs/v1/?op=GETFILESTATUS HTTP/9.9\r\n\r\n".to_vec(),
                "an unknown version of HTTP",
            ),
            (format!("{create}Content-Length: -5\r\n\r\n").into(), "a negative length"),
            (
                format!("{create}Transfer-Encoding: chunked\r\n\r\nZZ\r\n").into(),
                "an invalid chunk",
            ),
            (
                format!("{create}Content-Length: 3\r\nContent-Length: 4\r\n\r\nabc").into(),
                "two lengths",
            ),
            (
                format!("GET /webhdfs/v1/{long}?op=GETFILESTATUS HTTP/1.1\r\nHost: h\r\n\r\n")
                    .into(),
                "a line that is too long",
            ),
            (
                format!(
                    "GET /webhdfs/v1/?op=GETFILESTATUS HTTP/1.1\r\nHost: h\r\nX: {long}\r\n\r\n"
                )
                .into(),
                "a header that is too long",
            ),
        ];
        for (request, what) in &requests {
            let mut connection = Connection::open(leader, CALL_TIMEOUT).await?;
            // The server may close the connection before it has received a long request.
            if connection.send(request).await.is_ok()
                && let Ok(response) = connection.receive().await
            {
                ensure!((400..600).contains(&response.status), "{what}: {response:?}");
            }
        }
        ensure_healthy(cluster, &pids, "/after").await
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invalid_paths_and_parameters_are_rejected_with_hadoops_exceptions() {
    with_cluster(Options { servers: 1, ..Options::default() }, TEST_TIMEOUT, async |cluster| {
        let pids = pids(cluster);
        let address = cluster.server(0).webhdfs_address();
        let component = "n".repeat(256);
        let deep = "/d".repeat(1001);
        let long = format!("/{}", "w/".repeat(10).repeat(401));
        let cases: Vec<(&str, String, u16)> = vec![
            ("PUT", "/a/../b?op=MKDIRS".into(), 400),
            ("PUT", "/a/%2e%2e/b?op=MKDIRS".into(), 400),
            ("PUT", "/a/./b?op=MKDIRS".into(), 400),
            ("PUT", "/a%00b?op=MKDIRS".into(), 400),
            ("PUT", "/a%ff%feb?op=MKDIRS".into(), 400),
            ("PUT", "/a:b?op=MKDIRS".into(), 400),
            ("PUT", "/a//b?op=MKDIRS".into(), 400),
            ("PUT", format!("/{component}?op=MKDIRS"), 403),
            ("PUT", format!("{deep}?op=MKDIRS"), 403),
            ("PUT", format!("{long}?op=MKDIRS"), 403),
            ("PUT", "/a?op=NONSENSE".into(), 400),
            ("PUT", "/a".into(), 400),
            ("PUT", "/a?op=SETPERMISSION&permission=999".into(), 400),
            ("PUT", "/a?op=SETREPLICATION&replication=-1".into(), 400),
            ("GET", "/a?op=OPEN&offset=-1".into(), 400),
            ("GET", "/missing?op=GETFILESTATUS".into(), 404),
            ("PUT", "/a?op=MKDIRS&doas=somebody".into(), 403),
            ("PATCH", "/a?op=MKDIRS".into(), 405),
        ];
        let mut unexpected = Vec::new();
        for (method, target, status) in &cases {
            let separator = if target.contains('?') { "&" } else { "?" };
            let request = format!(
                "{method} /webhdfs/v1{target}{separator}user.name={SUPERUSER} HTTP/1.1\r\n\
                 Host: h\r\nContent-Length: 0\r\n\r\n"
            );
            let mut connection = Connection::open(address, CALL_TIMEOUT).await?;
            let response = connection.call(request.as_bytes()).await?;
            let has_exception = *method == "PATCH" || response.text().contains("RemoteException");
            // For limits, HDFS decides between 400 and 403.
            let is_expected = response.status == *status
                || matches!((response.status, *status), (400, 403) | (403, 400));
            if !has_exception || !is_expected {
                let target = &target[..target.len().min(60)];
                let answer = format!("{} {}", response.status, response.text());
                unexpected.push(format!("{method} {target}: {answer}"));
            }
        }
        ensure!(unexpected.is_empty(), "unexpected responses:\n{}", unexpected.join("\n"));
        // The message for a file that is too large contains the limit.
        let content = vec![b'x'; (64 << 10) + 1];
        let created = cluster.client().create("/large", &content, false).await;
        let error = created.err().context("a file above the limit was created")?;
        ensure!(error.to_string().contains("65536"), "{error}");
        ensure_healthy(cluster, &pids, "/after").await
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn connections_that_send_garbage_to_the_raft_port_are_closed() {
    with_cluster(Options::default(), TEST_TIMEOUT, async |cluster| {
        let pids = pids(cluster);
        let inputs: Vec<Vec<u8>> = vec![
            b"GET / HTTP/1.1\r\nHost: h\r\n\r\n".to_vec(),
            vec![0; 4096],
            vec![0xff; 4096],
            // A frame with a valid length, but invalid content.
            [&[0, 0, 0, 60][..], &[7; 60]].concat(),
            (0..100_000_u32)
                .map(|number| (number.wrapping_mul(2_654_435_761) >> 24) as u8)
                .collect(),
        ];
        for server in cluster.servers() {
            for input in &inputs {
                let address = server.address(ports::RAFT);
                let mut connection = Connection::open(address, CALL_TIMEOUT).await?;
                let _ = connection.send(input).await;
                ensure!(
                    connection.wait_for_close().await,
                    "{} does not close the connection after {:?}",
                    server.name(),
                    &input[..8]
                );
            }
        }
        ensure_healthy(cluster, &pids, "/after").await
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn incomplete_requests_do_not_block_other_clients() {
    with_cluster(Options::default(), TEST_TIMEOUT, async |cluster| {
        let pids = pids(cluster);
        let incomplete_requests = [
            "",
            "GET /webhdfs/v1/?op=GETFILE",
            "PUT /webhdfs/v1/slow?op=CREATE&data=true HTTP/1.1\r\nContent-Length: 100\r\n\r\nab",
        ];
        let mut open = Vec::new();
        for server in cluster.servers() {
            for port in ports::ALL {
                for request in incomplete_requests {
                    for _ in 0..30 {
                        let mut connection =
                            Connection::open(server.address(port), CALL_TIMEOUT).await?;
                        connection.send(request.as_bytes()).await?;
                        open.push(connection);
                    }
                }
            }
        }
        ensure_healthy(cluster, &pids, "/meanwhile").await?;
        drop(open);
        ensure_healthy(cluster, &pids, "/after").await
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_admin_api_rejects_requests_without_a_valid_signature() {
    with_cluster(Options::default(), TEST_TIMEOUT, async |cluster| {
        let pids = pids(cluster);
        let leader = cluster.server(cluster.leader().await?);
        let address = leader.address(ports::ADMIN);
        let stranger =
            Admin::new(address.to_string(), "not the key of this cluster", CALL_TIMEOUT)?;
        for result in [
            stranger.status().await.map(drop),
            stranger.remove_member(leader.status().await?.node_id).await.map(drop),
            stranger.export().await.map(drop),
            stranger.import("nonsense".into()).await.map(drop),
        ] {
            let error = result.err().context("a wrong key was accepted")?;
            let code = error.api_error().map(|error| error.code);
            ensure!(code == Some(ErrorCode::Unauthorized), "{error}");
        }

        let key = std::fs::read_to_string(leader.dir().join("key"))?;
        let unsigned = "GET /v1/status HTTP/1.1\r\nHost: h\r\n\r\n";
        let mut connection = Connection::open(address, CALL_TIMEOUT).await?;
        let response = connection.call(unsigned.as_bytes()).await?;
        let challenge = response.header(CHALLENGE_HEADER.as_str()).context("no challenge")?;
        let signed = |method: &str, path: &str, version: &str, body: &str| {
            let (authorization, body) =
                sign_request(&(&key).into(), method, path, challenge, body.as_bytes());
            let head = format!(
                "{method} {path} HTTP/1.1\r\nHost: h\r\nAuthorization: {authorization}\r\n\
                 {version}Content-Length: {}\r\n\r\n",
                body.len()
            );
            [head.as_bytes(), &body].concat()
        };
        let version = "x-metafs-admin-version: 1\r\n";
        let with_bearer_token = format!(
            "GET /v1/status HTTP/1.1\r\nHost: h\r\nAuthorization: Bearer {key}\r\n{version}\r\n"
        );
        let requests = [
            (unsigned.into(), 401),
            (with_bearer_token.into(), 401),
            (signed("GET", "/v1/status", version, ""), 200),
            (signed("GET", "/v1/status", "", ""), 400),
            (signed("GET", "/v1/status", "x-metafs-admin-version: 99\r\n", ""), 400),
            (signed("GET", "/v1/nonsense", version, ""), 400),
            (signed("PUT", "/v1/settings", version, "{]}}}"), 400),
        ];
        for (request, status) in requests {
            let mut connection = Connection::open(address, CALL_TIMEOUT).await?;
            let response = connection.call(&request).await?;
            let request = String::from_utf8_lossy(&request);
            ensure!(response.status == status, "{request}: {response:?}");
        }

        // Even with the key, a cluster cannot be formed again.
        let members = leader.status().await?.members.into_iter();
        let again = InitRequest {
            format: None,
            cluster_id: "another".into(),
            members: members.map(|(id, progress)| (id, progress.member.into())).collect(),
            settings: Settings::default(),
        };
        let result = leader.admin().init(&again).await;
        let error = result.err().context("the cluster was formed again")?;
        let code = error.api_error().map(|error| error.code);
        ensure!(code == Some(ErrorCode::Conflict), "{error}");
        ensure_healthy(cluster, &pids, "/after").await
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_with_another_key_cannot_add_a_server() {
    with_cluster(Options::stable_leader(), TEST_TIMEOUT, async |cluster| {
        let pids = pids(cluster);
        let victim = cluster.follower().await?;
        let before = cluster.server(victim).status().await?;
        let other = Cluster::formed(Options { servers: 1, ..Options::default() }).await?;
        let request = LearnerRequest { node_id: before.node_id, member: before.own.clone() };
        let adding = other.server(0).admin().add_learner(&request);
        // The call may wait until the learner has caught up, which never happens.
        let _ = tokio::time::timeout(CALL_TIMEOUT, adding).await;
        eventually("the server to reject the key", CALL_TIMEOUT * 2, async || {
            let server = cluster.server(victim);
            let rejected = server.metric("metafs_raft_handshakes_refused_total").await?;
            Ok((rejected > 0.0).then_some(()))
        })
        .await?;
        let after = eventually("the status of the server", CALL_TIMEOUT, async || {
            Ok(Some(cluster.server(victim).status().await?))
        })
        .await?;
        ensure!(after.cluster_id == before.cluster_id && after.term == before.term, "{after:?}");
        ensure_healthy(cluster, &pids, "/after").await
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_learner_that_does_not_exist_does_not_block_writes() {
    with_cluster(Options::stable_leader(), TEST_TIMEOUT, async |cluster| {
        let pids = pids(cluster);
        let member = Member {
            name: "x".into(),
            raft: "127.255.255.254:8030".into(),
            admin: "127.255.255.254:8031".into(),
            web: "127.255.255.254:9870".into(),
        };
        let leader = cluster.server(cluster.leader().await?);
        let request = LearnerRequest { node_id: NodeId(1), member };
        let _ = tokio::time::timeout(CALL_TIMEOUT, leader.admin().add_learner(&request)).await;
        let mut client = Client::of(leader.webhdfs_address(), SUPERUSER);
        client.create("/with-a-missing-learner", b"", false).await?;
        leader.admin().remove_member(NodeId(1)).await?;
        ensure_healthy(cluster, &pids, "/after").await
    })
    .await;
}
