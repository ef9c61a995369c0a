//! The delegation tokens of an HDFS that moves in, and the keys that have signed them.
//!
//! Such a token is a row like ours, but counts for its key instead of a user. That tells the two
//! kinds apart, whatever their numbers are, and shows when a key is not needed any more. Only a
//! token with a row is valid, so a key of HDFS cannot make a new one.
//!
//! No export has these rows, so they are loaded in [`TokenPage`]s after an import or a restore.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::error::RowsError;
use crate::keys;
use crate::rows::{Rows, read_row};
use crate::tokens::{StoredToken, TokenId};

/// A key of HDFS. It is stored only in the sealed [`crate::token_keys::Keys`], and its debug output
/// does not show the secret.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HdfsKey {
    pub id: i32,
    /// Ms since the epoch. HDFS signs with the key only as long as the tokens end before this time.
    pub expires_ms: i64,
    pub secret: Vec<u8>,
}

impl fmt::Debug for HdfsKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "HdfsKey({}, until {})", self.id, self.expires_ms)
    }
}

/// A token that HDFS has issued. This is not enough to use it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HdfsToken {
    pub id: TokenId,
    pub key_id: i32,
    /// The token is invalid after this time, ms since the epoch.
    pub expires_ms: i64,
}

/// An edit about a token. HDFS also cancels each token that has expired.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TokenEdit {
    Issue(HdfsToken),
    Renew(HdfsToken),
    Cancel(TokenId),
}

/// Some of the tokens that HDFS had after one transaction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenPage {
    /// That of the namespace, or a later one. The edits up to it then lead to the same tokens.
    pub txid: u64,
    pub tokens: Vec<HdfsToken>,
    /// Whether the cluster has all tokens with this page.
    pub is_last: bool,
    /// The cluster goes on without tokens, so later edits add none either.
    pub gives_up: bool,
}

/// No name of a user has a control character.
fn owner(key_id: i32) -> String {
    format!("\0{key_id}")
}

impl HdfsToken {
    pub(crate) fn stored(self) -> StoredToken {
        StoredToken { owner: owner(self.key_id), expires_ms: self.expires_ms }
    }
}

impl StoredToken {
    pub fn is_of_hdfs(&self) -> bool {
        self.owner.starts_with('\0')
    }
}

/// Whether the last [`TokenPage`] has arrived. Until then, edits add no token.
///
/// # Errors
/// If the row cannot be read.
pub fn are_loaded<R: Rows + ?Sized>(rows: &R) -> Result<bool, RowsError> {
    Ok(rows.get(keys::HDFS_TOKENS_KEY)?.is_some())
}

/// Whether the cluster has loaded the tokens, and has not given them up.
///
/// # Errors
/// If the row cannot be read.
pub fn are_followed<R: Rows + ?Sized>(rows: &R) -> Result<bool, RowsError> {
    Ok(read_row(rows, keys::HDFS_TOKENS_KEY)? == Some(true))
}

/// Whether a key has tokens, or later edits may still bring some.
///
/// # Errors
/// If the rows cannot be read.
pub fn is_needed<R: Rows + ?Sized>(
    rows: &R,
    key: &HdfsKey,
    now_ms: i64,
) -> Result<bool, RowsError> {
    let may_sign = rows.state()?.is_following && key.expires_ms >= now_ms;
    Ok(may_sign || rows.get(&keys::token_count(&owner(key.id)))?.is_some())
}
