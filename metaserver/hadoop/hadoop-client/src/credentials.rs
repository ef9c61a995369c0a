//! The names and passwords with which clients of the data transfer protocol authenticate. Pure.
//!
//! A server computes the password from the name and a block key.

use std::fmt;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use metafs_hadoop_proto::common::TokenProto;
use metafs_hadoop_proto::hdfs::DataEncryptionKeyProto;

use crate::token::{self, BlockKey, FindKey, TokenError};

/// What the clients of a cluster show. The handshake does not say it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scheme {
    /// Hadoop's `dfs.data.transfer.protection`.
    BlockToken,
    /// Hadoop's `dfs.encrypt.data.transfer`.
    EncryptionKey,
}

impl fmt::Display for Scheme {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::BlockToken => "block token",
            Self::EncryptionKey => "encryption key",
        })
    }
}

impl Scheme {
    /// Returns the block token that a client with this name claims to have, without its password.
    pub(crate) fn claimed_token(self, name: &str) -> Option<TokenProto> {
        let identifier = BASE64_STANDARD.decode(name).ok().filter(|_| self == Self::BlockToken)?;
        Some(TokenProto { identifier, ..TokenProto::default() })
    }

    /// Returns the password that a client with this name must know.
    pub(crate) fn password(
        self,
        name: &str,
        keys: FindKey<'_>,
        now_ms: u64,
    ) -> Result<String, TokenError> {
        let decode = |text| BASE64_STANDARD.decode(text).map_err(|_| TokenError::Malformed);
        let password = match (self, &name.splitn(4, ' ').collect::<Vec<_>>()[..]) {
            (Self::BlockToken, &[id]) => token::password(&decode(id)?, keys, now_ms)?,
            (Self::EncryptionKey, &[key, _pool, nonce]) => {
                let key = key.parse().map_err(|_| TokenError::Malformed)?;
                keys(key).ok_or(TokenError::UnknownKey)?.sign(&decode(nonce)?)
            }
            _ => return Err(TokenError::Malformed),
        };
        Ok(BASE64_STANDARD.encode(password))
    }
}

/// The name and the password for DIGEST-MD5.
pub struct Credentials {
    pub(crate) name: String,
    pub(crate) password: String,
}

impl From<&TokenProto> for Credentials {
    fn from(token: &TokenProto) -> Self {
        Self {
            name: BASE64_STANDARD.encode(&token.identifier),
            password: BASE64_STANDARD.encode(&token.password),
        }
    }
}

impl From<&DataEncryptionKeyProto> for Credentials {
    fn from(key: &DataEncryptionKeyProto) -> Self {
        let nonce = BASE64_STANDARD.encode(&key.nonce);
        Self {
            name: format!("{} {} {nonce}", key.key_id, key.block_pool_id),
            password: BASE64_STANDARD.encode(&key.encryption_key),
        }
    }
}

/// Returns a key that opens encrypted connections. It gives no right to any block.
///
/// It is signed as an identifier is. So `nonce` must be random, and too short to name a block pool.
pub fn encryption_key(
    key: &BlockKey,
    pool: &str,
    nonce: [u8; 8],
    expires_ms: u64,
) -> DataEncryptionKeyProto {
    DataEncryptionKeyProto {
        key_id: key.id,
        block_pool_id: pool.to_owned(),
        nonce: nonce.to_vec(),
        encryption_key: key.sign(&nonce),
        expiry_date: expires_ms,
        encryption_algorithm: None,
    }
}
