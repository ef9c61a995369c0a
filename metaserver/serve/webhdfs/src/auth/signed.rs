//! Signs an identity with a key of the delegation tokens, so that every member accepts it.
//!
//! Hadoop's client parses its cookie, and needs the fields `u`, `p`, `e` and `t=kerberos`.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use metafs_auth::{AuthMethod, Identity};
use metafs_frontend::security::{Key, KeySet};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use ring::hmac;

use crate::params::Params;

const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'/').remove(b'-').remove(b'.').remove(b'@');

#[derive(Clone, Copy)]
pub(crate) enum Kind {
    Cookie,
    Pass,
}

impl Kind {
    fn lifetime(self) -> Duration {
        match self {
            // hadoop.http.authentication.token.validity
            Self::Cookie => Duration::from_hours(10),
            Self::Pass => Duration::from_mins(5),
        }
    }

    /// A label is no identifier of a token, so no token has this key as its password.
    fn key(self, key: &Key) -> hmac::Key {
        let label: &[u8] = match self {
            Self::Cookie => b"metafs cookie",
            Self::Pass => b"metafs pass",
        };
        let derived = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &key.secret), label);
        hmac::Key::new(hmac::HMAC_SHA256, derived.as_ref())
    }

    pub fn sign(self, keys: &KeySet, identity: &Identity, now_ms: i64) -> String {
        let Identity { user, real_user, method, principal } = identity;
        let [user, real, principal] = [Some(&**user), real_user.as_deref(), principal.as_deref()]
            .map(|name| utf8_percent_encode(name.unwrap_or_default(), ENCODED));
        let (method, key) = (method.name().to_ascii_lowercase(), keys.current());
        let end = now_ms.saturating_add(self.lifetime().as_millis() as i64);
        let text = format!("u={user}&p={principal}&t={method}&e={end}&r={real}&k={}", key.id);
        let code = URL_SAFE_NO_PAD.encode(hmac::sign(&self.key(key), text.as_bytes()));
        format!("{text}&s={code}")
    }

    /// `None`: it is altered, expired, or of another kind or cluster.
    pub fn verify(self, keys: &KeySet, signed: &str, now_ms: i64) -> Option<Identity> {
        let (text, code) = signed.rsplit_once("&s=")?;
        let key = self.key(keys.recent(text.rsplit_once("&k=")?.1.parse().ok()?, now_ms)?);
        hmac::verify(&key, text.as_bytes(), &URL_SAFE_NO_PAD.decode(code).ok()?).ok()?;
        let fields = Params::parse(text).ok()?;
        let (name, end) = (fields.get("t")?, fields.get("e")?.parse::<i64>().ok()?);
        let methods = [AuthMethod::Kerberos, AuthMethod::Token, AuthMethod::ServiceAccount];
        (now_ms <= end).then_some(Identity {
            user: fields.get("u")?.into(),
            real_user: fields.get("r").map(Into::into),
            method: methods.into_iter().find(|method| method.name().eq_ignore_ascii_case(name))?,
            principal: fields.get("p").map(Into::into),
        })
    }
}

#[cfg(test)]
mod tests {
    use metafs_namespace::token_keys::Rotation;
    use proptest::prelude::*;

    use super::*;

    fn keys() -> KeySet {
        KeySet::new(0, Rotation { interval_ms: 1000, lifetime_ms: 1000 }, 1, rand::random())
    }

    proptest! {
        #[test]
        fn only_the_unchanged_text_is_valid_and_only_for_its_kind_cluster_and_time(
            user in "[a-z&=;\"+%é ]{1,12}",
            at: prop::sample::Index,
            other in ".{0,3}",
        ) {
            let (own, identity) = (keys(), Identity::new(AuthMethod::Kerberos, "hue", Some(&user)));
            let signed = Kind::Pass.sign(&own, &identity, 0);
            prop_assert_eq!(Kind::Pass.verify(&own, &signed, 300_000), Some(identity));
            prop_assert_eq!(Kind::Pass.verify(&own, &signed, 300_001), None);
            prop_assert_eq!(Kind::Pass.verify(&keys(), &signed, 0), None);
            prop_assert_eq!(Kind::Cookie.verify(&own, &signed, 0), None);
            let (mut altered, at) = (signed.clone(), at.index(signed.len()));
            altered.replace_range(at..=at, &other);
            prop_assert_eq!(Kind::Pass.verify(&own, &altered, 0).is_some(), altered == signed);
        }
    }
}
