//! A server names what is wrong with its credentials, and continues when that is corrected.

use std::path::PathBuf;

use anyhow::{Context as _, ensure};
use metafs_admin_api::SecurityProblem;
use metafs_e2e::cluster::{Cluster, Options, TIMEOUT, with_stopped_cluster};
use metafs_e2e::server::{Server, ports};
use metafs_e2e::wait::eventually;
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
            ensure!(TcpStream::connect(server.address(port)).await.is_err());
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
