use metafs_format::Format;
use tokio::net::TcpSocket;

use super::*;
use crate::net::lost_leader::report;
use crate::testing::cluster::{Cluster, TIMEOUT};
use crate::testing::subject::{add, exists};
use crate::{LogLimits, ProposeError};

#[test]
fn voters_take_turns_after_the_maximum_election_timeout() {
    let timings = Timings { heartbeat_ms: 300, ..Timings::default() };
    let delay = |own| campaign_delay(timings, own, [7, 3].into_iter()).as_millis();
    assert_eq!((delay(3), delay(7)), (3100, 3200));
}

#[test]
fn requests_wait_only_briefly_for_the_successor_of_a_silent_leader() {
    let hold = |silent_for: Option<u64>| {
        longest_hold(Timings::default(), silent_for.map(Duration::from_millis)).as_millis()
    };
    assert_eq!([None, Some(0), Some(500), Some(800)].map(hold), [6000, 750, 250, 0]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stopped_leader_is_replaced_without_an_election_timeout_while_requests_wait() {
    let timings = Timings {
        heartbeat_ms: 900,
        election_min_ms: 2500,
        election_max_ms: 3000,
        ..Timings::default()
    };
    let mut cluster = Cluster::formed_with(3, timings).await;
    let leader = cluster.leader().await;
    let former = cluster.members[leader].node().id();
    cluster.wait_applied(cluster.members[leader].node().applied_index()).await;
    for member in &cluster.members {
        member.node().raft.runtime_config().elect(false);
    }
    cluster.members[leader].stop(false).await;
    let write_at = async |member: usize| {
        let node = cluster.members[member % 3].node();
        tokio::time::timeout(TIMEOUT, node.context.lost_leader.wait_lost()).await.unwrap();
        node.wait_for_failover().await;
        assert_eq!(node.context.metrics.early_elections.get(), 0, "before format 5");
        node.propose(add("/a")).await
    };
    match tokio::join!(write_at(leader + 1), write_at(leader + 2)) {
        (Ok(_), Err(ProposeError::NotLeader { leader: Some((id, _)) }))
        | (Err(ProposeError::NotLeader { leader: Some((id, _)) }), Ok(_)) => {
            assert_ne!(id, former)
        }
        answers => panic!("{answers:?}"),
    }
}

async fn until(condition: impl Fn() -> bool) {
    let reached = async {
        while !condition() {
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    };
    tokio::time::timeout(TIMEOUT, reached).await.expect("in time");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn voter_with_the_longer_log_campaigns_again_after_a_failed_turn() {
    let timings = Timings { heartbeat_ms: 100, election_max_ms: 5000, ..Timings::default() };
    let mut cluster = Cluster::formed_with(3, timings).await;
    let leader = cluster.leader().await;
    let (longer, shorter) = ((leader + 1) % 3, (leader + 2) % 3);
    cluster.members[shorter].stop(false).await;
    cluster.propose(add("/a")).await;
    let node = cluster.members[longer].node().clone();
    node.raft.runtime_config().elect(false);
    cluster.members[leader].stop(false).await;
    until(|| node.since_leader_contact() > timings.heartbeat() * 5).await;
    // After its start it refuses votes for `election_max`, and so also in the first turns.
    cluster.members[shorter].start(&cluster.key).await;
    assert_eq!(cluster.leader().await, longer);
}

/// Forms a cluster in which only an early election can replace the leader, which is member 0.
///
/// Its address for the others is that of the returned socket, which refuses connections.
async fn without_timeouts(count: usize) -> (Cluster, TcpSocket) {
    let timings =
        Timings { election_min_ms: 3_000_000, election_max_ms: 4_000_000, ..Timings::loopback() };
    let mut cluster = Cluster::new(count, LogLimits::default(), timings).await;
    let port = TcpSocket::new_v4().unwrap();
    port.bind(([127, 0, 0, 1], 0).into()).unwrap();
    cluster.members[0].peer.raft = port.local_addr().unwrap().to_string();
    for member in &cluster.members {
        member.node().context.identity.raise_format(Format::V5).unwrap();
    }
    cluster.form().await;
    cluster.checksum().await;
    (cluster, port)
}

async fn reports_loss(node: &Node) -> bool {
    report(&node.raft, &node.context, node.log.vote().unwrap()).await.is_some()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_of_five_voters_elect_their_standby_early() {
    let (mut cluster, _port) = without_timeouts(5).await;
    cluster.members[1].node().set_candidacy(Candidacy::Observer);
    cluster.members[3].node().set_candidacy(Candidacy::Unfit);
    cluster.members[4].stop(false).await;
    cluster.members[0].stop(false).await;
    assert_eq!(cluster.leader().await, 2);
    cluster.propose(add("/a")).await.reply.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn observer_is_elected_early_if_the_standby_has_the_shorter_log() {
    let (mut cluster, _port) = without_timeouts(3).await;
    let observer = cluster.members[1].node().clone();
    observer.set_campaigning(false);
    observer.set_candidacy(Candidacy::Observer);
    cluster.members[2].stop(false).await;
    cluster.propose(add("/a")).await;
    let term = observer.status().term;
    cluster.members[0].stop(false).await;
    cluster.members[2].start(&cluster.key).await;
    assert_eq!((cluster.leader().await, observer.status().term), (1, term + 1));
    cluster.checksum().await;
    assert!(exists(cluster.members[2].node(), "/a"));
}

/// As with an outdated address, a firewall that rejects, or a leader that is shutting down.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn silent_leader_with_a_connection_is_not_gone_although_its_port_refuses() {
    let (cluster, _port) = without_timeouts(3).await;
    cluster.members[0].node().raft.runtime_config().heartbeat(false);
    for member in &cluster.members[1..] {
        member.node().context.lost_leader.set(member.node().log.vote().unwrap());
        assert!(!reports_loss(member.node()).await);
    }
}

/// As with a proxy, a paused process, or one that has restarted at once.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_without_connections_is_not_gone_while_its_port_accepts() {
    let (mut cluster, port) = without_timeouts(3).await;
    let (listener, id) = (port.listen(1024).unwrap(), cluster.members[0].node().id());
    cluster.members[0].stop(false).await;
    for member in &cluster.members[1..] {
        until(|| !member.node().context.lost_leader.callers.lock().contains_key(&id)).await;
        assert!(!reports_loss(member.node()).await);
        assert_eq!(member.node().context.metrics.early_elections.get(), 0);
    }
    drop(listener);
    cluster.propose(add("/a")).await.reply.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn silent_leader_is_gone_despite_its_connections_until_its_next_message() {
    let (cluster, _port) = without_timeouts(3).await;
    let leader = cluster.members[0].node();
    let follower = cluster.members[1].node();
    let vote = follower.log.vote().unwrap();
    leader.raft.runtime_config().heartbeat(false);
    let reported = async {
        // A message that is still on its way withdraws the silence.
        while !reports_loss(follower).await {
            follower.context.lost_leader.withdraw_silence();
            follower.context.lost_leader.set_silent(vote);
        }
    };
    tokio::time::timeout(TIMEOUT, reported).await.unwrap();
    let noticed = std::time::Instant::now();
    leader.raft.runtime_config().heartbeat(true);
    until(|| follower.context.leader_contact.has_happened_since(noticed)).await;
    assert!(!reports_loss(follower).await);
    assert_eq!(follower.log.vote(), Some(vote), "one voter is no majority");
}

/// The leader renews its lease to the last moment, and the next leader cannot call it.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_that_is_wrongly_reported_as_gone_has_no_lease_once_another_leads() {
    let (cluster, _port) = without_timeouts(3).await;
    let (former, others) = (cluster.members[0].node(), &cluster.members[1..]);
    let vote = former.log.vote().unwrap();
    former.raft.runtime_config().heartbeat(false);
    former.confirm_leadership().await.unwrap();
    until(|| {
        let is_replaced = others.iter().any(|member| member.node().raft.is_leader());
        assert!(former.leased_read().is_none() || !is_replaced);
        for member in others {
            member.node().context.lost_leader.callers.lock().clear();
            member.node().context.lost_leader.set(vote);
        }
        is_replaced
    })
    .await;
}
