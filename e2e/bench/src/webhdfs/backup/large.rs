//! Measures the base backup, the verification and the restore of a large tree, and their memory.

use std::io::BufWriter;
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail, ensure};
use metafs_admin_api::{NamespaceStats, RecoveryState};
use metafs_e2e::cluster::Cluster;
use metafs_e2e::procfs;
use metafs_e2e::tree::Tree;
use metafs_e2e::wait::eventually;
use metafs_namespace::Settings;
use metafs_namespace::settings::BackupMode;

use super::setup::{
    LeaderCache, POLL_INTERVAL, Setup, check_backup, stop, wait_for_backup, wait_until_idle,
    while_polling,
};
use super::undelete;
use crate::idle::cpu_us;
use crate::webhdfs::args::BackupSize;
use crate::webhdfs::report::{Goal, Report, Row};
use crate::webhdfs::rows;

/// Timeout of the import, the base backup and the restore.
const STEP_TIMEOUT: Duration = Duration::from_secs(900);

/// The resources that a base backup or a restore needed.
struct Usage {
    time: Duration,
    /// Memory of the largest server before, in bytes.
    memory_before: u64,
    /// The same at most during the operation.
    memory: u64,
    /// CPU time of the servers in microseconds.
    servers_us: u64,
    /// CPU time of the store in microseconds.
    store_us: u64,
}

impl Usage {
    fn row(&self, name: String, inodes: u64, limit_seconds: f64) -> Row {
        let seconds = self.time.as_secs_f64();
        let [servers, store] = [self.servers_us, self.store_us].map(|us| us as f64 / 1e6);
        Row::new(name, seconds, "s", Some(Goal::Below(limit_seconds))).with_note(format!(
            "{:.0} inodes/s; CPU of the servers {servers:.1} s, of the store \
             {store:.1} s",
            inodes as f64 / seconds
        ))
    }
}

/// The figures that must scale with the size of the tree.
pub(super) struct Figures {
    restore: Usage,
    verification: Usage,
}

fn mib(bytes: u64) -> f64 {
    bytes as f64 / f64::from(1 << 20)
}

/// Adds the rows that compare a tree with one of ten times the files.
pub(super) fn compare(once: &Figures, tenfold: &Figures, report: &mut Report) {
    for (name, once, tenfold) in [
        ("restore", &once.restore, &tenfold.restore),
        ("verification", &once.verification, &tenfold.verification),
    ] {
        let time = tenfold.time.div_duration_f64(once.time);
        let goal = Some(Goal::Below(12.0));
        report.add(Row::new(format!("tenfold: time of the {name}"), time, "times", goal));
        let (from, to) = (mib(once.memory), mib(tenfold.memory));
        let row = Row::new(format!("tenfold: memory of the {name}"), to / from, "times", None);
        report.add(row.with_note(format!("{to:.0} MiB against {from:.0}")));
    }
}

pub(super) async fn measure(
    size: BackupSize,
    setup: &Setup<'_>,
    report: &mut Report,
) -> anyhow::Result<Figures> {
    let inodes = size.directories + size.files;
    let cluster = setup.form(None).await?;
    let result = async {
        let backup = import_and_back_up(size, setup, &cluster, report).await?;
        report.add(undelete::measure(&cluster).await?);
        wait_for_backup(&cluster).await?;
        let verification = verify(setup, &cluster).await?;
        Ok((backup, verification, cluster.wait_until_converged().await?.namespace))
    };
    let result = result.await;
    let (backup, verification, original) = stop(vec![cluster], result).await?;

    let cluster = setup.start(Some(BackupMode::Recovery)).await?;
    let result = restore(inodes, setup, &cluster, report).await;
    let (restore, restored) = stop(vec![cluster], result).await?;
    let name = format!("metactl backup verify of {inodes} inodes");
    report.add(verification.row(name, inodes, restore.time.as_secs_f64()));
    report.add(Row::new("memory of metactl backup verify", mib(verification.memory), "MiB", None));
    let differences = count_differences(&original, &restored) as f64;
    report.add(
        Row::new("differences after the restore", differences, "", Some(Goal::Below(1.0)))
            .with_note(format!(
                "of the numbers of directories, files and bytes, and the checksum; {} directories, \
                 {} files",
                restored.directories, restored.files
            )),
    );

    let largest = mib(backup.memory.max(restore.memory));
    report.add(
        Row::new("memory of a server during both", largest, "MiB", Some(Goal::Below(500.0)))
            .with_note(format!(
                "the largest of three; base backup {:.0} MiB ({:.0} before), restore {:.0} MiB",
                mib(backup.memory),
                mib(backup.memory_before),
                mib(restore.memory)
            )),
    );
    Ok(Figures { restore, verification })
}

