//! Delegation tokens as replicated state. The frontends' tests have the rules for their callers.

use anyhow::{Context as _, ensure};
use metafs_admin_api::{CompactRequest, Format};
use metafs_e2e::cluster::{Cluster, Options, TIMEOUT, with_cluster};
use metafs_e2e::kdc::Kdc;
use metafs_e2e::replication::{make_leader, wait_for_snapshot};
use metafs_e2e::server::Server;
use metafs_e2e::wait::eventually;
use metafs_e2e::{formats, security, tokens};

fn with_kerberos(servers: usize, tokens: &str) -> Options {
    let more = format!("{{tls: null, tokens: {tokens}}}");
    let security = Some(security::Options { more, ..Default::default() });
    Options { servers, security, log_filter: "info".into(), ..Options::stable_leader() }
}

fn kdc(cluster: &Cluster) -> anyhow::Result<&Kdc> {
    cluster.security().context("the cluster is open")?.kdc()
}

async fn wait_for_log(server: &Server, text: &str) -> anyhow::Result<()> {
    let is_logged = async || Ok(std::fs::read_to_string(server.log_file())?.find(text).map(drop));
    eventually(text, TIMEOUT, is_logged).await
}

/// Replaces the key files in one step each, as Kubernetes does.
fn set_keys(cluster: &Cluster, keys: &[&str]) -> anyhow::Result<()> {
    cluster.servers().iter().try_for_each(|server| {
        std::fs::write(server.dir().join("key.new"), keys.join("\n---\n"))?;
        Ok(std::fs::rename(server.dir().join("key.new"), server.dir().join("key"))?)
    })
}

#[tokio::test]
#[ignore = "needs a KDC"]
async fn tokens_outlast_a_snapshot_a_failover_rotations_and_a_new_cluster_key() {
    let options = with_kerberos(3, "{keyIntervalSeconds: 1, maxLifetimeSeconds: 900}");
    with_cluster(options, TIMEOUT * 4, async |cluster| {
        let (first, late) = (cluster.leader().await?, cluster.follower().await?);
        cluster.server_mut(late).kill().await?;
        let leader = cluster.server(first);
        let token = tokens::get(kdc(cluster)?, leader).await?;
        let cancelled = tokens::get(kdc(cluster)?, leader).await?;
        tokens::cancel(kdc(cluster)?, leader, &cancelled).await?;
        let last = leader.status().await?.last_log_index;
        eventually("a purge of the log beyond the next rotation", TIMEOUT, async || {
            leader.admin().compact(&CompactRequest { keep_entries: 0 }).await?;
            Ok((leader.metric("metafs_raft_purged_index").await? > last as f64).then_some(()))
        })
        .await?;
        cluster.server_mut(late).start()?;
        wait_for_snapshot(cluster.server(late)).await?;

        make_leader(cluster, late).await?;
        let leader = cluster.server(late);
        wait_for_log(leader, "rotated the keys of tokens").await?;
        ensure!(tokens::is_accepted(leader, &token).await?);
        ensure!(!tokens::is_accepted(leader, &cancelled).await?);
        tokens::renew(kdc(cluster)?, leader, &token).await?;

        let (old, new) = (std::fs::read_to_string(leader.dir().join("key"))?, "new".repeat(9));
        set_keys(cluster, &[&old, &new])?;
        // Only the leader seals, and it still puts the old key first.
        let follower = cluster.server(cluster.follower().await?);
        std::fs::write(follower.dir().join("key"), format!("{new}\n---\n{old}"))?;
        let wait_for_resealing = async |expected: bool| {
            eventually("the report of the seal", TIMEOUT, async || {
                Ok((follower.admin().credentials().await?.resealing == expected).then_some(()))
            })
            .await
        };
        wait_for_resealing(true).await?;
        set_keys(cluster, &[&new, &old])?;
        wait_for_resealing(false).await?;
        wait_for_log(leader, "sealed the keys of tokens with the new cluster key").await?;
        cluster.kill_all().await?;
        set_keys(cluster, &[&new])?;
        cluster.servers_mut().iter_mut().try_for_each(Server::start)?;
        let mut servers = cluster.servers().iter().cycle();
        eventually("a leader that accepts the token", TIMEOUT, async || {
            let server = servers.next().context("there is no server")?;
            Ok(tokens::is_accepted(server, &token).await?.then_some(()))
        })
        .await
    })
    .await;
}

#[tokio::test]
#[ignore = "needs a KDC"]
async fn a_follower_knows_a_new_and_a_cancelled_token_at_once() {
    with_cluster(with_kerberos(2, "{}"), TIMEOUT * 2, async |cluster| {
        let leader = cluster.server(cluster.leader().await?);
        let follower = cluster.server(cluster.follower().await?);
        for _ in 0..5 {
            let token = tokens::get(kdc(cluster)?, leader).await?;
            let answer = tokens::is_accepted(follower, &token).await;
            let exception = answer.as_ref().err().and_then(|error| error.exception());
            ensure!(exception == Some("StandbyException"), "{answer:?}");
            tokens::cancel(kdc(cluster)?, leader, &token).await?;
            ensure!(!tokens::is_accepted(follower, &token).await?);
        }
        Ok(())
    })
    .await;
}

#[tokio::test]
#[ignore = "needs a KDC"]
async fn tokens_begin_with_format_4_and_an_idle_leader_removes_expired_ones() {
    let options = Options { format: Some(Format::V3), ..with_kerberos(1, "{maxPerUser: 1}") };
    with_cluster(options, TIMEOUT * 2, async |cluster| {
        let (kdc, server) = (kdc(cluster)?, cluster.server(0));
        let error = async || tokens::get(kdc, server).await.err().context("there is a token");
        ensure!(error().await?.to_string().contains("needs format version 4"));
        formats::raise(cluster).await?;
        let token = tokens::get(kdc, server).await?;
        ensure!(error().await?.to_string().contains("limit of 1 "));
        server.advance_clocks(25 * 60 * 60 * 1000)?;
        eventually("another token", TIMEOUT, async || tokens::get(kdc, server).await.map(Some))
            .await?;
        ensure!(!tokens::is_accepted(server, &token).await?);
        Ok(())
    })
    .await;
}
