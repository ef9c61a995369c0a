//! The objects that give the eras in a copy one owner.
//!
//! A backup *claims* an era before it adopts it. If the former store is silent, only its name says
//! that the bucket is a copy, and a gateway can give the original's bucket another name. The backup
//! then leaves a note in the era, and no backup deletes objects there until a person removes it.

use std::sync::Arc;

use bytes::Bytes;
use metafs_backup::StoreError;
use metafs_backup::objects::Entry;
use metafs_backup_stores::{Bucket, era_path};
use xxhash_rust::xxh3::xxh3_64;

use super::markers::{EraDirectory, requests};

const CLAIM: &str = "claim-";
const NOTE: &str = "unproven-copy";
const NOTE_TEXT: &[u8] = b"Two backups may use these objects. If only one does, delete this one.\n";

impl EraDirectory {
    fn claim_of(&self, backup: &str) -> String {
        self.full_name(&format!("{CLAIM}{:016x}", xxh3_64(backup.as_bytes())))
    }

    /// Claims the era for a `backup`. Returns false if another backup has claimed it, except for
    /// its `former` owners. Each claimant writes before it lists, so of two concurrent ones at most
    /// one succeeds. `is_proven`: no other backup can own these very objects.
    pub(super) async fn claim(
        &self,
        backup: &str,
        former: &[String],
        is_proven: bool,
    ) -> Result<bool, StoreError> {
        let own = self.claim_of(backup);
        let mut known = Vec::from_iter(former.iter().map(|backup| self.claim_of(backup)));
        known.push(own.clone());
        // In a directory, an interrupted write leaves a file with a longer name.
        let is_known = |entry: &Entry| known.iter().any(|name| entry.name.starts_with(name));
        let before = self.list(CLAIM).await?;
        let is_free = before.iter().all(is_known);
        if !is_free || before.iter().any(|entry| entry.name == own) {
            return Ok(is_free);
        }
        let requests = requests(self.bucket.clone());
        // The note comes first, so that an interruption leaves no claim without it.
        if !is_proven && !self.has(NOTE).await? {
            requests.put(&self.full_name(NOTE), Bytes::from_static(NOTE_TEXT)).await?;
        }
        requests.put(&own, format!("{backup}\n").into()).await?;
        let is_alone = self.list(CLAIM).await?.iter().all(is_known);
        if !is_alone {
            requests.delete(&[own]).await.ok();
        }
        Ok(is_alone)
    }

    async fn has(&self, name: &str) -> Result<bool, StoreError> {
        let wanted = self.full_name(name);
        Ok(self.list(name).await?.iter().any(|entry| entry.name == wanted))
    }
}

/// Finds out whether two backups may own the objects of an era, so that neither may delete them.
/// Returns the explanation for the administrator.
///
/// # Errors
/// If the store fails.
pub async fn objection(
    bucket: &Arc<dyn Bucket>,
    prefix: &str,
    era: u64,
) -> Result<Option<String>, StoreError> {
    let directory = EraDirectory { bucket: bucket.clone(), path: era_path(prefix, era) };
    Ok(directory.has(NOTE).await?.then(|| {
        format!(
            "the objects in {} stay, because {bucket} was taken for a copy without proof, and \
             another backup may use them, as noted in the object {}",
            directory.path,
            directory.full_name(NOTE)
        )
    }))
}
