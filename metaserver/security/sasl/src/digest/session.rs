//! Integrity and privacy.
//!
//! A wrapped message has the message, padding for 3DES, and ten bytes of an HMAC. For privacy these
//! are encrypted, and the cipher's state carries over to the next message. The type and the
//! sequence number follow.

use std::ops::Range;

use cbc::cipher::consts::{U8, U16};
use cbc::cipher::{BlockModeDecrypt as _, BlockModeEncrypt as _, KeyInit, KeyIvInit};
use des::TdesEde2;
use hmac::{Hmac, Mac as _};
use md5::{Digest as _, Md5};
use rc4::{Rc4, StreamCipher as _};

use crate::error::SaslError;
use crate::layer::Session;
use crate::protection::Protection;

const MAC_LEN: usize = 10;
const TRAILER_LEN: usize = 6;
const BLOCK_LEN: usize = 8;

/// `H(A1)` of the RFC, from which all keys are derived.
pub(super) type Secret = [u8; 16];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Side {
    Client,
    Server,
}

impl Side {
    pub(super) fn peer(self) -> Self {
        if self == Self::Client { Self::Server } else { Self::Client }
    }
}

/// The ciphers of the RFC, except those with keys of 40 and 56 bits.
#[derive(Clone, Copy, Debug)]
pub(super) enum Cipher {
    /// Java prefers it, and hdfs-native has no other.
    TripleDes,
    /// The Go client has no other.
    Rc4,
}

impl Cipher {
    pub(super) const ALL: [Self; 2] = [Self::TripleDes, Self::Rc4];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::TripleDes => "3des",
            Self::Rc4 => "rc4",
        }
    }

    /// Returns the first cipher that the peer names, if the protection needs one.
    pub(super) fn agree(
        protection: Protection,
        named: impl Fn(&str) -> bool,
    ) -> Result<Option<Self>, SaslError> {
        let cipher = Self::ALL.into_iter().find(|cipher| named(cipher.name()));
        let cipher = cipher.ok_or(SaslError::Directive("cipher"));
        (protection == Protection::Privacy).then_some(cipher).transpose()
    }
}

enum Encryption<Cbc> {
    None,
    TripleDes(Box<Cbc>),
    Rc4(Box<Rc4>),
}

/// The state for the messages that one side sends.
struct Direction<Cbc> {
    mac: Hmac<Md5>,
    encryption: Encryption<Cbc>,
    sequence: u32,
}

impl<Cbc: KeyIvInit<KeySize = U16, IvSize = U8>> Direction<Cbc> {
    fn new(secret: &Secret, sender: Side, cipher: Option<Cipher>) -> Self {
        let way = if sender == Side::Client { "client-to-server" } else { "server-to-client" };
        let derive = |source: &str, purpose: &str| -> [u8; 16] {
            let constant = format!("Digest {source} to {way} {purpose} key magic constant");
            Md5::new_with_prefix(secret).chain_update(constant).finalize().into()
        };
        // HMAC fills a short key with zeros.
        let mut signing = [0; 64];
        signing[..16].copy_from_slice(&derive("session key", "signing"));
        let sealing = derive("H(A1)", "sealing");
        let encryption = match cipher {
            None => Encryption::None,
            Some(Cipher::Rc4) => {
                let rc4 = Rc4::new_from_slice(&sealing).expect("RC4 takes keys of 1 to 256 bytes");
                Encryption::Rc4(Box::new(rc4))
            }
            Some(Cipher::TripleDes) => {
                let iv: [u8; BLOCK_LEN] = std::array::from_fn(|index| sealing[BLOCK_LEN + index]);
                let cbc = Cbc::new(&des_keys(sealing).into(), &iv.into());
                Encryption::TripleDes(Box::new(cbc))
            }
        };
        Self { mac: <Hmac<Md5> as KeyInit>::new(&signing.into()), encryption, sequence: 0 }
    }

