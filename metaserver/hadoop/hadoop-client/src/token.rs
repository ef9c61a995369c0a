//! Block tokens: what a user may do with one block, signed with a key that DataNodes have. Pure.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use hmac::{Hmac, KeyInit as _, Mac as _};
use metafs_hadoop_proto::common::TokenProto;
pub use metafs_hadoop_proto::hdfs::AccessModeProto as Mode;
use metafs_hadoop_proto::hdfs::BlockTokenSecretProto;
use prost::Message as _;
use sha1::Sha1;
use subtle::ConstantTimeEq as _;

const KIND: &str = "HDFS_BLOCK_TOKEN";

/// Maximum size of an identifier in bytes.
const MAX_IDENTIFIER: usize = 2 << 10;

/// A key that servers and DataNodes share.
#[derive(Clone, Copy)]
pub struct BlockKey {
    pub id: u32,
    pub secret: [u8; 32],
}

impl BlockKey {
    /// Computes HMAC-SHA1, which is the default of DataNodes.
    pub(crate) fn sign(&self, bytes: &[u8]) -> Vec<u8> {
        // HMAC fills a short key with zeros.
        let mut padded = [0; 64];
        padded[..self.secret.len()].copy_from_slice(&self.secret);
        Hmac::<Sha1>::new(&padded.into()).chain_update(bytes).finalize().into_bytes().to_vec()
    }
}

/// Finds a key by its id, unless it has expired.
pub type FindKey<'a> = &'a (dyn Fn(u32) -> Option<BlockKey> + Sync);

/// Why a token or an encryption key is not accepted. The client should get a new one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    #[error("is malformed")]
    Malformed,
    #[error("has expired")]
    Expired,
    #[error("was made with an unknown block key")]
    UnknownKey,
    #[error("has a wrong password")]
    WrongPassword,
}

/// What a token allows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Grant {
    pub user: String,
    pub pool: String,
    pub block: u64,
    pub mode: Mode,
    /// Where a server finds the block of an inline file. It is empty for DataNodes.
    pub inline: Vec<u8>,
}

impl Grant {
    /// Returns a token. It names no storage of a DataNode, so it is valid for all of them.
    pub fn sign(self, key: &BlockKey, expires_ms: u64) -> TokenProto {
        let Self { user, pool, block, mode, inline } = self;
        let storage = (!inline.is_empty()).then(|| BASE64_STANDARD.encode(inline));
        let identifier = BlockTokenSecretProto {
            expiry_date: Some(expires_ms),
            key_id: Some(key.id),
            user_id: Some(user),
            block_pool_id: Some(pool),
            block_id: Some(block),
            modes: vec![mode.into()],
            storage_ids: storage.into_iter().collect(),
            ..BlockTokenSecretProto::default()
        }
        .encode_to_vec();
        let password = key.sign(&identifier);
        TokenProto { identifier, password, kind: KIND.to_owned(), service: String::new() }
    }

    /// Returns what a token says, without checking it.
    pub fn claimed_by(token: &TokenProto) -> Result<Self, TokenError> {
        let proto = decode(&token.identifier)?;
        let inline = proto.storage_ids.first().map(|storage| BASE64_STANDARD.decode(storage));
        let mode = proto.modes().next().ok_or(TokenError::Malformed)?;
        Ok(Self {
            inline: inline.and_then(Result::ok).unwrap_or_default(),
            mode,
            block: proto.block_id(),
            user: proto.user_id.unwrap_or_default(),
            pool: proto.block_pool_id.unwrap_or_default(),
        })
    }
}

/// Checks that a token is unchanged and has not expired.
pub fn verify(token: &TokenProto, keys: FindKey<'_>, now_ms: u64) -> Result<(), TokenError> {
    let is_equal = password(&token.identifier, keys, now_ms)?.ct_eq(&token.password);
    if is_equal.into() { Ok(()) } else { Err(TokenError::WrongPassword) }
}

/// Returns the password that belongs to an identifier.
pub(crate) fn password(
    identifier: &[u8],
    keys: FindKey<'_>,
    now_ms: u64,
) -> Result<Vec<u8>, TokenError> {
    let proto = decode(identifier)?;
    if proto.expiry_date() < now_ms {
        return Err(TokenError::Expired);
    }
    Ok(keys(proto.key_id()).ok_or(TokenError::UnknownKey)?.sign(identifier))
}

fn decode(identifier: &[u8]) -> Result<BlockTokenSecretProto, TokenError> {
    if identifier.len() > MAX_IDENTIFIER {
        return Err(TokenError::Malformed);
    }
    BlockTokenSecretProto::decode(identifier).map_err(|_| TokenError::Malformed)
}
