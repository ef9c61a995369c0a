//! Issues, renews, cancels and expires delegation tokens, and stores the sealed keys.

use crate::batch::Batch;
use crate::error::{ErrorKind, Failure, RowsError};
use crate::keys;
use crate::ops::fail;
use crate::path::resolve::Tree;
use crate::reply::Reply;
use crate::rows::Rows;
use crate::tokens::{StoredToken, TokenId, TokenOp};

impl<R: Rows + ?Sized> Batch<'_, R> {
    pub(crate) fn change_tokens(&mut self, op: &TokenOp) -> Result<Reply, Failure> {
        match op {
            TokenOp::SetKeys { previous, version, sealed } => {
                let is_next = *previous == self.state.keys_version;
                if is_next {
                    self.overlay.set_raw(keys::SEALED_KEYS_KEY, Some(keys::encode_raw(sealed)))?;
                    self.state.keys_version = *version;
                }
                return Ok(Reply::Bool(is_next));
            }
            TokenOp::Issue { id, token, limit } => {
                if self.token_count(&token.owner)? >= *limit {
                    let message = format!(
                        "User {} has reached the limit of {limit} delegation tokens. Cancel some, \
                         or wait until they expire",
                        token.owner
                    );
                    return fail(ErrorKind::Io, message);
                }
                self.put_token(id, token)?;
            }
            TokenOp::Renew { id, expires_ms } => {
                let token = self.row::<StoredToken>(&keys::token(id))?;
                let Some(token) = token.filter(|token| token.expires_ms >= self.now()) else {
                    let message = "Renewal request for unknown token: it has expired, or was \
                                   cancelled";
                    return fail(ErrorKind::InvalidToken, message.into());
                };
                self.put_token(id, &StoredToken { expires_ms: *expires_ms, ..token })?;
            }
            TokenOp::Cancel { id } => {
                if !self.remove_token(id)? {
                    let message = "Token not found: it has expired, or was cancelled";
                    return fail(ErrorKind::InvalidToken, message.into());
                }
            }
            TokenOp::Expire { max_tokens } => return Ok(self.expire_tokens(*max_tokens)?),
            TokenOp::LoadHdfs(page) => self.load_hdfs_tokens(page)?,
            TokenOp::MissHdfs => self.overlay.set_raw(keys::HDFS_TOKENS_KEY, None)?,
        }
        Ok(Reply::Done)
    }

    fn expire_tokens(&mut self, max_tokens: u32) -> Result<Reply, RowsError> {
        let from = keys::token_expiry(self.state.tokens_from_ms, &TokenId::default());
        let limit = max_tokens as usize + 1;
        let mut done = 0;
        for (key, _) in self.overlay.scan_raw_from(keys::TOKEN_EXPIRY_PREFIX, &from, limit)? {
            let (expires_ms, id) = keys::token_expiry_parts(&key)
                .ok_or_else(|| keys::corrupt(&key, "key length".into()))?;
            self.state.tokens_from_ms = expires_ms;
            let more = expires_ms < self.now();
            if !more || done == max_tokens {
                return Ok(Reply::Progress { done, more });
            }
            if !self.remove_token(&id)? {
                return Err(keys::corrupt(&key, "its token is missing".into()));
            }
            done += 1;
        }
        Ok(Reply::Progress { done, more: false })
    }

    pub(crate) fn put_token(&mut self, id: &TokenId, token: &StoredToken) -> Result<(), RowsError> {
        self.remove_token(id)?;
        self.overlay.set_raw(&keys::token(id), Some(keys::encode(token)?))?;
        self.overlay.set_raw(&keys::token_expiry(token.expires_ms, id), Some(keys::PRESENT))?;
        self.state.tokens_from_ms = self.state.tokens_from_ms.min(token.expires_ms);
        self.add_to_token_count(&token.owner, 1)
    }

    /// Returns whether the token existed.
    pub(crate) fn remove_token(&mut self, id: &TokenId) -> Result<bool, RowsError> {
        let Some(token) = self.row::<StoredToken>(&keys::token(id))? else { return Ok(false) };
        self.overlay.set_raw(&keys::token(id), None)?;
        self.overlay.set_raw(&keys::token_expiry(token.expires_ms, id), None)?;
        self.add_to_token_count(&token.owner, -1)?;
        Ok(true)
    }

    fn token_count(&mut self, owner: &str) -> Result<u32, RowsError> {
        Ok(self.row(&keys::token_count(owner))?.unwrap_or(0))
    }

    fn add_to_token_count(&mut self, owner: &str, change: i32) -> Result<(), RowsError> {
        let count = self.token_count(owner)?.saturating_add_signed(change);
        let value = (count > 0).then(|| keys::encode(&count)).transpose()?;
        self.overlay.set_raw(&keys::token_count(owner), value)
    }
}
