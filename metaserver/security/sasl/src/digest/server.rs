//! The server's side.

use super::directives::{Directives, quote};
use super::exchange::{Exchange, NONCE_COUNT, new_nonce};
use super::session::{Cipher, Side};
use crate::error::SaslError;
use crate::layer::Layer;
use crate::protection::Protection;

/// A server that waits for the response to its challenge.
#[derive(Debug)]
pub struct Server {
    pub(super) realm: String,
    pub(super) uri: String,
    pub(super) nonce: String,
    pub(super) allowed: Vec<Protection>,
}

/// A response whose password is not checked yet.
#[derive(Debug)]
pub struct Claim {
    exchange: Exchange,
    proof: String,
}

impl Server {
    /// `server_id` is also the realm.
    pub fn new(protocol: &str, server_id: &str, allowed: &[Protection]) -> Self {
        let uri = format!("{protocol}/{server_id}");
        Self { realm: server_id.to_owned(), uri, nonce: new_nonce(), allowed: allowed.to_vec() }
    }

    pub fn challenge(&self) -> Vec<u8> {
        let qop = Vec::from_iter(self.allowed.iter().map(|allowed| allowed.qop())).join(",");
        let [realm, nonce, qop] = [&self.realm, &self.nonce, &qop].map(|value| quote(value));
        let mut challenge = format!("realm={realm},nonce={nonce},qop={qop},charset=utf-8");
        if self.allowed.contains(&Protection::Privacy) {
            challenge += &format!(",cipher={}", quote(&Cipher::ALL.map(Cipher::name).join(",")));
        }
        (challenge + ",algorithm=md5-sess").into_bytes()
    }

    /// Checks all of the response that needs no password.
    pub fn read(self, response: &[u8]) -> Result<Claim, SaslError> {
        let Self { realm, uri, nonce, allowed } = self;
        let response = Directives::parse(response)?;
        response.require_value("realm", &realm)?;
        response.require_value("digest-uri", &uri)?;
        response.require_value("nonce", &nonce)?;
        response.require_value("nc", NONCE_COUNT)?;
        let user = response.require("username")?;
        if response.get("authzid").is_some_and(|other| other != user) {
            return Err(SaslError::OtherUser);
        }
        let protection = Protection::agree(&allowed, |named| named.qop() == response.qop())?;
        let exchange = Exchange {
            user: user.to_owned(),
            realm,
            uri,
            nonce,
            client_nonce: response.require("cnonce")?.to_owned(),
            has_authzid: response.get("authzid").is_some(),
            protection,
            cipher: Cipher::agree(protection, |name| response.get("cipher") == Some(name))?,
            peer_buffer: response.buffer()?,
        };
        Ok(Claim { exchange, proof: response.require("response")?.to_owned() })
    }
}

impl Claim {
    /// Returns the name by which the caller finds the password.
    pub fn user(&self) -> &str {
        &self.exchange.user
    }

    /// Returns the last message for the client, and the layer for integrity or privacy.
    pub fn verify(self, password: &[u8]) -> Result<(Vec<u8>, Option<Layer>), SaslError> {
        let secret = self.exchange.secret(password);
        let layer = self.exchange.finish(&secret, Side::Server, &self.proof)?;
        Ok((format!("rspauth={}", self.exchange.proof(&secret, Side::Server)).into_bytes(), layer))
    }
}
