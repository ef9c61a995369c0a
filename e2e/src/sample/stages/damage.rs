//! A volume that knows of damage in its backup. Exports and backups do not contain that knowledge.

use std::path::{Path, PathBuf};

use anyhow::Context as _;

use super::{Medium, Stage, media, tiering};
use crate::archive;
use crate::cluster::{Cluster, TIMEOUT};
use crate::sample::{Sample, TABLE_PREFIX};

fn volume(sample: &Sample) -> PathBuf {
    sample.dir.join("damaged/volume.tar.gz")
}

/// Loses the object of the newest replicated block of [`Stage::Tiered`]. Only the history needs it.
pub(super) async fn write(cluster: &mut Cluster, sample: &Sample) -> anyhow::Result<()> {
    media::open(cluster, sample, Stage::Tiered, Medium::Flushed).await?;
    let blocks = cluster.server(0).dir().join(media::OBJECTS).join(TABLE_PREFIX).join("blocks");
    let objects = entries(entries(entries(vec![blocks])?)?)?;
    let newest = objects.iter().max_by_key(|path| replicated_id(path));
    std::fs::remove_file(newest.context("the store has no block")?)?;
    cluster.server(0).admin().verify_backup().await?;
    tiering::wait_for(cluster, "the checks", |own| own.lost_history_blocks == 1 && !own.verifying)
        .await?;
    cluster.server_mut(0).terminate(TIMEOUT).await?;
    std::fs::create_dir(volume(sample).with_file_name(""))?;
    archive::pack_entries(cluster.server(0).dir(), &["data"], &volume(sample))
}

/// Starts a server with that volume and without its store, and waits until it reports the loss.
pub async fn recall_damage(cluster: &mut Cluster, sample: &Sample) -> anyhow::Result<()> {
    archive::unpack(&volume(sample), cluster.server(0).dir())?;
    media::start(cluster).await?;
    tiering::wait_for(cluster, "the known loss", |own| own.lost_history_blocks == 1).await
}

/// The id in the name of an object; `None` for a group, whose id is too large.
fn replicated_id(object: &Path) -> Option<i64> {
    object.file_name()?.to_str()?.split('-').next()?.parse().ok()
}

/// The entries of those paths that are directories.
fn entries(paths: Vec<PathBuf>) -> std::io::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for path in paths.into_iter().filter(|path| path.is_dir()) {
        for entry in path.read_dir()? {
            found.push(entry?.path());
        }
    }
    Ok(found)
}
