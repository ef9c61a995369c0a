//! The campaign `upgrade`: from the last release forward, back and forward again, and then to the
//! newest format, unless that release has it already. Each server's change of version is one of the
//! [`rounds`].

mod large_files;
mod rounds;
mod stored_blocks;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use metafs_admin_api::{Format, Phase, RecoveryState};
use metafs_namespace::features::{BLOCK_BACKUP, PIECES};
use metafs_namespace::settings::{
    BackupSettings, BlockBackupSettings, DirectoryLocation, TablestoreMode,
};
use metafs_types::wall_clock::now_ms;
use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use crate::binaries::Programs;
use crate::cluster::{Cluster, Options, TIMEOUT};
use crate::datanodes::{DataNodes, TEST_SETTINGS};
use crate::hadoop::{Hadoop, Site};
use crate::replication::{make_leader, send_snapshot};
use crate::tablestore::{KEY_ID, KEY_SECRET, TablestoreEmulator, restore_of};
use crate::wait::eventually;
use crate::{archive, formats, volume};
use rounds::{DATANODES, Rounds};
use stored_blocks::{BACKUP_TIMEOUT, StoredBlocks};

/// One with the old version, three for each rollout, and one for the raise.
const ROUNDS: u32 = 11;
/// The faults of a round take at least this long, which is enough for one step.
const MIN_ROUND: Duration = Duration::from_secs(4);

const TABLE_PREFIX: &str = "upgrade";

/// Returns a summary.
pub async fn run(seed: u64, length: Duration) -> anyhow::Result<String> {
    let old = Programs::In(path_in("METAFS_OLD_BIN_DIR")?);
    let options = Options { programs: old.clone(), spares: 1, ..Options::stable_leader() };
    let mut cluster = Cluster::formed(options).await?;
    let result = run_on(&mut cluster, &old, seed, length).await;
    cluster.unless_panicked(result).inspect_err(|_| cluster.show_logs())
}

fn path_in(variable: &str) -> anyhow::Result<PathBuf> {
    let path = std::env::var_os(variable);
    Ok(path.with_context(|| format!("{variable} is not set: run e2e/soak upgrade"))?.into())
}

async fn run_on(
    cluster: &mut Cluster,
    old: &Programs,
    seed: u64,
    length: Duration,
) -> anyhow::Result<String> {
    let old_format = cluster.wait_until_converged().await?.format_version;
    let dir = cluster.dir().context("no directory")?;
    let mut emulator = TablestoreEmulator::start(dir).await?;
    cluster.put_credentials(KEY_ID, KEY_SECRET)?;
    let objects = dir.join("objects");
    std::fs::create_dir(&objects)?;
    let blocks = old_format.has(BLOCK_BACKUP).then(|| BlockBackupSettings {
        enabled: true,
        directory: Some(DirectoryLocation { path: objects.display().to_string() }),
        ..BlockBackupSettings::default()
    });
    let stored = blocks.is_some().then(|| StoredBlocks::new(objects));
    let backup = BackupSettings::from(emulator.settings(TablestoreMode::AsyncUpload, TABLE_PREFIX));
    cluster.put_backup(2, BackupSettings { blocks: blocks.clone(), ..backup }).await?;
    let site = Site::new(&cluster.settings().nameservice, &cluster.hosts()).with(TEST_SETTINGS);
    let mut datanodes = DataNodes::new(Hadoop::configure(dir, site).await?, cluster.hosts())?;
    datanodes.start_all(DATANODES).await?;
    let mut random = StdRng::seed_from_u64(seed);
    let mut rounds =
        Rounds::new(cluster, datanodes, stored, random.random(), MIN_ROUND.max(length / ROUNDS))?;

    rounds.run(cluster, "the old version", async |_| Ok(())).await?;
    let new = &Programs::Current;
    for (rollout, programs) in [("forward", new), ("back", old), ("forward again", new)] {
        let mut order = [0, 1, 2];
        order.shuffle(&mut random);
        for index in order {
            let crashes = random.random();
            let change = async |cluster: &mut Cluster| {
                restart(cluster, index, programs, crashes).await?;
                check_mixed_versions(cluster, old_format).await
            };
            rounds.run(cluster, &format!("{rollout}, server {index}"), change).await?;
            formats::wait_for(cluster, old_format).await?;
        }
    }
    for (version, programs) in [("old", old), ("new", new)] {
        let result = check_restore(cluster, &mut emulator, blocks.clone(), &rounds, programs).await;
        result.with_context(|| format!("a restore by the {version} version"))?;
    }

    if old_format < Format::NEWEST {
        rounds.run(cluster, "the raise", async |cluster| raise(cluster, old).await).await?;
    } else {
        let change = async |cluster: &mut Cluster| raise_to_same_format(cluster, old).await;
        rounds.run(cluster, "a raise to the same format", change).await?;
    }
    if blocks.is_some() {
        wait_for_complete_time(cluster, old_format).await?;
    }
    check_restore(cluster, &mut emulator, blocks, &rounds, new)
        .await
        .context("a restore after the raise")?;
    rounds.finish(cluster).await
}

/// After a crash, the next version replays the log of the former one.
async fn restart(
    cluster: &mut Cluster,
    index: usize,
    programs: &Programs,
    crashes: bool,
) -> anyhow::Result<()> {
    let server = cluster.server_mut(index);
    if crashes {
        server.kill().await?;
    } else {
        let exit = server.terminate(TIMEOUT).await?;
        ensure!(exit.success(), "{} ended with {exit}", server.name());
    }
    server.set_programs(programs.clone());
    server.start()?;
    server.wait_for_admin_api(TIMEOUT).await?;
    cluster.wait_until_ready().await
}

