//! The program `metafs-bench`. It measures the project's performance targets over WebHDFS.
//!
//! Three server processes run on loopback with real fsyncs. The program prints a table and writes
//! JSON. It does not fail if a target is missed.
//!
//! - [`rows`] has the measurements, and [`backup`] those of the backup.
//! - [`report`] prints the results.

mod args;
pub mod backup;
pub mod report;
pub mod rows;

use anyhow::Context as _;
use metafs_e2e::cluster::{Cluster, Options, SUPERUSER};
use metafs_namespace::Settings;

pub use args::Args;
use args::{Group, Scale};
use report::{Report, Row};

/// Runs the benchmark, prints the table and writes the JSON.
pub async fn run(args: Args) -> anyhow::Result<()> {
    let executable = std::env::current_exe().context("cannot find the running executable")?;
    let directory = executable.parent().context("the executable is in no directory")?;
    let data_dir = args.data_dir.clone().unwrap_or_else(|| directory.to_owned());
    let timings = args.timings();
    let scale = args.scale();
    let mut report = Report::new(&args, &data_dir, timings)?;
    eprint!("{}", report.heading());

    let settings = Settings {
        generation: 1,
        superuser: SUPERUSER.into(),
        audit_log: args.audit,
        ..Settings::default()
    };
    let options = Options {
        timings,
        log_filter: "info".into(),
        settings,
        base_dir: Some(data_dir),
        ..Options::default()
    };
    let result = measure(&args, scale, &options, &mut report).await;
    println!("\n{}", report.table());
    let out = args.out.clone().unwrap_or_else(|| directory.join("metafs-bench.json"));
    std::fs::write(&out, report.json()?)
        .with_context(|| format!("cannot write {}", out.display()))?;
    println!("written to {}", out.display());
    result
}

async fn measure(
    args: &Args,
    scale: Scale,
    options: &Options,
    report: &mut Report,
) -> anyhow::Result<()> {
    if Group::SHARED.iter().any(|group| args.includes(*group)) {
        let formed = Cluster::formed(options.clone()).await;
        let mut cluster = formed.context("the cluster does not start")?;
        let result = measure_shared(args, scale, &mut cluster, report).await;
        if result.is_err() {
            cluster.show_logs();
        }
        result?;
    }
    backup::measure(args, scale, options, report).await
}

/// Measures the groups in [`Group::SHARED`].
async fn measure_shared(
    args: &Args,
    scale: Scale,
    cluster: &mut Cluster,
    report: &mut Report,
) -> anyhow::Result<()> {
    crate::user::give_root(cluster).await?;
    if args.includes(Group::Creates) {
        for (in_flight, minimum) in [(1, 1_000.0), (64, 10_000.0), (256, 20_000.0)] {
            report.add(rows::creates(cluster, scale, in_flight, minimum).await?);
        }
    }
    if args.includes(Group::Mkdirs) {
        report.add(rows::mkdirs(cluster, scale).await?);
    }
    if args.includes(Group::Failover) {
        report.add(rows::failover(cluster, scale).await?);
    }
    if args.includes(Group::Status) {
        report.add(rows::create_tree(cluster, 0, scale.files).await?);
        report.add(rows::file_status(cluster, scale).await?);
    }
    let large = [Group::Count, Group::Memory, Group::Restart];
    if large.iter().any(|group| args.includes(*group)) {
        let existing = if args.includes(Group::Status) { scale.files } else { 0 };
        if existing < scale.files_large {
            report.add(rows::create_tree(cluster, existing, scale.files_large).await?);
        }
    }
    let mut add_all = |rows: Vec<Row>| rows.into_iter().for_each(|row| report.add(row));
    if args.includes(Group::Count) {
        add_all(rows::counts(cluster, scale).await?);
    }
    if args.includes(Group::Memory) {
        add_all(rows::memory(cluster)?);
    }
    if args.includes(Group::Restart) {
        add_all(rows::restarts(cluster, scale).await?);
    }
    Ok(())
}
