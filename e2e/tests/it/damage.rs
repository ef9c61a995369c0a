//! Servers find damage on their volumes and report it. The leader replaces them if that is safe.

use std::os::unix::fs::FileExt as _;
use std::path::Path;

use anyhow::{Context as _, ensure};
use metafs_admin_api::{CompactRequest, Format, SetAsideRequest, Status};
use metafs_e2e::archive;
use metafs_e2e::cluster::{Cluster, Options, TIMEOUT, with_cluster, with_stopped_cluster};
use metafs_e2e::healing::{files, flip};
use metafs_e2e::sample::Sample;
use metafs_e2e::server::Server;
use metafs_e2e::tablestore::write_files;
use metafs_e2e::wait::eventually;
use serde_json::Value;

/// Writes `/file`, whose content is large enough for a blob file.
async fn write_file(cluster: &Cluster) -> anyhow::Result<()> {
    let content: Vec<_> = (0..20_000u64).map(|b| ((b * b) >> 5) as u8).collect();
    cluster.client().create("/file", &content, true).await?;
    cluster.wait_until_converged().await.map(drop)
}

async fn damage_file(server: &Server) -> anyhow::Result<()> {
    server.admin().compact(&CompactRequest { keep_entries: 100 }).await?;
    let files = std::fs::read_dir(server.data_dir().join("state/00000000"))?;
    let mut paths = files.flatten().map(|file| file.path());
    let blob = paths.find(|path| path.extension() == Some("blob".as_ref())).context("no blob")?;
    Ok(std::fs::OpenOptions::new().write(true).open(blob)?.write_all_at(b"damage", 1000)?)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn damaged_members_are_reported_and_the_intact_one_leads() {
    with_cluster(Options::stable_leader(), TIMEOUT * 4, async |cluster| {
        write_file(cluster).await?;
        cluster.metactl_ok(["checksum", "--verify"]).await?;
        let leader = cluster.leader().await?;
        let (damaged, intact) = ([leader, (leader + 1) % 3], (leader + 2) % 3);
        for index in damaged {
            damage_file(cluster.server(index)).await?;
        }
        let arguments = ["checksum", "--verify", "-o", "json"];
        let output = cluster.metactl_command()?.args(arguments).output().await?;
        let results: Vec<Value> = serde_json::from_slice(&output.stdout)?;
        ensure!(!output.status.success() && results.len() == 3, "{output:?}");
        for result in results {
            let is_intact = result["name"] == cluster.server(intact).name();
            ensure!(result["result"] == if is_intact { "intact" } else { "damaged" }, "{result}");
        }
        let leads = async || Ok((cluster.leader().await? == intact).then_some(()));
        eventually("the intact member to lead", TIMEOUT, leads).await?;
        let server = cluster.server(leader);
        let is_unready = async || Ok(server.health("/readyz").await?.1.find("is damaged"));
        eventually("the damaged member to be unready", TIMEOUT, is_unready).await?;
        let refused = cluster.metactl_ok(["transfer-leader", "--to", &server.name()]).await;
        ensure!(format!("{refused:?}").contains("because it is damaged"), "{refused:?}");
        let is_blocked = |s: &Status| s.integrity.healing.iter().any(|why| why.contains("quorum"));
        cluster.server(intact).wait_for_status("replace no member", is_blocked).await?;
        let refused =
            cluster.metactl_ok(["members", "remove", &cluster.server(intact).name()]).await;
        ensure!(format!("{refused:?}").contains("the quorum may need"), "{refused:?}");
        ensure!(cluster.statuses().await.iter().all(|(_, s)| s.integrity.replaces.is_none()));
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_planned_handover_passes_over_damaged_members() {
    let options = Options { servers: 4, ..Options::stable_leader() };
    with_cluster(options, TIMEOUT * 4, async |cluster| {
        write_file(cluster).await?;
        let leader = cluster.leader().await?;
        let mut others = cluster.statuses().await;
        others.retain(|(index, _)| *index != leader);
        // Among equal logs the highest id wins. With two of four damaged, neither is replaced.
        others.sort_by_key(|(_, status)| status.node_id);
        for (index, _) in &others[1..] {
            damage_file(cluster.server(*index)).await?;
        }
        cluster.metactl_fails(["checksum", "--verify"], "(damaged)").await?;
        cluster.metactl_ok(["transfer-leader"]).await?;
        let (intact, before) = &others[0];
        ensure!(cluster.leader().await? == *intact);
        ensure!(cluster.server(*intact).status().await?.term == before.term + 1);
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_only_server_finds_damage_after_its_start_and_stays_ready() {
    with_cluster(Options { servers: 1, ..Options::default() }, TIMEOUT * 4, async |cluster| {
        write_file(cluster).await?;
        damage_file(cluster.server(0)).await?;
        cluster.server_mut(0).terminate(TIMEOUT).await?;
        cluster.server_mut(0).start()?;
        let server = cluster.server(0);
        let found =
            async || Ok((server.metric("metafs_store_damaged").await? == 1.0).then_some(()));
        eventually("the damage to be found", TIMEOUT, found).await?;
        cluster.wait_until_ready().await?;
        cluster.client().mkdirs("/other").await?;
        ensure!(cluster.metactl_ok(["status"]).await?.contains("is damaged"));
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_volumes_of_all_formats_are_intact() {
    for format in 1..=Format::NEWEST.0 {
        let options = Options { servers: 1, ..Options::default() };
        with_stopped_cluster(options, TIMEOUT * 4, async |cluster| {
            let sample = Sample::of(&Path::new(env!("CARGO_MANIFEST_DIR")).join("samples"), format);
            archive::unpack(&sample.volume(), &cluster.server(0).data_dir())?;
            cluster.server_mut(0).start()?;
            let server = cluster.server(0);
            server.wait_until_ready(TIMEOUT).await?;
            // The checksum must also hold when this version writes the old rows again.
            let mut client = cluster.client();
            for path in sample.answers()?.keys().filter(|path| !path.contains("/.snapshot/")) {
                client.call("PUT", path, "op=SETTIMES&modificationtime=77", b"").await?;
            }
            server.admin().verify().await?;
            let integrity = eventually("the verification to end", TIMEOUT, async || {
                Ok(Some(server.status().await?.integrity).filter(|i| i.verifying_percent.is_none()))
            })
            .await?;
            let last = integrity.last_verification.as_ref().context("no verification")?;
            let is_intact = integrity.damage.is_none() && last.error.is_none() && last.rows > 10;
            ensure!(is_intact, "format {format}: {integrity:?}");
            Ok(())
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_damaged_store_and_a_damaged_log_get_fresh_copies() {
    let options = Options { format: Some(Format::V3), ..Options::default() };
    with_cluster(options, TIMEOUT * 6, async |cluster| {
        write_file(cluster).await?;
        let first = cluster.leader().await?;
        let [second, third] = [(first + 1) % 3, (first + 2) % 3];
        let old: Vec<_> = cluster.statuses().await.iter().map(|(_, s)| s.node_id).collect();
        damage_file(cluster.server(first)).await?;
        cluster.server(first).admin().verify().await?;
        cluster.wait_until_replaced(first, old[first]).await?;
        let late = SetAsideRequest { node_id: old[first] };
        let refused = cluster.server(first).admin().set_aside(&late).await;
        ensure!(format!("{refused:?}").contains("this server is node"), "{refused:?}");
        ensure!(cluster.server(first).metric("metafs_set_aside_bytes").await? > 20_000.0);

        // A verification finds this damage of the log, and the start finds the next.
        let segment =
            |server: &Server| anyhow::Ok(files(&server.data_dir(), ".segment")?.remove(0));
        flip(&segment(cluster.server(second))?, 0.5)?;
        cluster.server(second).admin().verify().await?;
        cluster.wait_until_replaced(second, old[second]).await?;
        cluster.server_mut(third).kill().await?;
        flip(&segment(cluster.server(third))?, 0.0)?;
        cluster.server_mut(third).start()?;
        cluster.wait_until_replaced(third, old[third]).await?;
        cluster.wait_until_converged().await?;
        ensure!(cluster.client().open("/file").await?.len() == 20_000);
        cluster.metactl_ok(["checksum", "--verify"]).await.map(drop)
    })
    .await;
}

/// Damages `/file` on running servers that have it in no cache, and then deletes it.
async fn write_into_damage(cluster: &mut Cluster, damaged: &[usize]) -> anyhow::Result<()> {
    for index in damaged {
        let server = cluster.server_mut(*index);
        server.terminate(TIMEOUT).await?;
        server.start()?;
        let is_verified = |s: &Status| s.health.ready && s.integrity.last_verification.is_some();
        server.wait_for_status("verify its rows", is_verified).await?;
    }
    for index in damaged {
        damage_file(cluster.server(*index)).await?;
    }
    let mut client = cluster.client();
    client.retry_timeout = std::time::Duration::from_secs(2);
    // It fails where the leader is damaged.
    let _ = client.delete("/file").await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_only_server_serves_the_rest_after_a_write_has_met_damage() {
    with_cluster(Options { servers: 1, ..Options::default() }, TIMEOUT * 4, async |cluster| {
        write_files(&mut cluster.client(), "/other", 3).await?;
        write_file(cluster).await?;
        write_into_damage(cluster, &[0]).await?;
        for directory in ["/now", "/after-a-crash"] {
            let serves = |s: &Status| s.health.ready && s.integrity.damage.is_some();
            cluster.server(0).wait_for_status("serve in spite of the damage", serves).await?;
            write_files(&mut cluster.client(), directory, 1).await?;
            ensure!(cluster.client().open("/other/2").await? == b"/other 2");
            cluster.server_mut(0).kill().await?;
            cluster.server_mut(0).start()?;
        }
        // It has found the damage while it read ahead, so the write never got into the log.
        ensure!(!cluster.server(0).log_tail(usize::MAX).contains("stopped serving"));
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_members_that_cannot_apply_a_write_keep_the_quorum() {
    with_cluster(Options::stable_leader(), TIMEOUT * 4, async |cluster| {
        write_file(cluster).await?;
        let leader = cluster.leader().await?;
        let damaged = [(leader + 1) % 3, (leader + 2) % 3];
        write_into_damage(cluster, &damaged).await?;
        let is_stalled = |s: &Status| {
            s.health.reason.iter().any(|why| why.starts_with("the volume is damaged"))
                && s.leader.is_some()
        };
        for index in damaged {
            let restarted = async || Ok(cluster.server(index).log_tail(100).find("Stalled"));
            eventually("a restart", TIMEOUT, restarted).await?;
            cluster.server(index).wait_for_status("stall", is_stalled).await?;
        }
        write_files(&mut cluster.client(), "/later", 3).await?;
        ensure!(cluster.client().open("/later/2").await? == b"/later 2");
        for index in damaged {
            let status = cluster.server(index).status().await?;
            ensure!(status.applied_index < status.last_log_index && is_stalled(&status));
            ensure!(status.integrity.replaces.is_none());
        }
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_survivor_with_unknown_damage_refuses_the_first_request() {
    with_cluster(Options { servers: 2, ..Options::default() }, TIMEOUT * 4, async |cluster| {
        write_file(cluster).await?;
        cluster.server_mut(1).kill().await?;
        damage_file(cluster.server(0)).await?;
        let survivor = cluster.server(0).status().await?.node_id.to_string();
        eventually("the survivor to refuse", TIMEOUT, async || {
            let answer = cluster.metactl_ok(["continue-from", &survivor]).await;
            Ok(format!("{answer:?}").find("the survivor is damaged"))
        })
        .await?;
        ensure!(cluster.continue_from(0).await?.to_string() == survivor);
        ensure!(cluster.server(0).status().await?.integrity.damage.is_some());
        Ok(())
    })
    .await;
}
