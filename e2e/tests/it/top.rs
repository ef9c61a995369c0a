//! `metactl top`, and the weights of users.

use anyhow::ensure;
use metafs_admin_api::Top;
use metafs_e2e::cluster::{Options, TIMEOUT, with_cluster};
use metafs_e2e::rpc::{Connection, Session};
use metafs_e2e::webhdfs::Client;
use metafs_namespace::Settings;

#[tokio::test]
async fn top_adds_up_both_protocols_and_all_members_that_answer() {
    with_cluster(Options::stable_leader(), TIMEOUT * 2, async |cluster| {
        let (leader, follower) = (cluster.leader().await?, cluster.follower().await?);
        for (weight, is_valid) in [(0, false), (101, false), (10, true)] {
            let settings = Settings {
                user_weights: [("etl".into(), weight)].into(),
                ..cluster.settings().clone()
            };
            ensure!(
                cluster.server(leader).admin().put_settings(&settings).await.is_ok() == is_valid
            );
        }
        let mut session = Session::new("etl");
        for server in cluster.servers() {
            // Refused calls count too.
            let mut rpc = Connection::open(&session, server.rpc_address()).await?;
            let _ = rpc.call::<()>(&mut session, "getFileInfo", &"/".to_owned()).await?;
            let _ = Client::of(server.webhdfs_address(), "etl")
                .attempt("GET", "/", "op=GETFILESTATUS", b"")
                .await;
        }
        let (name, text) = (cluster.server(follower).name(), cluster.metactl_ok(["top"]).await?);
        ensure!(
            text.lines().any(|line| line.starts_with("etl ") && line.ends_with("getfileinfo")),
            "{text}"
        );
        cluster.metactl_fails(["top", "--member", "typo"], "there is no member").await?;
        for (flags, kills, calls) in [
            (["--member", &name], false, 2),
            (["--limit", "5"], false, 6),
            (["--limit", "5"], true, 4),
        ] {
            if kills {
                cluster.server_mut(follower).kill().await?;
            }
            let json =
                cluster.metactl_ok(["top", "--json", "--minutes", "5", flags[0], flags[1]]).await?;
            let top: Top = serde_json::from_str(&json)?;
            ensure!(
                top.users.iter().any(|user| user.name == "etl" && user.calls == calls),
                "{json}"
            );
        }
        Ok(())
    })
    .await;
}
