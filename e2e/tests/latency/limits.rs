//! A user who makes servers work hard with small requests.

use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use metafs_e2e::cluster::{Cluster, Options, SUPERUSER};
use metafs_e2e::server::Timings;
use metafs_e2e::webhdfs::Client;

use crate::{MAX_P99, is_benchmark, with_cluster};

/// Number of levels that one request may create below the largest default ACL.
const LEVELS_PER_REQUEST: usize = 50;
const DEPTH: usize = 950;

/// How long requests are measured without load, and then with it.
const DURATION: Duration = Duration::from_secs(5);

/// The resident memory of a server in MiB.
async fn memory(cluster: &Cluster, server: usize) -> anyhow::Result<u64> {
    let bytes = cluster.server(server).metric("process_resident_memory_bytes").await?;
    Ok(bytes as u64 >> 20)
}

/// The latest term that any server knows. Each election begins a new one.
async fn term(cluster: &Cluster) -> Option<u64> {
    cluster.statuses().await.iter().map(|(_, status)| status.term).max()
}

/// Creates files in `directory`, one after another, while `go_on` is true. Returns the median and
/// the 99th percentile of the latencies.
async fn create_files(
    client: &mut Client,
    directory: &str,
    go_on: impl Fn() -> bool,
) -> anyhow::Result<(Duration, Duration)> {
    let mut latencies = Vec::new();
    while go_on() {
        let start = Instant::now();
        client.create(&format!("{directory}/{}", latencies.len()), b"", false).await?;
        latencies.push(start.elapsed());
    }
    latencies.sort_unstable();
    let percentile = |percent| {
        let latency = latencies.get(latencies.len() * percent / 100).copied();
        latency.context("no file was created")
    };
    Ok((percentile(50)?, percentile(99)?))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn large_acls_and_deep_directories_do_not_delay_other_users() {
    // With these timings, a leader that stops for too long loses its leadership, as in production.
    let options = Options { timings: Timings::PRODUCTION, ..Options::default() };
    with_cluster(options, Duration::from_secs(120), async |cluster| {
        let mut hdfs = cluster.client();
        hdfs.mkdirs("/user/joe").await?;
        hdfs.call("PUT", "/user/joe", "op=SETOWNER&owner=joe", b"").await?;
        let leader = cluster.leader().await?;
        let before = memory(cluster, leader).await?;

        let addresses = cluster.addresses_leader_first().await?;
        let mut joe = Client::new(addresses.clone(), "joe");
        joe.mkdirs("/user/joe/d").await?;
        let entries: Vec<String> = (0..28)
            .map(|number| format!("default:user:{}{number:02}:rwx", "n".repeat(253)))
            .collect();
        let query = format!("op=MODIFYACLENTRIES&aclspec={}", entries.join(","));
        joe.call("PUT", "/user/joe/d", &query, b"").await?;
        let path = |levels| format!("/user/joe/d{}", "/a".repeat(levels));
        // A request of 3 KB must not create 15 MB of ACLs.
        let error = joe.mkdirs(&path(DEPTH)).await.err().context("all levels were created")?;
        ensure!(error.exception() == Some("AclException"), "{error}");
        for depth in (LEVELS_PER_REQUEST..=DEPTH).step_by(LEVELS_PER_REQUEST) {
            joe.mkdirs(&path(depth)).await?;
        }

        let mut other = Client::new(addresses, SUPERUSER);
        let start = Instant::now();
        let quiet = create_files(&mut other, "/quiet", || start.elapsed() < DURATION).await?;
        let term_before = term(cluster).await;

        // Each of these files changes the counts of all directories above it.
        let deep_path = path(DEPTH);
        let load = tokio::spawn(async move {
            let start = Instant::now();
            create_files(&mut joe, &deep_path, || start.elapsed() < DURATION).await
        });
        let busy = create_files(&mut other, "/busy", || !load.is_finished()).await?;
        let (deep, after) = (load.await??, memory(cluster, leader).await?);
        println!(
            "median and p99 of a file: {quiet:?} without load, {busy:?} with it, {deep:?} in deep \
             directories; {before} MiB, then {after} MiB"
        );
        ensure!(after < before + 200, "the server grew from {before} to {after} MiB");
        ensure!(term(cluster).await == term_before, "there was an election");
        let ((_, quiet), (_, busy)) = (quiet, busy);
        if is_benchmark() {
            ensure!(
                busy <= MAX_P99.max(quiet * 3),
                "the p99 is {busy:?}, and {quiet:?} without load"
            );
        }
        Ok(())
    })
    .await;
}
