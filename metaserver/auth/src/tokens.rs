//! Issues, verifies, renews and cancels delegation tokens, for both protocols.
//!
//! InvalidToken ends a job. So each function first catches up with the leader, and fails with
//! Standby or Retriable if it cannot. Some messages have Hadoop's words, which programs match.

use std::time::Duration;

use metafs_cluster_key::same_mac;
use metafs_frontend::security::housekeeping::update_keys;
use metafs_frontend::security::{keys, millis};
use metafs_frontend::{Backend, Freshness};
use metafs_namespace::principal::check_name;
use metafs_namespace::token_keys::{Key, MAX_UNSTORED_LIFETIME};
use metafs_namespace::tokens::{self, StoredToken, TokenId, TokenOp};
use metafs_namespace::{ErrorKind, FsError};
use metafs_types::token::{HDFS_KIND, Identifier, Token};
use ring::{digest, hmac};

use crate::identity::{AuthMethod, Identity};

/// The sequence number of the tokens of [`issue_for_redirect`].
const NOT_STORED: i32 = 0;

/// Issues a token of the kind for `hdfs://`, without a service. `renewer` may be a principal.
///
/// # Errors
/// AccessControl for a caller that has only a token; Io at the user's limit.
pub async fn issue(
    backend: &dyn Backend,
    caller: &Identity,
    renewer: &str,
) -> Result<Token, FsError> {
    require_credentials(backend, caller, "issued")?;
    let (security, policy) = (backend.security(), &backend.security().tokens);
    let renewer = if renewer.is_empty() { String::new() } else { security.short_name(renewer)? };
    backend.catch_up(Freshness::Linearizable).await?;
    let key = signing_key(backend).await?;
    let identifier = Identifier {
        renewer,
        sequence: rand::random_range(1..=i32::MAX),
        ..identifier(backend, caller, &key, policy.max_lifetime)?
    };
    let token = sign(&key, &identifier);
    let expires_ms = next_expiry(backend, &identifier);
    let stored = StoredToken { owner: identifier.owner, expires_ms };
    let (id, limit) = (id_of(&token.identifier), policy.max_per_user);
    backend.change_tokens(TokenOp::Issue { id, token: stored, limit }).await?;
    Ok(token)
}

/// Issues a token without a write, on any member. It cannot be renewed or cancelled.
///
/// # Errors
/// AccessControl for a caller that has only a token: the redirect must carry that one.
pub async fn issue_for_redirect(
    backend: &dyn Backend,
    caller: &Identity,
    lifetime: Duration,
) -> Result<Token, FsError> {
    require_credentials(backend, caller, "issued")?;
    let policy = &backend.security().tokens;
    let lifetime =
        lifetime.min(policy.renew_interval).min(policy.max_lifetime).min(MAX_UNSTORED_LIFETIME);
    let key = signing_key(backend).await?;
    Ok(sign(&key, &identifier(backend, caller, &key, lifetime)?))
}

/// Returns whose token has this identifier, and the password that the client must prove to know.
///
/// A member that cannot reach the leader accepts what is valid in its own state, because some
/// clients try no other server after a failed handshake.
///
/// # Errors
/// InvalidToken.
pub async fn password(
    backend: &dyn Backend,
    identifier: &[u8],
) -> Result<(Identity, Vec<u8>), FsError> {
    check_not_following(backend)?;
    let identifier = Identifier::decode(identifier)?;
    let lag = backend.catch_up(Freshness::Relayed).await.err();
    look_up(backend, &identifier).map_err(|error| lag.unwrap_or(error))
}

/// The token is one of HDFS as long as the cluster follows that. After InvalidToken, its client
/// would not try the NameNodes.
fn check_not_following(backend: &dyn Backend) -> Result<(), FsError> {
    let message = "This server is a standby: it follows an HDFS, and knows none of its tokens";
    if backend.is_passive() { Err(FsError::new(ErrorKind::Standby, message)) } else { Ok(()) }
}

/// Like [`password`], in the applied state.
fn look_up(backend: &dyn Backend, identifier: &Identifier) -> Result<(Identity, Vec<u8>), FsError> {
    let token = sign_again(backend, identifier)?;
    let id = id_of(&token.identifier);
    let expires_ms = if identifier.sequence == NOT_STORED {
        identifier.max_ms
    } else {
        let stored = backend.applied(|view| Ok(tokens::find(view.rows(), &id)?))?;
        let unknown = "can't be found in cache: it has expired, or was cancelled";
        stored.ok_or_else(|| invalid(identifier, unknown))?.expires_ms
    };
    if expires_ms < backend.time_ms() {
        return Err(invalid(identifier, "has expired"));
    }
    let Identifier { owner, real_user, .. } = identifier;
    let client = if real_user.is_empty() { owner } else { real_user };
    Ok((Identity::new(AuthMethod::Token, client, Some(owner)), token.password))
}

/// Returns whose token it is.
///
/// # Errors
/// InvalidToken.
pub async fn verify(backend: &dyn Backend, token: &Token) -> Result<Identity, FsError> {
    check_not_following(backend)?;
    let identifier = Identifier::decode(&token.identifier)?;
    backend.catch_up(Freshness::Relayed).await?;
    let (identity, password) = look_up(backend, &identifier)?;
    if !same_mac(&password, &token.password) {
        return Err(invalid(&identifier, "has a wrong password"));
    }
    Ok(identity)
}

