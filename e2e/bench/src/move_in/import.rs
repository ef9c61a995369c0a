//! Imports an image into a new cluster, and compares that with the NameNode's start.

use std::process::Stdio;
use std::time::Instant;

use anyhow::{Context as _, ensure};
use metafs_e2e::cluster::{Cluster, Options};
use metafs_e2e::procfs;
use metafs_e2e::server::Server;

use super::hdfs::Hdfs;
use super::pair::{POLL_INTERVAL, await_replicas};
use super::{Goal, TIMEOUT, print_detail, print_ratio};
use crate::idle;

pub struct Cost {
    servers: usize,
    /// From the start of `metactl` until all servers have applied the import.
    pub seconds: f64,
    /// Seconds of CPU: of `metactl`, and of all servers.
    cpu: [f64; 2],
    /// The highest resident memory, bytes: of `metactl`, and of the largest server.
    memory: [u64; 2],
}

pub async fn run(hdfs: &Hdfs, servers: usize) -> anyhow::Result<(Cluster, Cost)> {
    let base_dir = Some(hdfs.scratch().to_owned());
    let mut options = Options { servers, base_dir, ..Options::stable_leader() };
    options.settings.inline_limit = 0;
    let cluster = Cluster::formed(options).await?;
    let pids = Vec::from_iter(cluster.servers().iter().filter_map(Server::pid));
    idle::wait(&[hdfs.daemon.pid], TIMEOUT / 30).await?;
    eprintln!("importing {} files; servers: {servers}", hdfs.files);

    let mut command = cluster.metactl_command()?;
    command.args(["move-in", "import"]).arg(hdfs.name_dir()).arg("--temp-dir").arg(hdfs.scratch());
    let start = Instant::now();
    let mut child = command.stdout(Stdio::null()).spawn()?;
    let (pid, mut own_memory, mut own_cpu) = (child.id().context("metactl has ended")?, 0, 0);
    let status = loop {
        // Both only grow, and cannot be read after the end of the process.
        own_memory = procfs::peak_resident(pid).unwrap_or(own_memory);
        own_cpu = procfs::cpu_us(pid).unwrap_or(own_cpu);
        if let Ok(status) = tokio::time::timeout(POLL_INTERVAL, child.wait()).await {
            break status?;
        }
        ensure!(start.elapsed() < TIMEOUT, "the import does not end");
    };
    ensure!(status.success(), "the import: {status}\n{}", cluster.server(0).log_tail(10));
    let files = await_replicas(&cluster).await?.namespace.files;
    let seconds = start.elapsed().as_secs_f64();
    ensure!(files == hdfs.files, "the cluster has {files} files");

    let largest =
        pids.iter().try_fold(0, |most, pid| anyhow::Ok(procfs::peak_resident(*pid)?.max(most)))?;
    let cpu = [own_cpu, idle::cpu_us(&pids)?].map(|us| us as f64 / 1e6);
    Ok((cluster, Cost { servers, seconds, cpu, memory: [own_memory, largest] }))
}

impl Cost {
    /// `heap`: what the NameNode uses, MiB. `tenth`: the seconds for a tenth of the files.
    pub fn print(&self, hdfs: &Hdfs, heap: f64, tenth: Option<f64>) {
        let &Self { servers, seconds, cpu: [own_cpu, servers_cpu], memory } = self;
        let [own, server, peak] = [memory[0], memory[1], hdfs.start_memory]
            .map(|bytes| bytes as f64 / f64::from(1 << 20));
        let plural = if servers == 1 { "" } else { "s" };
        let what = |row| format!("import of {} files, {servers} server{plural}: {row}", hdfs.files);
        let start = hdfs.start_seconds;
        print_ratio(
            &what("time, and the NameNode's start"),
            seconds,
            start,
            "s",
            Goal::AtMost(3.0),
        );
        if let Some(tenth) = tenth {
            print_ratio(
                &what("time, and that of a tenth"),
                seconds,
                tenth,
                "s",
                Goal::AtMost(10.0),
            );
        }
        for (row, other) in
            [("memory, and the NameNode's", peak), ("memory, and the NameNode's live heap", heap)]
        {
            print_ratio(&what(row), own + server, other, "MiB", Goal::AtMost(0.25));
        }
        print_detail(
            &what("memory of metactl, of a server"),
            &format!("{own:.0}, {server:.0} MiB"),
        );
        let cpu = format!("{own_cpu:.1}, {servers_cpu:.1} s");
        print_detail(&what("CPU of metactl, of all servers"), &cpu);
    }
}
