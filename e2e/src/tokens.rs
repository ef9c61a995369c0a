//! Gets, renews, cancels and uses delegation tokens of one user, over WebHDFS.

use anyhow::{Context as _, ensure};
use serde_json::Value;

use crate::kdc::Kdc;
use crate::server::Server;
use crate::webhdfs::{CallError, Client};

/// The owner and the renewer.
const USER: &str = "alice";

/// Returns a new token, in its form for URLs.
pub async fn get(kdc: &Kdc, server: &Server) -> anyhow::Result<String> {
    let body = negotiate(kdc, server, "GET", &format!("GETDELEGATIONTOKEN&renewer={USER}")).await?;
    let answer: Value = serde_json::from_str(&body)?;
    Ok(answer["Token"]["urlString"].as_str().context(body)?.to_owned())
}

pub async fn renew(kdc: &Kdc, server: &Server, token: &str) -> anyhow::Result<()> {
    negotiate(kdc, server, "PUT", &format!("RENEWDELEGATIONTOKEN&token={token}")).await.map(drop)
}

pub async fn cancel(kdc: &Kdc, server: &Server, token: &str) -> anyhow::Result<()> {
    negotiate(kdc, server, "PUT", &format!("CANCELDELEGATIONTOKEN&token={token}")).await.map(drop)
}

/// Sends one read with the token. Returns false for InvalidToken.
pub async fn is_accepted(server: &Server, token: &str) -> Result<bool, CallError> {
    let query = format!("op=GETFILESTATUS&delegation={token}");
    match Client::of(server.webhdfs_address(), USER).attempt("GET", "/", &query, b"").await {
        Err(CallError::Exception(error)) if error.message.contains("InvalidToken") => Ok(false),
        result => result.map(|_| true),
    }
}

async fn negotiate(kdc: &Kdc, server: &Server, method: &str, op: &str) -> anyhow::Result<String> {
    let mut curl = kdc.command(USER, "curl");
    curl.args([
        "-sS",
        "--noproxy",
        "*",
        "--fail-with-body",
        "--negotiate",
        "-u",
        ":",
        "-X",
        method,
    ]);
    let url = format!("http://{}/webhdfs/v1/?op={op}", server.webhdfs_address());
    let output = curl.arg(url).output().await.context("cannot run curl")?;
    ensure!(output.status.success(), "{op} has failed: {output:?}");
    Ok(String::from_utf8(output.stdout)?)
}