/// Renews a token for its renewer. Returns its new expiry, ms since the epoch.
///
/// # Errors
/// AccessControl; InvalidToken.
pub async fn renew(
    backend: &dyn Backend,
    caller: &Identity,
    token: &Token,
) -> Result<i64, FsError> {
    require_credentials(backend, caller, "renewed")?;
    let identifier = genuine(backend, caller, token).await?;
    let (user, renewer) = (&caller.user, &identifier.renewer);
    if user != renewer {
        let problem = match renewer.as_str() {
            "" => "without a renewer".to_owned(),
            _ => format!("with non-matching renewer {renewer}"),
        };
        return Err(denied(format!("{user} tries to renew a token ({identifier}) {problem}")));
    }
    let expires_ms = next_expiry(backend, &identifier);
    backend.change_tokens(TokenOp::Renew { id: id_of(&token.identifier), expires_ms }).await?;
    Ok(expires_ms)
}

/// Cancels a token for its owner or its renewer.
///
/// # Errors
/// AccessControl; InvalidToken.
pub async fn cancel(
    backend: &dyn Backend,
    caller: &Identity,
    token: &Token,
) -> Result<(), FsError> {
    let (user, identifier) = (&caller.user, genuine(backend, caller, token).await?);
    if *user != identifier.owner && *user != identifier.renewer {
        return Err(denied(format!("{user} is not authorized to cancel the token ({identifier})")));
    }
    backend.change_tokens(TokenOp::Cancel { id: id_of(&token.identifier) }).await.map(drop)
}

/// Otherwise a stolen token could be extended for ever.
fn require_credentials(
    backend: &dyn Backend,
    caller: &Identity,
    action: &str,
) -> Result<(), FsError> {
    match caller.method {
        AuthMethod::Kerberos | AuthMethod::ServiceAccount if backend.security().is_on() => Ok(()),
        _ => Err(denied(format!(
            "Delegation Token can be {action} only with kerberos or web authentication"
        ))),
    }
}

/// Returns the token with its right password.
fn sign_again(backend: &dyn Backend, identifier: &Identifier) -> Result<Token, FsError> {
    if !backend.security().is_on() {
        return Err(invalid(identifier, "is of no use: this cluster does not authenticate"));
    }
    if identifier.max_ms < backend.time_ms() {
        return Err(invalid(identifier, "has expired: its maximum lifetime has ended"));
    }
    let keys = &keys(backend)?.delegation;
    let key = match identifier.sequence {
        NOT_STORED => keys.recent(identifier.key_id, backend.time_ms()),
        _ => keys.get(identifier.key_id),
    };
    match key {
        Some(key) => Ok(sign(key, identifier)),
        None => Err(invalid(identifier, "can't be found in cache: this cluster lacks its key")),
    }
}

/// Checks the password of a token that `caller` wants to change.
async fn genuine(
    backend: &dyn Backend,
    caller: &Identity,
    token: &Token,
) -> Result<Identifier, FsError> {
    let identifier = Identifier::decode(&token.identifier)?;
    backend.catch_up(Freshness::Linearizable).await?;
    if !same_mac(&sign_again(backend, &identifier)?.password, &token.password) {
        let user = &caller.user;
        return Err(denied(format!("{user} has sent a token ({identifier}) with wrong password")));
    }
    Ok(identifier)
}

async fn signing_key(backend: &dyn Backend) -> Result<Key, FsError> {
    // The first client may come before the leader's periodic work.
    if keys(backend).is_err() {
        update_keys(backend).await?;
    }
    Ok(keys(backend)?.delegation.current().clone())
}

fn identifier(
    backend: &dyn Backend,
    caller: &Identity,
    key: &Key,
    lifetime: Duration,
) -> Result<Identifier, FsError> {
    caller.real_user.iter().chain([&caller.user]).try_for_each(|name| check_name(name))?;
    let issued_ms = backend.time_ms();
    Ok(Identifier {
        owner: caller.user.to_string(),
        renewer: String::new(),
        real_user: caller.real_user.as_deref().unwrap_or_default().to_owned(),
        issued_ms,
        max_ms: issued_ms.saturating_add(millis(lifetime)),
        sequence: NOT_STORED,
        key_id: key.id,
    })
}

fn next_expiry(backend: &dyn Backend, identifier: &Identifier) -> i64 {
    let interval_ms = millis(backend.security().tokens.renew_interval);
    backend.time_ms().saturating_add(interval_ms).min(identifier.max_ms)
}

pub(crate) fn sign(key: &Key, identifier: &Identifier) -> Token {
    let identifier = identifier.encode();
    let code = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &key.secret), &identifier);
    Token { identifier, password: code.as_ref().into(), kind: HDFS_KIND.into(), ..Token::default() }
}

fn id_of(identifier: &[u8]) -> TokenId {
    let digest = digest::digest(&digest::SHA256, identifier);
    std::array::from_fn(|at| digest.as_ref()[at])
}

fn invalid(identifier: &Identifier, problem: &str) -> FsError {
    FsError::new(ErrorKind::InvalidToken, format!("Token ({identifier}) {problem}"))
}

fn denied(message: String) -> FsError {
    FsError::new(ErrorKind::AccessControl, message)
}
