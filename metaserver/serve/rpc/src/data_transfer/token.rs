//! Tokens for the blocks of inline files.
//!
//! A block read names no user. So the server checks permissions when it locates a block, and signs
//! what the client may read. The key comes from the cluster key, so a token outlasts a restart.
//!
//! In a secure cluster, the password of this token travels inside a block token, which expires. In
//! an open cluster a reader keeps its access, as it does on DataNodes.

use bytes::Buf as _;
use hmac::{Hmac, KeyInit as _, Mac as _};
use metafs_frontend::Security;
use metafs_namespace::command::content_digest;
use metafs_namespace::snapshots::{FileRef, SnapshotRef};
use sha2::Sha256;

use crate::proto::common::TokenProto;

/// The first half of an HMAC.
pub(super) type Code = [u8; 16];

/// The part of an inline file that one block stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Extent {
    pub(super) file: FileRef,
    pub(super) offset: u64,
    pub(super) length: u64,
}

impl Extent {
    fn to_bytes(self) -> [[u8; 8]; 3] {
        [self.file.inode, self.offset, self.length].map(u64::to_be_bytes)
    }

    /// Empty for a file of the present tree, so that servers of all versions accept its token.
    fn snapshot_bytes(self) -> Vec<u8> {
        let encode =
            |SnapshotRef { root, id }| [&root.to_be_bytes()[..], &id.to_be_bytes()].concat();
        self.file.snapshot.map(encode).unwrap_or_default()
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
    pub(super) bytes: Code,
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
        let (inode, offset, length) = (next()?, next()?, next()?);
        let atime = rest.try_get_i64().ok()?;
        let snapshot = match rest.len() > size_of::<Code>() {
            true => {
                Some(SnapshotRef { root: rest.try_get_u64().ok()?, id: rest.try_get_u32().ok()? })
            }
            false => None,
        };
        let extent = Extent { file: FileRef { inode, snapshot }, offset, length };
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
        let (numbers, snapshot) = (extent.to_bytes(), extent.snapshot_bytes());
        let password =
            [codes.as_flattened(), numbers.as_flattened(), &atime, &snapshot, &signature].concat();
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
        // The data of each subject has a fixed length.
        let mac = mac.chain_update(extent.to_bytes().as_flattened()).chain_update(data);
        mac.chain_update(extent.snapshot_bytes())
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
        let extent = Extent { file: 7.into(), offset: 512, length: 3 };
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

    #[test]
    fn a_token_of_a_snapshot_is_valid_for_no_other_version_of_its_file() {
        let signer = TokenSigner::new(&Security::default());
        let file = FileRef { inode: 7, snapshot: Some(SnapshotRef { root: 5, id: 0 }) };
        let extent = Extent { file, offset: 0, length: 3 };
        let password = signer.sign(extent, 9, "/d/.snapshot/s/f", b"abc").password;
        let claim = Claim::parse(&password).unwrap();
        assert!(claim.extent == extent && signer.is_valid(&claim));
        assert!(!signer.is_valid(&Claim { extent: Extent { file: 7.into(), ..extent }, ..claim }));
        let is_valid = |password| Claim::parse(password).is_some_and(|own| signer.is_valid(&own));
        let flip = |index: usize| {
            let mut changed = password.clone();
            changed[index] ^= 1;
            changed
        };
        let changed = Vec::from_iter((0..password.len()).map(flip));
        for (index, changed) in changed.iter().enumerate() {
            assert!(!is_valid(changed) && !is_valid(&password[..index]), "byte {index}");
        }
    }
}
