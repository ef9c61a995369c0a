//! The facts on which a cutover rests, with a recorded image. `e2e/clients/move-in` has NameNodes.

use std::fs;
use std::net::SocketAddr;
use std::time::Duration;

use anyhow::ensure;
use metafs_admin_api::{SealRequest, TakeOverRequest};
use metafs_e2e::cluster::{Cluster, Options, TIMEOUT, with_cluster};
use metafs_e2e::simulated_datanode::{Reporter, encode_report};
use metafs_e2e::wait::eventually;
use metafs_namespace::Format;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

const SAMPLE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/samples/hdfs/tokens");

fn one_server() -> Options {
    Options { servers: 1, ..Options::stable_leader() }
}

/// The ids of the nameservice. Nothing listens at the addresses of the NameNodes.
fn addresses(cluster: &Cluster) -> [(&'static str, SocketAddr); 3] {
    let server = cluster.server(0);
    [("nn1", server.address(18020)), ("nn2", server.address(18021)), ("m1", server.rpc_address())]
}

/// Records the seal of `nn1`, and takes the server for a NameNode.
async fn seal(cluster: &Cluster) -> anyhow::Result<()> {
    seal_with(cluster, &addresses(cluster), None).await
}

async fn seal_with(
    cluster: &Cluster,
    all: &[(&str, SocketAddr)],
    journal: Option<String>,
) -> anyhow::Result<()> {
    let admin = cluster.server(0).admin();
    let configured = all.iter().map(|&(id, own)| (id.to_owned(), own.to_string())).collect();
    let txid = Some(admin.move_in().await?.txid);
    admin
        .seal(&SealRequest {
            name_node: "nn1".into(),
            txid,
            configured,
            journal,
            ..SealRequest::default()
        })
        .await?;
    Ok(())
}

/// Writes the configuration, and returns its directory.
fn configure(cluster: &Cluster, shared_edits: &str) -> anyhow::Result<String> {
    let property = |key: &str, value: &str| format!("<property name='dfs.{key}' value='{value}'/>");
    let conf = cluster.server(0).dir().to_string_lossy().into_owned();
    let mut text = property("nameservices", "prod");
    text += &property("ha.namenodes.prod", "nn1,nn2,m1");
    text += &property("namenode.shared.edits.dir", shared_edits);
    for key in ["namenode.name.dir", "namenode.edits.dir.required"] {
        text += &property(key, &format!("{conf}/name"));
    }
    for (id, address) in addresses(cluster) {
        text += &property(&format!("namenode.rpc-address.prod.{id}"), &address.to_string());
        text += &property(&format!("namenode.http-address.prod.{id}"), &address.to_string());
    }
    for file in ["core-site.xml", "hdfs-site.xml"] {
        fs::write(format!("{conf}/{file}"), format!("<configuration>{text}</configuration>"))?;
    }
    Ok(conf)
}

#[tokio::test]
async fn a_namenode_that_answers_once_loses_its_seal_without_an_edit_follower() {
    with_cluster(one_server(), TIMEOUT * 3, async |cluster| {
        cluster.metactl_ok(["move-in", "import", SAMPLE]).await?;
        seal(cluster).await?;
        let admin = cluster.server(0).admin();
        let namenode = TcpListener::bind(addresses(cluster)[0].1).await?;
        // The first answer is that of a proxy with nothing behind it.
        for answer in ["", "Hadoop IPC port"] {
            let (mut stream, _) = namenode.accept().await?;
            stream.read_exact(&mut [0; 7]).await?;
            stream.write_all(answer.as_bytes()).await?;
        }
        drop(namenode);
        let unconfirmed = async || Ok(admin.move_in().await?.unconfirmed_seals.pop());
        eventually("the end of the seal", TIMEOUT, unconfirmed).await?;
        cluster.metactl_fails(["move-in", "take-over"], "nn1 is not confirmed").await?;
        seal(cluster).await?;
        ensure!(admin.move_in().await?.unconfirmed_seals.is_empty());
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn the_takeover_needs_the_journal_of_a_seal_and_a_heartbeat_after_the_request() {
    with_cluster(one_server(), TIMEOUT * 3, async |cluster| {
        cluster.metactl_ok(["move-in", "import", SAMPLE]).await?;
        let (server, only) = (cluster.server(0), [addresses(cluster)[0]]);
        let journal = format!("qjournal://{}/prod", server.address(18485));
        seal_with(cluster, &only, Some(journal)).await?;
        cluster.metactl_fails(["move-in", "take-over"], "must confirm the last edit").await?;

        seal_with(cluster, &only, None).await?;
        let admin = server.admin();
        // Like a caller of 0.3.0, it sends no list of DataNodes.
        let mut datanode = Reporter::register(0, server.rpc_address()).await?;
        datanode.full_report(0, encode_report(std::iter::empty())).await?;
        let is_possible = async || Ok(admin.move_in().await?.obstacles.is_empty().then_some(()));
        eventually("the end of all obstacles", TIMEOUT, is_possible).await?;
        datanode.send_heartbeat().await?;
        let request = TakeOverRequest::default();
        let mut takeover = Box::pin(async { anyhow::Ok(admin.take_over(&request).await?) });
        let early = tokio::time::timeout(Duration::from_millis(500), &mut takeover).await;
        ensure!(early.is_err(), "it has not waited for a heartbeat: {early:?}");
        datanode.live_during(takeover).await.map(drop)
    })
    .await;
}

#[tokio::test]
async fn a_namenode_that_answers_after_the_takeover_is_reported_until_it_stops() {
    with_cluster(one_server(), TIMEOUT * 3, async |cluster| {
        cluster.metactl_ok(["move-in", "import", SAMPLE]).await?;
        let (server, only) = (cluster.server(0), [addresses(cluster)[0]]);
        seal_with(cluster, &only, None).await?;
        let admin = server.admin();
        let mut datanode = Reporter::register(0, server.rpc_address()).await?;
        datanode.full_report(0, encode_report(std::iter::empty())).await?;
        let is_possible = async || Ok(admin.move_in().await?.obstacles.is_empty().then_some(()));
        eventually("the end of all obstacles", TIMEOUT, is_possible).await?;
        let request = TakeOverRequest::default();
        datanode.live_during(async { anyhow::Ok(admin.take_over(&request).await?) }).await?;

        let namenode = TcpListener::bind(only[0].1).await?;
        let serve = async {
            loop {
                let (mut stream, _) = namenode.accept().await?;
                stream.read_exact(&mut [0; 7]).await?;
                stream.write_all(b"Hadoop IPC port").await?;
            }
        };
        let running = async || Ok(admin.move_in().await?.running_name_nodes.pop_first());
        tokio::select! {
            failed = serve => return failed,
            id = eventually("the alarm", TIMEOUT, running) => ensure!(id? == "nn1"),
        }
        drop(namenode);
        eventually("its end", TIMEOUT, async || Ok(running().await?.is_none().then_some(()))).await
    })
    .await;
}

#[tokio::test]
async fn without_shared_edits_the_takeover_reads_the_sealed_directory_after_the_heartbeats() {
    with_cluster(one_server(), TIMEOUT * 3, async |cluster| {
        cluster.metactl_ok(["move-in", "import", SAMPLE]).await?;
        let (server, conf) = (cluster.server(0), configure(cluster, "")?);
        let (admin, current) = (server.admin(), server.dir().join("name/current"));
        fs::create_dir_all(&current)?;
        for file in fs::read_dir(format!("{SAMPLE}/current"))? {
            let file = file?;
            fs::copy(file.path(), current.join(file.file_name()))?;
        }
        let (version, seen) = (current.join("VERSION"), current.join("seen_txid"));
        let unsealed = fs::read(&version)?;
        let seal = |id| ["move-in", "seal", "--conf", &conf, "--namenode", id];
        cluster.metactl_ok(seal("nn2").into_iter().chain(["--gone"])).await?;
        cluster.metactl_ok(seal("nn1")).await?;
        admin.put_hdfs_datanodes(&[]).await?;
        let mut datanode = Reporter::register(0, server.rpc_address()).await?;
        datanode.full_report(0, encode_report(std::iter::empty())).await?;
        let is_possible = async || Ok(admin.move_in().await?.obstacles.is_empty().then_some(()));
        eventually("the end of all obstacles", TIMEOUT, is_possible).await?;
        let bare = admin.take_over(&TakeOverRequest::default()).await;
        ensure!(format!("{bare:?}").contains("does not prove the last edit"), "{bare:?}");

        datanode.send_heartbeat().await?;
        let take_over = ["move-in", "take-over"];
        let mut refused = Box::pin(cluster.metactl_fails(take_over, "has no seal any more"));
        let early = tokio::time::timeout(Duration::from_millis(500), &mut refused).await;
        ensure!(early.is_err(), "it has not waited for a heartbeat: {early:?}");
        let sealed = fs::read(&version)?;
        fs::write(&version, unsealed)?;
        let others = async {
            refused.await?;
            // As on another host.
            fs::remove_file(&version)?;
            cluster.metactl_fails(take_over, "sealed directories must confirm").await?;
            fs::write(&version, sealed)?;
            fs::write(&seen, "99")?;
            cluster.metactl_fails(take_over, "has run after its seal").await?;
            fs::write(&seen, "22")?;
            cluster.metactl_ok(take_over).await
        };
        datanode.live_during(Box::pin(others)).await.map(drop)
    })
    .await;
}

#[tokio::test]
async fn gone_needs_the_journal_and_frees_a_server_that_was_taken_for_a_namenode() {
    with_cluster(one_server(), TIMEOUT * 3, async |cluster| {
        cluster.metactl_ok(["move-in", "import", SAMPLE]).await?;
        let journal = format!("qjournal://{}/prod", cluster.server(0).address(18485));
        let conf = configure(cluster, &journal)?;
        let gone = |id| ["move-in", "seal", "--gone", "--conf", &conf, "--namenode", id];
        cluster.metactl_fails(gone("nn2"), "may lack edits of the JournalNodes").await?;
        cluster.metactl_fails(gone("m1"), "m1 is a metafs server").await?;
        configure(cluster, &format!("file://{conf}/shared"))?;
        seal(cluster).await?;
        let advice = String::from_utf8(cluster.metactl(gone("nn2")).await?.stderr)?;
        ensure!(advice.contains("seal --gone --namenode m1"), "{advice}");
        cluster.metactl_ok(gone("m1")).await?;
        let take_over = async || cluster.metactl_ok(["move-in", "take-over"]).await.map(Some);
        eventually("the takeover", TIMEOUT, take_over).await.map(drop)
    })
    .await;
}

#[tokio::test]
async fn a_seal_that_finds_ranger_prevents_the_takeover_until_policies_are_loaded() {
    with_cluster(one_server(), TIMEOUT * 3, async |cluster| {
        cluster.metactl_ok(["move-in", "import", SAMPLE]).await?;
        let shared = format!("file://{}/shared", cluster.server(0).dir().display());
        let conf = configure(cluster, &shared)?;
        let plugin = "<configuration><property name='dfs.namenode.inode.attributes.provider.class' \
                      value='org.apache.ranger.authorization.hadoop.RangerHdfsAuthorizer'/>\
                      </configuration>";
        fs::write(format!("{conf}/core-site.xml"), plugin)?;
        seal(cluster).await?;
        for id in ["nn2", "m1"] {
            cluster
                .metactl_ok(["move-in", "seal", "--gone", "--conf", &conf, "--namenode", id])
                .await?;
        }
        cluster.metactl_fails(["move-in", "take-over"], "would drop each deny").await?;
        let file = format!("{conf}/policies.json");
        fs::write(&file, r#"{"serviceName": "prod", "policyVersion": 1, "policies": []}"#)?;
        cluster.metactl_ok(["ranger", "load", &file]).await?;
        let take_over = async || cluster.metactl_ok(["move-in", "take-over"]).await.map(Some);
        eventually("the takeover", TIMEOUT, take_over).await.map(drop)
    })
    .await;
}

#[tokio::test]
async fn a_saved_list_of_datanodes_is_skipped_if_it_is_old_or_the_format_keeps_none() {
    for (format, answers) in
        [(Format::V5, ["keeps no list"; 2]), (Format::V6, ["too old", "HDFS has 0"])]
    {
        with_cluster(
            Options { format: Some(format), ..one_server() },
            TIMEOUT * 3,
            async |cluster| {
                let list = cluster.server(0).dir().join("list").to_string_lossy().into_owned();
                fs::write(&list, "[]")?;
                for (flag, expected) in [Some("--listed-at=1"), None].into_iter().zip(answers) {
                    let command = ["move-in", "datanodes", &list].into_iter().chain(flag);
                    let answer = cluster.metactl_ok(command).await?;
                    ensure!(answer.contains(expected), "{answer}");
                }
                Ok(())
            },
        )
        .await;
    }
}
