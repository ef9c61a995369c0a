//! The cluster key, which the servers of a cluster, its operator and `metactl` share.
//!
//! The key is never sent. Each protocol derives its own secret from it ([`ClusterKey::secret`],
//! HMAC-SHA256), and sends only message authentication codes that are made with that secret. So an
//! attack on one protocol does not help against the other.
//!
//! While the key is changed, its file has several keys with a line `---` between them. The first
//! one signs and seals, and all are accepted.

mod file;
mod seal;

use std::fmt;
use std::sync::Arc;

use hmac::{Hmac, KeyInit as _, Mac};
use sha2::Sha256;
use subtle::ConstantTimeEq;

pub use file::{KeyError, KeyFile};

/// The line between two keys. A line break is not enough, as one key may have several lines.
const SEPARATOR: &[u8] = b"---";

/// The cluster's key, and after it the other accepted ones. Its debug output shows none.
#[derive(Clone)]
pub struct ClusterKey(Arc<[Vec<u8>]>);

/// The protocol that a secret is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// The protocol between members.
    Raft,
    /// The admin API.
    Admin,
    /// The encryption of the replicated keys of tokens.
    Seal,
    /// The cookies of HTTP clients.
    Cookie,
}

/// A secret that is derived from the key for one protocol. Its debug output does not show it.
#[derive(Clone)]
pub struct Secret([u8; 32]);

impl ClusterKey {
    /// Parses a key file. Removes white space around each key, as most files end with a newline.
    pub fn new(file: &[u8]) -> Self {
        let lines = Vec::from_iter(file.split_inclusive(|byte| *byte == b'\n'));
        let keys = lines.split(|line| line.trim_ascii() == SEPARATOR);
        let keys = keys.map(|lines| lines.concat().trim_ascii().to_vec());
        Self(keys.filter(|key| !key.is_empty()).collect())
    }

    /// Returns the content of a file with these keys. metafs 0.1.0 would take it for one key.
    pub fn join(keys: &[&[u8]]) -> Vec<u8> {
        keys.join(&[b"\n", SEPARATOR, b"\n"].concat()[..])
    }

    /// Derives the secret for a protocol from the first key.
    pub fn secret(&self, purpose: Purpose) -> Secret {
        derive(self.0.first().map_or(&[], Vec::as_slice), purpose)
    }

    /// The secrets that a server accepts, with [`Self::secret`] first. The server answers with the
    /// secret that the client has used.
    pub fn accepted_secrets(&self, purpose: Purpose) -> impl Iterator<Item = Secret> + use<> {
        let keys = Vec::from_iter(self.0.iter().flat_map(|key| encodings(key)));
        keys.into_iter().map(move |key| derive(&key, purpose))
    }

    /// A name for each key that tells no more about it than a signature does.
    pub fn fingerprints(&self) -> Vec<String> {
        let codes = self.0.iter().map(|key| hmac(key, &[b"metafs fingerprint"]));
        codes.map(|code| code[..8].iter().map(|byte| format!("{byte:02x}")).collect()).collect()
    }
}

fn derive(key: &[u8], purpose: Purpose) -> Secret {
    let label: &[u8] = match purpose {
        Purpose::Raft => b"metafs raft",
        Purpose::Admin => b"metafs admin",
        Purpose::Seal => b"metafs seal",
        Purpose::Cookie => b"metafs cookie",
    };
    Secret(hmac(key, &[label]))
}

/// Returns a key as it is, and then with and without a byte order mark.
///
/// For metafs 0.1.0 the mark is a part of the key, so removing it would split a cluster during its
/// upgrade. Instead, a client signs with the key as its file has it.
fn encodings(key: &[u8]) -> Vec<Vec<u8>> {
    let mut keys = vec![key.to_vec()];
    let text = metafs_settings_file::text::decode(key).unwrap_or_default();
    let bare = text.trim_ascii();
    if !bare.is_empty() {
        let marked = format!("\u{feff}{bare}");
        keys.extend([bare, &marked].map(Vec::from));
        // Windows PowerShell writes UTF-16, in which `new` does not find the end of the line.
        keys.extend(["\r\n", "\n", ""].map(|end| {
            let units = marked.encode_utf16().chain(end.encode_utf16());
            units.flat_map(u16::to_le_bytes).collect()
        }));
    }
    keys
}

