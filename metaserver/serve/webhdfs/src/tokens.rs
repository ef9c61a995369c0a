//! Issues, renews and cancels delegation tokens, in a secure cluster.

use metafs_auth::{Identifier, Identity, Token, tokens};
use metafs_frontend::Backend;
use metafs_namespace::{ErrorKind, FsError};
use metafs_types::token::{SWEBHDFS_KIND, WEBHDFS_KIND};
use serde_json::json;

use crate::auth::verify::Sender;
use crate::error::WebHdfsError;
use crate::ops::Op;
use crate::params::Params;
use crate::request::{Origin, Outcome};

/// Maximum length of a token's kind and service.
const MAX_LABEL: usize = 255;

pub(crate) async fn run(
    backend: &dyn Backend,
    op: Op,
    params: &Params<'_>,
    caller: &Identity,
    origin: &Origin<'_>,
) -> Result<Outcome, WebHdfsError> {
    refuse_pass(origin)?;
    if op == Op::GetDelegationToken {
        return issue(backend, params, caller, origin).await;
    }
    let token = Token::from_url(params.required("token", op.name())?)?;
    let outcome = if op == Op::RenewDelegationToken {
        Outcome::json(crate::json::single("long", &tokens::renew(backend, caller, &token).await?))
    } else {
        tokens::cancel(backend, caller, &token).await?;
        Outcome::empty()
    };
    Ok(about(&token, outcome))
}

async fn issue(
    backend: &dyn Backend,
    params: &Params<'_>,
    caller: &Identity,
    origin: &Origin<'_>,
) -> Result<Outcome, WebHdfsError> {
    if params.get("delegation").is_some() {
        let error = WebHdfsError::illegal_argument("delegation parameter is not null.");
        return Err(WebHdfsError { kind: Some(ErrorKind::AccessControl), ..error });
    }
    let given = |name| params.get(name).filter(|value| *value != "null");
    let label = |name, default| match given(name).unwrap_or(default) {
        value if value.len() <= MAX_LABEL => Ok(value.to_owned()),
        _ => Err(WebHdfsError::parameter(name, format!("It has more than {MAX_LABEL} bytes"))),
    };
    let kind = label("kind", if origin.is_tls { SWEBHDFS_KIND } else { WEBHDFS_KIND })?;
    let service = label("service", "")?;
    let renewer = given("renewer").unwrap_or(&caller.user);
    let token = Token { kind, service, ..tokens::issue(backend, caller, renewer).await? };
    let answer = json!({"Token": {"urlString": token.to_url()}});
    Ok(about(&token, Outcome::json(answer.to_string().into())))
}

/// Issues a token for `hdfs://` that the caller can renew, and says for which user it is.
pub(crate) async fn exchange(
    backend: &dyn Backend,
    caller: &Identity,
    origin: &Origin<'_>,
) -> Result<Outcome, WebHdfsError> {
    refuse_pass(origin)?;
    let token = tokens::issue(backend, caller, &caller.user).await?;
    let answer = json!({"Token": {"urlString": token.to_url()}, "user": &*caller.user});
    Ok(about(&token, Outcome::json(answer.to_string().into())))
}

fn refuse_pass(origin: &Origin<'_>) -> Result<(), FsError> {
    match origin.sender.is_some_and(Sender::has_pass) {
        true => Err(FsError::new(ErrorKind::AccessControl, "The web page cannot manage tokens")),
        false => Ok(()),
    }
}

/// The audit log gets the identifier, which is not secret.
fn about(token: &Token, outcome: Outcome) -> Outcome {
    Outcome { src: Identifier::decode(&token.identifier).ok().map(|id| id.to_string()), ..outcome }
}
