//! Damaged or foreign volumes, and invalid configurations. The server must report an error.

use std::fs::OpenOptions;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, ensure};
use metafs_e2e::cluster::{Cluster, Options, TIMEOUT, with_cluster, with_unformed_cluster};
use metafs_e2e::simulated_datanode::Reporter;
use metafs_e2e::volume;
use metafs_e2e::wait::eventually;
use metafs_rpc::proto::hdfs::nnha_status_heartbeat_proto::State;
use serde_json::Value;

const TEST_TIMEOUT: Duration = Duration::from_secs(120);

fn one_server() -> Options {
    Options { servers: 1, ..Options::default() }
}

/// Starts a server, which must end with an error. Returns what it has logged in this run.
async fn start_fails(cluster: &mut Cluster, index: usize) -> anyhow::Result<String> {
    let server = cluster.server_mut(index);
    let length_before = std::fs::read(server.log_file())?.len();
    server.start()?;
    let status = server.wait_for_exit(TIMEOUT).await?;
    let log = std::fs::read(server.log_file())?;
    let log = String::from_utf8_lossy(log.get(length_before..).unwrap_or_default()).into_owned();
    ensure!(status.code().is_some_and(|code| code != 0), "the server ended with {status}: {log}");
    ensure!(!log.contains("panicked"), "the server panicked: {log}");
    Ok(log)
}

/// Returns the largest file in a directory with this suffix.
fn largest(directory: &Path, suffix: &str) -> anyhow::Result<PathBuf> {
    let mut files: Vec<(u64, PathBuf)> = std::fs::read_dir(directory)?
        .filter_map(Result::ok)
        .filter(|entry| entry.file_name().to_string_lossy().ends_with(suffix))
        .filter_map(|entry| Some((entry.metadata().ok()?.len(), entry.path())))
        .collect();
    files.sort();
    Ok(files.pop().with_context(|| format!("no *{suffix} in {}", directory.display()))?.1)
}

