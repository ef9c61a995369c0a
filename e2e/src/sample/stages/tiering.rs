//! Writes the stages with a block backup. The blocks come from one of Hadoop's DataNodes.

use anyhow::{Context as _, ensure};
use bytes::Bytes;
use metafs_admin_api::SafeMode;
use metafs_namespace::features::{BACKUP_MOVE, ERASURE_CODING, POLICIES, TAG_POLICIES, ZONES};
use metafs_rpc::proto::hdfs::{RollingUpgradeActionProto, RollingUpgradeRequestProto};
use metafs_types::BlockBackupStatus;
use serde_json::{Value, json};

use super::{Medium, Stage, media, policies, zones};
use crate::cluster::{Cluster, SUPERUSER, TIMEOUT};
use crate::datanodes::{DataNodes, TEST_SETTINGS};
use crate::hadoop::{Hadoop, Site};
use crate::sample::Sample;
use crate::sessions;
use crate::wait::eventually;

/// The object of a whole block has two frames.
pub(super) const BLOCK_SIZE: usize = 66 << 10;

/// The bytes of each file with this length.
pub(super) fn content(length: usize) -> Vec<u8> {
    (0..251).cycle().take(length).collect()
}

/// Makes a call of WebHDFS, and follows its redirects. Returns the body of the answer.
pub(super) async fn transfer(
    cluster: &Cluster,
    method: &str,
    path: &str,
    op: &str,
    body: &[u8],
) -> anyhow::Result<Bytes> {
    let address = cluster.server(0).webhdfs_address();
    let url = format!("http://{address}/webhdfs/v1{path}?op={op}&user.name={SUPERUSER}");
    let client = metafs_tls::http_client().no_proxy().timeout(TIMEOUT).build()?;
    let response = client.request(method.parse()?, url).body(body.to_vec()).send().await?;
    let (status, body) = (response.status(), response.bytes().await?);
    ensure!(status.is_success(), "{op} of {path}: {status} {body:?}");
    Ok(body)
}

pub(super) fn settings() -> Value {
    json!({
        "backup": media::backup(Stage::Tiered),
        "inlineLimit": 100,
        "minBlockSize": 4096,
        "defaultBlockSize": BLOCK_SIZE,
        "defaultReplication": 1,
        "events": {"maxBytes": 1 << 20},
        "userWeights": {"alice": 3},
        "accountUsers": {"jobs/etl": "alice"},
        "teams": {"sales": {
            "path": "/sales", "owner": "bob", "group": "ops", "mode": "0770", "nameQuota": 50,
            "serviceAccounts": {"sales/*": "bob"},
        }},
        // Its directory does not exist, so no snapshot becomes due later.
        "snapshotSchedules": {"daily": {"path": "/absent", "intervalSeconds": 86_400, "keep": 7}},
    })
}

pub(super) async fn start_datanodes(cluster: &Cluster, count: u16) -> anyhow::Result<DataNodes> {
    let site = Site::new(&cluster.settings().nameservice, &cluster.hosts()).with(TEST_SETTINGS);
    let hadoop = Hadoop::configure(cluster.dir().context("no directory")?, site).await?;
    let mut datanodes = DataNodes::new(hadoop, cluster.hosts())?;
    datanodes.start_all(count).await?;
    Ok(datanodes)
}

pub(super) async fn write_tiered(cluster: &mut Cluster, sample: &Sample) -> anyhow::Result<()> {
    let (mut settings, moves) = (settings(), sample.format.has(BACKUP_MOVE));
    if moves {
        settings["backup"]["prefix"] = "former".into();
    }
    media::form(cluster, sample, settings).await?;
    cluster.wait_until_ready().await?;
    cluster.wait_for_backup(TIMEOUT).await?;
    if moves {
        let url = format!("/proc/self/cwd/{}/{}", media::OBJECTS, crate::sample::TABLE_PREFIX);
        cluster.metactl_ok(["backup", "move", &url]).await?;
    }
    if sample.format.has(ZONES) {
        zones::write(cluster).await?;
    }
    if sample.format.has(POLICIES) {
        policies::write(cluster.server(0), sample.format.has(TAG_POLICIES)).await?;
    }
    let has_groups = sample.format.has(ERASURE_CODING);
    let datanodes = start_datanodes(cluster, if has_groups { 3 } else { 1 }).await?;

    let mut client = cluster.client();
    transfer(cluster, "PUT", "/cold/file", "CREATE", &content(BLOCK_SIZE + 700)).await?;
    for path in ["/hot/file", "/hot/held", "/warm", "/truncated", "/garbage"] {
        transfer(cluster, "PUT", path, "CREATE", &content(900)).await?;
    }
    wait_for(cluster, "the uploads", |blocks| blocks.uploaded_blocks >= 7).await?;
    if has_groups {
        crate::sample::groups::create_directory(cluster.server(0), "/striped").await?;
        let bytes = content(2 * BLOCK_SIZE + 700);
        transfer(cluster, "PUT", "/striped/file", "CREATE", &bytes).await?;
        wait_for(cluster, "the groups", |blocks| blocks.uploaded_blocks >= 9).await?;
    }
    // The history must have the marks of the files that are deleted next.
    cluster.wait_for_backup(TIMEOUT).await?;
    for (method, path, op) in [
        ("PUT", "/hot", "ALLOWSNAPSHOT"),
        ("PUT", "/hot", "CREATESNAPSHOT&snapshotname=first"),
        ("DELETE", "/hot/held", "DELETE"),
        ("DELETE", "/garbage", "DELETE"),
        ("POST", "/truncated", "TRUNCATE&newlength=600"),
        ("PUT", "/warm", "SETSTORAGEPOLICY&storagepolicy=WARM"),
        ("PUT", "/cold", "SETSTORAGEPOLICY&storagepolicy=COLD"),
    ] {
        let result = client.call(method, path, &format!("op={op}"), b"").await;
        result.with_context(|| format!("{op} of {path}"))?;
    }
    wait_for(cluster, "the eviction", |blocks| blocks.only_in_store == 2).await?;
    cluster.server(0).admin().verify_backup().await?;
    wait_for(cluster, "a list of garbage", |blocks| blocks.garbage_objects > 0).await?;

    let start = RollingUpgradeRequestProto { action: RollingUpgradeActionProto::Start.into() };
    let mut client = sessions::Client::new(&[cluster.server(0).rpc_address()]);
    let () = client.call_active("rollingUpgrade", &start).await?;
    media::store(cluster, sample, Stage::Tiered).await?;
    datanodes.stop().await
}

pub(super) async fn write_restored(cluster: &mut Cluster, sample: &Sample) -> anyhow::Result<()> {
    // A jump of more than a minute is recorded.
    cluster.server(0).set_clock_offset(90_000)?;
    media::open(cluster, sample, Stage::Tiered, Medium::Backup).await?;
    cluster.metactl_ok(["backup", "drain"]).await?;
    cluster.server(0).admin().set_safe_mode(SafeMode::Enter).await?;
    media::store(cluster, sample, Stage::Restored).await
}

/// Waits until all blocks are in the store, and the condition holds.
pub(super) async fn wait_for(
    cluster: &Cluster,
    what: &str,
    holds: fn(&BlockBackupStatus) -> bool,
) -> anyhow::Result<()> {
    eventually(what, TIMEOUT * 2, async || {
        let blocks = cluster.backup_status().await?.blocks.context("there is no block backup")?;
        ensure!(blocks.waiting_blocks + blocks.open_files == 0 && holds(&blocks), "{blocks:?}");
        Ok(Some(()))
    })
    .await
}
