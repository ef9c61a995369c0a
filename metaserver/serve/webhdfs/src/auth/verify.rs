//! Checks credentials, and finds out whose they are.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::HeaderValue;
use metafs_auth::{AuthMethod, Identity, Token, tokens};
use metafs_frontend::Backend;
use metafs_frontend::security;
use metafs_load::Lane;
use metafs_namespace::principal::short_name;
use metafs_namespace::{ErrorKind, FsError};
use metafs_ports::Client;
use subtle::ConstantTimeEq as _;

use super::credentials::{Credentials, PASS_SCHEME};
use super::routes::Route;
use super::signed::Kind;
use crate::error::WebHdfsError;
use crate::params::Params;

/// Lifetime of the token in a redirect to this server. fsspec uses one location for a whole file.
const OWN_REDIRECT: Duration = Duration::from_hours(1);
/// A DataNode needs its token until the transfer ends.
const DATANODE_REDIRECT: Duration = Duration::from_hours(10);

/// The authenticated sender of a request.
pub(crate) struct Sender<'a> {
    pub identity: Identity,
    pub credentials: Credentials<'a>,
    /// The last message of SPNEGO, which proves who the server is.
    pub reply: Vec<u8>,
}

/// The values of `delegation` for the second step of an operation, which has no other credentials.
pub(crate) struct RedirectTokens {
    pub own: String,
    pub datanode: String,
}

fn denied(message: impl Into<String>) -> WebHdfsError {
    FsError::new(ErrorKind::AccessControl, message).into()
}

fn missing(backend: &dyn Backend) -> WebHdfsError {
    WebHdfsError::unauthenticated(match backend.security().kerberos {
        Some(_) => "Authentication required: send a Kerberos ticket by SPNEGO, or a token",
        None => "Authentication required: send a delegation token, or that of a ServiceAccount",
    })
}

/// Returns the identity of a client that may want to act for another user.
pub(crate) fn identity_of(
    method: AuthMethod,
    user: &str,
    params: &Params<'_>,
) -> Result<Identity, WebHdfsError> {
    let acts_for = params.get("doas").map(short_name).transpose();
    let acts_for = acts_for.map_err(|error| WebHdfsError::parameter("doas", error.message))?;
    Ok(Identity::new(method, user, acts_for))
}

impl<'a> Sender<'a> {
    /// As in HDFS, `user.name` has no effect. The caller checks [`Self::claims_proxy`].
    pub async fn verify(
        backend: &dyn Backend,
        route: Route,
        credentials: Credentials<'a>,
        params: &Params<'_>,
        client: &Client,
    ) -> Result<Self, WebHdfsError> {
        let (policy, doas, mut reply) = (backend.security(), params.get("doas"), Vec::new());
        let identity = match (credentials, &policy.kerberos, &policy.service_accounts) {
            (Credentials::Delegation(text), ..) => token_owner(backend, route, text).await?,
            (Credentials::Account(text), _, Some(accounts)) => {
                let user =
                    accounts.user_of(text, client.peer().ip()).await.map_err(
                        |error| match error.kind {
                            ErrorKind::AccessControl => {
                                WebHdfsError::unauthenticated(error.message)
                            }
                            _ => error.into(),
                        },
                    )?;
                identity_of(AuthMethod::ServiceAccount, &user, params)?
            }
            (Credentials::Negotiate(text), Some(kerberos), _) => {
                let token = STANDARD.decode(text).map_err(|_| denied("SPNEGO needs Base64"))?;
                let mut check = Box::pin(kerberos.acceptor.accept_http(token));
                let (accepted, _) =
                    client.anonymous_share(Lane::Handshakes).run(check.as_mut()).await;
                let accepted = accepted.map_err(|error| match error.kind {
                    metafs_gssapi::ErrorKind::Busy => WebHdfsError::busy(error.message),
                    metafs_gssapi::ErrorKind::LockedOut => {
                        FsError::new(ErrorKind::Standby, error.message).into()
                    }
                    _ => denied(error.message),
                })?;
                reply = accepted.reply;
                Identity::kerberos(&kerberos.rules, &accepted.principal, doas)?
            }
            (Credentials::Cookie(text), Some(kerberos), _) => {
                let principal = signed(backend, Kind::Cookie, text)?.principal;
                let principal = principal.ok_or_else(|| missing(backend))?;
                Identity::kerberos(&kerberos.rules, &principal, doas)?
            }
            (Credentials::Pass(text), ..) => signed(backend, Kind::Pass, text)?,
            (Credentials::None, Some(_), _) if route == Route::SignIn => {
                return Err(WebHdfsError::unauthenticated(
                    "The browser has sent no Kerberos ticket. Run kinit, and allow SPNEGO for this \
                     host in the browser's settings.",
                ));
            }
            _ => return Err(missing(backend)),
        };
        let sender = Self { identity, credentials, reply };
        let user = &sender.identity.user;
        // HDFS ignores this, so that a proxy acts with its own permissions by mistake.
        if !sender.claims_proxy() && doas.is_some_and(|other| other != user) {
            return Err(denied(format!(
                "The token is for {user}, and cannot act for another user"
            )));
        }
        if route.is_in_session() && params.get("user.name").is_some_and(|name| name != user) {
            return Err(WebHdfsError::unauthenticated("Another user has signed in"));
        }
        Ok(sender)
    }

