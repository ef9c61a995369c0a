//! The cache of rows in a namespace that exceeds it.

use std::ffi::OsStr;

use anyhow::{Context as _, ensure};
use metafs_e2e::cluster::{Options, TIMEOUT, with_cluster, with_stopped_cluster};
use metafs_e2e::replication::make_leader;
use metafs_e2e::tree::Tree;
use metafs_e2e::wait::eventually;
use metafs_e2e::webhdfs::Client;

const DIRECTORIES: u64 = 30_000;

/// Warming starts with the newest directories, so it does not reach these.
const OLDEST: u64 = 20;

#[tokio::test]
async fn a_standby_loads_the_directories_that_clients_read_at_the_leader() {
    let options = Options { servers: 2, ..Options::stable_leader() };
    with_stopped_cluster(options, 4 * TIMEOUT, async |cluster| {
        for server in cluster.servers_mut() {
            server.set_env("METAFS_MEMORY", "32Mi");
        }
        cluster.start_all().await?;
        cluster.form(&[0, 1]).await?;
        cluster.wait_until_ready().await?;
        make_leader(cluster, 0).await?;
        let file = cluster.dir().context("there is no directory")?.join("export");
        Tree::new(DIRECTORIES + 1, 2 * DIRECTORIES)?.export(&mut std::fs::File::create(&file)?)?;
        cluster.metactl_ok([OsStr::new("import"), file.as_os_str()]).await?;
        cluster.wait_until_converged().await?;

        let (leader, standby) = (cluster.server(0), cluster.server(1));
        let warmed_bytes = async || {
            let is_warm = standby.metric("metafs_row_cache_warming").await? == 0.0;
            Ok(is_warm.then_some(standby.metric("metafs_row_cache_bytes").await?))
        };
        let before = eventually("a warm cache", TIMEOUT, warmed_bytes).await?;
        let limit = standby.metric("metafs_row_cache_limit_bytes").await?;
        ensure!(limit / 2.0 < before && before <= limit, "{before} of {limit} bytes are cached");

        let mut client = Client::of(leader.webhdfs_address(), "ann");
        let has_followed = async || {
            for number in 0..OLDEST {
                client.list(&format!("/d{number:05}")).await?;
            }
            let hot = leader.admin().hot_directories().await?.ids.len() as u64;
            let bytes = standby.metric("metafs_row_cache_bytes").await?;
            Ok((hot == OLDEST && bytes > before).then_some(()))
        };
        eventually("the hot directories at the standby", TIMEOUT, has_followed).await
    })
    .await;
}

#[tokio::test]
async fn three_servers_without_a_setting_each_keep_their_cache_within_their_budget() {
    with_cluster(Options::default(), TIMEOUT, async |cluster| {
        for server in cluster.servers() {
            let log = std::fs::read_to_string(server.log_file())?;
            let (_, rest) = log.split_once("sized the caches memory=").context("no budget")?;
            let budget: f64 = rest.split(' ').next().unwrap_or_default().parse()?;
            let limit = server.metric("metafs_row_cache_limit_bytes").await?;
            ensure!(budget / 6.0 < limit && limit < budget * 0.75, "{limit} of {budget} bytes");
        }
        Ok(())
    })
    .await;
}
