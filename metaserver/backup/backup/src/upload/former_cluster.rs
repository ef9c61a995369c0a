//! What a cluster may do with the backup of the cluster that its namespace comes from: through a
//! survivor, or through a restore that only read.
//!
//! It replaces that backup only if it has got all that is in it.

use metafs_types::Continuation;

use crate::frame::DamagedRow;
use crate::inspect::contents;
use crate::meta::Meta;
use crate::owner::{Claim, read_meta};
use crate::retry::Retrier;
use crate::store::Store;

use super::UploadConfig;

/// Adds the rights of such a cluster. Returns whether they allow it to replace the backup.
pub async fn extend_claim(
    store: &dyn Store,
    retrier: &Retrier,
    config: &UploadConfig,
    claim: &mut Claim,
) -> Result<bool, DamagedRow> {
    let continuation = Continuation::of(&claim.cluster.id);
    if continuation.is_none() && config.copy_of.is_none() {
        return Ok(false);
    }
    let Some(meta) = read_meta(store, retrier).await? else { return Ok(false) };
    let owner = &meta.owner.cluster.id;
    // The former members are stopped, and their later epochs must not fence the survivor.
    claim.takeover |= continuation.is_some_and(|own| own.follows(owner));
    // A copy fences once. It does not answer a takeover with another one.
    let is_copy = continuation.is_none();
    let is_fenced = claim.rights.held_epoch > 0 && *owner != claim.cluster.id && !claim.takeover;
    if (is_copy && is_fenced) || claim.rights.may_replace(&claim.cluster, &meta) {
        return Ok(false);
    }
    let Some(former) = included_backup(store, retrier, config, &meta).await? else {
        return Ok(false);
    };
    claim.takeover |= is_copy && *owner == former;
    claim.rights.replace_backup_of = Some(former);
    Ok(true)
}

/// Returns the id of the former cluster, if the backup is of it, and this cluster has all of it.
pub async fn included_backup(
    store: &dyn Store,
    retrier: &Retrier,
    config: &UploadConfig,
    meta: &Meta,
) -> Result<Option<String>, DamagedRow> {
    let Some(former) = meta.backup().map(|(_, chain)| &chain.cluster.id) else { return Ok(None) };
    let survivor = Continuation::of(&config.cluster.id).filter(|own| own.follows(former));
    let copy = config.copy_of.as_ref().filter(|plan| plan.is_of(former));
    if survivor.is_none() && copy.is_none() {
        return Ok(None);
    }
    let is_included = contents(store, retrier, meta).await?.backup.is_some_and(|backup| {
        survivor.is_some_and(|own| own.includes(former, backup.index))
            || copy.is_some_and(|plan| plan.includes(&backup))
    });
    Ok(is_included.then(|| former.clone()))
}
