//! Mutual TLS between members and for the admin API, and changes of certificates and of the key.

use std::cell::Cell;
use std::fs;
use std::path::Path;
use std::time::{Duration, SystemTime};

use anyhow::{Context as _, ensure};
use futures::future::{select_ok, try_join_all};
use metafs_admin_api::{
    CHALLENGE_HEADER, Client, ClusterKey, VERSION, VERSION_HEADER, sign_request,
};
use metafs_e2e::cluster::{Cluster, Options, TIMEOUT, with_cluster, with_stopped_cluster};
use metafs_e2e::replication::purge_logs;
use metafs_e2e::server::{Server, Timings, ports};
use metafs_e2e::wait::eventually;
use metafs_tls::{Issued, Mode, Pem, Tls, Usage, describe, issue, issue_authority};
use serde_json::{Value, json};
use tokio::process::Command;

use crate::security_problems::wait_for_problem;

const DAY: Duration = Duration::from_secs(24 * 3600);

fn authority() -> anyhow::Result<Issued> {
    Ok(issue_authority("test", SystemTime::now(), DAY * 30)?)
}

fn certificate(ca: &Issued, hosts: &[String]) -> anyhow::Result<Pem> {
    let Issued { certificate, key } = issue(ca, hosts, Usage::Member, SystemTime::now(), DAY)?;
    Ok(Pem { certificate, key, authorities: ca.certificate.clone() })
}

fn hosts(cluster: &Cluster) -> Vec<String> {
    cluster.servers().iter().map(Server::name).collect()
}

fn replace_file(server: &Server, name: &str, text: &str) -> anyhow::Result<()> {
    fs::write(server.dir().join("new"), text)?;
    Ok(fs::rename(server.dir().join("new"), server.dir().join(name))?)
}

fn install(server: &Server, pem: &Pem) -> anyhow::Result<()> {
    replace_file(server, "ca.crt", &pem.authorities)?;
    replace_file(server, "tls.key", &pem.key)?;
    replace_file(server, "tls.crt", &pem.certificate)
}

fn configure(server: &Server, dir: &Path, mode: &str) -> anyhow::Result<()> {
    let [cert, key, ca] = ["tls.crt", "tls.key", "ca.crt"].map(|name| dir.join(name));
    let tls = json!({"certFile": cert, "keyFile": key, "caFile": ca, "mode": mode});
    server.configure(&json!({"security": {"tls": tls}}).to_string())
}

async fn restart(server: &mut Server) -> anyhow::Result<()> {
    server.terminate(TIMEOUT).await?;
    server.start()?;
    server.wait_until_ready(TIMEOUT).await
}

/// Runs `metactl` with only the configuration of a server, as in a pod.
async fn metactl(server: &Server, args: &[&str]) -> anyhow::Result<Value> {
    let mut command = Command::new(server.programs().find("metactl")?);
    command.arg("--config").arg(server.config_file()).args(["--name", &server.name(), "--json"]);
    let output = command.args(args).kill_on_drop(true).output().await?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(serde_json::from_slice(&output.stdout)?)
}

/// Forms a cluster whose admin API takes only mutual TLS.
async fn form(cluster: &mut Cluster, pem: &Pem) -> anyhow::Result<()> {
    for server in cluster.servers_mut() {
        install(server, pem)?;
        configure(server, server.dir(), "require")?;
        server.configure("security: {allowSignedAdminCalls: false}")?;
        server.start()?;
    }
    for server in cluster.servers() {
        let status = async || metactl(server, &["status"]).await.map(Some);
        eventually("the admin API", TIMEOUT, status).await?;
    }
    let command = format!("init {}", hosts(cluster).join(" "));
    metactl(cluster.server(0), &Vec::from_iter(command.split(' '))).await?;
    cluster.wait_until_ready().await
}

/// Runs `change` while a client writes files. No write may fail or be lost.
async fn under_writes(
    cluster: &mut Cluster,
    change: impl AsyncFnOnce(&mut Cluster) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let (mut client, is_done, mut files) = (cluster.client(), Cell::new(false), 0);
    let writing = async {
        let mut pace = tokio::time::interval(Duration::from_millis(50));
        while !is_done.get() {
            client.create(&format!("/{files}"), &[7; 20_000], true).await?;
            files += 1;
            pace.tick().await;
        }
        anyhow::Ok(())
    };
    tokio::try_join!(writing, async { change(cluster).await.map(|()| is_done.set(true)) })?;
    ensure!(files > 0 && metactl(cluster.server(0), &["count"]).await?["files"] == files);
    Ok(())
}

