//! The option `--cold`: tiny caches, a slow disk, and more rows than the caches hold.

use std::ffi::OsStr;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::{Context as _, ensure};
use futures::future::select_all;
use metafs_admin_api::CompactRequest;
use tokio::time::sleep;

use crate::cluster::{Cluster, Options, TIMEOUT};
use crate::server::Timings;
use crate::slow_disk::SlowDisk;
use crate::tree::Tree;
use crate::webhdfs::Client;

const MEMORY: &str = "32Mi";
const DELAY: Duration = Duration::from_millis(1);

const DIRECTORIES: u64 = 1000;
const FILES_PER_DIRECTORY: u64 = 100;

const LISTING_PAUSE: Duration = Duration::from_millis(50);
const FLUSH_PAUSE: Duration = Duration::from_secs(3);

/// Forms a cluster whose servers have the disk and tiny caches, and imports a tree.
pub(super) async fn form(options: Options, disk: &SlowDisk) -> anyhow::Result<Cluster> {
    let members = Vec::from_iter(0..options.servers);
    let observers = &members[options.servers - options.observers..];
    let Timings { heartbeat_ms, election_min_ms, election_max_ms } = options.timings;
    // An election would interrupt the import.
    let mut cluster = Cluster::stopped(Options { timings: Timings::PRODUCTION, ..options }).await?;
    for server in cluster.servers_and_spares_mut() {
        server.set_env("METAFS_MEMORY", MEMORY);
        disk.attach(server);
    }
    cluster.start_all().await?;
    cluster.form(&members).await?;
    cluster.wait_until_ready().await?;
    cluster.wait_for_roles(observers).await?;
    import_tree(&cluster).await?;
    for server in cluster.servers_and_spares_mut() {
        if server.is_running() {
            server.terminate(TIMEOUT).await?;
        }
        server.configure(&format!(
            "raft: {{heartbeatMs: {heartbeat_ms}, electionMinMs: {election_min_ms}, \
             electionMaxMs: {election_max_ms}}}"
        ))?;
    }
    cluster.start_all().await?;
    cluster.wait_until_ready().await?;
    Ok(cluster)
}

/// Runs a campaign while its rows are pushed to the disk and out of the caches. Returns a summary.
pub(super) async fn run(
    cluster: &mut Cluster,
    disk: &SlowDisk,
    campaign: impl AsyncFnOnce(&mut Cluster) -> anyhow::Result<String>,
) -> anyhow::Result<String> {
    disk.set_delay(DELAY)?;
    let (servers, listings) = (cluster.servers(), AtomicU64::new(0));
    let flushes = select_all(servers.iter().map(|it| Box::pin(flush(it.admin().clone()))));
    let lists =
        select_all(servers.iter().map(|it| Box::pin(list(it.webhdfs_address(), &listings))));
    let summary = tokio::select! {
        summary = campaign(cluster) => summary?,
        (never, ..) = flushes => match never {},
        (failure, ..) = lists => match failure? {},
    };
    let (listings, reads) = (listings.load(Ordering::Relaxed), disk.reads()?);
    ensure!(listings > 0 && reads.delayed > 0, "nothing was cold: {listings} listings, {reads}");
    Ok(format!("{summary}; {listings} listings of the imported tree, {reads}"))
}

async fn import_tree(cluster: &Cluster) -> anyhow::Result<()> {
    let file = cluster.dir().context("there is no directory")?.join("export");
    let tree = Tree::new(DIRECTORIES + 1, DIRECTORIES * FILES_PER_DIRECTORY)?;
    tree.export(&mut std::fs::File::create(&file)?)?;
    cluster.metactl_ok([OsStr::new("import"), file.as_os_str()]).await?;
    cluster.wait_until_converged().await.map(drop)
}

/// Moves new rows into table files, and keeps the log. Otherwise they would stay in the memtable.
async fn flush(server: metafs_admin_api::Client) -> ! {
    loop {
        // This fails during faults.
        let _ = server.compact(&CompactRequest { keep_entries: u64::MAX }).await;
        sleep(FLUSH_PAUSE).await;
    }
}

/// Lists random directories of the tree whenever the server answers, until an answer is wrong.
async fn list(server: SocketAddr, listings: &AtomicU64) -> anyhow::Result<!> {
    let mut client = Client::of(server, "archivist");
    client.retry_timeout = Duration::ZERO;
    let expected = Vec::from_iter((0..FILES_PER_DIRECTORY).map(|file| format!("f{file:06}")));
    loop {
        let path = format!("/d{:05}", rand::random_range(0..DIRECTORIES));
        match client.list(&path).await {
            Ok(files) => {
                let names = Vec::from_iter(files.into_iter().map(|file| file.name));
                ensure!(names == expected, "{server} lists {names:?} in {path}");
                listings.fetch_add(1, Ordering::Relaxed);
            }
            Err(error) => {
                ensure!(error.exception() != Some("FileNotFoundException"), "{server}: {error}");
            }
        }
        sleep(LISTING_PAUSE).await;
    }
}
