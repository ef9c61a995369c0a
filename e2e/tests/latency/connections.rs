//! As many connections as the tasks of a large cluster have.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use futures::future::try_join_all;
use metafs_e2e::cluster::{Options, SUPERUSER};
use metafs_e2e::rpc::{Connection, Session};
use metafs_rpc::proto::hdfs::{GetFileInfoRequestProto, GetFileInfoResponseProto};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use crate::with_cluster;

const CONNECTIONS: usize = 18_000;

/// Clients that connect or call at a time. They fit into the backlog of the port.
const AT_ONCE: usize = 100;

async fn read_root((session, connection): &mut (Session, Connection)) -> anyhow::Result<()> {
    let request = GetFileInfoRequestProto { src: "/".into() };
    let info: GetFileInfoResponseProto =
        connection.call(session, "getFileInfo", &request).await??;
    ensure!(info.fs.is_some(), "the root does not exist");
    Ok(())
}

#[tokio::test]
#[ignore = "needs 9 GiB of memory and 20,000 file descriptors"]
async fn a_server_with_default_settings_serves_18000_connections() {
    let options = Options { servers: 1, ..Options::default() };
    with_cluster(options, Duration::from_secs(300), async |cluster| {
        let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
        setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum })?;
        let server = cluster.server(cluster.leader().await?);
        let limit = server.metric("metafs_clients_connections_limit").await?;
        ensure!(limit >= CONNECTIONS as f64, "the limit is {limit}, with {maximum:?} files");

        let mut clients = Vec::with_capacity(CONNECTIONS);
        while clients.len() < CONNECTIONS {
            let opening = (0..AT_ONCE).map(async |_| {
                let session = Session::new(SUPERUSER);
                let connection = Connection::open(&session, server.rpc_address()).await?;
                let mut client = (session, connection);
                read_root(&mut client).await?;
                anyhow::Ok(client)
            });
            clients.extend(try_join_all(opening).await?);
        }
        // These clients do not reconnect, so the server has closed none of their connections.
        for some in clients.chunks_mut(AT_ONCE) {
            try_join_all(some.iter_mut().map(read_root)).await?;
        }
        cluster.client().mkdirs("/served").await?;
        let vitals = server.status().await?.vitals.context("the status has no vitals")?;
        ensure!(vitals.reached_connection_limit.is_none(), "{vitals:?}");
        Ok(())
    })
    .await;
}
