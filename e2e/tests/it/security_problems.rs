//! A server names what is wrong with its credentials, and continues when that is corrected.

use std::path::PathBuf;

use anyhow::{Context as _, ensure};
use metafs_admin_api::{RelayRequest, SecurityProblem, TransferRequest};
use metafs_e2e::cluster::{Cluster, Options, TIMEOUT, with_cluster, with_stopped_cluster};
use metafs_e2e::server::{Server, ports};
use metafs_e2e::wait::eventually;
use metafs_e2e::webhdfs::Client;
use metafs_e2e::{daemon, kdc};
use tokio::net::TcpStream;

/// The directory with certificates and keytabs.
pub fn credentials(cluster: &Cluster) -> anyhow::Result<PathBuf> {
    Ok(cluster.security().context("the cluster is open")?.dir().to_owned())
}

async fn problems(server: &Server) -> anyhow::Result<Vec<SecurityProblem>> {
    Ok(serde_json::from_str(&server.health("/security").await?.1)?)
}

pub async fn wait_for_problem(
    server: &Server,
    reason: &str,
    cause: &str,
) -> anyhow::Result<SecurityProblem> {
    eventually(&format!("{reason} with {cause:?}"), TIMEOUT, async || {
        let all = problems(server).await?;
        let found = all.iter().find(|p| p.reason.name() == reason && p.message.contains(cause));
        found.cloned().map(Some).with_context(|| format!("{all:?}"))
    })
    .await
}

pub async fn wait_for_no_problem(server: &Server) -> anyhow::Result<()> {
    eventually("the end of all problems", TIMEOUT, async || {
        let all = problems(server).await?;
        all.is_empty().then_some(Some(())).with_context(|| format!("{all:?}"))
    })
    .await
}

#[tokio::test]
#[ignore = "needs MIT Kerberos"]
async fn wrong_credentials_hold_a_start_back_but_do_not_stop_a_running_server() {
    let options = Options { servers: 1, security: Some(Default::default()), ..Options::default() };
    with_stopped_cluster(options, TIMEOUT * 3, async |cluster| {
        let dir = credentials(cluster)?;
        let copy = |from: &str, to: &str| std::fs::copy(dir.join(from), dir.join(to));
        copy("server.keytab", "outdated.keytab")?;
        copy("ca.pem", "server.keytab")?;
        std::fs::rename(dir.join("key.pem"), dir.join("right.pem"))?;
        cluster.server_mut(0).start()?;
        let server = cluster.server(0);
        ensure!(wait_for_problem(server, "CertificateInvalid", "key.pem").await?.blocking);
        ensure!(wait_for_problem(server, "KeytabInvalid", "server.keytab").await?.blocking);
        copy("right.pem", "key.pem")?;
        copy("alice.keytab", "server.keytab")?;
        wait_for_problem(server, "PrincipalNotInKeytab", "nn/127.").await?;
        let gauge = r#"metafs_security_problem{reason="PrincipalNotInKeytab"}"#;
        ensure!(server.metric(gauge).await? == 1.0);
        let (status, reason) = server.health("/readyz").await?;
        ensure!(status == 503 && reason.contains("keytab"), "{reason}");
        for port in [ports::RPC, ports::WEBHDFS, ports::HTTPS] {
            let refused = TcpStream::connect(server.address(port)).await;
            ensure!(format!("{refused:?}").contains("ConnectionRefused"), "{refused:?}");
        }

        // This gives the principal a new key.
        let mut kadmin =
            cluster.security().context("no KDC")?.kdc()?.command("hdfs", "kadmin.local");
        kadmin.args(["-r", kdc::REALM, "ktadd", "-k"]).arg(dir.join("right.keytab"));
        daemon::run(kadmin.arg(format!("nn/{}", server.name()))).await?;
        copy("outdated.keytab", "server.keytab")?;
        ensure!(wait_for_problem(server, "KeytabInvalid", "the KDC's key").await?.blocking);
        copy("right.keytab", "server.keytab")?;
        wait_for_no_problem(server).await?;
        eventually("the start", TIMEOUT, async || Ok(Some(server.status().await?))).await?;
        cluster.form(&[0]).await?;
        cluster.wait_until_ready().await?;

        copy("alice.keytab", "server.keytab")?;
        server.set_clock_offset(-3_600_000)?;
        ensure!(!wait_for_problem(server, "PrincipalNotInKeytab", "").await?.blocking);
        wait_for_problem(server, "ClockSkew", "behind").await?;
        ensure!(server.health("/readyz").await?.0 == 200);
        Ok(())
    })
    .await;
}