/// Waits for at least `count` lines in the log that have all `parts`.
async fn wait_for_lines(server: &Server, parts: &[&str], count: usize) -> anyhow::Result<()> {
    eventually(&format!("{count} lines with {parts:?}"), TIMEOUT, async || {
        let log = fs::read_to_string(server.log_file())?;
        let found = log.lines().filter(|line| parts.iter().all(|part| line.contains(part))).count();
        ensure!(found >= count, "there are {found}");
        Ok(Some(()))
    })
    .await
}

#[tokio::test]
async fn tls_comes_on_in_stages_under_writes_and_carries_a_snapshot() {
    with_cluster(Options::stable_leader(), TIMEOUT * 6, async |cluster| {
        let dir = cluster.dir().context("no directory")?.join("tls");
        let command = vec!["issue-certificate".into(), format!("--dir={}", dir.display())];
        cluster.metactl_ok([command, hosts(cluster)].concat()).await?;
        under_writes(cluster, async |cluster| {
            for mode in ["accept", "prefer", "require"] {
                for server in cluster.servers_mut() {
                    configure(server, &dir, mode)?;
                    restart(server).await?;
                }
            }
            Ok(())
        })
        .await?;
        for server in cluster.servers() {
            ensure!(!fs::read_to_string(server.log_file())?.contains("allowed=false"));
        }
        // Signed calls in clear text still work.
        ensure!(cluster.metactl_ok(["credentials"]).await?.matches("require").count() == 3);

        let follower = cluster.follower().await?;
        cluster.server_mut(follower).terminate(TIMEOUT).await?;
        purge_logs(cluster).await?;
        cluster.server_mut(follower).start()?;
        wait_for_lines(cluster.server(follower), &["installing a snapshot"], 1).await?;
        cluster.wait_until_converged().await.map(drop)
    })
    .await;
}

/// Gives a running server new files, and waits until it has loaded them.
async fn change_credentials(server: &Server, pem: &Pem, keys: &str) -> anyhow::Result<()> {
    install(server, pem)?;
    replace_file(server, "key", keys)?;
    let tls = Tls::new(pem, &[], Mode::Require)?;
    let admin = Client::with_tls(server.admin().address(), keys, TIMEOUT, Some(&tls))?;
    eventually("the new files", TIMEOUT, async || {
        let loaded = admin.credentials().await?;
        let status = loaded.tls.context("no certificate")?;
        ensure!(loaded.keys == ClusterKey::from(keys).fingerprints());
        ensure!(status.certificate == tls.chain()[0].fingerprint);
        Ok((status.authorities.len() == tls.authorities().len()).then_some(()))
    })
    .await
}

