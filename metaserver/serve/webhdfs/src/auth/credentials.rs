//! Finds the credentials of a request. Only the first ones count, even if they are invalid.

use http::HeaderMap;
use http::header::{AUTHORIZATION, COOKIE};
use metafs_auth::AuthMethod;

use super::routes::Route;

/// The cookie after SPNEGO. Hadoop's clients know its name.
pub(super) const KERBEROS_COOKIE: &str = "hadoop.auth";
/// The cookie with the token that a visitor of the page has entered.
pub(super) const TOKEN_COOKIE: &str = "metafs.token";
pub(super) const PASS_SCHEME: &str = "metafs-pass";

/// It has no debug output, so it cannot get into a log.
#[derive(Clone, Copy)]
pub(crate) enum Credentials<'a> {
    None,
    Delegation(&'a str),
    Account(&'a str),
    Negotiate(&'a str),
    Cookie(&'a str),
    Pass(&'a str),
}

impl<'a> Credentials<'a> {
    pub fn find(route: Route, delegation: Option<&'a str>, headers: &'a HeaderMap) -> Self {
        // The session comes before a header that an Ingress adds for its own purposes.
        let session = || {
            let token = cookie(headers, TOKEN_COOKIE).map(Self::token);
            token.or_else(|| cookie(headers, KERBEROS_COOKIE).map(Self::Cookie))
        };
        let found = delegation.map(Self::Delegation).or_else(|| match route {
            Route::SignIn => Self::in_header(headers),
            _ if route.is_in_session() => session().or_else(|| Self::in_header(headers)),
            _ => Self::in_header(headers).or_else(session),
        });
        found.unwrap_or(Self::None)
    }

    fn in_header(headers: &'a HeaderMap) -> Option<Self> {
        let (scheme, value) = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
        match scheme.to_ascii_lowercase().as_str() {
            "negotiate" => Some(Self::Negotiate(value.trim())),
            "bearer" => Some(Self::token(value.trim())),
            PASS_SCHEME => Some(Self::Pass(value)),
            _ => None,
        }
    }

    /// The token of a ServiceAccount has dots, and a delegation token has none.
    fn token(text: &'a str) -> Self {
        if text.contains('.') { Self::Account(text) } else { Self::Delegation(text) }
    }

    pub fn method(self) -> AuthMethod {
        match self {
            Self::None => AuthMethod::Simple,
            Self::Delegation(_) | Self::Pass(_) => AuthMethod::Token,
            Self::Account(_) => AuthMethod::ServiceAccount,
            Self::Negotiate(_) | Self::Cookie(_) => AuthMethod::Kerberos,
        }
    }
}

fn cookie<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    let lines = headers.get_all(COOKIE).into_iter();
    let mut pairs = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
    pairs.find_map(|pair| {
        let value = str::from_utf8(pair).ok()?.trim().strip_prefix(name)?.strip_prefix('=')?;
        Some(value.trim_matches('"')).filter(|value| !value.is_empty())
    })
}
