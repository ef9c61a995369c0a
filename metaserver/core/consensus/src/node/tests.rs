//! Tests of whole nodes that need access to their private parts.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use openraft::ReadPolicy;
use openraft::raft::VoteRequest;
use rustix::time::{ClockId, clock_gettime};
use tokio::net::TcpListener;

use super::{Node, ProposeError};
use crate::fatal::FatalReason;
use crate::log::VOTE_PROMISE;
use crate::net::connection::dial;
use crate::net::server::Server;
use crate::net::testing::{KEY, member};
use crate::testing::cluster::{Cluster, TIMEOUT, copy, propose_to};
use crate::testing::subject::{add, exists};
use crate::types::Vote;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn panic_in_rafts_core_task_stops_the_node() {
    let mut cluster = Cluster::formed(1).await;
    let node = cluster.members[0].node().clone();
    node.raft.external_request(|_| panic!("a bug in Raft")).await.unwrap();
    let reason = tokio::time::timeout(Duration::from_secs(20), node.fatal()).await;
    let message = "a bug in Raft".to_owned();
    assert_eq!(reason.expect("fatal"), FatalReason::Panicked { task: "Raft", message });
    assert!(node.propose(add("/a")).await.is_err());
    assert!(node.status().fatal.is_some());
    cluster.members[0].stop(true).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn panic_in_a_connection_closes_only_this_connection_and_is_counted() {
    let mut cluster = Cluster::formed(1).await;
    let node = cluster.members[0].node().clone();
    let (client, mut host) = (member(KEY, Some("test")), member(KEY, Some("test")));
    let panics = AtomicBool::new(true);
    Arc::get_mut(&mut host.context).unwrap().last_log_id = Box::new(move || {
        assert!(!panics.swap(false, Ordering::Relaxed), "a bug in the handshake");
        None
    });
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let server =
        Server::new(host.context.clone(), node.raft.clone(), node.log.clone(), node.words.clone());
    let running = tokio::spawn(server.run(listener));

    let id = host.context.identity.node_id();
    assert!(dial(&client.context, id, &address).await.is_err());
    dial(&client.context, id, &address).await.unwrap();
    let counted = async {
        while host.context.metrics.connection_panics.get() == 0 {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, counted).await.expect("counted");
    running.abort();
    cluster.members[0].stop(true).await;
}

/// Clients retry a command on another server if this server reports that it was not applied.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn command_that_outlives_its_leader_has_an_unknown_outcome() {
    let mut cluster = Cluster::formed(3).await;
    let leader = cluster.leader().await;
    let node = cluster.members[leader].node().clone();
    // From now on the leader commits commands, but fails before it can apply them.
    node.applier.join();
    let answer = node.propose(add("/survives")).await;
    assert!(matches!(answer, Err(ProposeError::OutcomeUnknown(_))), "{answer:?}");
    tokio::time::timeout(TIMEOUT, node.fatal()).await.expect("fatal");
    let error = node.propose(add("/refused")).await;
    assert!(matches!(error, Err(ProposeError::Stopped(_))), "{error:?}");

    cluster.members[leader].stop(false).await;
    cluster.propose(add("/later")).await.reply.unwrap();
    let next = cluster.members[cluster.leader().await].node();
    assert!(exists(next, "/survives") && !exists(next, "/refused"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn shutdown_is_not_a_fatal_error() {
    let mut cluster = Cluster::formed(1).await;
    let node = cluster.members[0].node().clone();
    let _ended = node.spawn("a task", std::future::pending());
    cluster.members[0].stop(true).await;
    assert_eq!(node.fatal_reason(), None);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reads_renew_their_lease_without_waiting_for_it() {
    let cluster = Cluster::formed(3).await;
    let node = cluster.members[cluster.leader().await].node();
    let confirmations = || node.context.metrics.read_barriers.get();
    let renewed = async {
        // A stalled thread may miss the whole lease.
        loop {
            node.confirm_leadership().await.unwrap();
            let before = confirmations();
            while node.leased_read().is_some() {
                if confirmations() > before {
                    return;
                }
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        }
    };
    tokio::time::timeout(TIMEOUT, renewed).await.expect("renewed");
}

/// Applying a batch takes several election timeouts, on a runtime with a single thread. Meanwhile
/// more commands arrive than openraft's queue for the state machine has by default.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn slow_state_machine_delays_neither_heartbeats_nor_votes() {
    let cluster = Cluster::formed(3).await;
    let leader = cluster.leader().await;
    cluster.checksum().await;
    let nodes: Vec<_> = cluster.members.iter().map(|member| member.node().clone()).collect();
    let term = nodes[leader].status().term;
    nodes.iter().for_each(|node| node.words.set_stalled(true));

    let started = Instant::now();
    let mut writes = tokio::task::JoinSet::new();
    // A follower would campaign within two timeouts. The stall must end before the writes time out.
    let stall = nodes[leader].timings.election_max() * 4;
    let mut part = 0.0;
    while part < 1.0 {
        // On a busy machine there are fewer rounds, with more writes each.
        part = started.elapsed().div_duration_f64(stall).min(1.0);
        while (writes.len() as f64) < part * 2500.0 {
            let (node, number) = (nodes[leader].clone(), writes.len());
            writes.spawn(async move { node.propose(add(&format!("/{number}"))).await });
        }
        tokio::time::sleep(Duration::from_millis(2)).await;
        // Health probes and the network must not have to wait.
        assert!(nodes.iter().all(|node| node.status().fatal.is_none()));
        assert!(nodes[leader].status().has_settings);
    }
    let terms: Vec<u64> = nodes.iter().map(|node| node.status().term).collect();
    assert_eq!(terms, [term; 3], "there was an election");
    assert!(writes.len() > 2000, "{}", writes.len());

    nodes.iter().for_each(|node| node.words.set_stalled(false));
    while let Some(written) = writes.join_next().await {
        written.unwrap().unwrap().reply.unwrap();
    }
    cluster.checksum().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn followers_get_the_clusters_time_from_heartbeats() {
    let cluster = Cluster::formed(3).await;
    let received = async {
        while cluster.members.iter().any(|member| member.node().leader_time() != Some(1234)) {
            // Set again each time, because another member may have become the leader.
            cluster.members[cluster.leader().await].node().set_leader_time(1234);
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, received).await.expect("received in time");
}

/// Waits until the high-water mark of `other` that `member` knows has reached `index`.
async fn wait_for_mark(member: &Node, other: u64, index: u64) {
    tokio::time::timeout(TIMEOUT, async {
        while member.context.high_water.get(other).is_none_or(|mark| mark.index < index) {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    })
    .await
    .expect("received in time");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn volume_restored_from_an_older_copy_is_rejected_by_all_members() {
    let mut cluster = Cluster::formed(3).await;
    let key = cluster.key.clone();
    let leader = cluster.leader().await;
    let (restored, other) = ((leader + 1) % 3, (leader + 2) % 3);
    let id = cluster.members[restored].node().id();
    cluster.checksum().await;
    cluster.members[restored].stop(false).await;
    let (dir, older) = (cluster.members[restored].dir.clone(), cluster.root.path().join("copy"));
    copy(&dir, &older);

    cluster.members[restored].start(&key).await;
    let index = cluster.propose(add("/acknowledged")).await.index;
    cluster.wait_applied(index).await;
    for member in [leader, other] {
        wait_for_mark(cluster.members[member].node(), id, index).await;
    }
    cluster.members[restored].stop(false).await;
    std::fs::remove_dir_all(&dir).unwrap();
    std::fs::rename(&older, &dir).unwrap();
    cluster.members[restored].start(&key).await;
    let node = cluster.members[restored].node().clone();
    let rejected = async |by: &str| {
        let text = "restored from an older copy";
        while node.context.replication_error.get().is_none_or(|error| !error.contains(text)) {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        assert!(node.applied_index() < index, "rejected by {by}");
    };
    tokio::time::timeout(TIMEOUT, rejected("the leader")).await.expect("rejected in time");

    // Without the leader, the other two members are a quorum. They must not elect a leader, because
    // the acknowledged write could be missing on both.
    cluster.members[leader].stop(false).await;
    node.context.replication_error.set(None);
    tokio::time::timeout(TIMEOUT, rejected("the other member")).await.expect("rejected in time");
    assert_eq!(cluster.leader_now(), None);

    cluster.members[leader].start(&key).await;
    cluster.propose(add("/later")).await.reply.unwrap();
    assert!(exists(cluster.members[other].node(), "/acknowledged"));
    assert!(!exists(&node, "/acknowledged"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn member_that_has_confirmed_the_leader_grants_no_vote_until_its_promise_ends() {
    let cluster = Cluster::formed(2).await;
    let leader = cluster.leader().await;
    let follower = cluster.members[1 - leader].node();
    let leader = cluster.members[leader].node();
    // The first confirmation may wait for the connection.
    leader.confirm_leadership().await.unwrap();
    let asked = Instant::now();
    leader.confirm_leadership().await.unwrap();
    let vote = Vote::new(leader.status().term + 1, leader.id());
    let mut request = VoteRequest::new(vote, leader.log.last());
    request.leadership_transfer_from = Some(Vote::new_committed(leader.status().term, leader.id()));
    assert!(follower.raft.vote(request).await.unwrap().vote_granted);
    assert!(asked.elapsed() >= VOTE_PROMISE);
}

/// Run alone and with `--nocapture`, it prints the CPU time of both ways.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn votes_confirm_at_least_the_read_index_of_openraft() {
    const READS: u32 = 200;
    let cpu_time = || Duration::try_from(clock_gettime(ClockId::ProcessCPUTime)).unwrap();
    let cluster = Cluster::formed(3).await;
    let leader = cluster.members[cluster.leader().await].node().clone();
    // In a task, as the reads of a server are. Otherwise each read would change threads.
    let rounds = tokio::spawn(async move {
        for round in 0..9 {
            let written = propose_to(&leader, add(&format!("/{round}"))).await.index;
            let (start, mut index) = (cpu_time(), 0);
            for _ in 0..READS {
                // On a busy machine, openraft may give up before the followers answer.
                let read = leader.raft.ensure_linearizable(ReadPolicy::ReadIndex).await;
                index = read.map_or(index, |read| read.index());
            }
            assert!(index >= written);
            let middle = cpu_time();
            for _ in 0..READS {
                assert!(leader.confirm_leadership().await.unwrap() >= index);
            }
            let (heartbeats, votes) = ((middle - start) / READS, (cpu_time() - middle) / READS);
            println!("CPU time of a read: {heartbeats:?} with heartbeats, {votes:?} with votes");
        }
    });
    rounds.await.unwrap();
}
