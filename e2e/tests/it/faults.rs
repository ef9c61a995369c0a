//! The campaign `faults`, a leader that is cut off from the other servers, and a disk that hangs.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use metafs_admin_api::{Role, Status};
use metafs_e2e::cluster::{Options, SUPERUSER, TIMEOUT, with_cluster};
use metafs_e2e::soak::{self, Campaign};
use metafs_e2e::wait::eventually;
use metafs_e2e::webhdfs::{CallError, Client};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root, iproute2 and /dev/fuse"]
async fn histories_during_faults_are_linearizable() {
    soak::run_in_test(Campaign::Faults).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root and iproute2"]
async fn a_leader_that_is_cut_off_answers_no_client() {
    let options = Options { network_namespaces: true, ..Options::default() };
    with_cluster(options, TIMEOUT * 4, async |cluster| {
        cluster.client().create("/file", b"old", true).await?;
        let leader = cluster.leader().await?;
        let others: Vec<usize> = (0..3).filter(|index| *index != leader).collect();
        let network = cluster.network().context("there is no network")?;
        for other in &others {
            network.cut(leader, *other).await?;
            network.cut(*other, leader).await?;
        }
        eventually("another leader", TIMEOUT, async || {
            let statuses = cluster.statuses().await;
            let mut others = statuses.iter().filter(|(index, _)| *index != leader);
            Ok(others.any(|(_, status)| status.role == Role::Active).then_some(()))
        })
        .await?;
        let addresses =
            others.iter().map(|index| cluster.server(*index).webhdfs_address()).collect();
        Client::new(addresses, SUPERUSER).create("/file", b"new", true).await?;

        // Clients still reach the old leader. It must not answer with the old content.
        for (method, query) in
            [("GET", "op=OPEN&data=true"), ("PUT", "op=MKDIRS"), ("GET", "op=GETFILESTATUS")]
        {
            let mut client = Client::of(cluster.server(leader).webhdfs_address(), SUPERUSER);
            client.timeout = Duration::from_secs(3);
            let result = client.attempt(method, "/file", query, b"").await;
            let was_sent = !matches!(result, Err(CallError::NotSent(_)));
            ensure!(was_sent && result.is_err(), "{method} {query} at the old leader: {result:?}");
        }
        for other in &others {
            network.heal(leader, *other).await?;
            network.heal(*other, leader).await?;
        }
        cluster.wait_until_ready().await?;
        cluster.wait_until_converged().await?;
        ensure!(cluster.client().open("/file").await? == b"new");
        Ok(())
    })
    .await;
}

/// The operator would take it for healthy, and restart one of the others.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root and /dev/fuse"]
async fn a_follower_whose_disk_hangs_loses_contact_with_the_leader() {
    let options = Options { simulated_disks: true, ..Options::default() };
    with_cluster(options, TIMEOUT * 4, async |cluster| {
        let leader = cluster.server(cluster.leader().await?);
        let follower = cluster.server((cluster.leader().await? + 1) % 3);
        let is_silent = |status: &Status| {
            let mut members = status.members.values();
            let progress = members.find(|progress| progress.member.name == follower.name());
            progress.is_some_and(|progress| progress.last_contact_ms > Some(5000))
        };
        follower.disk()?.delay_syncs(Duration::from_secs(15));
        cluster.client().mkdirs("/meanwhile").await?;
        leader.wait_for_status("a silent follower", is_silent).await?;
        follower.disk()?.delay_syncs(Duration::ZERO);
        leader.wait_for_status("contact", |status| !is_silent(status)).await?;
        cluster.wait_until_converged().await?;
        Ok(())
    })
    .await;
}
