//! Tokens for the blocks of inline files.
//!
//! A block read names no user. So the server checks permissions when it locates a block, and signs
//! what the client may read. The key comes from the cluster key, so a token outlasts a restart.
//!
//! In a secure cluster, the password of this token travels inside a block token, which expires. In
//! an open cluster a reader keeps its access, as it does on DataNodes.

use bytes::Buf as _;
use hmac::{Hmac, Mac as _};
use metafs_frontend::Security;
use metafs_namespace::command::content_digest;
use sha2::Sha256;

use crate::proto::common::TokenProto;

/// The first half of an HMAC.
type Code = [u8; 16];

/// The part of an inline file that one block stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Extent {
    pub(super) inode: u64,
    pub(super) offset: u64,
    pub(super) length: u64,
}

impl Extent {
    fn to_bytes(self) -> [[u8; 8]; 3] {
        [self.inode, self.offset, self.length].map(u64::to_be_bytes)
    }

    /// Returns this part of a file's content; `None`: the content ends before.
    pub(super) fn of(self, content: &[u8]) -> Option<&[u8]> {
        content.get(usize::try_from(self.offset).ok()?..)?.get(..usize::try_from(self.length).ok()?)
    }
}

/// What a token says. Its codes reveal neither the path nor the bytes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Claim {
    /// It comes first: metafs 0.2.0 takes it for the id of a deleted file, and refuses the read.
    path: Code,
    bytes: Code,
    pub(super) extent: Extent,
    /// The access time of the file. Until something sets it, it is the time of the creation. So it
    /// tells apart two files that got the same inode id in different histories.
    pub(super) atime: i64,
    signature: Code,
}

impl Claim {
    /// Decodes the password of a token, without checking it.
    pub(super) fn parse(password: &[u8]) -> Option<Self> {
        let (&path, rest) = password.split_first_chunk()?;
        let (&bytes, mut rest) = rest.split_first_chunk()?;
        let mut next = || rest.try_get_u64().ok();
        let extent = Extent { inode: next()?, offset: next()?, length: next()? };
        let atime = rest.try_get_i64().ok()?;
        Some(Self { path, bytes, extent, atime, signature: rest.try_into().ok()? })
    }
}

/// What a code is about.
#[derive(Clone, Copy)]
enum Subject {
    Path,
    Bytes,
    Token,
}

pub(crate) struct TokenSigner(Hmac<Sha256>);

impl TokenSigner {
    pub(crate) fn new(security: &Security) -> Self {
        let key = security.keyring.derive("inline blocks").unwrap_or_else(rand::random);
        // HMAC fills a short key with zeros.
        let mut padded = [0; 64];
        padded[..key.len()].copy_from_slice(&key);
        Self(Hmac::new(&padded.into()))
    }

    /// Returns the token for a reader that has opened `path`, and found `bytes` in the extent.
    pub(super) fn sign(&self, extent: Extent, atime: i64, path: &str, bytes: &[u8]) -> TokenProto {
        let code = |subject, data: &[u8]| -> Code {
            let whole = self.mac(subject, extent, data).finalize().into_bytes();
            std::array::from_fn(|index| whole[index])
        };
        let codes =
            [code(Subject::Path, &digest(path.as_bytes())), code(Subject::Bytes, &digest(bytes))];
        let atime = atime.to_be_bytes();
        let signature = code(Subject::Token, &[codes.as_flattened(), &atime].concat());
        let password =
            [codes.as_flattened(), extent.to_bytes().as_flattened(), &atime, &signature].concat();
        // Some versions of hdfs-native start SASL if a token has an identifier.
        TokenProto { password, ..TokenProto::default() }
    }

    pub(super) fn is_valid(&self, claim: &Claim) -> bool {
        let signed = [&claim.path[..], &claim.bytes, &claim.atime.to_be_bytes()].concat();
        let mac = self.mac(Subject::Token, claim.extent, &signed);
        mac.verify_truncated_left(&claim.signature).is_ok()
    }

    pub(super) fn is_for_path(&self, claim: &Claim, path: &str) -> bool {
        let mac = self.mac(Subject::Path, claim.extent, &digest(path.as_bytes()));
        mac.verify_truncated_left(&claim.path).is_ok()
    }

    pub(super) fn is_for_bytes(&self, claim: &Claim, bytes: &[u8]) -> bool {
        let mac = self.mac(Subject::Bytes, claim.extent, &digest(bytes));
        mac.verify_truncated_left(&claim.bytes).is_ok()
    }

    fn mac(&self, subject: Subject, extent: Extent, data: &[u8]) -> Hmac<Sha256> {
        let mac = self.0.clone().chain_update([subject as u8]);
        mac.chain_update(extent.to_bytes().as_flattened()).chain_update(data)
    }
}

/// This is much faster than an HMAC of all bytes.
fn digest(bytes: &[u8]) -> [u8; 16] {
    content_digest(bytes).to_be_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_valid_only_unchanged_and_for_its_signer_path_and_bytes() {
        let [signer, other] = [(); 2].map(|()| TokenSigner::new(&Security::default()));
        let extent = Extent { inode: 7, offset: 512, length: 3 };
        let password = signer.sign(extent, 9, "/f", b"abc").password;
        let claim = Claim::parse(&password).unwrap();
        assert_eq!((claim.extent, claim.atime), (extent, 9));
        assert!(signer.is_valid(&claim) && !other.is_valid(&claim));
        assert!(signer.is_for_path(&claim, "/f") && !signer.is_for_path(&claim, "/g"));
        assert!(signer.is_for_bytes(&claim, b"abc") && !signer.is_for_bytes(&claim, b"abd"));
        for index in 0..password.len() {
            let mut changed = password.clone();
            changed[index] ^= 1;
            assert!(!signer.is_valid(&Claim::parse(&changed).unwrap()), "byte {index}");
            assert!(Claim::parse(&password[..index]).is_none(), "length {index}");
        }
    }
}
