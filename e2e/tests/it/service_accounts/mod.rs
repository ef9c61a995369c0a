//! Authentication without a KDC: `metactl token`, servers and a real API server.

mod kubernetes;

use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use metafs_e2e::cluster::{Cluster, Options, TIMEOUT, with_cluster};
use metafs_e2e::daemon;
use metafs_e2e::security::{self, Authentication};
use metafs_e2e::server::{Server, ports};
use metafs_e2e::wait::eventually;
use metafs_e2e::webhdfs::{CallError, Client};
use metafs_namespace::Settings;
use metafs_types::token::Token;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;
use tokio::process::Command;

use crate::security_problems::{credentials, wait_for_no_problem, wait_for_problem};
use kubernetes::Kubernetes;

const RENEW_INTERVAL: Duration = Duration::from_secs(10);

/// The accounts `etl` and `deleted` are the user ann. The servers have the account `server`.
async fn with_accounts(
    servers: usize,
    test: impl AsyncFnOnce(&mut Cluster, &Kubernetes) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let kubernetes = Kubernetes::with_accounts(&["server", "etl", "deleted", "unmapped"]).await?;
    let dir = tempfile::tempdir()?;
    let [ca_file, token_file] = ["ca", "token"].map(|name| dir.path().join(name));
    std::fs::write(&ca_file, &kubernetes.ca)?;
    std::fs::write(&token_file, kubernetes.token("server", &[]).await?)?;
    let [etl, deleted] = ["etl", "deleted"].map(|name| format!("{}/{name}", kubernetes.namespace));
    let more = json!({
        "serviceAccounts": {
            "audience": "fs",
            "users": {etl: "ann", deleted: "ann"},
            "apiServer": kubernetes.url,
            "caFile": ca_file,
            "tokenFile": token_file,
        },
        "tokens": {"renewIntervalSeconds": RENEW_INTERVAL.as_secs(), "maxLifetimeSeconds": 30},
    });
    let (authentication, more) = (Authentication::Accounts, more.to_string());
    let security = Some(security::Options { authentication, more, ..Default::default() });
    let options = Options { servers, security, ..Options::default() };
    with_cluster(options, TIMEOUT * 3, async |cluster| test(cluster, &kubernetes).await).await;
    Ok(())
}

fn helper(cluster: &Cluster, account_token: &str, flag: &str) -> anyhow::Result<Command> {
    let dir = credentials(cluster)?;
    std::fs::write(dir.join("account"), account_token)?;
    let url = |server: &Server| format!("--web=https://{}", server.address(ports::HTTPS));
    let mut command = Command::new(metafs_e2e::binaries::find("metactl")?);
    command.args(["token", flag]).args(cluster.servers().iter().map(url));
    command.args(["--web-ca-file=ca.pem", "--nameservice=fs", "--account-token-file=account"]);
    command.env("HADOOP_TOKEN_FILE_LOCATION", "tokens").current_dir(dir).kill_on_drop(true);
    Ok(command)
}

/// The token that a client would take from the file.
fn has_token_file(cluster: &Cluster) -> anyhow::Result<bool> {
    Ok(credentials(cluster)?.join("tokens").try_exists()?)
}

fn written_token(cluster: &Cluster) -> anyhow::Result<Token> {
    let file = std::fs::read(credentials(cluster)?.join("tokens"))?;
    let tokens = Token::from_credentials_file(&file).unwrap_or_default();
    tokens.into_iter().find(|token| token.service == "ha-hdfs:fs").context("no token for hdfs://fs")
}

async fn use_as_ann(cluster: &Cluster, token: &Token) -> Result<(), CallError> {
    let query = format!("op=GETFILESTATUS&delegation={}", token.to_url());
    Client::new(cluster.webhdfs_addresses(), "ann").call("GET", "/", &query, b"").await.map(drop)
}

