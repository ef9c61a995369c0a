//! Tokens for the blocks of inline files.
//!
//! A block read names no user. So the server checks permissions when it locates a block, and signs
//! what the client may read. Only the same process accepts the token, so its key is never stored.
//!
//! In a secure cluster, the password of this token travels inside a block token, which SASL needs.

use std::time::{Duration, Instant};

use bytes::Buf as _;
use hmac::{Hmac, Mac as _};
use sha2::Sha256;

use crate::proto::common::TokenProto;

/// dfs.block.access.token.lifetime.
const LIFETIME: Duration = Duration::from_secs(600 * 60);

/// Length of the signed part of a token: an extent, and when the token expires.
const SIGNED_LEN: usize = 4 * size_of::<u64>();

/// The part of an inline file that one block stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Extent {
    pub(super) inode: u64,
    pub(super) offset: u64,
    pub(super) length: u64,
}

impl Extent {
    /// Returns the extent that a token names, without checking the token.
    pub(super) fn claimed_by(token: &TokenProto) -> Option<Self> {
        let mut rest = &token.password[..];
        let mut next = || rest.try_get_u64().ok();
        Some(Self { inode: next()?, offset: next()?, length: next()? })
    }
}

pub(crate) struct TokenSigner {
    mac: Hmac<Sha256>,
    /// Times in tokens are seconds from here.
    epoch: Instant,
}

impl TokenSigner {
    pub(crate) fn new() -> Self {
        Self { mac: Hmac::new(&rand::random::<[u8; 64]>().into()), epoch: Instant::now() }
    }

    pub(super) fn sign(&self, extent: Extent, now: Instant) -> TokenProto {
        let expiry = (now.duration_since(self.epoch) + LIFETIME).as_secs();
        let Extent { inode, offset, length } = extent;
        let mut password = [inode, offset, length, expiry].map(u64::to_be_bytes).concat();
        password.extend(self.mac.clone().chain_update(&password).finalize().into_bytes());
        // Some versions of hdfs-native start SASL if a token has an identifier.
        TokenProto { password, ..TokenProto::default() }
    }

    pub(super) fn is_valid(&self, token: &TokenProto, now: Instant) -> bool {
        let Some((signed, mac)) = token.password.split_at_checked(SIGNED_LEN) else { return false };
        let expiry = signed.last_chunk().copied().map_or(0, u64::from_be_bytes);
        self.mac.clone().chain_update(signed).verify_slice(mac).is_ok()
            && now.duration_since(self.epoch).as_secs() < expiry
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_valid_only_unchanged_in_time_and_for_its_signer() {
        let (signer, now) = (TokenSigner::new(), Instant::now());
        let extent = Extent { inode: 7, offset: 512, length: 9 };
        let token = signer.sign(extent, now);
        assert_eq!(Extent::claimed_by(&token), Some(extent));
        assert!(signer.is_valid(&token, now + LIFETIME / 2));
        assert!(!signer.is_valid(&token, now + LIFETIME));
        assert!(!TokenSigner::new().is_valid(&token, now));
        for index in 0..token.password.len() {
            let mut changed = token.clone();
            changed.password[index] ^= 1;
            assert!(!signer.is_valid(&changed, now), "byte {index}");
            changed.password.truncate(index);
            assert!(!signer.is_valid(&changed, now), "length {index}");
        }
    }
}
