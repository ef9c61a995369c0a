//! Signs requests, and verifies that each signature is used once.
//!
//! A signature covers the method, the path with its query, a challenge from the server and a nonce
//! from the client. A challenge belongs to one process of one server, and expires by that server's
//! clock. So the clocks of clients do not matter, and a captured request is useless at any other
//! member and after a restart.

use std::collections::HashSet;
use std::time::{Duration, Instant};

use metafs_cluster_key::{Secret, same_mac};

/// The scheme in the header `Authorization`.
const SCHEME: &str = "Metafs ";

/// Length of a challenge and of a nonce, in hex digits.
const DIGITS: usize = 32;

/// Time after which a challenge is replaced. It stays valid for the same time again.
const LIFETIME: Duration = Duration::from_secs(300);

/// Number of requests after which a challenge is replaced earlier, to limit the memory for nonces.
const MAX_NONCES: usize = 1 << 14;

/// Method and target of a request, which its signature covers.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RequestLine<'a> {
    pub method: &'a str,
    /// The path with its query.
    pub target: &'a str,
}

/// Why a signature is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SignatureError {
    Unsigned,
    Expired,
    WrongKey,
    Replayed,
}

impl SignatureError {
    /// What is wrong and what to do.
    pub fn message(self) -> &'static str {
        match self {
            SignatureError::Unsigned => {
                "the request is not signed with the cluster's key: use metactl, or sign it as \
                 docs/internals/admin-api.md describes"
            }
            SignatureError::Expired => {
                "the challenge has expired: sign the request again with the one in this response"
            }
            SignatureError::WrongKey => {
                "the request is not signed with the key of this cluster: use the key that its \
                 servers have (in Kubernetes: Secret NAME-cluster)"
            }
            SignatureError::Replayed => {
                "the server has received this request before: sign each request with a new nonce"
            }
        }
    }
}

/// Returns a random challenge or nonce.
fn random_token() -> String {
    format!("{:032x}", rand::random::<u128>())
}