/// Makes a call that stores more in the newest format. If a server does so before the raise, the
/// others cannot apply it, or the checksums differ.
async fn write_by_changed_rules(cluster: &Cluster) -> anyhow::Result<()> {
    let mut client = cluster.client();
    client.create("/policy", b"", true).await?;
    client.call("PUT", "/policy", "op=SETSTORAGEPOLICY&storagepolicy=HOT", b"").await?;
    Ok(())
}

/// If both versions run, each one leads and sends a snapshot to the other. A raise is refused
/// if the old version lacks the newest format.
async fn check_mixed_versions(cluster: &mut Cluster, old_format: Format) -> anyhow::Result<()> {
    let find = |is_new: bool| {
        let mut servers = cluster.servers().iter();
        servers.position(|server| (*server.programs() == Programs::Current) == is_new)
    };
    let (Some(old), Some(new)) = (find(false), find(true)) else { return Ok(()) };
    send_snapshot(cluster, old, new).await.context("a snapshot for the new version")?;
    send_snapshot(cluster, new, old).await.context("a snapshot for the old version")?;
    make_leader(cluster, new).await?;
    write_by_changed_rules(cluster).await?;
    if old_format < Format::NEWEST {
        formats::ensure_raise_is_refused(cluster, old).await?;
    }
    Ok(())
}

/// Such a raise changes nothing, so the old version can still open a volume, and lead.
async fn raise_to_same_format(cluster: &mut Cluster, old: &Programs) -> anyhow::Result<()> {
    formats::raise(cluster).await?;
    let follower = cluster.follower().await?;
    restart(cluster, follower, old, true).await?;
    make_leader(cluster, follower).await?;
    write_by_changed_rules(cluster).await?;
    restart(cluster, follower, &Programs::Current, false).await
}

/// Raises the format once all members are there. Afterwards the old version must stay outside.
async fn raise(cluster: &mut Cluster, old: &Programs) -> anyhow::Result<()> {
    let follower = cluster.follower().await?;
    cluster.server_mut(follower).kill().await?;
    formats::ensure_raise_is_refused(cluster, follower).await?;
    cluster.server_mut(follower).start()?;
    cluster.wait_until_ready().await?;
    cluster.metactl_ok(["format", "raise"]).await?;
    formats::wait_for(cluster, Format::NEWEST).await?;
    write_by_changed_rules(cluster).await?;

    let server = cluster.server_mut(follower);
    server.kill().await?;
    server.set_programs(old.clone());
    volume::ensure_refused(server).await?;
    server.set_programs(Programs::Current);
    server.start()?;
    cluster.wait_until_ready().await?;

    let mut outsider = cluster.take_spare().context("there is no spare server")?;
    outsider.start()?;
    outsider.wait_for_admin_api(TIMEOUT).await?;
    let added = cluster.metactl_ok(["members", "add", &outsider.name()]).await;
    let error = added.err().context("a server of the old version has joined")?.to_string();
    ensure!(error.contains("format"), "the error does not name the cause: {error}");
    let status = outsider.status().await?;
    ensure!(status.phase == Phase::Pristine && status.last_log_index == 0, "{status:?}");
    outsider.kill().await
}

/// A block backup from before format 6 has not opted in to open files.
async fn wait_for_complete_time(cluster: &Cluster, old_format: Format) -> anyhow::Result<()> {
    let start_ms = now_ms();
    let time = eventually("a complete time after all writes", BACKUP_TIMEOUT, async || {
        let blocks = cluster.backup_status().await?.blocks;
        let status = blocks.and_then(|blocks| blocks.complete).context("the status lacks it")?;
        let time = status.restorable().filter(|time| time.time_ms >= start_ms);
        time.map(Some).with_context(|| format!("{status:?}"))
    })
    .await?;
    ensure!(time.open_files == old_format.has(PIECES), "the status says that {time}");
    Ok(())
}

/// Restores a copy of the tables, so that the cluster remains the owner of its own. The restored
/// cluster has no DataNodes, and only reads the directory of the blocks.
async fn check_restore(
    cluster: &Cluster,
    emulator: &mut TablestoreEmulator,
    blocks: Option<BlockBackupSettings>,
    rounds: &Rounds,
    programs: &Programs,
) -> anyhow::Result<()> {
    let before = cluster.wait_until_converged().await?.namespace;
    cluster.wait_for_backup(BACKUP_TIMEOUT).await?;
    let dir = tempfile::tempdir()?;
    let tables = dir.path().join("tables.tar.gz");
    emulator.kill().await?;
    archive::pack(&emulator.data_dir(), &tables)?;
    emulator.start_process().await?;

    let copy = TablestoreEmulator::start_from(&tables, dir.path()).await?;
    let backup = restore_of(copy.settings(TablestoreMode::AsyncUpload, TABLE_PREFIX));
    let mut options = Options { programs: programs.clone(), servers: 1, ..Options::default() };
    options.settings.set_backup(Some(BackupSettings { blocks, ..BackupSettings::from(backup) }));
    let mut restored = Cluster::formed_with_credentials(options).await?;
    restored.wait_for_restore(RecoveryState::Finished, BACKUP_TIMEOUT).await?;
    let after = restored.wait_until_converged().await?.namespace;
    ensure!(before == after, "{before:?} became {after:?}");
    if let Some(files) = rounds.stored_files() {
        let result = files.verify_restored(&restored).await;
        result.inspect_err(|_| restored.show_logs())?;
    }
    Ok(())
}