/// Inverts a few bytes in the middle of a file's content. Zeros at its end do not count.
fn damage(path: &Path) -> anyhow::Result<()> {
    let mut bytes = std::fs::read(path)?;
    let middle = bytes.iter().rposition(|byte| *byte != 0).context("the file is empty")? / 2;
    bytes.iter_mut().skip(middle).take(16).for_each(|byte| *byte = !*byte);
    Ok(std::fs::write(path, bytes)?)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_volume_with_a_newer_format_is_rejected_and_not_changed() {
    with_cluster(one_server(), TEST_TIMEOUT, async |cluster| {
        cluster.client().mkdirs("/a").await?;
        cluster.server_mut(0).terminate(TIMEOUT).await?;
        let path = cluster.server(0).data_dir().join("identity.json");
        let original = std::fs::read_to_string(&path)?;
        let mut identity: Value = serde_json::from_str(&original)?;
        identity["format"] = 99.into();
        identity["somethingNew"] = true.into();
        std::fs::write(&path, identity.to_string())?;
        let log = start_fails(cluster, 0).await?;
        ensure!(log.contains("newer version (format 99)"), "{log}");
        // With the original format, the server starts again.
        std::fs::write(&path, original)?;
        cluster.server_mut(0).start()?;
        cluster.wait_until_ready().await?;
        ensure!(cluster.client().status("/a").await?.is_directory);
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_damaged_raft_log_is_rejected() {
    with_cluster(one_server(), TEST_TIMEOUT, async |cluster| {
        let mut client = cluster.client();
        for number in 0..500 {
            client.create(&format!("/files/{number}"), b"some content", false).await?;
        }
        cluster.server_mut(0).kill().await?;
        damage(&largest(&cluster.server(0).data_dir().join("log"), ".segment")?)?;
        cluster.server_mut(0).start()?;
        let server = cluster.server(0);
        server.wait_for_status("halt", |status| status.integrity.halted).await?;
        let (code, reason) = server.health("/readyz").await?;
        ensure!(code == 503 && reason.contains("corrupt"), "{reason}");
        ensure!(server.metric("metafs_store_damaged").await? == 1.0);
        let log = volume::files(&server.data_dir().join("log"))?;
        let readable = cluster.client().list("/files").await?.len();
        ensure!(cluster.client().open("/files/7").await? == b"some content");
        client.retry_timeout = Duration::from_secs(1);
        let refused = client.mkdirs("/new").await;
        ensure!(format!("{refused:?}").contains("Its volume is damaged"), "{refused:?}");
        ensure!(volume::files(&server.data_dir().join("log"))? == log);
        // Only an administrator gives up the entries from the damage on.
        cluster.continue_from(0).await?;
        let files = cluster.client().list("/files").await?.len();
        ensure!((100..400).contains(&files) && files == readable, "{files}, {readable}");
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_halted_server_answers_reads_only_until_a_member_calls() {
    with_cluster(one_server(), TEST_TIMEOUT, async |cluster| {
        let address = cluster.server(0).rpc_address();
        let seen_by_datanode = async || Reporter::register(0, address).await?.server_state().await;
        ensure!(seen_by_datanode().await? == State::Active);
        cluster.client().mkdirs("/a").await?;
        cluster.server_mut(0).terminate(TIMEOUT).await?;
        std::fs::remove_dir_all(cluster.server(0).data_dir().join("log"))?;
        cluster.server_mut(0).start()?;
        let server = cluster.server(0);
        let status = server.wait_for_status("halt", |status| status.integrity.halted).await?;
        ensure!(cluster.client().status("/a").await?.is_directory);
        // An active server could end a rolling upgrade that it has forgotten.
        ensure!(seen_by_datanode().await? == State::Standby);
        std::net::TcpStream::connect(status.own.raft)?;
        let is_closed = async || Ok(std::net::TcpStream::connect(server.webhdfs_address()).err());
        eventually("the port for clients to close", TIMEOUT, is_closed).await.map(drop)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_incomplete_entry_at_the_end_of_the_raft_log_is_ignored() {
    with_cluster(Options::default(), TEST_TIMEOUT, async |cluster| {
        let mut client = cluster.client();
        for number in 0..100 {
            client.create(&format!("/files/{number}"), b"some content", true).await?;
        }
        let follower = cluster.follower().await?;
        cluster.server_mut(follower).kill().await?;
        let path = largest(&cluster.server(follower).data_dir().join("log"), ".segment")?;
        // The last record may end with a few zeros of its own.
        let end = std::fs::read(&path)?.iter().rposition(|byte| *byte != 0).unwrap_or(0) + 600;
        OpenOptions::new().write(true).open(&path)?.write_all_at(&[0x5a; 5], end as u64)?;
        cluster.server_mut(follower).start()?;
        cluster.server_mut(follower).wait_for_admin_api(TIMEOUT).await?;
        cluster.wait_until_ready().await?;
        ensure!(cluster.wait_until_converged().await?.namespace.files == 100);
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_damaged_state_is_never_served() {
    with_cluster(one_server(), TEST_TIMEOUT, async |cluster| {
        let mut client = cluster.client();
        for number in 0..500 {
            client.create(&format!("/files/{number}"), b"some content", false).await?;
        }
        let before = cluster.wait_until_converged().await?;
        cluster.server_mut(0).terminate(TIMEOUT).await?;
        let state = cluster.server(0).data_dir().join("state");
        let databases = std::fs::read_dir(&state)?
            .filter_map(Result::ok)
            .map(|entry| entry.path())
            .filter(|path| path.is_dir());
        for database in databases {
            for entry in std::fs::read_dir(database)? {
                let path = entry?.path();
                if path.extension().is_some_and(|extension| extension == "sst") {
                    damage(&path)?;
                }
            }
        }
        // RocksDB verifies blocks when it reads them: at the start, or for the first request.
        cluster.server_mut(0).start()?;
        match cluster.server_mut(0).wait_for_admin_api(TIMEOUT).await {
            Err(error) => return Err(error),
            Ok(status) if status.integrity.halted => {
                ensure!(status.integrity.damage.is_some_and(|why| why.contains("Corruption")));
            }
            Ok(_) => {
                let mut client = cluster.client();
                client.retry_timeout = Duration::from_secs(1);
                match client.list("/files").await {
                    Ok(files) => {
                        let expected = before.namespace.files;
                        ensure!(files.len() == 500, "{} files of {expected}", files.len());
                    }
                    Err(error) => ensure!(error.is_retriable(), "{error}"),
                }
            }
        }
        let log = std::fs::read(cluster.server(0).log_file())?;
        ensure!(!String::from_utf8_lossy(&log).contains("panicked"));
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_invalid_configuration_is_rejected() {
    with_unformed_cluster(one_server(), TEST_TIMEOUT, async |cluster| {
        cluster.server_mut(0).terminate(TIMEOUT).await?;
        let path = cluster.server(0).config_file();
        let valid = std::fs::read_to_string(&path)?;
        let cases = [
            (valid.replace("dataDir", "dataDirr"), "unknown field `dataDirr`"),
            (valid.replace("heartbeatMs: 50", "heartbeatMs: 0"), "heartbeatMs"),
            (valid.replace("listen: {host: \"{name}\"}", "listen: {host: nowhere}"), "listen.host"),
            (String::from("\0\u{fffd}: ["), "server.yaml"),
            (valid.replace("dataDir: /", "dataDir: /proc/"), "/proc/"),
        ];
        for (text, reason) in cases {
            std::fs::write(&path, &text)?;
            let log = start_fails(cluster, 0).await?;
            ensure!(log.contains(reason), "the log for {text:?} is: {log}");
        }
        std::fs::remove_file(&path)?;
        let log = start_fails(cluster, 0).await?;
        ensure!(log.contains("cannot read the configuration"), "{log}");
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_volume_of_a_running_server_is_rejected() {
    let options = Options { servers: 2, ..Options::default() };
    with_unformed_cluster(options, TEST_TIMEOUT, async |cluster| {
        cluster.server_mut(1).terminate(TIMEOUT).await?;
        let [first, second] =
            [0, 1].map(|index| cluster.server(index).data_dir().display().to_string());
        let path = cluster.server(1).config_file();
        let text = std::fs::read_to_string(&path)?;
        ensure!(text.contains(&second), "the configuration does not contain {second}");
        std::fs::write(&path, text.replace(&second, &first))?;
        let log = start_fails(cluster, 1).await?;
        ensure!(log.contains("in use by another process"), "{log}");
        Ok(())
    })
    .await;
}
