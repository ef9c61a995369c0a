//! No objects are deleted in a bucket that two backups may use under two names.

use std::fs;
use std::path::Path;

use anyhow::{Context as _, ensure};
use metafs_admin_api::Format;
use metafs_e2e::cluster::{TIMEOUT, with_stopped_cluster};
use metafs_e2e::sample::stages;
use metafs_e2e::wait::eventually;
use serde_json::{Value, json};

use crate::backup_move::give_up_history;
use crate::samples::{one_server, sample};

/// The era of the sample, one of its objects, and its only garbage.
pub const ERA: &str = "6fda448acd4e5d1e";
pub const NEEDED: &str = "01/1073741825-1001-67584";
pub const GARBAGE: &str = "07/1073741831-1007-900";

/// Copies the namespace's backup and the blocks into two stores, so that another backup adopts the
/// blocks.
fn separate(dir: &Path, backup: &mut Value) -> anyhow::Result<()> {
    let mut copy = std::process::Command::new("cp");
    ensure!(copy.args(["-r", "objects", "namespace"]).current_dir(dir).status()?.success());
    fs::create_dir_all(dir.join("bucket/sample"))?;
    fs::rename(dir.join("namespace/sample/blocks"), dir.join("bucket/sample/blocks"))?;
    backup["directory"] = json!({"path": dir.join("namespace")});
    backup["blocks"]["directory"] = json!({"path": dir.join("bucket")});
    Ok(())
}

/// Directories have no names of buckets, so the test writes the note of an unproven adoption.
#[tokio::test]
async fn nothing_is_deleted_in_an_unproven_copy_until_its_note_is_removed() {
    with_stopped_cluster(one_server(Format::NEWEST), TIMEOUT * 12, async |cluster| {
        stages::continue_changed_backup(cluster, &sample(5), separate).await?;
        let dir = cluster.server(0).dir();
        let era = dir.join("bucket/sample/blocks").join(ERA);
        let note = era.join("unproven-copy");
        ensure!(!note.exists(), "markers have shown the copy");
        fs::write(&note, "")?;
        give_up_history(cluster).await?;

        eventually("the report of the kept objects", TIMEOUT * 3, async || {
            let log = fs::read_to_string(cluster.server(0).log_file())?;
            Ok(log
                .contains(&format!("in the object sample/blocks/{ERA}/unproven-copy"))
                .then_some(()))
        })
        .await?;
        ensure!(era.join(GARBAGE).exists());

        fs::remove_file(&note)?;
        eventually("the deletion of the garbage", TIMEOUT * 3, async || {
            Ok((!era.join(GARBAGE).exists()).then_some(()))
        })
        .await?;

        fs::write(&note, "")?;
        let id = cluster.server(0).status().await?.cluster_id.context("no cluster id")?;
        let store = dir.join("namespace/sample").display().to_string();
        let delete =
            ["backup", "delete", &id, "--store", &store, "--with-blocks", "--owner-is-alive"];
        cluster.metactl_ok(delete).await?;
        ensure!(era.join(NEEDED).exists());
        Ok(())
    })
    .await;
}
