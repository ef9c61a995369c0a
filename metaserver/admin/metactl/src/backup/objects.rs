//! Deletes the objects of blocks with their backup.

use std::sync::Arc;

use anyhow::{Context as _, Error, ensure};
use metafs_backup::BlockObjects;
use metafs_backup::objects::Requests;
use metafs_backup_stores::{Bucket, Stores, delete_borrowed_note, delete_era, era_path};
use metafs_block_store::homes::objection;
use metafs_namespace::settings::{Identity, Location};

use super::locate::Located;
use super::retry::{count_deleted, retry};
use crate::render::visible;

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

/// The bucket and the prefix of the objects; `None`: they belong to the original of this copy.
pub fn find(
    located: &Located,
    objects: &BlockObjects,
) -> anyhow::Result<Option<(Arc<dyn Bucket>, String)>> {
    let (BlockObjects { backup, place, .. }, prefix) = (objects, located.one_prefix()?);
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
        return Ok(None);
    };
    let bucket = stores.bucket().context("Tablestore has no objects of blocks")?;
    Ok(Some((bucket, prefix.to_owned())))
}

pub async fn delete(located: &Located, objects: &BlockObjects) -> anyhow::Result<()> {
    let BlockObjects { backup, place, eras, .. } = objects;
    let Some((bucket, prefix)) = find(located, objects)? else {
        eprintln!(
            "warning: the objects in {place} stay, because they belong to the backup {backup}"
        );
        return Ok(());
    };
    let mut own = Vec::new();
    for era in eras {
        match objection(&bucket, &prefix, *era).await? {
            Some(reason) => eprintln!("warning: {}", visible(&reason)),
            None => own.push(*era),
        }
    }
    retry(&bucket, async |retrier, progress| {
        let deleted = count_deleted(retrier, progress);
        for era in &own {
            delete_era(&*bucket, era_path(&prefix, *era), retrier, &deleted).await;
        }
        delete_borrowed_note(&*bucket, &Requests::new(bucket.clone()), &prefix).await;
    })
    .await
}

pub fn identity_of(location: &mut Location) -> Option<&mut Identity> {
    match location {
        Location::S3(at) => Some(&mut at.identity),
        Location::Gcs(at) => Some(&mut at.identity),
        Location::Azure(at) => Some(&mut at.identity),
        Location::Tablestore(_) | Location::Directory(_) => None,
    }
}
