//! The objects that give the eras in a copy one owner.
//!
//! A backup *claims* an era before it adopts it. It may be wrong about the copy: a gateway can give
//! the original's bucket another name. The original then finds the claim in its own era, and
//! *refuses* it. A backup deletes nothing in an era where its claim is refused.

use std::sync::Arc;

use metafs_backup::objects::Entry;
use metafs_backup::{BlockObjects, StoreError};
use metafs_backup_stores::{Bucket, era_path};
use metafs_namespace::block_backup::Eras;
use xxhash_rust::xxh3::xxh3_64;

use super::markers::{EraDirectory, requests};
use crate::client::Buckets;

const CLAIM: &str = "claim-";
/// The name of an objection is that of its claim, with this end.
const REFUSED: &str = "-refused";

impl EraDirectory {
    fn claim_of(&self, backup: &str) -> String {
        format!("{}{CLAIM}{:016x}", self.path, xxh3_64(backup.as_bytes()))
    }

    /// Claims the era for a `backup`. Returns false if another backup has claimed it, except for
    /// its `former` owners and the refused ones. Each claimant writes before it lists, so of two
    /// concurrent ones at most one succeeds.
    pub(super) async fn claim(&self, backup: &str, former: &[String]) -> Result<bool, StoreError> {
        let own = self.claim_of(backup);
        let mut known = Vec::from_iter(former.iter().map(|backup| self.claim_of(backup)));
        known.push(own.clone());
        let before = self.list(CLAIM).await?;
        let refused = before.iter().filter_map(|entry| entry.name.strip_suffix(REFUSED));
        known.extend(refused.map(String::from));
        // In a directory, an interrupted write leaves a file with a longer name.
        let is_known = |entry: &Entry| known.iter().any(|name| entry.name.starts_with(name));
        let is_free = before.iter().all(is_known);
        if !is_free || before.iter().any(|entry| entry.name == own) {
            return Ok(is_free);
        }
        let requests = requests(self.bucket.clone());
        requests.put(&own, format!("{backup}\n").into()).await?;
        let is_alone = self.list(CLAIM).await?.iter().all(is_known);
        if !is_alone {
            requests.delete(&[own]).await.ok();
        }
        Ok(is_alone)
    }
}

/// The names of the claims of strangers in the eras of a backup, unless they are refused already.
///
/// # Errors
/// If the store fails.
pub async fn foreign_claims(
    buckets: &Buckets,
    eras: &Eras,
    owned: &BlockObjects,
) -> Result<Vec<String>, StoreError> {
    // A copy of a store has the claims of its former owners.
    let mut homes = Vec::from_iter(eras.all.iter().flat_map(|era| era.homes()));
    homes.extend(owned.former.iter().map(|former| former.home.clone()));
    homes.push(owned.home());
    let mut found = Vec::new();
    for era in &owned.eras {
        let directory = EraDirectory::new(buckets, &owned.place, *era)?;
        let known = Vec::from_iter(homes.iter().map(|home| directory.claim_of(&home.backup)));
        let length = directory.claim_of("").len();
        let names = Vec::from_iter(directory.list(CLAIM).await?.into_iter().map(|it| it.name));
        let is_open = |name: &&String| {
            name.len() == length
                && !known.contains(name)
                && !names.contains(&format!("{name}{REFUSED}"))
        };
        found.extend(names.iter().filter(is_open).cloned());
    }
    Ok(found)
}

/// Refuses one of the [`foreign_claims`].
///
/// # Errors
/// If the store fails.
pub async fn refuse_claim(
    buckets: &Buckets,
    owned: &BlockObjects,
    claim: &str,
) -> Result<(), StoreError> {
    let text = format!("These objects belong to the backup {}\n", owned.backup);
    requests(buckets.bucket(&owned.place)?).put(&format!("{claim}{REFUSED}"), text.into()).await
}

/// Finds out whether another backup has refused the claim of this `backup`. It must then delete no
/// object of the era. Returns the explanation for the administrator.
///
/// # Errors
/// If the store fails.
pub async fn objection(
    bucket: &Arc<dyn Bucket>,
    prefix: &str,
    era: u64,
    backup: &str,
) -> Result<Option<String>, StoreError> {
    let directory = EraDirectory { bucket: bucket.clone(), path: era_path(prefix, era) };
    let name = format!("{}{REFUSED}", directory.claim_of(backup));
    let is_refused = directory.list(CLAIM).await?.iter().any(|entry| entry.name == name);
    Ok(is_refused.then(|| {
        format!(
            "the objects in {} stay, because {bucket} is no copy: the backup that is named in the \
             object {name} uses it too",
            directory.path
        )
    }))
}
