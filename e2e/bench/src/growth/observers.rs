//! Reads at the leader and at observers. Each server has the same part of a core, as if it had a
//! small machine of its own.

use std::net::SocketAddr;
use std::path::Path;

use anyhow::Context as _;
use futures::future::try_join_all;
use metafs_e2e::cleanup;

use super::figures::Figures;
use super::subject::{Plan, Subject};
use super::{Args, CLIENTS, FEW_FILES};
use crate::move_in::Goal;
use crate::rpc::connection::{ConnectionConfig, run_load};
use crate::rpc::warehouse::{Read, Reader, Tree};

/// Two more servers must be able to lead.
const OBSERVERS: [usize; 3] = [2, 3, 4];

/// A fifth of a core, in microseconds of the kernel's default period of 100 ms.
const QUOTA: &str = "20000";

const ALONE: &str = "reads at the leader, /s";
const OBSERVED: &str = "reads at three observers, /s";

pub async fn measure(args: &Args, figures: &mut Figures) -> anyhow::Result<()> {
    let plan = Plan { servers: 5, observers: OBSERVERS.len(), ..Plan::new(args, FEW_FILES, 5) };
    for &system in &args.system {
        let subject = Subject::start(system, plan, &args.data_dir).await?;
        let cluster = subject.cluster.as_ref().context("this load is only for metafs")?;
        cluster.wait_for_roles(&OBSERVERS).await?;
        let observers = OBSERVERS.map(|index| Some(cluster.server(index).rpc_address()));
        let rows = [(ALONE, [None; 3]), (OBSERVED, observers)];
        // This fills the caches.
        for (_, observers) in rows {
            read(args, &subject, plan.tree, observers).await?;
        }
        for pid in &subject.pids {
            limit_cpu(*pid)
                .context("cannot limit the CPU with a control group; that needs root")?;
        }
        for _ in 0..args.turns {
            for (row, observers) in rows {
                figures.add(row, system, read(args, &subject, plan.tree, observers).await?);
            }
        }
    }
    figures.print();
    figures.compare_rows(OBSERVED, ALONE, Goal::AtLeast(2.5));
    Ok(())
}

/// Returns the rate of three groups of clients. A group without an observer reads at the leader.
async fn read(
    args: &Args,
    subject: &Subject,
    tree: Tree,
    observers: [Option<SocketAddr>; 3],
) -> anyhow::Result<f64> {
    let loads = std::iter::zip(0_u64.., observers).map(|(group, observer)| {
        let readers = (0..CLIENTS / 3).map(|at| Reader::new(tree, Read::Status, 3 * at + group));
        let config = ConnectionConfig { observer, ..subject.config() };
        run_load(config, Vec::from_iter(readers), args.until(), &[])
    });
    let outcomes = try_join_all(loads).await?;
    let retried: u64 = outcomes.iter().map(|own| own.measurement.retried).sum();
    if retried > 0 {
        eprintln!("WARNING: {retried} reads were repeated at the leader");
    }
    Ok(outcomes.iter().map(|own| own.measurement.rate).sum())
}

/// Moves a process into a new control group, of version 1 or 2.
fn limit_cpu(pid: u32) -> std::io::Result<()> {
    let (root, file) = if Path::new("/sys/fs/cgroup/cgroup.controllers").exists() {
        ("/sys/fs/cgroup", "cpu.max")
    } else {
        ("/sys/fs/cgroup/cpu", "cpu.cfs_quota_us")
    };
    let group = format!("{root}/metafs-bench-{pid}");
    std::fs::create_dir(&group)?;
    // In the background, because the group can only be removed after the server has exited.
    cleanup::at_exit(&format!("(sleep 5; rmdir {group}) &"))?;
    std::fs::write(format!("{group}/{file}"), QUOTA)?;
    std::fs::write(format!("{group}/cgroup.procs"), pid.to_string())
}
