//! Reads set access times, if the settings have a precision for them.

use anyhow::{Context as _, ensure};
use metafs_e2e::cluster::{Options, TIMEOUT, with_cluster};
use metafs_e2e::sessions::{AnsweredBy, Client};
use metafs_e2e::wait::eventually;
use metafs_rpc::proto::hdfs::{
    GetBlockLocationsRequestProto, GetFileInfoRequestProto, GetFileInfoResponseProto,
};

async fn access_time(client: &mut Client) -> anyhow::Result<u64> {
    let request = GetFileInfoRequestProto { src: "/f".into() };
    let GetFileInfoResponseProto { fs } = client.call_active("getFileInfo", &request).await?;
    Ok(fs.context("the file is missing")?.access_time)
}

#[tokio::test]
async fn an_observer_leaves_a_read_to_the_leader_only_while_the_access_time_is_old() {
    let mut options = Options { observers: 1, ..Options::stable_leader() };
    options.settings.access_time_precision_ms = Some(3_600_000);
    with_cluster(options, TIMEOUT * 3, async |cluster| {
        let leader = cluster.wait_for_roles(&[2]).await?;
        cluster.client().create("/f", b"content", false).await?;
        cluster.client().call("PUT", "/f", "op=SETTIMES&accesstime=1000", b"").await?;
        cluster.wait_until_converged().await?;
        let mut client = Client::new(&[leader, 2].map(|index| cluster.server(index).rpc_address()));
        ensure!(access_time(&mut client).await? == 1000);

        let open = GetBlockLocationsRequestProto { src: "/f".into(), offset: 0, length: 7 };
        let ((), server) = client.read(&[1], "getBlockLocations", &open).await?;
        ensure!(server == AnsweredBy::Active);
        eventually("a new access time", TIMEOUT, async || {
            Ok((access_time(&mut client).await? > 1000).then_some(()))
        })
        .await?;
        let ((), server) = client.read(&[1], "getBlockLocations", &open).await?;
        ensure!(server == AnsweredBy::Observer);
        Ok(())
    })
    .await;
}
