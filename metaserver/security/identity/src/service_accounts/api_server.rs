//! Creates TokenReviews. Kubernetes replaces the server's credentials, so each call reads them.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, ensure};
use parking_lot::Mutex;
use reqwest::{Certificate, Client, StatusCode};
use serde_json::{Value, json};

const TIMEOUT: Duration = Duration::from_secs(5);
const MAX_ANSWER_BYTES: usize = 256 << 10;

/// The API server of a Kubernetes cluster.
pub struct ApiServer {
    url: String,
    ca_file: PathBuf,
    token_file: PathBuf,
    /// The client, and the certificates that it trusts.
    client: Mutex<Option<(Client, String)>>,
}

impl ApiServer {
    pub fn new(url: &str, ca_file: PathBuf, token_file: PathBuf) -> Self {
        let url = url.trim_end_matches('/').to_owned();
        Self { url, ca_file, token_file, client: Mutex::default() }
    }

    /// The URL for the pod in which this process runs.
    pub fn url_in_pod() -> Option<String> {
        let host = std::env::var("KUBERNETES_SERVICE_HOST").ok()?;
        let port = std::env::var("KUBERNETES_SERVICE_PORT").ok()?;
        let host = if host.contains(':') { format!("[{host}]") } else { host };
        Some(format!("https://{host}:{port}"))
    }

    /// Checks that reviews work, with the server's own token.
    pub async fn check(&self) -> anyhow::Result<()> {
        self.review(read(&self.token_file).await?.trim(), &[]).await.map(drop)
    }

    /// Returns the `status` of the review.
    pub(crate) async fn review(&self, token: &str, audiences: &[&str]) -> anyhow::Result<Value> {
        let review = json!({
            "apiVersion": "authentication.k8s.io/v1",
            "kind": "TokenReview",
            "spec": {"token": token, "audiences": audiences},
        });
        let url = format!("{}/apis/authentication.k8s.io/v1/tokenreviews", self.url);
        let (client, own_token) = (self.client().await?, read(&self.token_file).await?);
        let mut answer =
            client.post(url).bearer_auth(own_token.trim()).json(&review).send().await?;
        let status = answer.status();
        ensure!(
            status != StatusCode::FORBIDDEN,
            "the server's ServiceAccount may not create TokenReviews: bind it to the ClusterRole \
             system:auth-delegator"
        );
        ensure!(status.is_success(), "{} answers {status}", self.url);
        let mut body = Vec::new();
        while let Some(chunk) = answer.chunk().await? {
            body.extend_from_slice(&chunk);
            ensure!(body.len() <= MAX_ANSWER_BYTES, "the answer of {} is too long", self.url);
        }
        let review = serde_json::from_slice::<Value>(&body).ok();
        let status = review.and_then(|review| review.get("status").cloned());
        status.with_context(|| format!("the answer of {} is no TokenReview", self.url))
    }

    async fn client(&self) -> anyhow::Result<Client> {
        let pem = read(&self.ca_file).await?;
        let mut kept = self.client.lock();
        if let Some((client, _)) = kept.as_ref().filter(|(_, trusted)| *trusted == pem) {
            return Ok(client.clone());
        }
        let roots = Certificate::from_pem_bundle(pem.as_bytes()).unwrap_or_default();
        ensure!(!roots.is_empty(), "{} has no certificate in PEM", self.ca_file.display());
        let builder = metafs_tls::http_client()
            .no_proxy()
            .redirect(reqwest::redirect::Policy::none())
            .timeout(TIMEOUT);
        let client = builder.tls_certs_merge(roots).build()?;
        *kept = Some((client.clone(), pem));
        Ok(client)
    }
}

async fn read(file: &Path) -> anyhow::Result<String> {
    let text =
        tokio::fs::read(file).await.and_then(|bytes| metafs_settings_file::text::decode(&bytes));
    text.with_context(|| format!("cannot read {}", file.display()))
}