impl From<&str> for ClusterKey {
    fn from(key: &str) -> Self {
        Self::new(key.as_bytes())
    }
}

impl From<&String> for ClusterKey {
    fn from(key: &String) -> Self {
        Self::new(key.as_bytes())
    }
}

impl From<String> for ClusterKey {
    fn from(key: String) -> Self {
        Self::new(key.as_bytes())
    }
}

impl fmt::Debug for ClusterKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ClusterKey(..)")
    }
}

impl Secret {
    /// Computes the authentication code of the parts. It covers the length of each part, so that
    /// different lists of parts have different codes.
    pub fn mac(&self, parts: &[&[u8]]) -> [u8; 32] {
        hmac(&self.0, parts)
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(..)")
    }
}

/// Compares two authentication codes in constant time.
pub fn same_mac(a: &[u8], b: &[u8]) -> bool {
    !a.is_empty() && a.ct_eq(b).into()
}

fn hmac(key: &[u8], parts: &[&[u8]]) -> [u8; 32] {
    // This cannot fail, as HMAC accepts keys of any length.
    let Ok(mut mac) = Hmac::<Sha256>::new_from_slice(key) else { return [0; 32] };
    for part in parts {
        mac.update(&(part.len() as u64).to_be_bytes());
        mac.update(part);
    }
    mac.finalize().into_bytes().into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_depend_on_the_key_the_purpose_and_the_parts() {
        let secret = |key: &str, purpose| ClusterKey::from(key).secret(purpose);
        let admin = secret("key", Purpose::Admin);
        let one = admin.mac(&[b"ab", b"c"]);
        assert!(same_mac(&one, &secret(" key\n", Purpose::Admin).mac(&[b"ab", b"c"])));
        assert!(!same_mac(&one, &admin.mac(&[b"a", b"bc"])));
        assert!(!same_mac(&one, &secret("kez", Purpose::Admin).mac(&[b"ab", b"c"])));
        assert!(!same_mac(&one, &secret("key", Purpose::Raft).mac(&[b"ab", b"c"])));
        assert!(!same_mac(&one, &one[..31]));
        assert!(!same_mac(&[], &[]));
    }

    #[test]
    fn the_first_key_signs_and_all_are_accepted() {
        let secret = |key: &str| derive(key.as_bytes(), Purpose::Raft).0;
        let joined = ClusterKey::join(&[b"two\nlines\n", b"old"]);
        for key in [ClusterKey::new(&joined), "---\ntwo\nlines\r\n---\r\nold\n---\n".into()] {
            let accepted = Vec::from_iter(key.accepted_secrets(Purpose::Raft).map(|one| one.0));
            assert_eq!([key.secret(Purpose::Raft).0, accepted[0]], [secret("two\nlines"); 2]);
            assert!(accepted.contains(&secret("old")));
            assert!(!["", "---", "two"].iter().any(|other| accepted.contains(&secret(other))));
            assert_eq!(key.fingerprints()[1..], ClusterKey::from("old").fingerprints());
        }
    }

    #[test]
    fn debug_output_shows_neither_key_nor_secret() {
        let key = ClusterKey::from("0123456789abcdef");
        assert_eq!(format!("{key:?}"), "ClusterKey(..)");
        assert_eq!(format!("{:?}", key.secret(Purpose::Raft)), "Secret(..)");
    }

    #[test]
    fn a_key_with_a_byte_order_mark_signs_as_in_0_1_0_and_is_accepted_without_it() {
        let secret = |key: &[u8]| ClusterKey::new(key).secret(Purpose::Raft).0;
        let files: [&[u8]; 3] = [b"k\n", b"\xEF\xBB\xBFk\r\n", b"\xFF\xFEk\0\r\0\n\0"];
        assert_eq!(secret(files[1]), hmac(b"\xEF\xBB\xBFk", &[b"metafs raft"]));
        for server in files.map(ClusterKey::new) {
            let accepts =
                |key: &[u8]| server.accepted_secrets(Purpose::Raft).any(|own| own.0 == secret(key));
            assert!(files.into_iter().all(accepts));
            assert!(!["", "\u{feff}", "\u{feff}x"].map(str::as_bytes).into_iter().any(accepts));
        }
    }
}
