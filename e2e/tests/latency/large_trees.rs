//! Users who delete large trees of directories. Other clients must not notice it.
//!
//! `METAFS_TREE_DIRECTORIES` changes the number of directories in each tree.

use std::ffi::OsStr;
use std::io::BufWriter;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context as _, ensure};
use metafs_e2e::cluster::{Cluster, Options};
use metafs_e2e::directories::{self, DirectoryTree};
use metafs_e2e::server::Timings;
use metafs_e2e::webhdfs::Client;
use parking_lot::Mutex;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::{MAX_P99, is_benchmark, with_cluster};

/// Number of directories in each tree.
const DIRECTORIES: u64 = 100_000;

/// How long latencies are measured before anything is deleted.
const QUIET: Duration = Duration::from_secs(3);

/// Clients that write and read all the time.
struct OtherClients {
    stop: AtomicBool,
    latencies: Mutex<Vec<Duration>>,
}

impl OtherClients {
    async fn run(&self, servers: &[SocketAddr], number: usize) -> anyhow::Result<()> {
        let mut client = Client::new(servers.to_vec(), "joe");
        let directory = format!("/trees/load-{number}");
        client.mkdirs(&directory).await?;
        let mut count = 0_u64;
        while !self.stop.load(Ordering::Relaxed) {
            count += 1;
            let start = Instant::now();
            match count % 2 {
                0 => client.create(&format!("{directory}/{}", count / 2), b"content", true).await?,
                _ => drop(client.list(&directory).await?),
            }
            self.latencies.lock().push(start.elapsed());
            if count.is_multiple_of(1000) {
                client.delete(&directory).await?;
                client.mkdirs(&directory).await?;
            }
            sleep(Duration::from_millis(1)).await;
        }
        Ok(())
    }

    /// Returns the 99th percentile and the maximum of the latencies since the last call.
    fn take_latencies(&self) -> (Duration, Duration) {
        let mut latencies = std::mem::take(&mut *self.latencies.lock());
        latencies.sort_unstable();
        let p99 = latencies.get(latencies.len() * 99 / 100).copied();
        (p99.unwrap_or_default(), latencies.last().copied().unwrap_or_default())
    }
}

async fn terms(cluster: &Cluster) -> Vec<u64> {
    cluster.statuses().await.iter().map(|(_, status)| status.term).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deleting_a_large_tree_does_not_delay_other_users() {
    let count = std::env::var("METAFS_TREE_DIRECTORIES").ok().and_then(|text| text.parse().ok());
    let count = count.unwrap_or(DIRECTORIES);
    // With these timings, a leader that stops for too long loses its leadership, as in production.
    let options = Options { timings: Timings::PRODUCTION, ..Options::default() };
    let timeout = Duration::from_secs(60 + count / 1000);
    with_cluster(options, timeout, async |cluster| {
        let file = cluster.dir().context("there is no directory")?.join("export");
        // Eve may not delete her tree, as a directory in it belongs to another user.
        let trees = [("ann", false), ("bob", false), ("eve", true)].map(|(user, is_foreign)| {
            let (name, owner, ends_with_foreign_directory) = (user, user, is_foreign);
            DirectoryTree { name, owner, count, ends_with_foreign_directory }
        });
        let start = Instant::now();
        directories::export(&trees, &mut BufWriter::new(std::fs::File::create(&file)?))?;
        eprintln!("generated the export in {:?}", start.elapsed());
        cluster.metactl_ok([OsStr::new("import"), file.as_os_str()]).await?;
        eprintln!("imported trees of {count} directories after {:?}", start.elapsed());

        let addresses = cluster.addresses_leader_first().await?;
        let others =
            Arc::new(OtherClients { stop: AtomicBool::new(false), latencies: Mutex::default() });
        let mut clients = JoinSet::new();
        for number in 0..4 {
            let (others, addresses) = (others.clone(), addresses.clone());
            clients.spawn(async move { others.run(&addresses, number).await });
        }
        sleep(Duration::from_millis(500)).await;
        others.take_latencies();
        sleep(QUIET).await;
        let (quiet_p99, _) = others.take_latencies();
        let terms_before = terms(cluster).await;

        let user = |name| {
            let mut client = Client::new(addresses.clone(), name);
            client.timeout = Duration::from_secs(120);
            client
        };
        let (mut ann, mut bob, mut eve) = (user("ann"), user("bob"), user("eve"));
        let stop = others.clone();
        let eves_attempts = tokio::spawn(async move {
            let mut attempts = 0;
            while !stop.stop.load(Ordering::Relaxed) {
                let error = eve.delete("/trees/eve").await.err().context("eve deleted it")?;
                ensure!(error.exception() == Some("AccessControlException"), "{error}");
                attempts += 1;
            }
            Ok(attempts)
        });
        let start = Instant::now();
        let to_trash = "op=RENAME&renameoptions=TO_TRASH&destination=/trees/trash";
        let (deleted, renamed) =
            tokio::join!(ann.delete("/trees/ann"), bob.call("PUT", "/trees/bob", to_trash, b""),);
        ensure!(deleted?, "ann's tree did not exist");
        renamed?;
        let time = start.elapsed();
        sleep(Duration::from_secs(1)).await;
        let (p99, longest) = others.take_latencies();
        others.stop.store(true, Ordering::Relaxed);
        let attempts: u32 = eves_attempts.await??;
        while let Some(result) = clients.join_next().await {
            result??;
        }
        eprintln!(
            "deleted after {time:?}, {attempts} attempts of eve; latencies of others: p99 \
             {quiet_p99:?} before, {p99:?} meanwhile, longest {longest:?}"
        );
        if is_benchmark() {
            ensure!(p99 <= MAX_P99.max(quiet_p99 * 3), "the p99 is {p99:?}, and was {quiet_p99:?}");
            ensure!(longest < Duration::from_millis(1500), "a request took {longest:?}");
        }
        ensure!(terms(cluster).await == terms_before, "there was an election");
        let mut superuser = cluster.client();
        let error = superuser.status("/trees/ann").await.err().context("ann's tree exists")?;
        ensure!(error.exception() == Some("FileNotFoundException"), "{error}");
        ensure!(superuser.status("/trees/trash").await?.is_directory);
        ensure!(superuser.status("/trees/eve").await?.is_directory);
        Ok(())
    })
    .await;
}
