//! The delegation tokens of a real NameNode, through `metactl move-in`. The tests of `metafs-auth`
//! have their rules.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use metafs_e2e::cluster::{Cluster, Options, TIMEOUT, with_cluster};
use metafs_e2e::replication::make_leader;
use metafs_e2e::rpc::CLIENT_PROTOCOL;
use metafs_e2e::server::Server;
use metafs_e2e::wait::eventually;
use metafs_e2e::webhdfs::Client;
use metafs_e2e::{security, tokens};
use metafs_hadoop_client::rpc::{self, Connection, Login};
use metafs_namespace::follow::Edits;
use metafs_rpc::proto::common::TokenProto;
use metafs_sasl::Protection;
use metafs_types::token::Token;
use tokio::net::TcpStream;

/// The user of [`tokens::renew`] is the renewer of the sample's tokens.
const SECURITY: &str = r"
tls: null
kerberos:
  authToLocal:
    - RULE:[1:$1@$0](ann@EXAMPLE.COM)s/.*/anna/
    - RULE:[1:$1](alice)s/.*/yarn/
    - RULE:[2:$1]
";

fn with_kerberos(servers: usize) -> Options {
    let security = Some(security::Options { more: SECURITY.into(), ..Default::default() });
    Options { servers, security, ..Options::stable_leader() }
}

fn sample() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("samples/hdfs/tokens")
}

fn token(name: &str) -> anyhow::Result<String> {
    let all = fs::read_to_string(sample().join("tokens.tsv"))?;
    let line = all.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('\t'));
    Ok(line.context("no such token")?.to_owned())
}

async fn move_in(cluster: &Cluster, step: &str, flags: &[&str]) -> anyhow::Result<String> {
    cluster.metactl_ok([&["move-in", step, &sample().to_string_lossy()], flags].concat()).await
}

/// Seals a copy of the sample.
async fn seal(cluster: &Cluster) -> anyhow::Result<()> {
    let (server, conf) = (cluster.server(0), cluster.server(0).dir().join("hdfs"));
    fs::create_dir_all(conf.join("current"))?;
    for file in sample().join("current").read_dir()? {
        let file = file?;
        fs::copy(file.path(), conf.join("current").join(file.file_name()))?;
    }
    let property =
        |key, value| format!("<property><name>{key}</name><value>{value}</value></property>");
    let address = property("fs.defaultFS", format!("hdfs://{}", server.address(18020)));
    let directory = property("dfs.namenode.name.dir", conf.display().to_string());
    for (file, property) in [("core-site.xml", address), ("hdfs-site.xml", directory)] {
        fs::write(conf.join(file), format!("<configuration>{property}</configuration>"))?;
    }
    cluster.metactl_ok(["move-in", "seal", "--conf", &conf.to_string_lossy()]).await.map(drop)
}

async fn log_in(server: &Server, token: &str) -> anyhow::Result<()> {
    let Token { identifier, password, kind, service } = Token::from_url(token)?;
    let token = &TokenProto { identifier, password, kind, service };
    let login = Login::Token { token, protection: &[Protection::Privacy] };
    let stream = TcpStream::connect(server.rpc_address()).await?;
    Connection::open(stream, rpc::Options::new(CLIENT_PROTOCOL, &[1; 16], login)).await?;
    Ok(())
}

async fn take_over_and_use_tokens(cluster: &Cluster) -> anyhow::Result<()> {
    seal(cluster).await?;
    let take_over = async || cluster.metactl_ok(["move-in", "take-over"]).await.map(Some);
    eventually("the takeover", TIMEOUT, take_over).await?;
    let leader = cluster.server(cluster.leader().await?);
    let kdc = cluster.security().context("the cluster is open")?.kdc()?;
    for (name, user) in [("early", "anna"), ("late", "hbase")] {
        let token = token(name)?;
        log_in(leader, &token).await?;
        let query = format!("op=GETHOMEDIRECTORY&delegation={token}");
        let mut client = Client::of(leader.webhdfs_address(), user);
        let body = client.attempt("GET", "/", &query, b"").await?.body;
        ensure!(String::from_utf8_lossy(&body).contains(&format!("/user/{user}\"")), "{body:?}");
        tokens::renew(kdc, leader, &token).await?;
        tokens::cancel(kdc, leader, &token).await?;
    }
    for name in ["early", "gone", "early-cancelled", "late-cancelled"] {
        ensure!(!tokens::is_accepted(leader, &token(name)?).await?, "{name}");
        let refused = log_in(leader, &token(name)?).await;
        ensure!(format!("{refused:?}").contains("InvalidToken"), "{name}: {refused:?}");
    }
    Ok(())
}

#[tokio::test]
#[ignore = "needs a KDC"]
async fn tokens_of_hdfs_outlast_a_new_leader_and_a_copy_of_the_cluster_waits_for_them() {
    with_cluster(with_kerberos(2), TIMEOUT * 6, async |cluster| {
        for _ in 0..2 {
            move_in(cluster, "import", &["--image", "11"]).await?;
        }
        make_leader(cluster, cluster.follower().await?).await?;
        move_in(cluster, "follow", &["--once"]).await?;
        let export = cluster.server(0).dir().join("export").to_string_lossy().into_owned();
        cluster.metactl_ok(["export", &export]).await?;
        make_leader(cluster, cluster.follower().await?).await?;
        take_over_and_use_tokens(cluster).await?;

        let copy = Cluster::formed(with_kerberos(1)).await?;
        copy.metactl_ok(["import", &export]).await?;
        let remedy = "Run `metactl move-in tokens`";
        let refused = copy.metactl_ok(["move-in", "take-over"]).await;
        ensure!(refused.as_ref().is_err_and(|it| it.to_string().contains(remedy)), "{refused:?}");
        let version = fs::read_to_string(sample().join("current/VERSION"))?;
        let id = version.lines().find_map(|line| line.strip_prefix("namespaceID="));
        let namespace_id = id.context("no namespaceID")?.parse()?;
        let edits = Edits { namespace_id, known_txid: 1, ..Edits::default() };
        let refused = copy.server(0).admin().follow(&edits).await;
        ensure!(refused.as_ref().is_err_and(|it| it.to_string().contains(remedy)), "{refused:?}");
        ensure!(move_in(&copy, "tokens", &[]).await?.contains("Loaded 6 delegation tokens"));
        take_over_and_use_tokens(&copy).await
    })
    .await;
}
