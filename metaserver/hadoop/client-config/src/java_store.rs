//! Writes certificates and keys in Java's format JKS, because Hadoop does not read PEM.
//!
//! The same input gives the same bytes, so a reconcile finds its objects unchanged.

use sha1::{Digest, Sha1};

/// The format requires a password. It is no secret: Kubernetes protects the store with the key.
pub const PASSWORD: &str = "metafs";

const KEY_ENTRY: u32 = 1;
const TRUSTED_ENTRY: u32 = 2;
/// The identifier of the format's own cipher for keys, in DER.
const KEY_PROTECTOR: [u8; 16] = [0x30, 14, 6, 10, 0x2b, 6, 1, 4, 1, 42, 2, 17, 1, 1, 5, 0];

/// Builds a store that trusts the certificates of a PEM file.
pub fn truststore(authorities: &str) -> Vec<u8> {
    let trusted = |(number, der): (usize, &Vec<u8>)| {
        [entry(TRUSTED_ENTRY, &format!("authority-{number}")), certificate(der)].concat()
    };
    store(&blocks(authorities).iter().enumerate().map(trusted).collect::<Vec<_>>())
}

/// Builds a store with a chain of certificates and its key in PKCS #8, both from PEM.
pub fn keystore(chain: &str, key: &str) -> Vec<u8> {
    let (chain, key) = (blocks(chain), protect(&blocks(key).concat()));
    let mut entry = [entry(KEY_ENTRY, "key"), count(&key), key, count(&chain)].concat();
    entry.extend(chain.iter().flat_map(|der| certificate(der)));
    store(&[entry])
}

fn blocks(text: &str) -> Vec<Vec<u8>> {
    pem::parse_many(text).unwrap_or_default().into_iter().map(pem::Pem::into_contents).collect()
}

fn store(entries: &[Vec<u8>]) -> Vec<u8> {
    let magic_and_version = vec![0xfe, 0xed, 0xfe, 0xed, 0, 0, 0, 2];
    let content = [magic_and_version, count(entries), entries.concat()].concat();
    // The format defines these words.
    let checksum = digest(&[b"Mighty Aphrodite", content.as_slice()].concat());
    [content, checksum].concat()
}

fn entry(kind: u32, alias: &str) -> Vec<u8> {
    let creation_time = vec![0; 8];
    [kind.to_be_bytes().into(), text(alias), creation_time].concat()
}

fn certificate(der: &[u8]) -> Vec<u8> {
    [text("X.509"), count(der), der.into()].concat()
}

fn protect(key: &[u8]) -> Vec<u8> {
    let salt = Sha1::digest(key).to_vec();
    let stream = std::iter::successors(Some(digest(&salt)), |last| Some(digest(last))).flatten();
    let masked = key.iter().zip(stream).map(|(byte, mask)| byte ^ mask).collect();
    let octets = der(4, &[salt, masked, digest(key)].concat());
    der(0x30, &[KEY_PROTECTOR.into(), octets].concat())
}

fn der(tag: u8, content: &[u8]) -> Vec<u8> {
    let length = match (content.len() as u16).to_be_bytes() {
        [0, low @ ..0x80] => vec![low],
        [0, low] => vec![0x81, low],
        [high, low] => vec![0x82, high, low],
    };
    [vec![tag], length, content.into()].concat()
}

fn digest(bytes: &[u8]) -> Vec<u8> {
    let password: Vec<u8> = PASSWORD.encode_utf16().flat_map(u16::to_be_bytes).collect();
    Sha1::new().chain_update(password).chain_update(bytes).finalize().to_vec()
}

fn count<T>(items: &[T]) -> Vec<u8> {
    (items.len() as u32).to_be_bytes().into()
}

fn text(ascii: &str) -> Vec<u8> {
    [&(ascii.len() as u16).to_be_bytes(), ascii.as_bytes()].concat()
}
