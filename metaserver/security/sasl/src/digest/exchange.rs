//! What both sides compute from the challenge, the response and the password.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use md5::{Digest as _, Md5};
use subtle::ConstantTimeEq as _;

use super::session::{Cipher, DigestSession, Secret, Side};
use crate::error::SaslError;
use crate::layer::Layer;
use crate::protection::Protection;

/// Each nonce is used once.
pub(super) const NONCE_COUNT: &str = "00000001";

/// The values that both sides have agreed on.
#[derive(Debug)]
pub(super) struct Exchange {
    pub(super) user: String,
    pub(super) realm: String,
    pub(super) uri: String,
    pub(super) nonce: String,
    pub(super) client_nonce: String,
    /// Whether the client has repeated its name as that of the user to act for.
    pub(super) has_authzid: bool,
    pub(super) protection: Protection,
    /// Set for privacy.
    pub(super) cipher: Option<Cipher>,
    pub(super) peer_buffer: usize,
}

pub(super) fn new_nonce() -> String {
    BASE64_STANDARD.encode(rand::random::<[u8; 30]>())
}

impl Exchange {
    pub(super) fn secret(&self, password: &[u8]) -> Secret {
        let Self { user, realm, nonce, client_nonce, .. } = self;
        let login = Md5::new_with_prefix(format!("{user}:{realm}:")).chain_update(password);
        let mut secret = Md5::new_with_prefix(login.finalize());
        secret.update(format!(":{nonce}:{client_nonce}"));
        if self.has_authzid {
            secret.update(format!(":{user}"));
        }
        secret.finalize().into()
    }

    /// Returns the value with which `side` proves that it knows the password.
    pub(super) fn proof(&self, secret: &Secret, side: Side) -> String {
        let Self { uri, nonce, client_nonce, protection, .. } = self;
        let method = if side == Side::Client { "AUTHENTICATE" } else { "" };
        let request = Md5::digest(match protection {
            Protection::Authentication => format!("{method}:{uri}"),
            _ => format!("{method}:{uri}:{:032}", 0),
        });
        let request = hex::encode(request);
        let (secret, qop) = (u128::from_be_bytes(*secret), protection.qop());
        let all = format!("{secret:032x}:{nonce}:{NONCE_COUNT}:{client_nonce}:{qop}:{request}");
        hex::encode(Md5::digest(all))
    }

    /// Checks the proof of the peer of `side`, and returns the layer of `side`.
    pub(super) fn finish(
        &self,
        secret: &Secret,
        side: Side,
        proof: &str,
    ) -> Result<Option<Layer>, SaslError> {
        if self.proof(secret, side.peer()).as_bytes().ct_ne(proof.as_bytes()).into() {
            return Err(SaslError::WrongPassword);
        }
        Ok((self.protection > Protection::Authentication).then(|| {
            let session = DigestSession::new(secret, side, self.cipher);
            Layer::new(session, self.protection, self.peer_buffer)
        }))
    }
}
