//! The servers tell a leader whose machine is lost from one that is only slow.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use metafs_admin_api::{LearnerRequest, Role, VotersRequest};
use metafs_e2e::cluster::{Cluster, Options, SUPERUSER, TIMEOUT, with_unformed_cluster};
use metafs_e2e::security::{self, Authentication};
use metafs_e2e::server::{Server, Timings};
use metafs_e2e::wait::eventually;
use metafs_e2e::webhdfs::Client;

const SUSPICION: &str = "the leader's machine does not answer";

/// The default detection. The usual election would come later than any test ends.
fn options() -> Options {
    let timings = Timings { election_max_ms: 600_000, ..Timings::PRODUCTION };
    Options { timings, network_namespaces: true, log_filter: "info".into(), ..Options::default() }
}

/// Forms the cluster from one server. Three voters would need an election, and with these
/// [`options`] no second one follows if a busy machine delays the votes.
async fn with_grown_cluster(
    options: Options,
    timeout: Duration,
    test: impl AsyncFnOnce(&mut Cluster) -> anyhow::Result<()>,
) {
    with_unformed_cluster(options, timeout, async |cluster| {
        cluster.form(&[0]).await?;
        let leader = cluster.server(0).admin();
        let mut voters = BTreeSet::from([leader.status().await?.node_id]);
        for server in &cluster.servers()[1..] {
            let status = server.status().await?;
            let learner = LearnerRequest { node_id: status.node_id, member: status.own };
            leader.add_learner(&learner).await?;
            voters.insert(learner.node_id);
        }
        let request = VotersRequest { voters, expected_membership_index: None };
        let promotes = async || Ok(Some(leader.set_voters(&request).await?));
        eventually("three voters", TIMEOUT, promotes).await?;
        cluster.wait_until_ready().await?;
        test(cluster).await
    })
    .await;
}

struct Leadership {
    leader: usize,
    followers: [usize; 2],
    term: u64,
}

/// Returns the leadership once all servers have applied a write.
async fn settled(cluster: &Cluster) -> anyhow::Result<Leadership> {
    cluster.client().create("/file", b"content", true).await?;
    cluster.wait_until_converged().await?;
    let leader = cluster.leader().await?;
    let term = cluster.server(leader).status().await?.term;
    Ok(Leadership { leader, followers: [(leader + 1) % 3, (leader + 2) % 3], term })
}

fn has_suspected(server: &Server) -> anyhow::Result<bool> {
    let log = std::fs::read_to_string(server.log_file())?;
    ensure!(log.contains("role changed"), "the log of {} lacks its roles", server.name());
    Ok(log.contains(SUSPICION))
}

async fn ensure_no_suspicion(cluster: &Cluster, before: &Leadership) -> anyhow::Result<()> {
    ensure!(settled(cluster).await?.term == before.term, "there was an election");
    for server in cluster.servers() {
        ensure!(!has_suspected(server)?, "{} has suspected the leader", server.name());
    }
    Ok(())
}

/// Loses the leader's machine, and checks that one early election replaces it.
async fn lose_leader(cluster: &mut Cluster, before: &Leadership) -> anyhow::Result<()> {
    cluster.network().context("there is no network")?.silence(before.leader).await?;
    cluster.server_mut(before.leader).kill().await?;
    let followers = before.followers.map(|index| cluster.server(index));
    let mut client = Client::new(followers.map(Server::webhdfs_address).into(), SUPERUSER);
    client.mkdirs("/after").await?;
    ensure!(client.open("/file").await? == b"content");
    let successor = cluster.server(cluster.leader().await?);
    ensure!(successor.status().await?.term == before.term + 1);
    ensure!(successor.metric("metafs_raft_early_elections_total").await? == 1.0);
    for follower in followers {
        ensure!(has_suspected(follower)?, "{} has not noticed the silence", follower.name());
    }
    Ok(())
}

