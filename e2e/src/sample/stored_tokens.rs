//! The delegation tokens in the volume of a sample. Its server authenticates only for them.

use anyhow::{Context as _, ensure};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::stages;
use crate::cluster::{Cluster, TIMEOUT};
use crate::security::{Options, Security};
use crate::server::Server;
use crate::tokens;

/// The tokens must be valid whenever the tests run.
const CENTURY_SECONDS: u32 = 100 * 365 * 24 * 60 * 60;

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct StoredTokens {
    /// It opens the keys in the volume.
    cluster_key: String,
    renewed: String,
    cancelled: String,
}

impl StoredTokens {
    /// Lets a stopped server issue them, and stops it again.
    pub(super) async fn issue(server: &mut Server) -> anyhow::Result<Self> {
        let security = start_with_kerberos(server).await?;
        let kdc = security.kdc()?;
        let (renewed, cancelled) =
            (tokens::get(kdc, server).await?, tokens::get(kdc, server).await?);
        tokens::renew(kdc, server, &renewed).await?;
        tokens::cancel(kdc, server, &cancelled).await?;
        server.terminate(TIMEOUT).await?;
        server.configure("security: null")?;
        let cluster_key = std::fs::read_to_string(server.dir().join("key"))?;
        Ok(Self { cluster_key, renewed, cancelled })
    }

    /// Lets an empty cluster take over from a NameNode that has issued them, and stops it.
    pub(super) async fn inherit(cluster: &mut Cluster) -> anyhow::Result<Self> {
        cluster.server_mut(0).terminate(TIMEOUT).await?;
        let _security = start_with_kerberos(cluster.server_mut(0)).await?;
        let hdfs = stages::hdfs_sample("tokens");
        cluster.metactl_ok(["move-in", "import", &hdfs, "--image", "11"]).await?;
        cluster.metactl_ok(["move-in", "follow", &hdfs, "--once"]).await?;
        let server = cluster.server_mut(0);
        stages::take_over(server).await?;
        server.terminate(TIMEOUT).await?;
        let all = std::fs::read_to_string(format!("{hdfs}/tokens.tsv"))?;
        let token = |name| {
            let line = all.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('\t'));
            line.map(String::from).context("no such token")
        };
        let cluster_key = std::fs::read_to_string(server.dir().join("key"))?;
        Ok(Self { cluster_key, renewed: token("early")?, cancelled: token("early-cancelled")? })
    }

    /// Starts a server that has the volume, and checks that it knows the tokens.
    pub async fn ensure_known_by(&self, server: &mut Server) -> anyhow::Result<()> {
        std::fs::write(server.dir().join("key"), &self.cluster_key)?;
        let security = start_with_kerberos(server).await?;
        ensure!(tokens::is_accepted(server, &self.renewed).await?, "a valid token is refused");
        tokens::cancel(security.kdc()?, server, &self.renewed).await?;
        for token in [&self.renewed, &self.cancelled] {
            ensure!(!tokens::is_accepted(server, token).await?, "a cancelled token is accepted");
        }
        Ok(())
    }
}

async fn start_with_kerberos(server: &mut Server) -> anyhow::Result<Security> {
    // The user of the tests may cancel the tokens of the NameNode, as their owner.
    let rules = ["RULE:[1:$1@$0](ann@EXAMPLE.COM)s/.*/alice/", "RULE:[1:$1]", "RULE:[2:$1]"];
    let more = json!({"tls": null, "kerberos": {"authToLocal": rules}, "tokens": {
        "maxLifetimeSeconds": CENTURY_SECONDS,
        "renewIntervalSeconds": CENTURY_SECONDS,
        "keyIntervalSeconds": CENTURY_SECONDS,
    }});
    let options = Options { more: more.to_string(), ..Options::default() };
    let security = Security::start(server.dir(), &[server.rpc_address().ip()], options).await?;
    server.configure(&security.server_config()?)?;
    server.start()?;
    server.wait_until_ready(TIMEOUT).await?;
    Ok(security)
}