#[tokio::test]
async fn authority_certificate_and_key_change_under_writes_without_a_restart() {
    with_stopped_cluster(Options::stable_leader(), TIMEOUT * 6, async |cluster| {
        let old = certificate(&authority()?, &hosts(cluster))?;
        let new = certificate(&authority()?, &hosts(cluster))?;
        let old_key = fs::read_to_string(cluster.server(0).dir().join("key"))?;
        let new_key = "the new key of the cluster";
        let authorities = old.authorities.clone() + &new.authorities;
        let with_both = |pem: &Pem| Pem { authorities: authorities.clone(), ..pem.clone() };
        form(cluster, &old).await?;
        under_writes(cluster, async |cluster| {
            for (pem, keys) in [
                (with_both(&old), format!("{old_key}\n---\n{new_key}")),
                (with_both(&new), format!("{new_key}\n---\n{old_key}")),
                (new.clone(), new_key.to_owned()),
            ] {
                // One member restarts, so that it connects with others that are a step behind.
                change_credentials(cluster.server(0), &pem, &keys).await?;
                restart(cluster.server_mut(0)).await?;
                let others = cluster.servers()[1..].iter();
                try_join_all(others.map(|other| change_credentials(other, &pem, &keys))).await?;
            }
            Ok(())
        })
        .await?;
        let server = cluster.server(1);
        for (pem, key, cause) in [(&old, new_key, "TLS fails"), (&new, &old_key, "not signed")] {
            let tls = Tls::new(&with_both(pem), &[], Mode::Require)?;
            let admin = Client::with_tls(server.admin().address(), key, TIMEOUT, Some(&tls))?;
            let error = admin.status().await.err().context("it is still accepted")?;
            ensure!(error.to_string().contains(cause), "{error:?}");
        }

        replace_file(server, "tls.key", &old.key)?;
        wait_for_problem(server, "CertificateInvalid", "not that of the certificate").await?;
        let loaded = metactl(cluster.server(0), &["credentials"]).await?;
        let fingerprint = describe(&new.certificate)?.remove(0).fingerprint;
        ensure!(loaded.to_string().matches(&fingerprint).count() == 3, "{loaded}");
        for (label, pem) in [("server", &new.certificate), ("authority", &new.authorities)] {
            let expiry = describe(pem)?[0].not_after.duration_since(SystemTime::UNIX_EPOCH)?;
            let name = format!("metafs_tls_expiry_timestamp_seconds{{certificate=\"{label}\"}}");
            ensure!(server.metric(&name).await? == expiry.as_secs_f64());
        }
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn a_member_with_the_key_but_without_a_certificate_of_the_cluster_stays_out() {
    with_stopped_cluster(Options::default(), TIMEOUT * 4, async |cluster| {
        let (ca, hosts) = (authority()?, hosts(cluster));
        form(cluster, &certificate(&ca, &hosts)?).await?;
        let [stranger, member, third] = cluster.servers_mut() else {
            anyhow::bail!("three servers")
        };
        stranger.terminate(TIMEOUT).await?;
        install(stranger, &certificate(&ca, &hosts[..1])?)?;
        stranger.start()?;
        wait_for_lines(member, &["allowed=false", "(auth:CERTIFICATE)", "proto=raft"], 1).await?;
        wait_for_lines(stranger, &["cannot connect", "certificate of the same cluster"], 1).await?;
        ensure!(stranger.health("/readyz").await?.0 == 503);
        // Only the leader calls it.
        let reports = [&*member, third]
            .map(|server| Box::pin(wait_for_problem(server, "CertificateInvalid", &hosts[0])));
        select_ok(reports).await?;

        stranger.kill().await?;
        stranger.configure("security: null")?;
        stranger.start()?;
        stranger.wait_for_admin_api(TIMEOUT).await?;
        wait_for_lines(stranger, &["members must call with TLS"], 1).await?;
        cluster.client().create("/with-two", b"", true).await?;
        ensure!(cluster.server(0).status().await?.namespace.files == 0);
        Ok(())
    })
    .await;
}

/// The method and the path of each route of the admin API.
fn routes() -> Vec<(String, String)> {
    let all = metafs_admin_api::routes::ALL.iter();
    all.map(|route| (format!("{:?}", route.method), route.path.replace(['{', '}'], ""))).collect()
}

/// A client of the admin API that needs no answer before it sends a request.
struct Caller {
    http: reqwest::Client,
    url: String,
    key: Option<ClusterKey>,
}

impl Caller {
    async fn send(
        &self,
        method: &str,
        path: &str,
        challenge: &str,
    ) -> anyhow::Result<reqwest::Response> {
        let mut request = self.http.request(method.parse()?, format!("{}{path}", self.url));
        if let Some(key) = &self.key {
            let (header, body) = sign_request(key, method, path, challenge, b"{}");
            request = request.header("Authorization", header).body(body);
        }
        Ok(request.header(VERSION_HEADER, VERSION).send().await?)
    }
}

#[tokio::test]
async fn every_admin_route_rejects_and_audits_each_wrong_caller_and_changes_nothing() {
    let options = Options { servers: 1, ..Options::default() };
    with_stopped_cluster(options, TIMEOUT * 4, async |cluster| {
        let (ca, hosts) = (authority()?, hosts(cluster));
        let own = certificate(&ca, &hosts)?;
        form(cluster, &own).await?;
        let server = cluster.server(0);
        let text = fs::read_to_string(server.dir().join("key"))?;
        let key = Some(text.as_str());
        let tls = |pem: Pem| {
            Tls::new(&Pem { authorities: ca.certificate.clone(), ..pem }, &[], Mode::Require)
        };
        let caller = |config: Option<metafs_tls::ClientConfig>, key: Option<&str>| {
            let builder = metafs_tls::http_client().no_proxy().pool_max_idle_per_host(0);
            let (scheme, builder) = match config {
                Some(config) => ("https", builder.tls_backend_preconfigured(config)),
                None => ("http", builder),
            };
            let url = format!("{scheme}://{}", server.address(ports::ADMIN));
            anyhow::Ok(Caller { http: builder.build()?, url, key: key.map(Into::into) })
        };
        let old = issue(&ca, &hosts, Usage::Member, SystemTime::now() - DAY * 2, DAY)?;
        let expired = tls(Pem { certificate: old.certificate, key: old.key, ..own.clone() })?;
        let other_cluster = tls(certificate(&ca, &["other.test".into()])?)?;
        let (own, other_authority) = (tls(own)?, tls(certificate(&authority()?, &hosts)?)?);

        let admin = caller(own.member_client(), key)?;
        let first = admin.send("GET", "/v1/status", "").await?;
        let challenge = first.headers()[CHALLENGE_HEADER].to_str()?;
        ensure!(admin.send("GET", "/v1/status", challenge).await?.status() == 200);
        let client = Client::with_tls(server.admin().address(), &text, TIMEOUT, Some(&own))?;
        // The checksum is no part of it: a new leader writes rows of its own.
        let state = async || {
            let status = client.status().await?;
            let raft = (status.node_id, status.term, status.membership_index);
            anyhow::Ok((raft, client.settings().await?, client.log_level().await?))
        };
        let (before, routes, mut audited) = (state().await?, routes(), 0);
        ensure!(routes.len() >= 29, "{routes:?}");
        // Without a status, the handshake fails.
        for (name, config, key, status) in [
            ("no credentials", None, None, Some(401)),
            ("only the key", None, key, Some(401)),
            ("only the certificate", own.member_client(), None, Some(401)),
            ("another key", own.member_client(), Some("another key"), Some(401)),
            ("TLS without a certificate", Some(own.web_client()), key, None),
            ("another authority", other_authority.member_client(), key, None),
            ("another cluster", other_cluster.member_client(), key, None),
            ("an expired certificate", expired.member_client(), key, None),
        ] {
            let caller = caller(config, key)?;
            for (method, path) in &routes {
                let answer = caller.send(method, path, challenge).await;
                let got = answer.as_ref().ok().map(|response| response.status().as_u16());
                ensure!(got == status, "{name}: {method} {path}: {answer:?}");
                // That is how every client asks for its challenge.
                audited += usize::from((name, &**path) != ("only the certificate", "/v1/status"));
            }
            wait_for_lines(server, &["allowed=false", "proto=admin"], audited)
                .await
                .context(name)?;
        }
        ensure!(state().await? == before);
        let error = metactl(server, &["--no-tls", "status"]).await.err().context("accepted")?;
        ensure!(error.to_string().contains("allowSignedAdminCalls is false"), "{error}");
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_killed_leader_is_replaced_without_an_election_timeout() {
    // Longer than the test may take.
    let timings = Timings { heartbeat_ms: 100, election_min_ms: 500_000, election_max_ms: 600_000 };
    with_stopped_cluster(Options { timings, ..Options::default() }, TIMEOUT * 4, async |cluster| {
        form(cluster, &certificate(&authority()?, &hosts(cluster))?).await?;
        cluster.client().mkdirs("/before").await?;
        for server in cluster.servers() {
            let has_format =
                async || Ok((server.metric("metafs_format_version").await? >= 5.0).then_some(()));
            eventually("format 5", TIMEOUT, has_format).await?;
        }
        // The server that has formed the cluster leads it.
        cluster.server_mut(0).kill().await?;
        cluster.client().mkdirs("/after").await?;
        cluster.client().list("/before").await?;
        let others = cluster.servers()[1..].iter();
        let counts = others.map(|server| server.metric("metafs_raft_early_elections_total"));
        ensure!(try_join_all(counts).await?.iter().sum::<f64>() == 1.0);
        Ok(())
    })
    .await;
}
