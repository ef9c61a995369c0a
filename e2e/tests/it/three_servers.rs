//! Clusters without faults: formation, roles, restarts, new members, and `metactl`.

use std::ffi::OsStr;
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use metafs_admin_api::{Phase, Role};
use metafs_e2e::cluster::{
    Cluster, Options, SUPERUSER, TIMEOUT, with_cluster, with_unformed_cluster,
};
use metafs_e2e::server::{Timings, ports};
use metafs_e2e::wait::eventually;
use metafs_e2e::webhdfs::Client;
use metafs_namespace::settings::{BackupMode, BackupSettings, DirectoryLocation, Location};
use serde_json::Value;

const TEST_TIMEOUT: Duration = Duration::from_secs(120);

fn one_server() -> Options {
    Options { servers: 1, ..Options::default() }
}

/// Creates files in `/some/directory`.
async fn write_files(client: &mut Client, count: usize) -> anyhow::Result<()> {
    client.mkdirs("/some/directory").await?;
    for number in 0..count {
        let content = format!("content {number}");
        client.create(&format!("/some/directory/{number}"), content.as_bytes(), true).await?;
    }
    Ok(())
}

fn json(text: &str) -> anyhow::Result<Value> {
    serde_json::from_str(text).with_context(|| format!("not JSON: {text}"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_formed_cluster_serves_clients_only_at_the_leader() {
    with_unformed_cluster(Options::stable_leader(), TEST_TIMEOUT, async |cluster| {
        // Before the formation, servers are alive, but not ready.
        for server in cluster.servers() {
            ensure!(server.status().await?.phase == Phase::Pristine);
            ensure!(server.health("/healthz").await?.0 == 200);
            ensure!(server.health("/readyz").await?.0 == 503);
            let mut client = Client::of(server.webhdfs_address(), SUPERUSER);
            let result = client.attempt("PUT", "/x", "op=MKDIRS", b"").await;
            let is_rejected = result.is_err_and(|error| error.is_retriable());
            ensure!(is_rejected, "a client was served before the formation");
        }
        cluster.form(&[0, 1, 2]).await?;
        cluster.wait_until_ready().await?;
        for server in cluster.servers() {
            let status = server.status().await?;
            ensure!(status.settings_generation.is_some(), "ready without settings: {status:?}");
        }
        let leader = cluster.leader().await?;

        let mut client = cluster.client();
        write_files(&mut client, 20).await?;
        ensure!(client.open("/some/directory/7").await? == b"content 7");
        ensure!(client.list("/some/directory").await?.len() == 20);
        ensure!(client.count("/").await? == (3, 20));
        client.rename("/some/directory/7", "/some/renamed").await?;
        let error = client.open("/some/directory/7").await.err().context("the old name exists")?;
        ensure!(error.exception() == Some("FileNotFoundException"), "{error}");
        ensure!(client.open("/some/renamed").await? == b"content 7");
        ensure!(client.delete("/some/renamed").await? && !client.delete("/some/renamed").await?);

        for (index, server) in cluster.servers().iter().enumerate() {
            let mut client = Client::of(server.webhdfs_address(), SUPERUSER);
            for (method, query) in [
                ("PUT", "op=MKDIRS"),
                ("GET", "op=GETFILESTATUS"),
                ("GET", "op=LISTSTATUS"),
                ("DELETE", "op=DELETE"),
            ] {
                let error = client.attempt(method, "/some/new", query, b"").await.err();
                let exception = error.as_ref().and_then(|error| error.exception());
                ensure!(
                    (exception == Some("StandbyException")) == (index != leader),
                    "{method} {query} at server {index}, with leader {leader}: {exception:?}"
                );
            }
        }
        let status = cluster.wait_until_converged().await?;
        ensure!(status.namespace.files == 19, "{:?}", status.namespace);
        cluster.server(leader).metric("process_resident_memory_bytes").await?;
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_create_is_redirected_to_the_same_server() {
    with_cluster(one_server(), TEST_TIMEOUT, async |cluster| {
        let mut client = cluster.client();
        let redirect = client.call("PUT", "/file", "op=CREATE&overwrite=true", b"").await?;
        ensure!(redirect.status == 307, "{redirect:?}");
        let location = redirect.header("location").context("no Location")?.to_owned();
        let address = cluster.server(0).webhdfs_address();
        let expected = format!("http://{address}/webhdfs/v1/file?");
        ensure!(location.starts_with(&expected), "{location}");
        ensure!(location.contains("data=true"), "{location}");
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn metactl_shows_and_changes_a_cluster() {
    with_cluster(Options::stable_leader(), TEST_TIMEOUT, async |cluster| {
        write_files(&mut cluster.client(), 5).await?;
        let leader = cluster.leader().await?;
        let names: Vec<String> = cluster.servers().iter().map(|server| server.name()).collect();

        let status = cluster.metactl_ok(["status"]).await?;
        ensure!(names.iter().all(|name| status.contains(name)), "{status}");
        ensure!(status.contains(&format!("Leader       {}", names[leader])), "{status}");
        let status = json(&cluster.metactl_ok(["status", "-o", "json"]).await?)?;
        ensure!(status["members"].as_array().map(Vec::len) == Some(3), "{status}");
        let members = cluster.metactl_ok(["members"]).await?;
        ensure!(members.matches("voter").count() == 3, "{members}");
        let count = json(&cluster.metactl_ok(["count", "-o", "json"]).await?)?;
        ensure!(
            (count["directories"].as_u64(), count["files"].as_u64()) == (Some(3), Some(5)),
            "{count}"
        );
        cluster.wait_until_converged().await?;
        let checksums = json(&cluster.metactl_ok(["checksum", "-o", "json"]).await?)?;
        let distinct: std::collections::BTreeSet<_> = checksums
            .as_array()
            .into_iter()
            .flatten()
            .map(|member| member["checksum"].to_string())
            .collect();
        ensure!(
            distinct.len() == 1 && checksums.as_array().map(Vec::len) == Some(3),
            "{checksums}"
        );
        ensure!(cluster.metactl_ok(["version"]).await?.contains("metactl "));

        let to = &names[(leader + 1) % 3];
        let text = cluster.metactl_ok(["transfer-leader", "--to", to]).await?;
        ensure!(text.contains(to.as_str()), "{text}");
        ensure!(cluster.leader().await? == (leader + 1) % 3);

        ensure!(cluster.metactl_ok(["log-level", "debug"]).await?.contains("debug"));
        let settings = cluster.metactl_ok(["settings"]).await?;
        ensure!(settings.contains("superuser: hdfs"), "{settings}");
        let unknown = cluster.metactl(["transfer-leader", "--to", "nobody"]).await?;
        let message = String::from_utf8_lossy(&unknown.stderr);
        ensure!(!unknown.status.success() && message.contains("nobody"), "{unknown:?}");
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_survivor_of_an_outage_names_the_stopped_servers_and_no_leader() {
    with_cluster(Options::default(), TEST_TIMEOUT, async |cluster| {
        let survivor = cluster.follower().await?;
        for index in (0..3).filter(|index| *index != survivor) {
            cluster.server_mut(index).kill().await?;
        }
        eventually("a status without a leader", TIMEOUT, async || {
            Ok(cluster.server(survivor).status().await?.leader.is_none().then_some(()))
        })
        .await?;
        let status = cluster.metactl_ok(["status"]).await?;
        for part in ["Leader       none", "connection refused", "systemctl start metaserver"] {
            ensure!(status.contains(part), "{status}");
        }
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_interrupted_import_continues_only_with_its_own_export() {
    with_cluster(one_server(), TEST_TIMEOUT, async |cluster| {
        let dir = cluster.dir().context("there is no directory")?;
        let [empty, whole, cut] =
            ["empty", "whole", "cut"].map(|name| dir.join(name).display().to_string());
        cluster.metactl_ok(["export", &empty]).await?;
        let mut client = cluster.client();
        for number in 0..100 {
            client.create(&format!("/{number}"), &[number; 60_000], true).await?;
        }
        cluster.metactl_ok(["export", &whole]).await?;
        std::fs::write(&cut, &std::fs::read(&whole)?[..3_000_000])?;

        let other = Cluster::formed(one_server()).await?;
        let store = Location::Directory(DirectoryLocation { path: dir.display().to_string() });
        let backup = BackupSettings::new(BackupMode::AsyncUpload, store, "other".into());
        other.put_backup(2, backup).await?;
        other.wait_for_backup(TIMEOUT).await?;
        for (file, cause) in [(&cut, "truncated"), (&empty, "another export")] {
            let result = other.metactl_ok(["import", file]).await;
            ensure!(format!("{result:?}").contains(cause), "{result:?}");
        }
        other.metactl_fails(["export", "-"], "the namespace is incomplete").await?;
        eventually("the backup to wait for the import", TIMEOUT, async || {
            Ok(other.backup_status().await?.upload.filter(|upload| upload.lag_ms > 3000))
        })
        .await?;
        other.metactl_ok(["import", &whole]).await?;
        other.wait_for_backup(TIMEOUT).await?;
        let (before, after) = (cluster.server(0).status().await?, other.server(0).status().await?);
        ensure!(after.namespace.checksum == before.namespace.checksum);
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_export_can_be_imported_into_an_empty_cluster_only() {
    with_cluster(Options::default(), TEST_TIMEOUT, async |cluster| {
        let mut client = cluster.client();
        write_files(&mut client, 300).await?;
        client.delete("/some/directory/13").await?;
        let before = cluster.wait_until_converged().await?;
        let file = cluster.dir().context("there is no directory")?.join("export");
        let [export, import] = ["export", "import"].map(OsStr::new);
        cluster.metactl_ok([export, file.as_os_str()]).await?;

        let other = Cluster::start(one_server()).await?;
        let text = other.metactl_ok(["init", &other.server(0).name()]).await?;
        ensure!(text.contains("formed cluster"), "{text}");
        other.wait_until_ready().await?;
        other.metactl_ok([import, file.as_os_str()]).await?;
        let after = other.wait_until_converged().await?;
        ensure!(
            after.namespace.checksum == before.namespace.checksum,
            "{:?} became {:?}",
            before.namespace,
            after.namespace
        );
        ensure!(after.namespace.files == 299);
        ensure!(other.client().open("/some/directory/42").await? == b"content 42");

        other.metactl_fails([import, file.as_os_str()], "The namespace has been used").await?;
        let after = other.wait_until_converged().await?;
        ensure!(after.namespace.checksum == before.namespace.checksum);

        let second_export = cluster.metactl([export, file.as_os_str()]).await?;
        let message = String::from_utf8_lossy(&second_export.stderr);
        let has_failed = !second_export.status.success() && message.contains("exists");
        ensure!(has_failed, "an export replaced a file: {second_export:?}");

        let truncated = file.with_extension("truncated");
        let bytes = std::fs::read(&file)?;
        std::fs::write(&truncated, &bytes[..bytes.len() / 2])?;
        let third = Cluster::formed(one_server()).await?;
        third.metactl_fails([import, truncated.as_os_str()], "the export is truncated").await?;

        // The error comes while most of the file is not sent yet.
        std::fs::File::create(&truncated)?.set_len(64 << 20)?;
        third.metactl_fails([import, truncated.as_os_str()], "not a metafs export").await?;
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_export_can_be_piped_into_an_import() {
    with_cluster(one_server(), TEST_TIMEOUT, async |cluster| {
        write_files(&mut cluster.client(), 300).await?;
        let before = cluster.wait_until_converged().await?.namespace;
        let other = Cluster::formed(one_server()).await?;
        let (from, to) = std::io::pipe()?;
        // Each temporary command closes this process's end of the pipe when it is dropped.
        let export = cluster
            .metactl_command()?
            .args(["export", "-"])
            .stdout(to)
            .stderr(Stdio::piped())
            .spawn()?;
        let import = other
            .metactl_command()?
            .args(["import", "-"])
            .stdin(from)
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()?;
        let exported = export.wait_with_output().await?;
        ensure!(exported.status.success(), "{exported:?}");
        let summary = String::from_utf8_lossy(&exported.stderr);
        ensure!(summary.contains("300 files"), "{summary}");
        let imported = import.wait_with_output().await?;
        ensure!(imported.status.success(), "{imported:?}");
        let after = other.wait_until_converged().await?.namespace;
        ensure!(after.checksum == before.checksum, "{before:?} became {after:?}");
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_export_that_cannot_be_written_fails() {
    with_cluster(one_server(), TEST_TIMEOUT, async |cluster| {
        let (reader, broken) = std::io::pipe()?;
        drop(reader);
        let full = std::fs::File::options().write(true).open("/dev/full")?;
        for output in [Stdio::from(broken), Stdio::from(full)] {
            let mut command = cluster.metactl_command()?;
            command.args(["export", "-"]).stdout(output).stderr(Stdio::piped());
            let ended = command.spawn()?.wait_with_output().await?;
            let error = String::from_utf8_lossy(&ended.stderr);
            let has_cause = error.contains("cannot write the export");
            ensure!(!ended.status.success() && has_cause, "{ended:?}");
        }
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_single_server_keeps_its_files_when_it_restarts() {
    with_unformed_cluster(one_server(), TEST_TIMEOUT, async |cluster| {
        let text = cluster.metactl_ok(["init", &cluster.server(0).name()]).await?;
        ensure!(text.contains("formed cluster"), "{text}");
        cluster.wait_until_ready().await?;
        let mut client = cluster.client();
        write_files(&mut client, 10).await?;
        let before = cluster.wait_until_converged().await?;
        for is_graceful in [true, false] {
            if is_graceful {
                let status = cluster.server_mut(0).terminate(TIMEOUT).await?;
                ensure!(status.success(), "after SIGTERM, the server ended with {status}");
            } else {
                cluster.server_mut(0).kill().await?;
            }
            cluster.server_mut(0).start()?;
            cluster.wait_until_ready().await?;
            let after = cluster.wait_until_converged().await?;
            ensure!(after.namespace.checksum == before.namespace.checksum);
            ensure!(after.node_id == before.node_id);
            ensure!(cluster.client().open("/some/directory/3").await? == b"content 3");
        }
        let name = cluster.server(0).name();
        let text = cluster.metactl_ok(["init", &name]).await?;
        ensure!(text.contains("is formed already"), "{text}");
        cluster.metactl_fails(["init", &name, &name], "belongs to cluster").await?;
        cluster.metactl_fails(["init", "--format", "3", &name], "belongs to cluster").await?;
        ensure!(cluster.client().open("/some/directory/3").await? == b"content 3");
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_transfers_its_leadership_when_it_gets_sigterm() {
    // An election by timeout would take at least four seconds.
    let timings = Timings { heartbeat_ms: 100, election_min_ms: 4_000, election_max_ms: 6_000 };
    with_cluster(Options { timings, ..Options::default() }, TEST_TIMEOUT, async |cluster| {
        let mut client = cluster.client();
        for round in 0..2 {
            let leader = cluster.leader().await?;
            client.create(&format!("/before-{round}"), b"x", false).await?;
            let status = cluster.server_mut(leader).terminate(Duration::from_secs(15)).await?;
            ensure!(status.success(), "the leader ended with {status}");
            eventually("a new leader", Duration::from_millis(1_500), async || {
                let statuses = cluster.statuses().await;
                Ok(statuses.iter().any(|(_, status)| status.role == Role::Active).then_some(()))
            })
            .await?;
            let successor = cluster.server(cluster.leader().await?);
            ensure!(successor.metric("metafs_raft_early_elections_total").await? == 0.0);
            client.create(&format!("/after-{round}"), b"x", false).await?;
            cluster.server_mut(leader).start()?;
            cluster.server_mut(leader).wait_for_admin_api(TIMEOUT).await?;
            cluster.wait_until_ready().await?;
        }
        ensure!(cluster.wait_until_converged().await?.namespace.files == 4);
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_server_with_an_empty_volume_can_replace_its_old_member() {
    with_cluster(Options::default(), TEST_TIMEOUT, async |cluster| {
        let mut client = cluster.client();
        write_files(&mut client, 50).await?;
        let follower = cluster.follower().await?;
        let old = cluster.server(follower).status().await?.node_id;
        cluster.server_mut(follower).kill().await?;
        cluster.server_mut(follower).wipe()?;
        cluster.server_mut(follower).start()?;
        let new = cluster.server_mut(follower).wait_for_admin_api(TIMEOUT).await?;
        ensure!(new.node_id != old && new.phase == Phase::Pristine, "{new:?}");
        client.create("/while-it-is-away", b"", true).await?;

        cluster.metactl_ok(["members", "remove", &old.to_string()]).await?;
        let address = cluster.server(follower).address(ports::ADMIN).to_string();
        let added = cluster.metactl_ok(["members", "add", &address]).await?;
        ensure!(added.contains("is a voter now"), "{added}");
        cluster.wait_until_ready().await?;
        let status = cluster.wait_until_converged().await?;
        ensure!(
            status.members.len() == 3 && !status.members.contains_key(&old),
            "{:?}",
            status.members
        );
        ensure!(status.members.values().all(|member| member.voter));

        // Without another server, there is a majority only with the new member.
        let other = (0..3).find(|index| *index != follower).context("there are three servers")?;
        cluster.server_mut(other).kill().await?;
        client.create("/with-the-new-member", b"", true).await?;
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn metactl_outlasts_an_election_that_is_longer_than_its_timeout() {
    let options = Options { timings: Timings::PRODUCTION, ..Options::default() };
    with_cluster(options, TEST_TIMEOUT, async |cluster| {
        let leader = cluster.leader().await?;
        cluster.server_mut(leader).freeze()?;
        cluster.metactl_ok(["--timeout", "1", "count"]).await?;
        cluster.server_mut(leader).thaw()
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_killed_or_frozen_follower_catches_up_while_clients_write() {
    with_cluster(Options::default(), TEST_TIMEOUT, async |cluster| {
        let mut client = cluster.client();
        write_files(&mut client, 20).await?;
        let follower = cluster.follower().await?;
        for is_frozen in [false, true] {
            if is_frozen {
                cluster.server_mut(follower).freeze()?;
            } else {
                cluster.server_mut(follower).kill().await?;
            }
            for number in 0..500 {
                client.create(&format!("/away-{is_frozen}/{number}"), b"y", true).await?;
            }
            if is_frozen {
                cluster.server_mut(follower).thaw()?;
            } else {
                cluster.server_mut(follower).start()?;
                cluster.server_mut(follower).wait_for_admin_api(TIMEOUT).await?;
            }
            for number in 0..100 {
                client.create(&format!("/back-{is_frozen}/{number}"), b"z", true).await?;
            }
            ensure!(cluster.wait_until_converged().await?.namespace.files >= 620);
        }
        Ok(())
    })
    .await;
}