#[tokio::test]
#[ignore = "needs an API server"]
async fn only_a_mapped_account_with_the_right_audience_gets_a_token() -> anyhow::Result<()> {
    with_accounts(1, async |cluster, kubernetes| {
        let deleted = kubernetes.token("deleted", &["fs"]).await?;
        kubernetes.delete("deleted").await?;
        wait_for_problem(cluster.server(0), "TokenReviewFailed", "system:auth-delegator").await?;
        kubernetes.allow_reviews("server").await?;
        wait_for_no_problem(cluster.server(0)).await?;

        let right = kubernetes.token("etl", &["fs"]).await?;
        for (token, cause) in [
            (kubernetes.token("etl", &[]).await?, "needs the audience fs"),
            (kubernetes.token("unmapped", &["fs"]).await?, "/unmapped has no user"),
            (format!("{}AAAAAAAA", &right[..right.len() - 8]), "Kubernetes does not accept"),
            (deleted, "Kubernetes does not accept"),
        ] {
            let output = helper(cluster, &token, "--once")?.output().await?;
            let error = String::from_utf8(output.stderr)?;
            ensure!(!output.status.success() && error.contains(cause), "{cause}: {error}");
            ensure!(!has_token_file(cluster)?);
        }
        daemon::run(&mut helper(cluster, &right, "--once")?).await?;
        use_as_ann(cluster, &written_token(cluster)?).await?;
        let by_name = cluster.client().status("/").await;
        ensure!(matches!(&by_name, Err(CallError::Exception(error)) if error.status == 401));
        ensure!(!std::fs::read_to_string(cluster.server(0).log_file())?.contains(&right[..100]));
        Ok(())
    })
    .await
}

#[tokio::test]
#[ignore = "needs an API server"]
async fn the_first_token_outlasts_a_restart_of_the_helper_and_a_failover() -> anyhow::Result<()> {
    with_accounts(3, async |cluster, kubernetes| {
        kubernetes.allow_reviews("server").await?;
        let account = kubernetes.token("etl", &["fs"]).await?;
        daemon::run(&mut helper(cluster, &account, "--once")?).await?;
        let (first, start) = (written_token(cluster)?, Instant::now());
        let log = std::fs::File::create(credentials(cluster)?.join("helper.log"))?;
        let mut running = helper(cluster, &account, "--cancel-on-exit")?.stderr(log).spawn()?;
        let leader = cluster.leader().await?;
        cluster.server_mut(leader).kill().await?;
        let second = eventually("a token for later clients", TIMEOUT, async || {
            let token = written_token(cluster)?;
            Ok((token != first && start.elapsed() > RENEW_INTERVAL).then_some(token))
        });
        let tokens = [second.await?, first];
        for token in &tokens {
            use_as_ann(cluster, token).await?;
        }

        let pid = running.id().and_then(|pid| Pid::from_raw(pid.cast_signed()));
        kill_process(pid.context("the helper has ended")?, Signal::TERM)?;
        ensure!(running.wait().await?.success() && !has_token_file(cluster)?);
        for token in &tokens {
            let error = use_as_ann(cluster, token).await.expect_err("it is cancelled");
            ensure!(error.to_string().contains("InvalidToken"), "{error}");
        }
        Ok(())
    })
    .await
}

#[tokio::test]
#[ignore = "needs an API server"]
async fn the_settings_add_and_remove_accounts_at_once() -> anyhow::Result<()> {
    with_accounts(1, async |cluster, kubernetes| {
        kubernetes.allow_reviews("server").await?;
        wait_for_no_problem(cluster.server(0)).await?;
        let mut team = crate::teams::team("/lab", None);
        team["serviceAccounts"] = json!({ format!("{}/unmapped", kubernetes.namespace): "ann" });
        let teams = serde_json::from_value(json!({ "lab": team }))?;
        let (admin, first) = (cluster.server(0).admin(), cluster.settings().clone());
        admin.put_settings(&Settings { generation: 2, teams, ..first.clone() }).await?;
        let tokens =
            [kubernetes.token("unmapped", &["fs"]).await?, kubernetes.token("etl", &["fs"]).await?];
        for token in &tokens {
            daemon::run(&mut helper(cluster, token, "--once")?).await?;
            std::fs::remove_file(credentials(cluster)?.join("tokens"))?;
        }

        admin
            .put_settings(&Settings { generation: 3, account_users: Some([].into()), ..first })
            .await?;
        for token in &tokens {
            let error =
                String::from_utf8(helper(cluster, token, "--once")?.output().await?.stderr)?;
            ensure!(error.contains("has no user") && !has_token_file(cluster)?, "{error}");
        }
        Ok(())
    })
    .await
}