    /// Returns the HMAC and the trailer of the next message.
    fn sign(&mut self, message: &[u8]) -> Result<(Hmac<Md5>, [u8; TRAILER_LEN]), SaslError> {
        let sequence @ [a, b, c, d] = self.sequence.to_be_bytes();
        self.sequence = self.sequence.checked_add(1).ok_or(SaslError::Exhausted)?;
        Ok((self.mac.clone().chain_update(sequence).chain_update(message), [0, 1, a, b, c, d]))
    }
}

/// Spreads the first 112 bits over two keys of DES, which ignores the last bit of each byte.
fn des_keys(key: [u8; 16]) -> [u8; 16] {
    std::array::from_fn(|index| (u128::from_be_bytes(key) << (7 * index)).to_be_bytes()[0])
}

pub(super) struct DigestSession {
    sent: Direction<cbc::Encryptor<TdesEde2>>,
    received: Direction<cbc::Decryptor<TdesEde2>>,
}

impl DigestSession {
    pub(super) fn new(secret: &Secret, side: Side, cipher: Option<Cipher>) -> Self {
        let sent = Direction::new(secret, side, cipher);
        Self { sent, received: Direction::new(secret, side.peer(), cipher) }
    }
}

impl Session for DigestSession {
    fn wrap(&mut self, message: &[u8]) -> Result<Vec<u8>, SaslError> {
        let (mac, trailer) = self.sent.sign(message)?;
        let mut out = Vec::with_capacity(message.len() + BLOCK_LEN + MAC_LEN + TRAILER_LEN);
        out.extend_from_slice(message);
        if matches!(self.sent.encryption, Encryption::TripleDes(_)) {
            let padding = BLOCK_LEN - (message.len() + MAC_LEN) % BLOCK_LEN;
            out.resize(message.len() + padding, padding as u8);
        }
        out.extend_from_slice(&mac.finalize().into_bytes()[..MAC_LEN]);
        match &mut self.sent.encryption {
            Encryption::None => {}
            Encryption::Rc4(rc4) => rc4.apply_keystream(&mut out),
            Encryption::TripleDes(cbc) => {
                for block in out.as_chunks_mut::<BLOCK_LEN>().0 {
                    cbc.encrypt_block(block.into());
                }
            }
        }
        out.extend_from_slice(&trailer);
        Ok(out)
    }

    fn needs_no_copy(&self, _wrapped: &[u8]) -> bool {
        true
    }

    fn unwrap_in_place(&mut self, wrapped: &mut [u8]) -> Result<Range<usize>, SaslError> {
        let end = wrapped.len().checked_sub(MAC_LEN + TRAILER_LEN).ok_or(SaslError::Altered)?;
        let (body, trailer) = wrapped.split_at_mut(end + MAC_LEN);
        let length = match &mut self.received.encryption {
            Encryption::None => Some(end),
            Encryption::Rc4(rc4) => {
                rc4.apply_keystream(body);
                Some(end)
            }
            Encryption::TripleDes(cbc) => {
                let (blocks, []) = body.as_chunks_mut::<BLOCK_LEN>() else {
                    return Err(SaslError::Altered);
                };
                for block in blocks {
                    cbc.decrypt_block(block.into());
                }
                length_without_padding(&body[..end])
            }
        };
        // Wrong padding costs the same work and gives the same error as a wrong HMAC.
        let (mac, expected) = self.received.sign(&body[..length.unwrap_or(end)])?;
        let is_valid = mac.verify_truncated_left(&body[end..]).is_ok() && trailer == expected;
        Ok(0..length.filter(|_| is_valid).ok_or(SaslError::Altered)?)
    }
}

fn length_without_padding(padded: &[u8]) -> Option<usize> {
    let count = *padded.last().filter(|count| (1..=BLOCK_LEN).contains(&usize::from(**count)))?;
    let length = padded.len().checked_sub(count.into())?;
    padded[length..].iter().all(|byte| *byte == count).then_some(length)
}
