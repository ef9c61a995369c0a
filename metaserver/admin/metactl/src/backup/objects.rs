//! Deletes the objects of blocks with their backup.

use anyhow::{Context as _, Error, ensure};
use metafs_backup::{BlockObjects, MAX_DELETES, Retrier};
use metafs_backup_stores::{Bucket, Stores, era_path};
use metafs_namespace::settings::{Identity, Location};

use super::locate::Located;
use super::manage::count_deleted;
use super::retry::retry;
use crate::cluster_client::ClusterClient;

/// Checks that the user has asked for the deletion of the objects, if there are any.
pub fn confirm(objects: Option<&BlockObjects>, with_blocks: bool) -> anyhow::Result<()> {
    if let Some(BlockObjects { place, eras, .. }) = objects {
        ensure!(
            with_blocks || eras.is_empty(),
            "this backup has the contents of files in {place}. They may be the only copy of COLD \
             files, and other clusters and exports may depend on them. Pass --with-blocks to delete \
             them too"
        );
    }
    Ok(())
}

/// Refuses if a cluster that has released its backup still depends on the objects.
pub async fn check_unused(cluster: &ClusterClient) -> anyhow::Result<()> {
    let blocks = cluster.leader().await?.0.backup.and_then(|backup| backup.blocks);
    ensure!(
        blocks.is_none_or(|blocks| blocks.enabled || blocks.only_in_store == 0),
        "this cluster has blocks that are only in the store: wait until they have replicas again. \
         To lose them, name the backup with --store"
    );
    Ok(())
}

pub async fn delete(located: &Located, objects: &BlockObjects) -> anyhow::Result<()> {
    let (BlockObjects { backup, place, eras, .. }, prefix) = (objects, located.one_prefix()?);
    let (stores, prefix) = if place.identity().as_ref() == Some(backup) {
        // They lie beside the backup, so a copy of it has copies of them.
        (located.stores.clone(), prefix)
    } else if located.location.identify(prefix) == *backup {
        let mut location = place.location().map_err(Error::msg)?;
        if let Some((own, chosen)) = identity_of(&mut location).zip(located.identity) {
            *own = chosen;
        }
        (Stores::connect(&location, located.credentials.clone())?, place.prefix.as_str())
    } else {
        eprintln!(
            "warning: the objects in {place} stay, because they belong to the backup {backup}"
        );
        return Ok(());
    };
    let bucket = stores.bucket().context("Tablestore has no objects of blocks")?;
    retry(&bucket, async |retrier, progress| {
        let deleted = count_deleted(retrier, progress);
        for era in eras {
            delete_era(&*bucket, era_path(prefix, *era), retrier, &deleted).await;
        }
    })
    .await
}

fn identity_of(location: &mut Location) -> Option<&mut Identity> {
    match location {
        Location::S3(at) => Some(&mut at.identity),
        Location::Gcs(at) => Some(&mut at.identity),
        Location::Azure(at) => Some(&mut at.identity),
        Location::Tablestore(_) | Location::Directory(_) => None,
    }
}

async fn delete_era(bucket: &dyn Bucket, era: String, retrier: &Retrier, deleted: &dyn Fn(u64)) {
    let directories = retrier.retry(|| bucket.directories(era.clone())).await;
    // The era's own objects go first. Without them, a cluster that still runs trusts no mark.
    for directory in [&era].into_iter().chain(&directories) {
        let mut after = None;
        loop {
            let page =
                retrier.retry(|| bucket.list(directory.clone(), after.clone(), MAX_DELETES)).await;
            let mut names = Vec::from_iter(page.into_iter().map(|entry| entry.name));
            after = names.get(MAX_DELETES - 1).cloned();
            // A file system lists its directories too.
            names.retain(|name| !directories.contains(&format!("{name}/")));
            retrier.retry(|| bucket.delete(names.clone())).await;
            deleted(names.len() as u64);
            if after.is_none() {
                break;
            }
        }
    }
}
