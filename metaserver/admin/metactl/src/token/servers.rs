//! Gets, renews and cancels delegation tokens at whichever server leads.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context as _;
use metafs_types::token::{Identifier, Token};
use reqwest::{Certificate, Client, Method, RequestBuilder, StatusCode, Url};
use serde_json::Value;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// A server may wait for the API server.
const TIMEOUT: Duration = Duration::from_secs(15);
const MAX_ANSWER_BYTES: usize = 64 << 10;

/// Why a call has failed. No message contains a token.
#[derive(Debug, thiserror::Error)]
pub(super) enum CallError {
    /// The account is known, but may not do this, or the delegation token is not valid.
    #[error("{0}")]
    Denied(String),
    /// The account's token or an option is wrong.
    #[error("{0}")]
    Failed(String),
    #[error("{0}")]
    Unavailable(String),
}

pub(super) fn parse_url(text: &str) -> Result<Url, &'static str> {
    let url = Url::parse(text).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
    url.ok_or("it must have the form https://HOST:PORT")
}

pub(super) struct Servers {
    /// The one that has answered last comes first.
    urls: Vec<Url>,
    ca_file: Option<PathBuf>,
    account_token_file: PathBuf,
}

impl Servers {
    pub(super) fn new(
        urls: Vec<Url>,
        ca_file: Option<PathBuf>,
        account_token_file: PathBuf,
    ) -> Self {
        if urls.iter().any(|url| url.scheme() == "http") {
            eprintln!("warning: with http://, the tokens cross the network in clear");
        }
        Self { urls, ca_file, account_token_file }
    }

    pub(super) async fn exchange(&mut self) -> Result<(Token, Identifier), CallError> {
        let answer = self.call(Method::POST, "/metafs/v1/token").await?;
        Token::from_url(answer["Token"]["urlString"].as_str().unwrap_or_default())
            .and_then(|token| Identifier::decode(&token.identifier).map(|id| (token, id)))
            .map_err(|_| CallError::Failed("the server's answer has no token".into()))
    }

    /// Returns the new expiry, ms since the epoch.
    pub(super) async fn renew(&mut self, token: &Token) -> Result<i64, CallError> {
        let expiry = self.change("RENEWDELEGATIONTOKEN", token).await?["long"].as_i64();
        expiry.ok_or_else(|| CallError::Failed("the server's answer has no expiry".into()))
    }

    pub(super) async fn cancel(&mut self, token: &Token) -> Result<(), CallError> {
        self.change("CANCELDELEGATIONTOKEN", token).await.map(drop)
    }

    async fn change(&mut self, op: &str, token: &Token) -> Result<Value, CallError> {
        self.call(Method::PUT, &format!("/webhdfs/v1/?op={op}&token={}", token.to_url())).await
    }

    async fn call(&mut self, method: Method, path: &str) -> Result<Value, CallError> {
        // Kubernetes replaces both files while this command runs.
        let failed = |error| CallError::Failed(format!("{error:#}"));
        let client = self.client().map_err(failed)?;
        let bearer = read(&self.account_token_file).map_err(failed)?;
        let (mut causes, mut has_failed) = (Vec::new(), false);
        for _ in 0..self.urls.len() {
            let server = self.urls[0].origin().ascii_serialization();
            let request = client.request(method.clone(), format!("{server}{path}"));
            let answer = send(request.bearer_auth(bearer.trim())).await;
            let answer = answer.map_err(|error| CallError::Unavailable(format!("{error:#}")));
            match answer.and_then(|(status, body)| interpret(status, body)) {
                Err(error @ (CallError::Failed(_) | CallError::Unavailable(_))) => {
                    has_failed |= matches!(error, CallError::Failed(_));
                    causes.push(format!("{server}: {error}"));
                }
                outcome => return outcome,
            }
            self.urls.rotate_left(1);
        }
        let kind = if has_failed { CallError::Failed } else { CallError::Unavailable };
        Err(kind(causes.join("; ")))
    }

    fn client(&self) -> anyhow::Result<Client> {
        let mut builder = metafs_tls::http_client()
            .no_proxy()
            .redirect(reqwest::redirect::Policy::none())
            .connect_timeout(CONNECT_TIMEOUT)
            .timeout(TIMEOUT);
        if let Some(file) = &self.ca_file {
            let roots = Certificate::from_pem_bundle(read(file)?.as_bytes()).unwrap_or_default();
            anyhow::ensure!(!roots.is_empty(), "{} has no certificate in PEM", file.display());
            builder = builder.tls_certs_merge(roots);
        } else {
            builder = builder.tls_certs_merge(metafs_tls::public_authorities());
        }
        Ok(builder.build()?)
    }
}

fn read(file: &Path) -> anyhow::Result<String> {
    metafs_settings_file::text::read(file)
        .with_context(|| format!("cannot read {}", file.display()))
}

/// The errors leave out the URL, which has the token.
async fn send(request: RequestBuilder) -> anyhow::Result<(StatusCode, Value)> {
    let mut answer = request.send().await.map_err(reqwest::Error::without_url)?;
    let mut body = Vec::new();
    while let Some(chunk) = answer.chunk().await.map_err(reqwest::Error::without_url)? {
        body.extend_from_slice(&chunk);
        anyhow::ensure!(body.len() <= MAX_ANSWER_BYTES, "the answer is too long");
    }
    Ok((answer.status(), serde_json::from_slice(&body).unwrap_or_default()))
}

fn interpret(status: StatusCode, body: Value) -> Result<Value, CallError> {
    if status.is_success() {
        return Ok(body);
    }
    let field = |name: &str| body["RemoteException"][name].as_str();
    let message = field("message").map_or_else(|| status.to_string(), str::to_owned);
    Err(match (status.as_u16(), field("exception").unwrap_or_default()) {
        (500.., _) | (_, "StandbyException" | "RetriableException") => {
            CallError::Unavailable(message)
        }
        (403, "InvalidToken" | "AccessControlException") => CallError::Denied(message),
        _ => CallError::Failed(message),
    })
}
