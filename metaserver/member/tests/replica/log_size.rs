//! Tests of the size of the log: with a slow follower, and after a purge on a stopped node.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use crate::common::{Cluster, TIMEOUT, propose_to, wait_applied, wait_ready_for_transfer};
use crate::snapshot::{metric, put_file};
use crate::subject::{exists, settings};
use metafs_consensus::{LogLimits, Peer};
use metafs_server_member::replica::{Replica, purge_stopped};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

/// Starts a proxy for `to` and returns its address.
///
/// It forwards at most `rate` bytes per second to `to` for each connection.
async fn start_slow_proxy(to: String, rate: Arc<AtomicU64>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        while let Ok((inbound, _)) = listener.accept().await {
            let Ok(outbound) = TcpStream::connect(&to).await else { continue };
            let (mut from, mut back) = inbound.into_split();
            let (mut answers, mut to) = outbound.into_split();
            let rate = rate.clone();
            tokio::spawn(async move {
                let mut part = vec![0; 16 << 10];
                while let Ok(length @ 1..) = from.read(&mut part).await {
                    if to.write_all(&part[..length]).await.is_err() {
                        break;
                    }
                    let pause = length as u64 * 1_000_000 / rate.load(Ordering::Relaxed);
                    tokio::time::sleep(Duration::from_micros(pause)).await;
                }
            });
            tokio::spawn(async move { tokio::io::copy(&mut answers, &mut back).await });
        }
    });
    address
}

/// Writes until the returned tasks are dropped.
fn start_writers(node: &Arc<Replica>) -> tokio::task::JoinSet<()> {
    let mut writers = tokio::task::JoinSet::new();
    for writer in 0..64 {
        let node = node.clone();
        writers.spawn(async move {
            for number in (0..50).cycle() {
                let file = put_file(&format!("/{writer}/{number}"), vec![7; 2000]);
                propose_to(&node, file).await.reply.unwrap();
            }
        });
    }
    writers
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slow_follower_gets_a_snapshot_and_the_log_stays_small() {
    const KEPT: u64 = 2000;
    const MAX_RATE: u64 = 4 << 20;
    let limits = LogLimits {
        unflushed_entries: 1000,
        kept_entries: KEPT,
        restart_bytes: 0,
        slow_follower_bytes: 8 << 20,
        ..LogLimits::default()
    };
    let cluster = Cluster::pristine_with(3, limits).await;
    let slow = &cluster.members[2];
    let rate = Arc::new(AtomicU64::new(MAX_RATE));
    let address = start_slow_proxy(slow.listen.clone(), rate.clone()).await;
    let mut voters: BTreeMap<u64, Peer> =
        cluster.members.iter().map(|m| (m.node().id(), m.peer.clone())).collect();
    voters.get_mut(&slow.node().id()).unwrap().raft = address;
    cluster.members[0].node().initialise("test", voters).await.unwrap();
    cluster.wait_agreed_leader().await;
    if cluster.leader().await == 2 {
        let to = cluster.members[0].node().id();
        wait_ready_for_transfer(slow.node(), to).await;
        slow.node().transfer_leader(Some(to)).await.unwrap();
    }
    cluster.propose(settings(1)).await.reply.unwrap();
    let leader = cluster.members[cluster.leader().await].node().clone();

    let writers = start_writers(&leader);
    let started = Instant::now();
    let mut longest = 0;
    while metric(&leader, "metafs_raft_snapshots_sent_total") == 0 {
        assert!(started.elapsed() < TIMEOUT, "no snapshot; the log has up to {longest} entries");
        let status = leader.status();
        longest = longest.max(status.last_log - status.purged);
        // The follower must be slower than the writers, also on a busy machine.
        let written = status.last_log * 2000 / (started.elapsed().as_secs() + 1);
        rate.store((written / 3).clamp(MAX_RATE / 16, MAX_RATE), Ordering::Relaxed);
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    drop(writers);
    rate.store(MAX_RATE, Ordering::Relaxed);
    // The follower catches up after the writes have stopped.
    wait_applied(slow.node(), leader.applied_index()).await;
    assert!(metric(&leader, "metafs_raft_snapshots_sent_total") <= 5);
    // 8 MiB in entries of 2 KB, and the writes until the next purge and during the snapshot.
    assert!(longest < 60_000, "{longest}");
}

/// At the last flush, the follower still counts as connected.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn log_is_purged_after_the_last_flush_when_a_follower_stays_away() {
    let limits = LogLimits {
        unflushed_entries: 100,
        kept_entries: 100,
        restart_bytes: 0,
        ..LogLimits::default()
    };
    let mut cluster = Cluster::pristine_with(3, limits).await;
    let voters = cluster.members.iter().map(|m| (m.node().id(), m.peer.clone())).collect();
    cluster.members[0].node().initialise("test", voters).await.unwrap();
    cluster.wait_agreed_leader().await;
    cluster.wait_applied(cluster.propose(settings(1)).await.index).await;
    let leader = cluster.leader().await;
    cluster.members[(leader + 1) % 3].stop(false).await;
    for number in 0..300 {
        cluster.propose(put_file(&format!("/{number}"), vec![7])).await.reply.unwrap();
    }
    let started = Instant::now();
    while cluster.members[leader].node().status().purged < 100 {
        assert!(started.elapsed() < TIMEOUT, "the log was not purged");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

fn size(dir: &Path) -> u64 {
    std::fs::read_dir(dir).unwrap().map(|file| file.unwrap().metadata().unwrap().len()).sum()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn purge_on_a_stopped_node_frees_disk_space() {
    let mut cluster = Cluster::formed(1).await;
    let key = cluster.key.clone();
    let mut writes = tokio::task::JoinSet::new();
    for number in 0..2000 {
        let node = cluster.members[0].node().clone();
        let file = put_file(&format!("/big/{}", number % 3), vec![7; 60_000]);
        writes.spawn(async move { node.propose(file).await.unwrap().reply.unwrap() });
    }
    writes.join_all().await;
    cluster.members[0].stop(false).await;
    let dir = cluster.members[0].dir.clone();
    let before = size(&dir.join("log"));
    assert!(before > 100 << 20, "{before}");
    while let Err(error) = purge_stopped(&dir).await {
        assert!(error.to_string().contains("in use"), "{error}");
        tokio::task::yield_now().await;
    }
    let after = size(&dir.join("log"));
    assert!(after < before / 2, "{after} of {before}");

    cluster.members[0].start(&key).await;
    cluster.leader().await;
    assert!(exists(cluster.members[0].node(), "/big/2"));
    cluster.propose(put_file("/more", vec![1])).await.reply.unwrap();
}
