//! SIGKILL for all servers during writes. All acknowledged files must be there afterwards.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use anyhow::ensure;
use futures::future::{join_all, try_join_all};
use metafs_e2e::cluster::{Cluster, Options, SUPERUSER, TIMEOUT, with_cluster};
use metafs_e2e::wait::eventually;
use metafs_e2e::webhdfs::Client;
use parking_lot::Mutex;

const TEST_TIMEOUT: Duration = Duration::from_secs(240);
const ROUNDS: usize = 6;
const CLIENTS: usize = 8;

/// Contents of the acknowledged files by path.
type Acknowledged = Mutex<BTreeMap<String, String>>;

/// Creates files until `stop` is set. Renames every fifth.
async fn write(
    mut client: Client,
    directory: &str,
    next_number: &AtomicU64,
    stop: &AtomicBool,
    acknowledged: &Acknowledged,
) {
    client.timeout = Duration::from_secs(5);
    client.retry_timeout = Duration::ZERO;
    while !stop.load(Ordering::Relaxed) {
        let number = next_number.fetch_add(1, Ordering::Relaxed);
        let mut path = format!("{directory}/{number}");
        let content = format!("content {number}").repeat((number % 40) as usize + 1);
        if client.create(&path, content.as_bytes(), false).await.is_err() {
            client.next_server();
            continue;
        }
        if number.is_multiple_of(5) {
            let renamed = format!("{directory}/renamed-{number}");
            if client.rename(&path, &renamed).await.is_err() {
                // The file has one of the two names, so it is not checked.
                client.next_server();
                continue;
            }
            path = renamed;
        }
        acknowledged.lock().insert(path, content);
    }
}

async fn crash_repeatedly(cluster: &mut Cluster) -> anyhow::Result<()> {
    let acknowledged = Acknowledged::default();
    let next_number = AtomicU64::new(0);
    cluster.client().mkdirs("/crash").await?;
    for round in 0..ROUNDS {
        let count_before = acknowledged.lock().len();
        let stop = AtomicBool::new(false);
        let addresses = cluster.webhdfs_addresses();
        let writers = join_all((0..CLIENTS).map(|_| {
            let client = Client::new(addresses.clone(), SUPERUSER);
            write(client, "/crash", &next_number, &stop, &acknowledged)
        }));
        let crash = async {
            let what = format!("an acknowledged write in round {round}");
            let written = eventually(&what, TIMEOUT, async || {
                Ok((acknowledged.lock().len() > count_before).then_some(()))
            })
            .await;
            tokio::time::sleep(Duration::from_millis(rand::random_range(150..900))).await;
            let result =
                try_join_all(cluster.servers_mut().iter_mut().map(|server| server.kill())).await;
            stop.store(true, Ordering::Relaxed);
            written.and(result)
        };
        tokio::join!(writers, crash).1?;
        for server in cluster.servers_mut() {
            server.start()?;
        }
        for server in cluster.servers_mut() {
            server.wait_for_admin_api(TIMEOUT).await?;
        }
        cluster.wait_until_ready().await?;
        let mut client = cluster.client();
        let expected = acknowledged.lock().clone();
        for (path, content) in &expected {
            let result = client.open(path).await;
            ensure!(
                result.as_ref().is_ok_and(|found| found == content.as_bytes()),
                "round {round}: {path} was acknowledged with {} bytes, but is now {result:?}",
                content.len()
            );
        }
    }
    cluster.wait_until_converged().await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_servers_killed_at_the_same_time_lose_no_file() {
    with_cluster(Options::default(), TEST_TIMEOUT, crash_repeatedly).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_single_server_that_is_killed_loses_no_file() {
    let options = Options { servers: 1, ..Options::default() };
    with_cluster(options, TEST_TIMEOUT, crash_repeatedly).await;
}
