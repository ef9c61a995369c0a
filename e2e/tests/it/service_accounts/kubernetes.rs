//! ServiceAccounts in the API server of `METAFS_TEST_KUBECONFIG`.

use anyhow::Context as _;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use reqwest::{Certificate, Client, Identity};
use serde_json::{Value, json};

/// A new namespace, and an administrator's client.
pub struct Kubernetes {
    pub url: String,
    pub ca: Vec<u8>,
    pub namespace: String,
    client: Client,
}

impl Kubernetes {
    pub async fn with_accounts(accounts: &[&str]) -> anyhow::Result<Self> {
        let path = std::env::var("METAFS_TEST_KUBECONFIG")
            .context("set METAFS_TEST_KUBECONFIG to what `e2e/up --control-plane-only` prints")?;
        let config: Value = serde_yaml::from_str(&std::fs::read_to_string(path)?)?;
        let (cluster, user) = (&config["clusters"][0]["cluster"], &config["users"][0]["user"]);
        let decode = |value: &Value| STANDARD.decode(value.as_str().unwrap_or_default());
        let ca = decode(&cluster["certificate-authority-data"])?;
        let pem = [decode(&user["client-certificate-data"])?, decode(&user["client-key-data"])?];
        let client = metafs_tls::http_client()
            .no_proxy()
            .tls_certs_merge([Certificate::from_pem(&ca)?])
            .identity(Identity::from_pem(&pem.concat())?)
            .build()?;
        let url = cluster["server"].as_str().context("no server")?.to_owned();
        let this = Self { url, ca, namespace: format!("jobs-{}", rand::random::<u32>()), client };
        this.create("/api/v1/namespaces", json!({"metadata": {"name": this.namespace}})).await?;
        for name in accounts {
            this.create(&this.accounts(), json!({"metadata": {"name": name}})).await?;
        }
        Ok(this)
    }

    /// Without audiences, the token is for the API server.
    pub async fn token(&self, account: &str, audiences: &[&str]) -> anyhow::Result<String> {
        let path = format!("{}/{account}/token", self.accounts());
        let answer = self.create(&path, json!({"spec": {"audiences": audiences}})).await?;
        Ok(answer["status"]["token"].as_str().context("no token")?.to_owned())
    }

    pub async fn allow_reviews(&self, account: &str) -> anyhow::Result<()> {
        let binding = json!({
            "metadata": {"name": self.namespace},
            "roleRef": {"kind": "ClusterRole", "name": "system:auth-delegator"},
            "subjects": [{"kind": "ServiceAccount", "namespace": self.namespace, "name": account}],
        });
        let path = "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings";
        self.create(path, binding).await.map(drop)
    }

    pub async fn delete(&self, account: &str) -> anyhow::Result<()> {
        let url = format!("{}{}/{account}", self.url, self.accounts());
        self.client.delete(url).send().await?.error_for_status()?;
        Ok(())
    }

    fn accounts(&self) -> String {
        format!("/api/v1/namespaces/{}/serviceaccounts", self.namespace)
    }

    async fn create(&self, path: &str, object: Value) -> anyhow::Result<Value> {
        let answer = self.client.post(format!("{}{path}", self.url)).json(&object).send().await?;
        anyhow::ensure!(answer.status().is_success(), "{path}: {}", answer.text().await?);
        Ok(answer.json().await?)
    }
}