/// Stops the processes of these servers for two seconds.
async fn pause(cluster: &mut Cluster, servers: &[usize]) -> anyhow::Result<()> {
    servers.iter().try_for_each(|index| cluster.server_mut(*index).freeze())?;
    // The length of the fault.
    tokio::time::sleep(Duration::from_secs(2)).await;
    servers.iter().try_for_each(|index| cluster.server_mut(*index).thaw())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root and iproute2"]
async fn a_leader_whose_machine_is_lost_is_replaced_early_and_returns_as_a_follower() {
    with_grown_cluster(options(), TIMEOUT * 4, async |cluster| {
        let before = settled(cluster).await?;
        lose_leader(cluster, &before).await?;
        cluster.network().context("there is no network")?.end_silence(before.leader).await?;
        cluster.server_mut(before.leader).start()?;
        cluster.wait_until_ready().await?;
        ensure!(settled(cluster).await?.term == before.term + 1);
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root and iproute2"]
async fn members_with_tls_tell_a_lost_machine_from_a_stopped_process() {
    let tls = security::Options { authentication: Authentication::None, ..Default::default() };
    with_grown_cluster(
        Options { security: Some(tls), ..options() },
        TIMEOUT * 4,
        async |cluster| {
            let before = settled(cluster).await?;
            pause(cluster, &[before.leader]).await?;
            ensure_no_suspicion(cluster, &before).await?;
            lose_leader(cluster, &before).await
        },
    )
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root and iproute2"]
async fn stopped_processes_are_not_taken_for_a_lost_machine() {
    with_grown_cluster(options(), TIMEOUT * 4, async |cluster| {
        let before = settled(cluster).await?;
        for stopped in [&[before.leader][..], &before.followers, &[0, 1, 2]] {
            pause(cluster, stopped).await?;
            ensure_no_suspicion(cluster, &before).await?;
        }
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root and iproute2"]
async fn one_follower_that_is_cut_off_from_the_leader_causes_no_election() {
    with_grown_cluster(options(), TIMEOUT * 4, async |cluster| {
        let before = settled(cluster).await?;
        let network = cluster.network().context("there is no network")?;
        let [cut_off, other] = before.followers;
        network.cut(before.leader, cut_off).await?;
        let suspects = async || Ok(has_suspected(cluster.server(cut_off))?.then_some(()));
        eventually("the follower to suspect the leader", TIMEOUT, suspects).await?;
        // It sends its clients on, although its failover never ends.
        let addresses = [cut_off, before.leader].map(|at| cluster.server(at).webhdfs_address());
        Client::new(addresses.into(), SUPERUSER).mkdirs("/meanwhile").await?;
        ensure!(!has_suspected(cluster.server(other))?);
        network.heal(before.leader, cut_off).await?;
        ensure!(settled(cluster).await?.term == before.term, "there was an election");
        ensure!(cluster.server(before.leader).status().await?.role == Role::Active);
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root, iproute2, Python and /dev/net/tun"]
async fn a_slow_link_that_loses_packets_causes_no_election_and_hides_no_lost_machine() {
    with_grown_cluster(options(), TIMEOUT * 6, async |cluster| {
        let before = settled(cluster).await?;
        let network = cluster.network().context("there is no network")?;
        let mut link = network.degrade(Duration::from_millis(100), 0.01).await?;
        let mut client = cluster.client();
        let writes = async {
            for number in 0.. {
                client.mkdirs(&format!("/directory-{number}")).await?;
            }
            anyhow::Ok(())
        };
        tokio::select! {
            result = link.wait_for_losses(8) => result?,
            result = writes => result?,
        }
        // Without heartbeats, only the probes keep the leader in place.
        pause(cluster, &[before.leader]).await?;
        ensure_no_suspicion(cluster, &before).await?;
        lose_leader(cluster, &before).await
    })
    .await;
}

/// The handshake takes three round trips, which is longer than Raft waits for a heartbeat's answer.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root, iproute2, Python and /dev/net/tun"]
async fn heartbeats_reach_a_follower_that_has_restarted_behind_a_slow_link() {
    with_grown_cluster(options(), TIMEOUT * 4, async |cluster| {
        let before = settled(cluster).await?;
        let network = cluster.network().context("there is no network")?;
        let _link = network.degrade(Duration::from_millis(100), 0.0).await?;
        let [restarted, other] = before.followers;
        cluster.server_mut(restarted).kill().await?;
        cluster.server_mut(restarted).start()?;
        cluster.server_mut(restarted).wait_for_admin_api(TIMEOUT).await?;
        cluster.server_mut(other).kill().await?;
        // A read needs a follower's answer on the connection that heartbeats open.
        let mut client = Client::of(cluster.server(before.leader).webhdfs_address(), SUPERUSER);
        let reads = async || Ok(Some(client.open("/file").await?));
        ensure!(eventually("a read", TIMEOUT, reads).await? == b"content");
        ensure!(cluster.server(before.leader).status().await?.term == before.term);
        Ok(())
    })
    .await;
}
