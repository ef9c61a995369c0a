//! Gives three servers the same files. One volume is generated, and the others share its tables.

use std::path::Path;
use std::time::Instant;
use std::{fs, io};

use anyhow::Context as _;
use metafs_admin_api::CompactRequest;
use metafs_e2e::cluster::Cluster;
use metafs_e2e::server::Server;
use metafs_e2e::simulated_datanode::Reporter;
use metafs_namespace::settings::{BackupMode, BackupSettings, DirectoryLocation, Location};

use crate::scale::volume;

/// Stops the servers of an empty cluster, and stores the files in their volumes.
pub async fn store_files(cluster: &mut Cluster, files: u64) -> anyhow::Result<()> {
    // This creates the block pool.
    Reporter::register(0, cluster.server(cluster.leader().await?).rpc_address()).await?;
    cluster.wait_until_converged().await?;
    cluster.server(0).admin().compact(&CompactRequest { keep_entries: u64::MAX }).await?;
    // Now each log reaches the flushed state. A clean stop would flush a later one.
    cluster.wait_until_converged().await?;
    for server in cluster.servers_mut() {
        server.kill().await?;
    }
    eprintln!("storing {files} files");
    let (start, first) = (Instant::now(), cluster.server(0).data_dir());
    volume::fill(&first, files).context("cannot store the files")?;
    for server in &cluster.servers()[1..] {
        let state = server.data_dir().join("state");
        fs::remove_dir_all(&state)?;
        copy(&first.join("state"), &state)?;
    }
    eprintln!("stored them in {:.0?}", start.elapsed());
    Ok(())
}

/// Turns a backup on, to a directory beside the volumes.
pub async fn start_backup(cluster: &Cluster, leader: &Server) -> anyhow::Result<()> {
    let path = cluster.dir().context("the cluster has no directory")?.join("backup");
    fs::create_dir(&path)?;
    let location = Location::Directory(DirectoryLocation { path: path.display().to_string() });
    let mut settings = leader.admin().settings().await?;
    settings.generation += 1;
    settings.backup = Some(BackupSettings::new(BackupMode::AsyncUpload, location, "scale".into()));
    leader.admin().put_settings(&settings).await?;
    Ok(())
}

/// Table files never change, so links are enough for them.
fn copy(from: &Path, to: &Path) -> io::Result<()> {
    if from.is_dir() {
        fs::create_dir(to)?;
        for entry in from.read_dir()? {
            let name = entry?.file_name();
            copy(&from.join(&name), &to.join(&name))?;
        }
        Ok(())
    } else if from.extension().is_some_and(|extension| extension == "sst") {
        fs::hard_link(from, to)
    } else {
        fs::copy(from, to).map(drop)
    }
}