/// Whether `text` is a valid challenge or nonce.
pub(crate) fn is_token(text: &str) -> bool {
    text.len() == DIGITS && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// Computes a signature, in hex digits.
fn signature(secret: &Secret, line: RequestLine<'_>, challenge: &str, nonce: &str) -> String {
    let RequestLine { method, target } = line;
    let parts = ["request", method, target, challenge, nonce].map(str::as_bytes);
    secret.mac(&parts).iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Signs a request. Returns the value of the header `Authorization` and the signature.
pub(crate) fn sign(secret: &Secret, line: RequestLine<'_>, challenge: &str) -> (String, String) {
    let nonce = random_token();
    let signature = signature(secret, line, challenge, &nonce);
    (format!("{SCHEME}{challenge}:{nonce}:{signature}"), signature)
}

/// The challenges that a server accepts: the current one and the previous one.
#[derive(Debug)]
pub(crate) struct Challenges {
    current: Challenge,
    previous: Option<Challenge>,
}

#[derive(Debug)]
struct Challenge {
    text: String,
    since: Instant,
    nonces: HashSet<String>,
}

impl Challenge {
    fn new(now: Instant) -> Self {
        Self { text: random_token(), since: now, nonces: HashSet::new() }
    }
}

impl Challenges {
    pub fn new(now: Instant) -> Self {
        Self { current: Challenge::new(now), previous: None }
    }

    /// Returns the current challenge, and replaces it if it is due.
    pub fn current(&mut self, now: Instant) -> &str {
        let age = now.saturating_duration_since(self.current.since);
        if age >= LIFETIME || self.current.nonces.len() >= MAX_NONCES {
            let old = std::mem::replace(&mut self.current, Challenge::new(now));
            self.previous = (age < 2 * LIFETIME).then_some(old);
        }
        &self.current.text
    }

    /// Verifies the header `Authorization` of a request and returns the signature. Accepts each
    /// header once.
    pub fn verify(
        &mut self,
        secret: &Secret,
        line: RequestLine<'_>,
        authorization: Option<&str>,
        now: Instant,
    ) -> Result<String, SignatureError> {
        self.current(now);
        let fields = authorization.and_then(|value| value.strip_prefix(SCHEME));
        let fields: Vec<&str> = fields.unwrap_or_default().split(':').collect();
        let &[challenge, nonce, presented] = fields.as_slice() else {
            return Err(SignatureError::Unsigned);
        };
        if !is_token(nonce) {
            return Err(SignatureError::Unsigned);
        }
        let valid = [Some(&mut self.current), self.previous.as_mut()];
        let valid = valid.into_iter().flatten().find(|valid| valid.text == challenge);
        let Some(Challenge { nonces, .. }) = valid else { return Err(SignatureError::Expired) };
        let signature = signature(secret, line, challenge, nonce);
        if !same_mac(signature.as_bytes(), presented.as_bytes()) {
            return Err(SignatureError::WrongKey);
        }
        if !nonces.insert(nonce.to_owned()) {
            return Err(SignatureError::Replayed);
        }
        Ok(signature)
    }
}

#[cfg(test)]
mod tests {
    use metafs_cluster_key::{ClusterKey, Purpose};

    use super::*;

    const LINE: RequestLine<'_> = RequestLine { method: "PUT", target: "/v1/settings?x=1" };

    fn secret(key: &str) -> Secret {
        ClusterKey::from(key).secret(Purpose::Admin)
    }

    #[test]
    fn the_signature_format_does_not_change() {
        let (challenge, nonce) = ("0".repeat(32), "1".repeat(32));
        assert_eq!(
            signature(&secret("0123456789abcdef"), LINE, &challenge, &nonce),
            "f0e46081828810e61b54ad0c291976ee67f79985a9fa892915c269d76aa8ec85"
        );
    }

    #[test]
    fn a_signed_request_is_accepted_once() {
        let now = Instant::now();
        let (key, mut server) = (secret("key"), Challenges::new(now));
        let (header, signature) = sign(&key, LINE, server.current(now));
        assert_eq!(server.verify(&key, LINE, Some(&header), now), Ok(signature));
        assert_eq!(server.verify(&key, LINE, Some(&header), now), Err(SignatureError::Replayed));
    }

    #[test]
    fn a_signature_for_another_key_request_or_server_is_rejected() {
        let now = Instant::now();
        let (key, mut server) = (secret("key"), Challenges::new(now));
        let challenge = server.current(now).to_owned();
        for header in [None, Some(""), Some("Bearer key"), Some("Metafs "), Some("Metafs a:b:c")] {
            assert_eq!(
                server.verify(&key, LINE, header, now),
                Err(SignatureError::Unsigned),
                "{header:?}"
            );
        }
        let (header, _) = sign(&secret("another"), LINE, &challenge);
        assert_eq!(server.verify(&key, LINE, Some(&header), now), Err(SignatureError::WrongKey));
        for other in [
            RequestLine { method: "GET", ..LINE },
            RequestLine { target: "/v1/settings?x=2", ..LINE },
        ] {
            let (header, _) = sign(&key, other, &challenge);
            assert_eq!(
                server.verify(&key, LINE, Some(&header), now),
                Err(SignatureError::WrongKey)
            );
        }
        // A request for another server, or for this server before a restart.
        let (header, _) = sign(&key, LINE, Challenges::new(now).current(now));
        assert_eq!(server.verify(&key, LINE, Some(&header), now), Err(SignatureError::Expired));
    }

    #[test]
    fn a_challenge_stays_valid_for_a_while_after_it_is_replaced() {
        let start = Instant::now();
        let (key, mut server) = (secret("key"), Challenges::new(start));
        let challenge = server.current(start).to_owned();
        let mut accepted = |after: Duration| {
            let (header, _) = sign(&key, LINE, &challenge);
            server.verify(&key, LINE, Some(&header), start + after).is_ok()
        };
        assert!(accepted(LIFETIME));
        assert!(accepted(2 * LIFETIME - Duration::from_secs(1)));
        assert!(!accepted(2 * LIFETIME));
        let mut idle = Challenges::new(start);
        let old = idle.current(start).to_owned();
        let (header, _) = sign(&key, LINE, &old);
        let late = start + 2 * LIFETIME;
        assert_eq!(idle.verify(&key, LINE, Some(&header), late), Err(SignatureError::Expired));
    }

    #[test]
    fn the_memory_for_nonces_is_limited() {
        let now = Instant::now();
        let (key, mut server) = (secret("key"), Challenges::new(now));
        for _ in 0..3 * MAX_NONCES {
            let (header, _) = sign(&key, LINE, server.current(now));
            server.verify(&key, LINE, Some(&header), now).unwrap();
        }
        let previous = server.previous.as_ref().map_or(0, |previous| previous.nonces.len());
        assert!(server.current.nonces.len() + previous <= 2 * MAX_NONCES);
    }
}
