//! The client's side.

use super::directives::{Directives, quote};
use super::exchange::{Exchange, NONCE_COUNT, new_nonce};
use super::session::{Cipher, Secret, Side};
use crate::error::SaslError;
use crate::layer::Layer;
use crate::protection::Protection;

/// A client that waits for the server's proof.
pub struct Client {
    exchange: Exchange,
    secret: Secret,
}

impl Client {
    /// Returns the response to a challenge, with the strongest protection that both sides allow.
    pub fn respond(
        protocol: &str,
        server_id: &str,
        allowed: &[Protection],
        user: &str,
        password: &[u8],
        challenge: &[u8],
    ) -> Result<(Self, Vec<u8>), SaslError> {
        let challenge = Directives::parse(challenge)?;
        challenge.require_value("algorithm", "md5-sess")?;
        let has = |list: &str, name: &str| list.split(',').any(|item| item.trim() == name);
        let protection = Protection::agree(allowed, |named| has(challenge.qop(), named.qop()))?;
        let ciphers = challenge.get("cipher").unwrap_or_default();
        let exchange = Exchange {
            user: user.to_owned(),
            realm: challenge.require("realm")?.to_owned(),
            uri: format!("{protocol}/{server_id}"),
            nonce: challenge.require("nonce")?.to_owned(),
            client_nonce: new_nonce(),
            has_authzid: false,
            protection,
            cipher: Cipher::agree(protection, |name| has(ciphers, name))?,
            peer_buffer: challenge.buffer()?,
        };
        let client = Self { secret: exchange.secret(password), exchange };
        let response = client.response().into_bytes();
        Ok((client, response))
    }

    fn response(&self) -> String {
        let Exchange { user, realm, uri, nonce, client_nonce, protection, cipher, .. } =
            &self.exchange;
        let [user, realm, uri, nonce, client_nonce] =
            [user, realm, uri, nonce, client_nonce].map(|value| quote(value));
        let (proof, qop) = (self.exchange.proof(&self.secret, Side::Client), protection.qop());
        let cipher = cipher.map(|cipher| format!(",cipher={}", cipher.name())).unwrap_or_default();
        format!(
            "charset=utf-8,username={user},realm={realm},nonce={nonce},nc={NONCE_COUNT},\
             cnonce={client_nonce},digest-uri={uri},response={proof},qop={qop}{cipher}"
        )
    }

    /// Checks the server's last message. Returns the layer for integrity or privacy.
    pub fn finish(self, message: &[u8]) -> Result<Option<Layer>, SaslError> {
        let message = Directives::parse(message)?;
        self.exchange.finish(&self.secret, Side::Client, message.require("rspauth")?)
    }
}
