//! The leader's periodic work: creates, rotates and reseals the keys, and removes expired tokens.

use std::time::Duration;

use metafs_namespace::features::TOKENS;
use metafs_namespace::token_keys::{KeySet, Keys, Rotation};
use metafs_namespace::tokens::{self, TokenOp};
use metafs_namespace::{FsError, Reply};

use super::keyring::{retriable, seal};
use super::settings::{Security, millis};
use crate::backend::Backend;

/// Maximum number of tokens that one command removes.
const EXPIRY_BATCH: u32 = 256;

/// Replicates new keys if that is due.
///
/// # Errors
/// Unsupported below format 4; Standby or Retriable.
pub async fn update_keys(backend: &dyn Backend) -> Result<(), FsError> {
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
    if with_own.as_deref() == Some(&keys) {
        return Ok(());
    }
    // With the time, no version is used twice after a return to an older volume.
    keys.version = (previous + 1).max(now_ms.unsigned_abs());
    let new = seal(&own[0], &keys).ok_or_else(cannot_seal)?;
    let op = TokenOp::SetKeys { previous, version: keys.version, sealed: new.clone() };
    if backend.change_tokens(op).await? != Reply::Bool(true) {
        return Ok(());
    }
    keyring.open(own, &new);
    match (sealed, known, with_own) {
        (None, ..) => tracing::info!("created the keys of tokens"),
        (_, None, _) => tracing::warn!(
            "replaced the keys of tokens, which were sealed with another cluster key: all earlier \
             delegation tokens are invalid"
        ),
        (_, _, None) => tracing::info!("sealed the keys of tokens with the new cluster key"),
        _ => tracing::info!(
            delegation_key = keys.delegation.current().id,
            block_key = keys.block.current().id,
            "rotated the keys of tokens"
        ),
    }
    Ok(())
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