async fn wait_for_other_leader(cluster: &Cluster, former: usize) -> anyhow::Result<()> {
    eventually("another leader", TIMEOUT, async || {
        Ok((cluster.leader().await? != former).then_some(()))
    })
    .await
}

async fn restart(cluster: &mut Cluster, index: usize, change: &str) -> anyhow::Result<()> {
    let server = cluster.server_mut(index);
    server.terminate(TIMEOUT).await?;
    server.configure(change)?;
    server.start()?;
    cluster.wait_until_ready().await
}

#[tokio::test]
#[ignore = "needs MIT Kerberos"]
async fn an_open_member_is_reported_and_serves_nothing_while_rollouts_complete() {
    const OPEN: &str = "security: {kerberos: null, protection: null}";
    let options = Options { security: Some(Default::default()), ..Options::default() };
    with_cluster(options, TIMEOUT * 6, async |cluster| {
        let secure = cluster.security().context("it is open")?.server_config()?;
        restart(cluster, 0, OPEN).await?;
        let open = cluster.server(0);
        for server in cluster.servers() {
            wait_for_problem(server, "AuthenticationDiffers", &format!("none on {};", open.name()))
                .await?;
        }
        let mut client = Client::of(open.webhdfs_address(), "hdfs");
        for (method, op) in [("GET", "OPEN"), ("PUT", "CREATE")] {
            let query = format!("op={op}&data=true&redirected=true");
            let answer = client.attempt(method, "/f", &query, b"").await;
            ensure!(format!("{answer:?}").contains("requires authentication"), "{answer:?}");
        }
        wait_for_other_leader(cluster, 0).await?;
        let leader = cluster.server(cluster.leader().await?).admin();
        let relayed = leader.relay(&RelayRequest { command: None, unauthenticated: true }).await;
        ensure!(relayed.is_err_and(|error| error.to_string().contains("requires authentication")));
        // The call can fail if the leadership returns at once.
        let _ = leader
            .transfer_leader(&TransferRequest { to: Some(open.status().await?.node_id) })
            .await;
        wait_for_other_leader(cluster, 0).await?;

        for index in 1..3 {
            restart(cluster, index, OPEN).await?;
        }
        cluster.client().mkdirs("/open").await?;
        for index in 0..3 {
            restart(cluster, index, &secure).await?;
        }
        for server in cluster.servers() {
            wait_for_no_problem(server).await?;
        }
        Ok(())
    })
    .await;
}

#[tokio::test]
#[ignore = "needs MIT Kerberos"]
async fn a_leader_with_an_outdated_key_hands_over_and_stays_ready() {
    let options = Options { security: Some(Default::default()), ..Options::default() };
    with_cluster(options, TIMEOUT * 3, async |cluster| {
        let first = cluster.leader().await?;
        let (server, kdc) = (cluster.server(first), cluster.security().context("no KDC")?.kdc()?);
        let mut kadmin = kdc.command("hdfs", "kadmin.local");
        kadmin.args(["-r", kdc::REALM, "ktadd", "-k", "elsewhere.keytab"]);
        daemon::run(kadmin.arg(format!("nn/{}", server.name()))).await?;
        daemon::run(kdc.command("hdfs", "touch").arg("server.keytab")).await?;
        ensure!(!wait_for_problem(server, "KeytabInvalid", "the KDC's key").await?.blocking);
        wait_for_other_leader(cluster, first).await?;
        cluster.wait_until_ready().await
    })
    .await;
}
