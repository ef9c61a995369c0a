//! A cluster that has lost its majority continues from one survivor.

use anyhow::{Context as _, ensure};
use metafs_admin_api::{ContinueRequest, Format, HaltRequest, Phase, Role, UploadPhase};
use metafs_e2e::cluster::{Cluster, Options, TIMEOUT, with_cluster};
use metafs_e2e::simulated_datanode::Reporter;
use metafs_e2e::tablestore::{KEY_ID, KEY_SECRET, TablestoreEmulator, write_files};
use metafs_e2e::wait::eventually;
use metafs_namespace::settings::TablestoreMode;
use metafs_rpc::proto::hdfs::BlockProto;
use serde_json::Value;

async fn back_up_files(cluster: &Cluster) -> anyhow::Result<TablestoreEmulator> {
    let emulator = TablestoreEmulator::start(cluster.dir().context("no directory")?).await?;
    write_files(&mut cluster.client(), "/kept", 5).await?;
    cluster.put_credentials(KEY_ID, KEY_SECRET)?;
    cluster.put_tablestore(2, emulator.settings(TablestoreMode::AsyncUpload, "p")).await?;
    cluster.wait_for_backup(TIMEOUT).await?;
    cluster.wait_until_converged().await?;
    Ok(emulator)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_request_works_once_and_only_without_a_quorum() {
    with_cluster(Options { servers: 5, ..Options::default() }, TIMEOUT * 6, async |cluster| {
        let _emulator = back_up_files(cluster).await?;
        let survivor = cluster.server(0).status().await?.node_id;
        for lost in [4, 3, 2] {
            let refused = cluster.metactl_ok(["continue-from", &survivor.to_string()]).await;
            ensure!(format!("{refused:?}").contains("a quorum of the voters"), "{refused:?}");
            cluster.wait_until_converged().await?;
            cluster.server_mut(lost).kill().await?;
        }
        cluster.continue_from(0).await?;
        cluster.server(1).wait_for_status("be stopped", |s| s.phase == Phase::Pristine).await?;
        let refused = cluster.server(0).admin().continue_from(&ContinueRequest { survivor }).await;
        ensure!(format!("{refused:?}").contains("this server is node"), "{refused:?}");
        write_files(&mut cluster.client(), "/new", 1).await?;

        // These three are a quorum of the former cluster.
        cluster.metactl_ok(["members", "add", &cluster.server(1).name()]).await?;
        cluster.bring_back(&[2, 3, 4]).await?;
        cluster.wait_for_backup(TIMEOUT).await?;
        let status = cluster.wait_until_converged().await?;
        ensure!((status.namespace.files, status.members.len()) == (6, 5), "{status:?}");
        let stored = cluster.server(3).admin().stored_backup().await?.context("no backup")?.backup;
        ensure!(stored.files == 6 && Some(stored.cluster_id) == status.cluster_id);
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restarted_survivor_whose_log_has_all_changes_continues_the_backup() {
    with_cluster(Options::stable_leader(), TIMEOUT * 4, async |cluster| {
        let _emulator = back_up_files(cluster).await?;
        write_files(&mut cluster.client(), "/last", 1).await?;
        cluster.wait_for_backup(TIMEOUT).await?;
        cluster.wait_until_converged().await?;
        let survivor = cluster.follower().await?;
        cluster.kill_all().await?;
        cluster.server_mut(survivor).start()?;
        cluster.server_mut(survivor).wait_for_admin_api(TIMEOUT).await?;
        cluster.continue_from(survivor).await?;
        write_files(&mut cluster.client(), "/new", 1).await?;
        cluster.wait_for_backup(TIMEOUT).await?;
        let stored = cluster.server(survivor).admin().stored_backup().await?;
        ensure!(stored.is_some_and(|stored| stored.backup.files == 7));
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_that_is_newer_than_the_survivor_is_kept() {
    with_cluster(Options::default(), TIMEOUT * 4, async |cluster| {
        let _emulator = back_up_files(cluster).await?;
        // So the backup also gets an epoch that the survivor does not know.
        let survivor = cluster.leader().await?;
        cluster.server_mut(survivor).terminate(TIMEOUT).await?;
        write_files(&mut cluster.client(), "/lost", 2).await?;
        cluster.wait_for_backup(TIMEOUT).await?;
        for offset in [1, 2] {
            cluster.server_mut((survivor + offset) % 3).kill().await?;
        }
        cluster.server_mut(survivor).start()?;
        cluster.server_mut(survivor).wait_for_admin_api(TIMEOUT).await?;
        let shown = cluster.metactl_ok(["survivors", "-o", "json"]).await?;
        ensure!(serde_json::from_str::<Value>(&shown)?["backup"]["backup"]["files"] == 7);
        ensure!(cluster.metactl_ok(["survivors"]).await?.contains("of cluster"));
        cluster.continue_from(survivor).await?;
        write_files(&mut cluster.client(), "/new", 20).await?;
        eventually("the upload to stop at the backup", TIMEOUT, async || {
            let upload = cluster.backup_status().await?.upload;
            Ok(upload.filter(|upload| upload.phase == UploadPhase::BackupExists))
        })
        .await?;
        let stored = cluster.server(survivor).admin().stored_backup().await?;
        ensure!(stored.is_some_and(|stored| stored.backup.files == 7));
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn blocks_of_the_lost_members_become_orphans() {
    for format in [Format::V3, Format::NEWEST] {
        let options = Options { servers: 2, format: Some(format), ..Options::default() };
        with_cluster(options, TIMEOUT * 4, async |cluster| {
            let survivor = cluster.leader().await?;
            let address = cluster.server(survivor).rpc_address();
            Reporter::register(0, address).await?;
            cluster.server_mut(1 - survivor).kill().await?;
            cluster.continue_from(survivor).await?;
            let lost = BlockProto { block_id: (1 << 30) + 1, gen_stamp: 1001, num_bytes: Some(1) };
            Reporter::register(0, address).await?.report(vec![lost]).await?;
            let admin = cluster.server(survivor).admin();
            let blocks = eventually("the orphan", TIMEOUT, async || {
                Ok(admin.datanodes().await?.blocks.filter(|blocks| blocks.orphaned == 1))
            })
            .await?;
            ensure!((blocks.from_future, blocks.pending_deletions) == (0, 0), "{blocks:?}");
            // Running DataNodes follow only a higher state id than the lost leader had.
            ensure!(admin.status().await?.applied_index > 1_000_000_000);
            Ok(())
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_former_member_halts_before_it_serves_or_on_an_order() {
    with_cluster(Options::default(), TIMEOUT * 4, async |cluster| {
        cluster.wait_until_converged().await?;
        for lost in [1, 2] {
            cluster.server_mut(lost).kill().await?;
        }
        cluster.continue_from(0).await?;
        let successor = cluster.server(0).status().await?.cluster_id.context("no cluster id")?;
        let order = HaltRequest { successor };
        let refused = cluster.server(0).admin().halt(&order).await;
        ensure!(format!("{refused:?}").contains("does not continue"), "{refused:?}");

        cluster.server_mut(1).start()?;
        let first = cluster
            .server(1)
            .wait_for_status("start", |s| s.health.reason.as_deref() != Some("starting"))
            .await?;
        ensure!(format!("{:?}", first.health).contains("continued"), "{:?}", first.health);

        cluster.server_mut(0).kill().await?;
        cluster.server_mut(2).start()?;
        let server = cluster.server(2);
        let before = server.wait_for_status("run", |s| !s.integrity.halted).await?;
        server.admin().halt(&order).await?;
        let after = server.wait_for_status("halt", |s| s.integrity.halted).await?;
        ensure!(after.node_id == before.node_id && after.integrity.damage.is_none());
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_survivor_that_was_given_up_halts_when_it_meets_the_next_one() {
    for next_is_down in [false, true] {
        with_cluster(Options::default(), TIMEOUT * 6, async |cluster| {
            cluster.wait_until_converged().await?;
            for lost in [1, 2] {
                cluster.server_mut(lost).kill().await?;
            }
            cluster.continue_from(0).await?;
            write_files(&mut cluster.client(), "/given-up", 1).await?;
            cluster.server_mut(0).kill().await?;
            cluster.server_mut(1).start()?;
            cluster.continue_from(1).await?;
            write_files(&mut cluster.client(), "/kept", 2).await?;

            if next_is_down {
                cluster.server_mut(1).kill().await?;
                cluster.server_mut(0).start()?;
                cluster.server(0).wait_for_status("lead", |s| s.role == Role::Active).await?;
                cluster.server_mut(1).start()?;
                cluster.server(0).wait_for_status("halt", |s| s.integrity.halted).await?;
                cluster.server_mut(0).kill().await?;
            }
            cluster.bring_back(&[0, 2]).await?;
            let status = cluster.wait_until_converged().await?;
            ensure!((status.namespace.files, status.members.len()) == (2, 3), "{status:?}");
            Ok(())
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_survivor_that_was_given_up_halts_the_members_that_it_has_added() {
    with_cluster(Options::default(), TIMEOUT * 6, async |cluster| {
        cluster.wait_until_converged().await?;
        for lost in [1, 2] {
            cluster.server_mut(lost).kill().await?;
        }
        cluster.continue_from(0).await?;
        cluster.server_mut(1).start()?;
        cluster.server(1).wait_for_status("halt", |s| s.integrity.halted).await?;
        cluster.metactl_ok(["members", "add", &cluster.server(1).name()]).await?;
        for lost in [0, 1] {
            cluster.server_mut(lost).kill().await?;
        }
        cluster.server_mut(2).start()?;
        cluster.continue_from(2).await?;

        cluster.server_mut(1).start()?;
        cluster.server(1).wait_for_status("run", |s| !s.integrity.halted).await?;
        cluster.server_mut(0).start()?;
        for index in [0, 1] {
            cluster.server(index).wait_for_status("halt", |s| s.integrity.halted).await?;
        }
        ensure!(cluster.server(2).status().await?.role == Role::Active);
        Ok(())
    })
    .await;
}
