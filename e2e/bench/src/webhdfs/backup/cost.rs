//! Measures how much slower writes are with a backup and undelete.
//!
//! Two clusters do the same creates, of which every fourth overwrites a file. One has neither a
//! backup nor undelete, and the other has both. Each round alternates which one runs first.

use std::rc::Rc;

use anyhow::Context as _;
use metafs_e2e::cluster::Cluster;
use metafs_e2e::load::{Load, LoadOptions, Measurement, RequestTemplate};
use metafs_e2e::paths;
use metafs_namespace::settings::BackupMode;

use super::setup::{Setup, stop, wait_for_backup, wait_until_idle};
use crate::user::USER;
use crate::webhdfs::args::Scale;
use crate::webhdfs::report::{Goal, Report, Row};
use crate::webhdfs::rows;

/// Number of creates in flight.
const IN_FLIGHT: usize = 64;

/// The clusters that are compared.
const MODES: [(&str, Option<BackupMode>); 2] =
    [("no backup", None), ("backup and undelete", Some(BackupMode::AsyncUpload))];

/// The result of a run, or the median of several. CPU times are per operation, in microseconds.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Cost {
    /// Creates per second.
    rate: f64,
    /// CPU time of the three servers.
    servers_us: f64,
    /// CPU time of the leader, which is the only one that uploads.
    leader_us: f64,
    /// CPU time of the store.
    store_us: f64,
    /// CPU time of the load generator.
    generator_us: f64,
}

impl Cost {
    /// The processes that were measured separately are the leader and the store.
    fn new(measurement: &Measurement) -> Self {
        let separate = |index| measurement.separate_cpu_us.get(index).copied().unwrap_or(0.0);
        Self {
            rate: measurement.rate,
            servers_us: measurement.server_cpu_us,
            leader_us: separate(0),
            store_us: separate(1),
            generator_us: measurement.generator_cpu_us,
        }
    }

    fn median(runs: &[Self]) -> Self {
        let of = |figure: fn(&Self) -> f64| median(runs.iter().map(figure).collect());
        Self {
            rate: of(|run| run.rate),
            servers_us: of(|run| run.servers_us),
            leader_us: of(|run| run.leader_us),
            store_us: of(|run| run.store_us),
            generator_us: of(|run| run.generator_us),
        }
    }
}

pub(super) async fn measure(
    scale: Scale,
    setup: &Setup<'_>,
    report: &mut Report,
) -> anyhow::Result<()> {
    let mut clusters = Vec::with_capacity(MODES.len());
    for (_, mode) in MODES {
        clusters.push(setup.form(mode).await?);
    }
    let result = run_rounds(scale, setup, &clusters).await;
    let runs = stop(clusters, result).await?;
    compare(&runs).into_iter().for_each(|row| report.add(row));
    Ok(())
}

/// Returns the runs of each cluster.
async fn run_rounds(
    scale: Scale,
    setup: &Setup<'_>,
    clusters: &[Cluster],
) -> anyhow::Result<Vec<Vec<Cost>>> {
    let mut runs = vec![Vec::new(); clusters.len()];
    for round in 0..scale.backup.rounds {
        for turn in 0..clusters.len() {
            let index = (round + turn) % clusters.len();
            runs[index].push(measure_creates(scale, setup, &clusters[index], round).await?);
            if MODES[index].1 == Some(BackupMode::AsyncUpload) {
                wait_for_backup(&clusters[index]).await?;
            }
            wait_until_idle(&clusters[index]).await?;
        }
    }
    Ok(runs)
}

async fn measure_creates(
    scale: Scale,
    setup: &Setup<'_>,
    cluster: &Cluster,
    round: usize,
) -> anyhow::Result<Cost> {
    let addresses = cluster.addresses_leader_first().await?;
    let leader = cluster.server(cluster.leader().await?).pid().context("the leader has ended")?;
    let (connections, pipeline) = rows::distribute(IN_FLIGHT, scale.pipeline);
    let root = format!("/cost-{round}");
    let load = Load {
        template: RequestTemplate::new(
            USER,
            "PUT",
            "op=CREATE&data=true&overwrite=true",
            addresses[0],
        ),
        addresses,
        connections,
        pipeline,
        paths: Rc::new(move |connection, number, out| {
            paths::numbered_file(&root, connection, number - number / 4, out);
            true
        }),
        servers: &rows::pids(cluster),
    };
    let separate = [leader, setup.store.pid()?];
    let options = LoadOptions { rate: None, separate: &separate };
    Ok(Cost::new(&load.run_with(options, scale.warm_up, scale.duration).await?))
}

/// Returns the rows for the runs of [`MODES`].
fn compare(runs: &[Vec<Cost>]) -> Vec<Row> {
    let [without, uploading] = runs else { return Vec::new() };
    let mut rows = Vec::new();
    for ((name, mode), runs) in std::iter::zip(MODES, runs) {
        let Cost { rate, servers_us, leader_us, store_us, generator_us } = Cost::median(runs);
        let mut note = format!("medians of {}; CPU of the leader {leader_us:.1} us", runs.len());
        if mode == Some(BackupMode::AsyncUpload) {
            note += &format!(", of the store {store_us:.1} us");
        }
        let row = Row::new(format!("create with {name}, {IN_FLIGHT} in flight"), rate, "/s", None);
        rows.push(Row {
            server_cpu_us: Some(servers_us),
            generator_cpu_us: Some(generator_us),
            ..row.with_note(note)
        });
    }
    let cpu = increase(without, uploading, |run| run.servers_us);
    let note = format!(
        "without the store, as if it were elsewhere; of the leader alone {:.1}%",
        increase(without, uploading, |run| run.leader_us),
    );
    let goal = Some(Goal::Below(5.0));
    rows.push(Row::new("backup: additional CPU of the servers", cpu, "%", goal).with_note(note));
    let name = "backup: decrease of the rate, with the store on the same cores";
    rows.push(Row::new(name, -increase(without, uploading, |run| run.rate), "%", None));
    rows
}

/// By how many percent a figure is larger in `after` than in `before`.
///
/// Returns the median over all rounds. The runs of one round are comparable, as they were close in
/// time.
fn increase(before: &[Cost], after: &[Cost], figure: fn(&Cost) -> f64) -> f64 {
    let percentages = std::iter::zip(before, after)
        .map(|(before, after)| (figure(after) / figure(before) - 1.0) * 100.0);
    median(percentages.collect())
}

fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values.get(values.len().saturating_sub(1) / 2).copied().unwrap_or(0.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(rate: f64, servers_us: f64) -> Cost {
        Cost { rate, servers_us, leader_us: servers_us / 2.0, store_us: 1.0, generator_us: 1.0 }
    }

    #[test]
    fn runs_are_compared_within_their_round() {
        // The second round is slow for all clusters.
        let without = [run(100.0, 10.0), run(10.0, 100.0), run(100.0, 10.0)];
        let uploading = [run(80.0, 11.0), run(8.0, 110.0), run(80.0, 11.0)];
        let rows = compare(&[without.to_vec(), uploading.to_vec()]);
        let values: Vec<f64> = rows.iter().map(|row| row.value.round()).collect();
        assert_eq!(values, [100.0, 80.0, 10.0, 20.0]);
        assert_eq!(rows[1].server_cpu_us, Some(11.0));
    }

    #[test]
    fn medians_of_values() {
        assert_eq!(median(vec![3.0, 1.0, 2.0]), 2.0);
        assert_eq!(median(Vec::new()), 0.0);
    }
}