/// Runs `metactl backup verify`. The memory in the result is that of this program.
async fn verify(setup: &Setup<'_>, cluster: &Cluster) -> anyhow::Result<Usage> {
    let mut command = cluster.metactl_command()?;
    command.args(["backup", "verify", "--credentials"]).arg(cluster.server(0).credentials_dir());
    let mut memory = 0;
    let usage = measure_usage(setup, cluster, async {
        let child = command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn()?;
        let pid = child.id().context("metactl has ended")?;
        let end =
            async { Ok(tokio::time::timeout(STEP_TIMEOUT, child.wait_with_output()).await??) };
        let output = while_polling(end, async || {
            // The process may just have ended.
            memory = procfs::resident(pid).unwrap_or(0).max(memory);
            Ok(())
        })
        .await?;
        ensure!(output.status.success(), "metactl: {}", String::from_utf8_lossy(&output.stderr));
        Ok(())
    })
    .await?;
    Ok(Usage { memory, ..usage })
}

async fn import_and_back_up(
    size: BackupSize,
    setup: &Setup<'_>,
    cluster: &Cluster,
    report: &mut Report,
) -> anyhow::Result<Usage> {
    let inodes = size.directories + size.files;
    let start = Instant::now();
    import(size, cluster).await?;
    let seconds = start.elapsed().as_secs_f64();
    let row = Row::new(format!("import of {inodes} inodes"), seconds, "s", None);
    report.add(row.with_note(format!("{} directories, {} files", size.directories, size.files)));
    wait_until_idle(cluster).await?;

    let usage = measure_usage(setup, cluster, async {
        let mut leader = LeaderCache::new(cluster).await?;
        let settings = Settings { generation: 2, ..setup.settings(Some(BackupMode::AsyncUpload)) };
        cluster.server(leader.index).admin().put_settings(&settings).await?;
        let committed = leader.status().await?.committed_index;
        eventually("the base backup", STEP_TIMEOUT, async || {
            let status = leader.status().await?;
            let result = check_backup(&status, committed);
            if result.is_err() {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
            result
        })
        .await
    })
    .await?;
    report.add(usage.row(format!("base backup of {inodes} inodes"), inodes, 120.0));
    Ok(usage)
}

async fn restore(
    inodes: u64,
    setup: &Setup<'_>,
    cluster: &Cluster,
    report: &mut Report,
) -> anyhow::Result<(Usage, NamespaceStats)> {
    let start = Instant::now();
    let mut verification_start = None;
    let usage = measure_usage(setup, cluster, async {
        cluster.form(&[0, 1, 2]).await?;
        let mut leader = LeaderCache::new(cluster).await?;
        let restore = eventually("the restore", STEP_TIMEOUT, async || {
            let backup = leader.status().await?.backup.context("no backup is configured")?;
            let restore = backup.recovery.context("there is no restore")?;
            match restore.state {
                RecoveryState::Finished | RecoveryState::Failed => return Ok(Some(restore)),
                RecoveryState::Verifying => {
                    verification_start.get_or_insert_with(Instant::now);
                }
                RecoveryState::Waiting | RecoveryState::Loading => {}
            }
            tokio::time::sleep(POLL_INTERVAL).await;
            bail!("{restore:?}")
        })
        .await?;
        ensure!(restore.state == RecoveryState::Finished, "the restore failed: {restore:?}");
        Ok(())
    })
    .await?;
    let goal = 10.0 * (inodes / BackupSize::FULL.files).max(1) as f64;
    let mut row = usage.row(format!("restore and verification of {inodes} inodes"), inodes, goal);
    if let Some(verification_start) = verification_start {
        let verification = usage.time.saturating_sub(verification_start - start);
        row.note += &format!("; the verification took {:.1} s", verification.as_secs_f64());
    }
    report.add(row);
    Ok((usage, cluster.wait_until_converged().await?.namespace))
}

/// Runs `work` on a cluster, and measures what it needs.
async fn measure_usage(
    setup: &Setup<'_>,
    cluster: &Cluster,
    work: impl Future<Output = anyhow::Result<()>>,
) -> anyhow::Result<Usage> {
    let servers = rows::pids(cluster);
    let store = [setup.store.pid()?];
    let largest = || {
        let resident = servers.iter().map(|pid| procfs::resident(*pid));
        anyhow::Ok(resident.collect::<anyhow::Result<Vec<_>>>()?.into_iter().max().unwrap_or(0))
    };
    let memory_before = largest()?;
    let (servers_before, store_before) = (cpu_us(&servers)?, cpu_us(&store)?);
    let start = Instant::now();
    let mut memory = memory_before;
    while_polling(work, async || {
        memory = memory.max(largest()?);
        Ok(())
    })
    .await?;
    Ok(Usage {
        time: start.elapsed(),
        memory_before,
        memory: memory.max(largest()?),
        servers_us: cpu_us(&servers)? - servers_before,
        store_us: cpu_us(&store)? - store_before,
    })
}

/// Imports the tree into an empty namespace, through a pipe to `metactl import`.
async fn import(size: BackupSize, cluster: &Cluster) -> anyhow::Result<()> {
    let BackupSize { directories, files, .. } = size;
    let (from, to) = std::io::pipe()?;
    let mut command = cluster.metactl_command()?;
    command.args(["import", "-"]).stdin(from).stdout(Stdio::null()).stderr(Stdio::piped());
    let child = command.spawn().context("cannot start metactl")?;
    // Closes this process's reading end of the pipe. So writes fail when metactl has ended.
    drop(command);
    let writing = tokio::task::spawn_blocking(move || {
        Tree::new(directories, files)?.export(&mut BufWriter::new(to))
    });
    let output = tokio::time::timeout(STEP_TIMEOUT, child.wait_with_output())
        .await
        .with_context(|| format!("the import did not end within {STEP_TIMEOUT:?}"))??;
    let written = writing.await.context("the task that writes the tree failed")?;
    if !output.status.success() {
        bail!("metactl: {}: {}", output.status, String::from_utf8_lossy(&output.stderr));
    }
    written.context("cannot write the tree")?;
    let imported = LeaderCache::new(cluster).await?.status().await?.namespace;
    ensure!(
        (imported.directories, imported.files) == (directories, files),
        "the import of {directories} directories and {files} files resulted in {imported:?}"
    );
    Ok(())
}

/// Counts the values that differ, of those that a restore must keep.
fn count_differences(original: &NamespaceStats, restored: &NamespaceStats) -> usize {
    [
        original.directories == restored.directories,
        original.files == restored.files,
        original.bytes == restored.bytes,
        original.checksum == restored.checksum,
    ]
    .into_iter()
    .filter(|is_equal| !is_equal)
    .count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn differences_are_counted_except_for_open_files() {
        let original = NamespaceStats {
            directories: 1,
            files: 2,
            bytes: 3,
            open_files: 0,
            checksum: "c".into(),
            cleaning_up: false,
        };
        let other =
            NamespaceStats { files: 5, checksum: "d".into(), open_files: 4, ..original.clone() };
        assert_eq!(count_differences(&original, &original), 0);
        assert_eq!(count_differences(&original, &other), 2);
    }
}
