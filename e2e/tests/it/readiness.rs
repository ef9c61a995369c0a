//! A server that says in any way that it is ready must accept clients.

use std::time::Duration;

use anyhow::Context as _;
use metafs_admin_api::Role;
use metafs_e2e::cluster::{Options, with_cluster};
use metafs_e2e::server::Server;
use metafs_e2e::wait::eventually;
use tokio::net::TcpStream;

const TIMEOUT: Duration = Duration::from_secs(120);

/// Returns the first signal that says that the server is ready.
async fn signal(server: &Server) -> anyhow::Result<Option<&'static str>> {
    let status = server.status().await.ok();
    let signals = [
        ("the role", status.as_ref().is_some_and(|status| status.role == Role::Active)),
        ("the status", status.is_some_and(|status| status.health.ready)),
        ("/readyz", server.health("/readyz").await?.0 == 200),
        ("metafs_ready", server.metric("metafs_ready").await? > 0.0),
    ];
    Ok(signals.into_iter().find_map(|(name, is_ready)| is_ready.then_some(name)))
}

#[tokio::test]
#[ignore = "needs strace"]
async fn a_server_whose_ports_open_slowly_is_ready_only_when_they_listen() {
    with_cluster(Options { servers: 1, ..Options::default() }, TIMEOUT, async |cluster| {
        let server = &mut cluster.servers_mut()[0];
        server.kill().await?;
        // With -D, the server stays the child of this process.
        server.run_under(
            "strace -D -f --seccomp-bpf -o /dev/null -e trace=bind -e inject=bind:delay_enter=1s",
        );
        server.start()?;
        let signal = eventually("a signal", TIMEOUT, async || signal(server).await).await?;
        for address in [server.rpc_address(), server.webhdfs_address()] {
            let connected = TcpStream::connect(address).await;
            connected.with_context(|| format!("{signal} says ready, but {address} is closed"))?;
        }
        Ok(())
    })
    .await;
}
