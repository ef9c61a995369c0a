//! The leader's periodic work: creates, rotates and reseals the keys, and removes expired tokens.

use std::collections::BTreeMap;
use std::time::Duration;

use metafs_namespace::features::TOKENS;
use metafs_namespace::hdfs_tokens::{self, HdfsKey};
use metafs_namespace::token_keys::{KeySet, Keys, Rotation};
use metafs_namespace::tokens::{self, TokenOp};
use metafs_namespace::{ErrorKind, FsError, Reply};

use super::keyring::{retriable, seal};
use super::settings::{Security, millis};
use crate::backend::Backend;

/// Maximum number of tokens that one command removes.
const EXPIRY_BATCH: u32 = 256;

/// Limit of all keys of HDFS, bytes. With Hadoop's defaults, it has about ten keys of 8 bytes.
const MAX_HDFS_KEY_BYTES: usize = 1 << 20;

/// Replicates new keys if that is due.
///
/// # Errors
/// Unsupported below format 4; Standby or Retriable.
pub async fn update_keys(backend: &dyn Backend) -> Result<(), FsError> {
    replace_keys(backend, &[]).await.map(drop)
}

/// Seals keys of the HDFS that the cluster follows with its own. The caller has caught up.
///
/// # Errors
/// Io for too many keys; otherwise as [`update_keys`].
pub async fn add_hdfs_keys(backend: &dyn Backend, added: &[HdfsKey]) -> Result<(), FsError> {
    match replace_keys(backend, added).await? {
        true => Ok(()),
        false => Err(retriable("The keys of tokens have changed meanwhile")),
    }
}

/// Returns false if another change came first.
async fn replace_keys(backend: &dyn Backend, added: &[HdfsKey]) -> Result<bool, FsError> {
    let (previous, sealed) = backend.applied(|view| {
        view.format().require(Some(TOKENS)).map_err(FsError::from)?;
        Ok((view.keys_version(), tokens::sealed_keys(view.rows())?))
    })?;
    let (security, now_ms) = (backend.security(), backend.time_ms());
    let (keyring, secrets) = (&security.keyring, security.keyring.secrets()?);
    let cannot_seal = || retriable("The server cannot seal the keys of tokens");
    let (own, others) = secrets.split_at_checked(1).ok_or_else(cannot_seal)?;
    let open = |secrets| keyring.open(secrets, sealed.as_ref()?);
    let with_own = open(own);
    // The keys in memory outlast a cluster key that was replaced without an overlap.
    let known = with_own.clone().or_else(|| open(others)).or_else(|| keyring.last_opened());
    let mut keys = due_keys(security, known.as_deref(), now_ms);
    keys.hdfs = needed_hdfs_keys(backend, keys.hdfs.iter().chain(added))?;
    if with_own.as_deref() == Some(&keys) {
        return Ok(true);
    }
    if known.is_none() && backend.applied(|view| Ok(hdfs_tokens::are_loaded(view.rows())?))? {
        backend.change_tokens(TokenOp::MissHdfs).await?;
    }
    // With the time, no version is used twice after a return to an older volume.
    keys.version = (previous + 1).max(now_ms.unsigned_abs());
    let new = seal(&own[0], &keys).ok_or_else(cannot_seal)?;
    let op = TokenOp::SetKeys { previous, version: keys.version, sealed: new.clone() };
    if backend.change_tokens(op).await? != Reply::Bool(true) {
        return Ok(false);
    }
    keyring.open(own, &new);
    match (sealed, known, with_own) {
        (None, ..) => tracing::info!("created the keys of tokens"),
        (_, None, _) => tracing::warn!(
            "replaced the keys of tokens, which were sealed with another cluster key: all earlier \
             delegation tokens are invalid"
        ),
        (_, _, None) => tracing::info!("sealed the keys of tokens with the new cluster key"),
        (_, Some(known), _) if known.hdfs != keys.hdfs => {
            tracing::info!(count = keys.hdfs.len(), "changed the keys that verify tokens of HDFS");
        }
        _ => tracing::info!(
            delegation_key = keys.delegation.current().id,
            block_key = keys.block.current().id,
            "rotated the keys of tokens"
        ),
    }
    Ok(true)
}

/// As in HDFS, a later key replaces one with the same id.
fn needed_hdfs_keys<'a>(
    backend: &dyn Backend,
    all: impl Iterator<Item = &'a HdfsKey>,
) -> Result<Vec<HdfsKey>, FsError> {
    let (by_id, now_ms) = (BTreeMap::from_iter(all.map(|key| (key.id, key))), backend.time_ms());
    let needed = backend.applied(|view| {
        let mut needed = Vec::new();
        for key in by_id.values().copied() {
            needed.extend(hdfs_tokens::is_needed(view.rows(), key, now_ms)?.then(|| key.clone()));
        }
        Ok(needed)
    })?;
    let size = |key: &HdfsKey| size_of::<HdfsKey>() + key.secret.len();
    if needed.iter().map(size).sum::<usize>() > MAX_HDFS_KEY_BYTES {
        let message = format!(
            "HDFS has {} keys of delegation tokens, which need more than 1 MiB. Raise its \
             dfs.namenode.delegation.key.update-interval, and wait until keys have expired",
            needed.len()
        );
        return Err(FsError::new(ErrorKind::Io, message));
    }
    Ok(needed)
}

/// Returns the keys as they should be now, with the version of `known`.
fn due_keys(security: &Security, known: Option<&Keys>, now_ms: i64) -> Keys {
    let due = |set: Option<&KeySet>, interval: Duration, lifetime: Duration| {
        let rotation = Rotation { interval_ms: millis(interval), lifetime_ms: millis(lifetime) };
        match set {
            Some(set) => set.clone().advanced(now_ms, rotation, rand::random()),
            None => KeySet::new(now_ms, rotation, rand::random(), rand::random()),
        }
    };
    let (tokens, blocks) = (&security.tokens, &security.block_tokens);
    let (delegation, block) = known.map(|keys| (&keys.delegation, &keys.block)).unzip();
    Keys {
        version: known.map_or(0, |keys| keys.version),
        delegation: due(delegation, tokens.key_interval, tokens.max_lifetime),
        block: due(block, blocks.key_interval, blocks.lifetime),
        hdfs: known.map(|keys| keys.hdfs.clone()).unwrap_or_default(),
    }
}

/// Removes some expired tokens. Returns whether there are more.
///
/// # Errors
/// Standby or Retriable.
pub async fn expire_tokens(backend: &dyn Backend) -> Result<bool, FsError> {
    let now_ms = backend.time_ms();
    if !backend.applied(|view| Ok(tokens::any_expired(view.rows(), now_ms)?))? {
        return Ok(false);
    }
    let reply = backend.change_tokens(TokenOp::Expire { max_tokens: EXPIRY_BATCH }).await?;
    Ok(matches!(reply, Reply::Progress { more: true, .. }))
}
