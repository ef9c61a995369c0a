//! The leader closes the files in kept trees, and releases the trees after their retention.

use anyhow::ensure;
use metafs_admin_api::{DeletionSearch, SafeMode};
use metafs_e2e::cluster::{Options, TIMEOUT, with_cluster};
use metafs_e2e::rpc::create_request;
use metafs_e2e::server::Server;
use metafs_e2e::sessions;
use metafs_e2e::simulated_datanode::{Reporter, encode_report};
use metafs_e2e::wait::eventually;
use metafs_namespace::Settings;
use metafs_namespace::blocks::Block;
use metafs_namespace::settings::{Hours, UndeleteSettings};
use metafs_rpc::proto::hdfs::{CreateRequestProto, CreateResponseProto};

async fn set_retention(server: &Server, retention_hours: Hours) -> anyhow::Result<()> {
    let undelete = Some(UndeleteSettings { retention_hours });
    let settings = Settings { undelete, ..server.admin().settings().await? };
    server.admin().put_settings(&settings).await?;
    Ok(())
}

async fn wait_for_kept(server: &Server, paths: &[&str]) -> anyhow::Result<()> {
    eventually("the kept trees", TIMEOUT, async || {
        let kept = server.admin().search_deletions(&DeletionSearch::default()).await?.entries;
        ensure!(kept.iter().map(|tree| &tree.path).eq(paths), "{kept:?}");
        Ok(Some(()))
    })
    .await
}

async fn open_file(server: &Server, path: &str) -> anyhow::Result<()> {
    let create = CreateRequestProto { src: path.into(), ..create_request("writer") };
    let mut writer = sessions::Client::new(&[server.rpc_address()]);
    let _: CreateResponseProto = writer.call_active("create", &create).await?;
    Ok(())
}

#[tokio::test]
async fn a_new_leader_closes_undeletes_and_expires_what_was_kept_before() {
    with_cluster(Options::default(), TIMEOUT * 4, async |cluster| {
        let (mut client, first) = (cluster.client(), cluster.leader().await?);
        set_retention(cluster.server(first), Hours::whole(1)).await?;
        for tree in ["/a", "/b"] {
            client.create(&format!("{tree}/f"), b"content", false).await?;
            open_file(cluster.server(first), &format!("{tree}/open")).await?;
            client.delete(tree).await?;
        }
        cluster.server_mut(first).kill().await?;
        let leader = cluster.server(cluster.leader().await?);
        eventually("closed files", TIMEOUT, async || {
            Ok((leader.status().await?.namespace.open_files == 0).then_some(()))
        })
        .await?;
        cluster.metactl_ok(["undelete", "restore", "/a"]).await?;
        wait_for_kept(leader, &["/b"]).await?;
        set_retention(leader, Hours::from_millis(1)).await?;
        wait_for_kept(leader, &[]).await?;
        ensure!(client.open("/a/f").await? == b"content");
        cluster.server_mut(first).start()?;
        cluster.wait_until_ready().await?;
        cluster.wait_until_converged().await.map(drop)
    })
    .await;
}

#[tokio::test]
async fn an_emptied_trash_is_kept_and_does_not_expire_while_the_namespace_is_behind() {
    with_cluster(Options { servers: 1, ..Options::default() }, TIMEOUT * 4, async |cluster| {
        let (server, checkpoint) = (cluster.server(0), "/user/ann/.Trash/200101000000");
        let admin = server.admin();
        set_retention(server, Hours::whole(1)).await?;
        cluster.client().create(&format!("{checkpoint}/f"), b"old", false).await?;
        admin
            .put_settings(&Settings { trash_interval_minutes: 1, ..admin.settings().await? })
            .await?;
        eventually("the emptier", TIMEOUT, async || Ok(server.status().await?.trash)).await?;
        server.advance_clocks(60_000)?;
        wait_for_kept(server, &[checkpoint]).await?;

        open_file(server, "/open").await?;
        let newer = Block { id: (1 << 30) + 9, generation_stamp: 2000, length: 1 };
        let mut datanode = Reporter::register(0, server.rpc_address()).await?;
        datanode.full_report(0, encode_report([newer].into_iter())).await?;
        eventually("safe mode", TIMEOUT, async || {
            Ok(admin.datanodes().await?.blocks.filter(|blocks| blocks.from_future == 1))
        })
        .await?;
        set_retention(server, Hours::from_millis(1)).await?;
        // The end of the lease shows that the housekeeping has run since.
        let mut settings = admin.settings().await?;
        (settings.lease_soft_limit_seconds, settings.lease_hard_limit_seconds) = (1, 2);
        admin.put_settings(&settings).await?;
        eventually("the end of a lease", TIMEOUT, async || {
            Ok((server.status().await?.namespace.open_files == 0).then_some(()))
        })
        .await?;
        wait_for_kept(server, &[checkpoint]).await?;
        admin.set_safe_mode(SafeMode::ForceExit).await?;
        wait_for_kept(server, &[]).await
    })
    .await;
}