    /// Whether a proxy user is only a claim. That of a token was checked when it was issued.
    pub fn claims_proxy(&self) -> bool {
        !matches!(self.credentials, Credentials::Delegation(_) | Credentials::Pass(_))
    }

    /// Whether a member sends the request for a visitor of the web page.
    pub fn has_pass(&self) -> bool {
        matches!(self.credentials, Credentials::Pass(_))
    }

    /// `None`: this server has no keys yet.
    pub(super) fn sign(&self, backend: &dyn Backend, kind: Kind) -> Option<String> {
        Some(kind.sign(
            &security::keys(backend).ok()?.delegation,
            &self.identity,
            backend.time_ms(),
        ))
    }

    /// See [`metafs_auth::Visitor::pass`]. A pass does not get a newer one.
    pub fn pass(&self, backend: &dyn Backend) -> Option<HeaderValue> {
        let text = match self.credentials {
            Credentials::Pass(_) => return None,
            // The leader may know that it is cancelled.
            Credentials::Delegation(token) => format!("Bearer {token}"),
            _ => format!("{PASS_SCHEME} {}", self.sign(backend, Kind::Pass)?),
        };
        let mut header = HeaderValue::try_from(text).ok()?;
        header.set_sensitive(true);
        Some(header)
    }

    /// `None`: the web page sends its pass again, and must not get a token for it.
    pub async fn redirect_tokens(
        &self,
        backend: &dyn Backend,
    ) -> Result<Option<Box<RedirectTokens>>, FsError> {
        let issue = |lifetime| tokens::issue_for_redirect(backend, &self.identity, lifetime);
        let (own, datanode) = match self.credentials {
            Credentials::Pass(_) => return Ok(None),
            Credentials::Delegation(text) => (text.to_owned(), text.to_owned()),
            _ => (issue(OWN_REDIRECT).await?.to_url(), issue(DATANODE_REDIRECT).await?.to_url()),
        };
        Ok(Some(Box::new(RedirectTokens { own, datanode })))
    }
}

fn signed(backend: &dyn Backend, kind: Kind, text: &str) -> Result<Identity, WebHdfsError> {
    let keys = security::keys(backend).ok();
    keys.and_then(|keys| kind.verify(&keys.delegation, text, backend.time_ms()))
        .ok_or_else(|| WebHdfsError::unauthenticated("The session is invalid, or has expired"))
}

async fn token_owner(backend: &dyn Backend, route: Route, text: &str) -> Result<Identity, FsError> {
    let token = Token::from_url(text)?;
    if route == Route::Files {
        return tokens::verify(backend, &token).await;
    }
    // The overview and monitoring work without a leader too.
    let (identity, password) = tokens::password(backend, &token.identifier).await?;
    match password.ct_eq(&token.password).into() {
        true => Ok(identity),
        false => Err(FsError::new(ErrorKind::InvalidToken, "The token has a wrong password")),
    }
}
