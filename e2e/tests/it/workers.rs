//! Whom a separate worker trusts. The tests in `e2e/clients` give it blocks to move.

use std::io::ErrorKind::{ConnectionReset, UnexpectedEof};

use anyhow::{Context as _, ensure};
use metafs_admin_api::block_jobs::WorkRequest;
use metafs_admin_api::{Client, ErrorCode};
use metafs_e2e::cluster::{Cluster, Options, TIMEOUT, with_cluster};
use metafs_e2e::daemon::Daemon;
use metafs_e2e::server::Server;
use metafs_e2e::wait::eventually;
use metafs_e2e::{binaries, security};
use metafs_hadoop_client::transfer::Link;
use tokio::net::TcpStream;
use tokio::process::Command;

const CLOSED: &str = "a connection that closes without an answer";

/// Starts a worker with the files and the addresses of a spare server.
fn start(cluster: &Cluster, spare: &Server) -> anyhow::Result<Daemon> {
    let mut command = Command::new(binaries::find("metaserver")?);
    command.args(["worker", "--name", &spare.name(), "--config"]).arg(spare.config_file());
    command.args(["--servers", cluster.server(0).admin().address()]);
    Daemon::spawn(spare.dir(), "worker", &mut command)
}

async fn await_probe(worker: &Server, status: u16, text: &str) -> anyhow::Result<()> {
    eventually(text, TIMEOUT, async || {
        let answer = worker.health("/readyz").await?;
        ensure!(answer.0 == status && answer.1.contains(text), "{answer:?}");
        Ok(Some(()))
    })
    .await
}

/// Asks for a block that does not exist, without a token and without SASL.
async fn await_error(worker: &Server, text: &str) -> anyhow::Result<()> {
    eventually(text, TIMEOUT, async || {
        let stream = TcpStream::connect(worker.rpc_address()).await?;
        let link = Link::open(stream, None, Default::default(), Default::default()).await?;
        let error = link.checksum().await.err().context("the worker has served it")?;
        let is_closed = matches!(error.kind(), UnexpectedEof | ConnectionReset);
        ensure!(if is_closed { text == CLOSED } else { error.to_string().contains(text) }, error);
        Ok(Some(()))
    })
    .await
}

#[tokio::test]
async fn a_worker_needs_the_cluster_key_and_takes_only_jobs_of_its_cluster() {
    let options = Options { servers: 1, spares: 1, ..Options::default() };
    with_cluster(options, TIMEOUT * 2, async |cluster| {
        let worker = cluster.take_spare().context("there is no spare")?;
        let (file, wrong) = (worker.dir().join("key"), "wrong".repeat(9));
        let key = std::fs::read(&file)?;
        std::fs::write(&file, &wrong)?;
        let process = start(cluster, &worker)?;
        await_probe(&worker, 503, "not signed with the key of this cluster").await?;
        std::fs::write(&file, key)?;
        await_probe(&worker, 200, "ok").await?;

        let request = WorkRequest { cluster: "another".into(), ..WorkRequest::default() };
        let stranger = Client::new(worker.admin().address(), wrong, TIMEOUT)?;
        for (client, code) in
            [(&stranger, ErrorCode::Unauthorized), (worker.admin(), ErrorCode::Unavailable)]
        {
            let error = client.work(&request).await.err().context("the worker has accepted it")?;
            ensure!(error.api_error().is_some_and(|error| error.code == code), error);
        }
        process.kill().await
    })
    .await;
}

#[tokio::test]
async fn a_worker_of_an_open_cluster_checks_block_tokens_if_the_leader_has_them() {
    let options = Options { servers: 1, spares: 1, ..Options::default() };
    with_cluster(options, TIMEOUT * 2, async |cluster| {
        let server = cluster.server_mut(0);
        server.kill().await?;
        server.configure("security: {blockTokens: {enabled: true}}")?;
        server.start()?;
        let worker = cluster.take_spare().context("there is no spare")?;
        let process = start(cluster, &worker)?;
        await_error(&worker, "The block token is not valid").await?;
        process.kill().await
    })
    .await;
}

#[tokio::test]
#[ignore = "needs a KDC"]
async fn a_running_worker_follows_the_security_of_the_leader() {
    let more = "dataTransferProtection: []".into();
    let security = Some(security::Options { more, ..Default::default() });
    let options = Options { servers: 1, spares: 1, security, ..Options::default() };
    with_cluster(options, TIMEOUT * 4, async |cluster| {
        let worker = cluster.take_spare().context("there is no spare")?;
        let process = start(cluster, &worker)?;
        await_probe(&worker, 200, "ok").await?;
        await_error(&worker, "The block token is not valid").await?;

        let server = cluster.server_mut(0);
        let original = std::fs::read(server.config_file())?;
        for (change, expected) in [
            ("security: {kerberos: null, protection: null}", "does not have these bytes"),
            ("{}", "The block token is not valid"),
            ("security: {dataTransferProtection: [privacy]}", CLOSED),
        ] {
            server.kill().await?;
            std::fs::write(server.config_file(), &original)?;
            server.configure(change)?;
            server.start()?;
            await_error(&worker, expected).await?;
        }
        process.kill().await
    })
    .await;
}
