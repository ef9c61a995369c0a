//! The backup in Tablestore during faults, with damaged or missing backups, and foreign tables.

use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use metafs_admin_api::{BackupStatus, Problem, RecoveryState, UploadPhase};
use metafs_e2e::cluster::{Cluster, Options, TIMEOUT, with_cluster};
use metafs_e2e::tablestore::{
    INSTANCE, KEY_ID, KEY_SECRET, TablestoreEmulator, form_with_backup, restore_of, write_files,
};
use metafs_e2e::wait::eventually;
use metafs_namespace::backup::READ_ONLY;
use metafs_namespace::settings::{OnRecovered, Tablestore, TablestoreMode};
use metafs_tablestore::proto::PrimaryKeyType;
use metafs_tablestore::{Client, Config, Credentials, TableSpec};
use serde_json::json;

/// Timeout of a backup or restore.
const BACKUP_TIMEOUT: Duration = Duration::from_secs(90);

/// Kills the leader when the backup's status meets a condition, and starts it again.
async fn kill_leader_when(
    cluster: &mut Cluster,
    what: &str,
    condition: impl Fn(&BackupStatus) -> bool,
) -> anyhow::Result<()> {
    let leader = eventually(what, BACKUP_TIMEOUT, async || {
        let leader = cluster.leader().await?;
        let status = cluster.backup_status().await?;
        if condition(&status) { Ok(Some(leader)) } else { bail!("{status:?}") }
    })
    .await?;
    cluster.server_mut(leader).kill().await?;
    cluster.server_mut(leader).start()?;
    cluster.server_mut(leader).wait_for_admin_api(TIMEOUT).await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_is_complete_although_tablestore_often_fails() {
    with_cluster(Options::default(), BACKUP_TIMEOUT * 3, async |cluster| {
        let dir = cluster.dir().context("there is no directory")?.to_owned();
        let emulator = TablestoreEmulator::start(&dir).await?;
        emulator
            .set_faults(&json!([
                { "kind": "busy", "rate": 0.2 },
                { "kind": "timeoutAfter", "rate": 0.15 },
                { "kind": "cutAfter", "rate": 0.1 },
                { "kind": "cutBefore", "rate": 0.1 },
                { "kind": "damagedAnswer", "rate": 0.05 },
                { "kind": "slow", "rate": 0.2, "delayMs": 50 },
            ]))
            .await?;
        cluster.put_credentials(KEY_ID, KEY_SECRET)?;
        let mut client = cluster.client();
        write_files(&mut client, "/before", 100).await?;
        let backup = emulator.settings(TablestoreMode::AsyncUpload, "faults");
        cluster.put_tablestore(2, backup.clone()).await?;
        write_files(&mut client, "/after", 200).await?;
        cluster.wait_for_backup(BACKUP_TIMEOUT).await?;
        let before = cluster.wait_until_converged().await?.namespace;
        cluster.kill_all().await?;

        let restored = form_with_backup(restore_of(backup), Options::default()).await?;
        restored.wait_for_restore(RecoveryState::Finished, BACKUP_TIMEOUT).await?;
        let after = restored.wait_until_converged().await?.namespace;
        ensure!(before.checksum == after.checksum, "{before:?} became {after:?}");
        let counters = emulator.control("GET", "/counters", "").await?;
        ensure!(counters.contains("fault"), "{counters}");
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn backup_and_restore_continue_after_the_leader_is_killed_in_any_phase() {
    with_cluster(Options::default(), BACKUP_TIMEOUT * 4, async |cluster| {
        let dir = cluster.dir().context("there is no directory")?.to_owned();
        let emulator = TablestoreEmulator::start(&dir).await?;
        cluster.put_credentials(KEY_ID, KEY_SECRET)?;
        let mut client = cluster.client();
        write_files(&mut client, "/before", 100).await?;
        // Makes each phase long enough to be noticed.
        emulator.set_faults(&json!([{ "kind": "slow", "delayMs": 500 }])).await?;
        let backup = emulator.settings(TablestoreMode::AsyncUpload, "phases");
        cluster.put_tablestore(2, backup.clone()).await?;
        for phase in [
            UploadPhase::Starting,
            UploadPhase::TakingOver,
            UploadPhase::Backfill,
            UploadPhase::Tailing,
        ] {
            let is_in_phase = |status: &BackupStatus| {
                status.upload.as_ref().is_some_and(|upload| upload.phase == phase)
            };
            let what = format!("an upload in phase {phase:?}");
            kill_leader_when(cluster, &what, is_in_phase).await?;
            write_files(&mut client, &format!("/{phase:?}"), 5).await?;
        }
        cluster.wait_for_backup(BACKUP_TIMEOUT).await?;
        let before = cluster.wait_until_converged().await?.namespace;
        cluster.kill_all().await?;

        let mut restored = form_with_backup(restore_of(backup), Options::default()).await?;
        for state in [RecoveryState::Waiting, RecoveryState::Loading, RecoveryState::Verifying] {
            if state == RecoveryState::Verifying {
                // This state lasts for only one write.
                let slow = json!([{ "kind": "slow", "delayMs": 2000, "operations": ["PutRow"] }]);
                emulator.set_faults(&slow).await?;
            }
            let is_in_state = |status: &BackupStatus| {
                status.recovery.as_ref().is_some_and(|restore| restore.state == state)
            };
            let what = format!("a restore in state {state:?}");
            kill_leader_when(&mut restored, &what, is_in_state).await?;
        }
        emulator.set_faults(&json!([])).await?;
        restored.wait_for_restore(RecoveryState::Finished, BACKUP_TIMEOUT).await?;
        let after = restored.wait_until_converged().await?.namespace;
        ensure!(before.checksum == after.checksum, "{before:?} became {after:?}");
        Ok(())
    })
    .await;
}

/// Restores a backup into a new cluster, which must fail. Returns the problem and its message.
async fn restore_fails(backup: &Tablestore) -> anyhow::Result<(Problem, String)> {
    let cluster = form_with_backup(backup.clone(), Options::default()).await?;
    let status = cluster.wait_for_restore(RecoveryState::Failed, BACKUP_TIMEOUT).await?;
    ensure!(status.read_only, "{status:?}");
    let problem = status.recovery.and_then(|restore| restore.problem).context("no problem")?;
    let created = cluster.client().mkdirs("/rejected").await;
    ensure!(format!("{created:?}").contains(READ_ONLY), "{created:?}");
    Ok((problem.kind, problem.message))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn foreign_tables_and_missing_or_damaged_backups_are_reported() {
    with_cluster(Options::default(), BACKUP_TIMEOUT * 4, async |cluster| {
        let dir = cluster.dir().context("there is no directory")?.to_owned();
        let emulator = TablestoreEmulator::start(&dir).await?;
        cluster.put_credentials(KEY_ID, KEY_SECRET)?;
        write_files(&mut cluster.client(), "/before", 50).await?;

        // Another application has a table with the name that the backup would use.
        let credentials = Credentials::new(KEY_ID, KEY_SECRET);
        let client = Client::new(Config::new(emulator.endpoint(), INSTANCE, credentials))?;
        let table = TableSpec::new("theirs_metafs").key("id", PrimaryKeyType::Integer);
        client.create_table(&table).await?;
        let theirs = emulator.settings(TablestoreMode::AsyncUpload, "theirs");
        cluster.put_tablestore(2, theirs.clone()).await?;
        eventually("the problem ForeignTables", TIMEOUT, async || {
            let upload = cluster.backup_status().await?.upload.context("there is no upload")?;
            let problem = upload.problem.map(|problem| problem.kind);
            Ok((problem == Some(Problem::ForeignTables)).then_some(()))
        })
        .await?;
        let disabled = Tablestore { mode: TablestoreMode::Disabled, ..theirs };
        cluster.put_tablestore(3, disabled).await?;

        let ours = emulator.settings(TablestoreMode::AsyncUpload, "ours");
        cluster.put_tablestore(4, ours.clone()).await?;
        cluster.wait_for_backup(BACKUP_TIMEOUT).await?;
        cluster.kill_all().await?;

        let restore = restore_of(ours);
        let missing = Tablestore { table_prefix: "nothing".into(), ..restore.clone() };
        let (problem, message) = restore_fails(&missing).await?;
        ensure!(problem == Problem::NoCopy, "{problem:?}: {message}");

        // The only row of the base backup, and its parity.
        for part in [0, 1] {
            let row = json!({ "table": "ours_metafs", "primaryKey": ["base-0", 1, 0, part] });
            emulator.control("POST", "/damage", &row.to_string()).await?;
        }
        let (problem, message) = restore_fails(&restore).await?;
        ensure!(problem == Problem::Damaged, "{problem:?}: {message}");
        ensure!(message.contains("base (epoch 1, number 0)"), "{message}");
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_is_not_restored_into_a_cluster_with_files() {
    with_cluster(Options::default(), BACKUP_TIMEOUT, async |cluster| {
        let dir = cluster.dir().context("there is no directory")?.to_owned();
        let emulator = TablestoreEmulator::start(&dir).await?;
        cluster.put_credentials(KEY_ID, KEY_SECRET)?;
        write_files(&mut cluster.client(), "/used", 1).await?;
        let restore = Tablestore {
            on_recovered: OnRecovered::AsyncUpload,
            ..emulator.settings(TablestoreMode::Recovery, "used")
        };
        let error = cluster.put_tablestore(2, restore).await.err().context("it was accepted")?;
        ensure!(format!("{error:?}").contains("Create a new cluster"), "{error:?}");
        write_files(&mut cluster.client(), "/more", 1).await?;
        Ok(())
    })
    .await;
}
