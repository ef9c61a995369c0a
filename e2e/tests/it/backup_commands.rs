//! `metactl backup` verifies, exports, lists and deletes backups, also without their cluster.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use metafs_admin_api::Format;
use metafs_e2e::cluster::{Cluster, Options, TIMEOUT, with_cluster};
use metafs_e2e::sample::{Sample, TABLE_PREFIX, answers};
use metafs_e2e::tablestore::{INSTANCE, KEY_ID, KEY_SECRET, TablestoreEmulator, write_files};
use metafs_e2e::wait::eventually;
use metafs_namespace::Settings;
use serde_json::{Value, json};

fn one_server() -> Options {
    Options { servers: 1, format: Some(Format::NEWEST), ..Options::default() }
}

async fn succeeds(cluster: &Cluster, args: &str) -> anyhow::Result<Value> {
    let args = ["--json", "backup"].into_iter().chain(args.split(' '));
    Ok(serde_json::from_str(&cluster.metactl_ok(args).await?)?)
}

async fn fails(cluster: &Cluster, args: &str, expected: &str) -> anyhow::Result<()> {
    cluster.metactl_fails(["backup"].into_iter().chain(args.split(' ')), expected).await
}

#[tokio::test]
async fn the_backup_of_each_format_is_intact_and_its_export_is_imported_whole() {
    for format in 1..=Format::NEWEST.0 {
        with_cluster(one_server(), TIMEOUT * 4, async |cluster| {
            let sample = Sample::of(&Path::new(env!("CARGO_MANIFEST_DIR")).join("samples"), format);
            let dir = tempfile::tempdir()?;
            let emulator = TablestoreEmulator::start_from(&sample.backup(), dir.path()).await?;
            let store = format!(
                "--endpoint {} --instance {INSTANCE} --prefix {TABLE_PREFIX} --credentials {}",
                emulator.endpoint(),
                cluster.server(0).credentials_dir().display()
            );
            cluster.put_credentials(KEY_ID, "wrong")?;
            fails(cluster, &format!("verify {store}"), "was not verified").await?;
            cluster.put_credentials(KEY_ID, KEY_SECRET)?;
            let verified = succeeds(cluster, &format!("verify {store}")).await?;
            let expected = sample.summary()?.backed_up;
            ensure!(verified["backup"]["files"] == expected["files"], "{verified}");

            let file = format!("{}/export", dir.path().display());
            succeeds(cluster, &format!("export {file} {store}")).await?;
            cluster.metactl_ok(["import", &file]).await?;
            answers::ensure_given_by(cluster.server(0), &sample.answers()?).await?;
            let open = cluster.server(0).status().await?.namespace.open_files;
            ensure!(open > 0 && expected["openFiles"] == open, "{open} files have leases");
            // This fails for an open file without a lease.
            for root in metafs_e2e::sample::content::ROOTS {
                cluster.client().call("DELETE", &format!("{root}/open"), "op=DELETE", b"").await?;
            }
            cluster.metactl_ok(["checksum", "--verify"]).await.map(drop)
        })
        .await;
    }
}

fn a_base_object(backup: &Path) -> anyhow::Result<PathBuf> {
    let areas = backup.read_dir()?.flatten();
    let bases = areas.filter(|area| area.file_name().to_string_lossy().starts_with("base"));
    let objects = bases.flat_map(|area| area.path().read_dir()).flatten().flatten();
    objects.map(|object| object.path()).min().context("there is no base backup")
}

#[tokio::test]
async fn a_backup_is_exported_as_before_a_mistake_and_the_leader_repairs_damage() {
    with_cluster(one_server(), TIMEOUT * 6, async |cluster| {
        let (bucket, exports) = (tempfile::tempdir()?, tempfile::tempdir()?);
        let set_mode = async |generation, mode: &str| {
            let backup = serde_json::from_value(json!({
                "mode": mode, "prefix": "a/b", "directory": { "path": bucket.path() },
                "retentionHours": 1, "verifyIntervalHours": 0,
            }))?;
            let settings = Settings { generation, backup, ..cluster.settings().clone() };
            anyhow::Ok(cluster.server(0).admin().put_settings(&settings).await?)
        };
        write_files(&mut cluster.client(), "/base", 3).await?;
        set_mode(2, "AsyncUpload").await?;
        cluster.wait_for_backup(TIMEOUT).await?;
        write_files(&mut cluster.client(), "/journal", 4).await?;
        cluster.wait_for_backup(TIMEOUT).await?;
        let before = cluster.server(0).status().await?;
        let time = format!("@{:.3}", std::time::UNIX_EPOCH.elapsed()?.as_secs_f64());
        ensure!(succeeds(cluster, "verify").await?["backup"]["files"] == 7);
        cluster.client().call("DELETE", "/base", "op=DELETE&recursive=true", b"").await?;
        cluster.wait_for_backup(TIMEOUT).await?;

        let (location, file) = (cluster.backup_status().await?.location, exports.path().join("f"));
        let export = format!("export {} --store {location} --at", file.display());
        for wrong in ["2020-01-01T00:00Z", "2999-01-01T00:00Z", "14:30"] {
            fails(cluster, &format!("{export} {wrong}"), "to any time from 20").await?;
        }
        ensure!(exports.path().read_dir()?.count() == 0, "a refused export has left a file");
        with_cluster(one_server(), TIMEOUT * 2, async |new| {
            succeeds(new, &format!("{export} {time}")).await?;
            new.metactl_ok(["import", &file.to_string_lossy()]).await?;
            ensure!(new.server(0).status().await?.namespace.checksum == before.namespace.checksum);
            Ok(())
        })
        .await;

        // The parity stands in for the only object of the base backup, until it is lost too.
        std::fs::remove_file(a_base_object(&bucket.path().join("a/b"))?)?;
        succeeds(cluster, &format!("export {}", exports.path().join("g").display())).await?;
        std::fs::remove_file(a_base_object(&bucket.path().join("a/b"))?)?;
        for command in ["verify", "export", "verify --on-leader"] {
            fails(cluster, command, "is damaged: remote row base").await?;
        }
        succeeds(cluster, "verify --on-leader").await?;
        ensure!(succeeds(cluster, "verify").await?["damagedBaseBackups"] == 1);

        set_mode(3, "Disabled").await?;
        let list = eventually("the backup to be released", TIMEOUT, async || {
            Ok(Some(succeeds(cluster, "list").await?).filter(|l| l[0]["owner"]["alive"] == false))
        })
        .await?;
        ensure!(list[0]["prefix"] == "a/b" && list[0]["window"]["latestMs"].is_i64(), "{list}");
        let named = succeeds(cluster, &format!("list --store {location}")).await?;
        ensure!(named[0]["backup"] == list[0]["backup"], "{named}");

        // Neither damage nor an interruption keeps a backup from being deleted.
        let delete = format!("delete {}", before.cluster_id.context("no id")?);
        std::fs::remove_dir_all(bucket.path().join("a/b/journal"))?;
        succeeds(cluster, &delete).await?;
        std::fs::write(bucket.path().join("a/b/meta/0-deleted"), "")?;
        succeeds(cluster, &delete).await?;
        ensure!(metafs_e2e::volume::files(bucket.path())?.is_empty());
        fails(cluster, "verify", "there is no complete backup").await
    })
    .await;
}
