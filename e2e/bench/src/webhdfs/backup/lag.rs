//! Measures how far the backup is behind: during writes at a fixed rate, and for single writes.

use std::rc::Rc;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use metafs_e2e::cluster::Cluster;
use metafs_e2e::load::{Load, LoadOptions, RequestTemplate, percentile};
use metafs_e2e::paths;
use metafs_e2e::wait::eventually;
use metafs_e2e::webhdfs;
use metafs_namespace::settings::BackupMode;

use super::setup::{
    BACKUP_TIMEOUT, LeaderCache, Setup, check_backup, stop, wait_for_backup, wait_until_idle,
    while_polling,
};
use crate::user::USER;
use crate::webhdfs::args::Scale;
use crate::webhdfs::report::{Goal, Report, Row};
use crate::webhdfs::rows;

/// Number of connections at a fixed rate. Unless the servers stall, fewer are busy.
const CONNECTIONS: usize = 256;

/// Part of the rate that the servers must sustain.
const MIN_RATE: f64 = 0.99;

/// The lag at one moment, as the leader reports it.
#[derive(Clone, Copy, Debug)]
struct Lag {
    entries: u64,
    ms: u64,
    synced: bool,
}

pub(super) async fn measure(
    scale: Scale,
    setup: &Setup<'_>,
    report: &mut Report,
) -> anyhow::Result<()> {
    let cluster = setup.form(Some(BackupMode::AsyncUpload)).await?;
    let result = async {
        for row in measure_under_load(scale, setup, &cluster).await? {
            report.add(row);
        }
        wait_until_idle(&cluster).await?;
        report.add(measure_single_writes(scale.backup.single_writes, setup, &cluster).await?);
        Ok(())
    };
    let result = result.await;
    stop(vec![cluster], result).await
}

async fn measure_under_load(
    scale: Scale,
    setup: &Setup<'_>,
    cluster: &Cluster,
) -> anyhow::Result<Vec<Row>> {
    let (rate, duration) = (scale.backup.rate, scale.backup.lag_duration);
    let addresses = cluster.addresses_leader_first().await?;
    let load = Load {
        template: RequestTemplate::new(USER, "PUT", "op=CREATE&data=true", addresses[0]),
        addresses,
        connections: CONNECTIONS,
        pipeline: 1,
        paths: Rc::new(|connection, number, out| {
            paths::numbered_file("/lag", connection, number, out);
            true
        }),
        servers: &rows::pids(cluster),
    };
    let separate = [setup.store.pid()?];
    let options = LoadOptions { rate: Some(rate), separate: &separate };
    let mut leader = LeaderCache::new(cluster).await?;
    let (mut lags, mut unanswered) = (Vec::new(), 0);
    let (requests_before, start) = (setup.store.requests().await?, Instant::now());
    let measurement = while_polling(load.run_with(options, scale.warm_up, duration), async || {
        // A leader that does not answer once is no reason to stop.
        let backup = leader.status().await.ok().and_then(|status| status.backup);
        match backup.and_then(|backup| backup.upload) {
            Some(upload) => lags.push(Lag {
                entries: upload.lag_entries,
                ms: upload.lag_ms,
                synced: upload.synced,
            }),
            None => unanswered += 1,
        }
        Ok(())
    })
    .await?;
    let elapsed = start.elapsed().as_secs_f64();
    let requests = setup.store.requests().await?.zip(requests_before).map(|(after, before)| {
        let rate = (after - before) as f64 / elapsed;
        Row::new("requests to the store meanwhile", rate, "/s", Some(Goal::Below(2.0)))
    });
    let remaining = wait_for_backup(cluster).await?;

    let name = format!("create at {rate} /s for {} s, with backup", duration.as_secs());
    let mut rate_row = Row::rate(name, &measurement, Some(rate * MIN_RATE));
    let store_us = measurement.separate_cpu_us.first().copied().unwrap_or(0.0);
    rate_row.note += &format!("; CPU of the store {store_us:.1} us");
    let largest = |value: fn(&Lag) -> u64| lags.iter().map(value).max().unwrap_or(0);
    let mut note = format!(
        "{} entries at most; largest lag in each quarter of the time: {:?} ms; synced in {} of {} \
         checks",
        largest(|lag| lag.entries),
        by_quarter(&lags),
        lags.iter().filter(|lag| lag.synced).count(),
        lags.len(),
    );
    if unanswered > 0 {
        note += &format!("; {unanswered} checks without an answer");
    }
    let ms = largest(|lag| lag.ms) as f64;
    let seconds = remaining.as_secs_f64();
    let rows = [
        rate_row,
        Row::new("largest lag meanwhile", ms, "ms", Some(Goal::Below(2_000.0))).with_note(note),
        Row::new("time until the backup is complete", seconds, "s", Some(Goal::Below(5.0))),
    ];
    Ok(rows.into_iter().chain(requests).collect())
}

/// The largest lag in each quarter of the time, in ms. Shows whether the lag grows.
fn by_quarter(lags: &[Lag]) -> Vec<u64> {
    let quarter = lags.len().div_ceil(4).max(1);
    lags.chunks(quarter).map(|part| part.iter().map(|lag| lag.ms).max().unwrap_or(0)).collect()
}

/// Measures the time from the acknowledgement of a write on an idle cluster until the leader
/// reports that it is backed up.
async fn measure_single_writes(
    count: usize,
    setup: &Setup<'_>,
    cluster: &Cluster,
) -> anyhow::Result<Row> {
    let mut leader = LeaderCache::new(cluster).await?;
    let address = cluster.server(leader.index).webhdfs_address();
    let mut client = webhdfs::Client::of(address, USER);
    let mut times = Vec::with_capacity(count);
    for number in 0..count {
        wait_for_backup(cluster).await?;
        // Varies, so that writes are not always at the same moment of a batch.
        let pause = 300 + number as u64 * 137 % 500;
        tokio::time::sleep(Duration::from_millis(pause)).await;
        client.create(&format!("/single/{number}"), b"", true).await?;
        let start = Instant::now();
        let committed = leader.status().await?.committed_index;
        eventually("the backup of a write", BACKUP_TIMEOUT, async || {
            check_backup(&leader.status().await?, committed)
        })
        .await?;
        times.push(u32::try_from(start.elapsed().as_millis()).unwrap_or(u32::MAX));
    }
    times.sort_unstable();
    let largest = f64::from(*times.last().context("there was no write")?);
    let name = format!("lag of a single write, largest of {count}");
    let note = format!("median {} ms", percentile(&times, 50));
    Ok(Row::new(name, largest, "ms", Some(Goal::Below(setup.store.lag_goal_ms()))).with_note(note))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_largest_lag_of_each_quarter() {
        let lag = |ms| Lag { entries: 0, ms, synced: true };
        let all: Vec<Lag> = [1, 9, 2, 3, 4, 4, 8].map(lag).into();
        assert_eq!(by_quarter(&all), [9, 3, 4, 8]);
        assert_eq!(by_quarter(&[]), [0_u64; 0]);
        assert_eq!(by_quarter(&all[..1]), [1]);
    }
}
