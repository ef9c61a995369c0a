//! The replicated state of tokens: which delegation tokens are valid, and the sealed keys.
//!
//! Its rows are in [`keys::table::META`]. So snapshots have them, but exports and backups do not.
//! The frontends check passwords and callers before they propose a change.

mod ops;
pub mod token_keys;

use std::ops::{Bound, ControlFlow};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::error::RowsError;
use crate::keys;
use crate::move_in::hdfs_tokens::TokenPage;
use crate::rows::{Rows, read_row};

/// A digest of a token's identifier.
pub type TokenId = [u8; 16];

/// A delegation token that was issued and not cancelled.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredToken {
    /// For whom it counts: a user, or a key of HDFS; see [`crate::move_in::hdfs_tokens`].
    pub owner: String,
    /// The token is invalid after this time, ms since the epoch.
    pub expires_ms: i64,
}

/// A change of tokens or keys. A read-only namespace allows it, because readers need tokens too.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TokenOp {
    /// Replaces the keys, if they still have the version `previous`. Returns whether they had.
    SetKeys { previous: u64, version: u64, sealed: Bytes },
    /// Adds a token, unless its owner has `limit` of them.
    Issue { id: TokenId, token: StoredToken, limit: u32 },
    /// Sets the expiry of a token that has not expired.
    Renew { id: TokenId, expires_ms: i64 },
    /// Removes a token.
    Cancel { id: TokenId },
    /// Removes at most so many expired tokens. Proposed by the leader.
    Expire { max_tokens: u32 },
    /// Adds tokens of the HDFS that the cluster follows.
    LoadHdfs(TokenPage),
    /// The keys of that HDFS are lost, so its tokens must be loaded again.
    MissHdfs,
}

/// Reads a token, which may have expired.
///
/// # Errors
/// If the row cannot be read.
pub fn find<R: Rows + ?Sized>(rows: &R, id: &TokenId) -> Result<Option<StoredToken>, RowsError> {
    read_row(rows, &keys::token(id))
}

/// Whether the leader must propose [`TokenOp::Expire`].
///
/// # Errors
/// If the rows cannot be read.
pub fn any_expired<R: Rows + ?Sized>(rows: &R, now_ms: i64) -> Result<bool, RowsError> {
    let state = rows.state()?;
    // HDFS may have renewed the token in an edit that has not arrived yet.
    if state.is_following {
        return Ok(false);
    }
    let from = keys::token_expiry(state.tokens_from_ms, &TokenId::default());
    let mut first = None;
    rows.scan(keys::TOKEN_EXPIRY_PREFIX, Bound::Included(&from), &mut |key, _| {
        first = keys::token_expiry_parts(key);
        ControlFlow::Break(())
    })?;
    Ok(first.is_some_and(|(expires_ms, _)| expires_ms < now_ms))
}

/// Reads the sealed [`crate::tokens::token_keys::Keys`].
///
/// # Errors
/// If the row cannot be read.
pub fn sealed_keys<R: Rows + ?Sized>(rows: &R) -> Result<Option<Bytes>, RowsError> {
    let key = keys::SEALED_KEYS_KEY;
    rows.get(key)?.map(|value| keys::decode_raw(key, &value)).transpose()
}
