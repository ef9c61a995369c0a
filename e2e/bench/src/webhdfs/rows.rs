//! The measurements over WebHDFS. Each function measures one or more rows on a running cluster.

use std::cell::Cell;
use std::rc::Rc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use metafs_e2e::cluster::{Cluster, TIMEOUT};
use metafs_e2e::load::{Load, RequestTemplate, percentile};
use metafs_e2e::server::Server;
use metafs_e2e::webhdfs;
use metafs_e2e::{paths, procfs};

use super::args::Scale;
use super::report::{Goal, Row};
use crate::printer::milliseconds;
use crate::user::USER;

/// Number of connections that create the large tree.
const TREE_CONNECTIONS: usize = 256;

/// Number of clients in the rows with many clients.
const CLIENTS: usize = 64;

/// Interval of the checks during a restart or failover.
const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// Distributes requests in flight. Returns the number of connections, and of requests on each.
pub(super) fn distribute(in_flight: usize, pipeline: usize) -> (usize, usize) {
    let pipeline = pipeline.min(in_flight);
    (in_flight / pipeline, pipeline)
}

pub(super) fn pids(cluster: &Cluster) -> Vec<u32> {
    cluster.servers().iter().filter_map(Server::pid).collect()
}

/// Creates empty files. `minimum` is the target in files per second.
pub async fn creates(
    cluster: &Cluster,
    scale: Scale,
    in_flight: usize,
    minimum: f64,
) -> anyhow::Result<Row> {
    let addresses = cluster.addresses_leader_first().await?;
    let (connections, pipeline) = distribute(in_flight, scale.pipeline);
    let root = format!("/creates-{in_flight}");
    let load = Load {
        template: RequestTemplate::new(USER, "PUT", "op=CREATE&data=true", addresses[0]),
        addresses,
        connections,
        pipeline,
        paths: Rc::new(move |connection, number, out| {
            paths::numbered_file(&root, connection, number, out);
            true
        }),
        servers: &pids(cluster),
    };
    let measurement = load.run_for(scale.warm_up, scale.duration).await?;
    Ok(Row::rate(format!("create, {in_flight} in flight"), &measurement, Some(minimum)))
}

/// Creates directories.
pub async fn mkdirs(cluster: &Cluster, scale: Scale) -> anyhow::Result<Row> {
    let addresses = cluster.addresses_leader_first().await?;
    let load = Load {
        template: RequestTemplate::new(USER, "PUT", "op=MKDIRS", addresses[0]),
        addresses,
        connections: CLIENTS,
        pipeline: 1,
        paths: Rc::new(|connection, number, out| {
            paths::numbered_file("/mkdirs", connection, number, out);
            true
        }),
        servers: &pids(cluster),
    };
    let measurement = load.run_for(scale.warm_up, scale.duration).await?;
    Ok(Row::rate(format!("mkdirs, {CLIENTS} clients"), &measurement, Some(8_000.0)))
}

/// Creates the files `from..to` of the large tree.
pub async fn create_tree(cluster: &Cluster, from: u64, to: u64) -> anyhow::Result<Row> {
    let addresses = cluster.addresses_leader_first().await?;
    let next = Cell::new(from);
    let load = Load {
        template: RequestTemplate::new(USER, "PUT", "op=CREATE&data=true", addresses[0]),
        addresses,
        connections: TREE_CONNECTIONS,
        pipeline: 1,
        paths: Rc::new(move |_, _, out| {
            let number = next.get();
            next.set(number + 1);
            paths::file(number, out);
            number < to
        }),
        servers: &pids(cluster),
    };
    let measurement = load.run_to_end().await?;
    let name = format!("files {from} to {to} of a tree, {TREE_CONNECTIONS} in flight");
    Ok(Row::rate(name, &measurement, None))
}

/// Gets the status of random files in the large tree.
pub async fn file_status(cluster: &Cluster, scale: Scale) -> anyhow::Result<Row> {
    let addresses = cluster.addresses_leader_first().await?;
    let files = scale.files;
    let load = Load {
        template: RequestTemplate::new(USER, "GET", "op=GETFILESTATUS", addresses[0]),
        addresses,
        connections: CLIENTS,
        pipeline: scale.pipeline,
        paths: Rc::new(move |connection, number, out| {
            paths::file(paths::scatter(connection as u64, number) % files, out);
            true
        }),
        servers: &pids(cluster),
    };
    let measurement = load.run_for(scale.warm_up, scale.duration).await?;
    let name = format!("getfilestatus, depth 5, {files} files, {CLIENTS} clients");
    Ok(Row::rate(name, &measurement, Some(40_000.0)))
}

/// Gets the content summaries of the large tree and of a directory with ten files.
pub async fn counts(cluster: &Cluster, scale: Scale) -> anyhow::Result<Vec<Row>> {
    let leader = cluster.server(cluster.leader().await?);
    let mut client = webhdfs::Client::of(leader.webhdfs_address(), USER);
    for number in 0..10 {
        client.create(&format!("/small/{number}"), b"", true).await?;
    }
    let mut rows = Vec::new();
    for (path, files, goal) in
        [(paths::ROOT, scale.files_large, Some(Goal::Below(2.0))), ("/small", 10, None)]
    {
        let mut latencies = Vec::with_capacity(scale.counts);
        for _ in 0..scale.counts {
            let start = Instant::now();
            let (_, counted) = client.count(path).await?;
            latencies.push(u32::try_from(start.elapsed().as_micros()).unwrap_or(u32::MAX));
            if counted != files {
                bail!("{path} has {files} files, but its content summary has {counted}");
            }
        }
        latencies.sort_unstable();
        let median = f64::from(percentile(&latencies, 50)) / 1_000.0;
        let p99 = milliseconds(percentile(&latencies, 99));
        let note = format!("median of {}; p99 {p99}", latencies.len());
        rows.push(Row::new(format!("count of {files} files"), median, "ms", goal).with_note(note));
    }
    Ok(rows)
}

/// Measures the memory of the servers.
pub fn memory(cluster: &Cluster) -> anyhow::Result<Vec<Row>> {
    let resident =
        pids(cluster).into_iter().map(procfs::resident).collect::<anyhow::Result<Vec<_>>>()?;
    let mib: Vec<u64> = resident.iter().map(|bytes| bytes >> 20).collect();
    let largest = resident.into_iter().max().unwrap_or(0) as f64 / f64::from(1 << 20);
    let note = format!("the largest of three, after all rows above: {mib:?} MiB");
    let goal = Some(Goal::Below(400.0));
    Ok(vec![Row::new("memory of a server with the tree", largest, "MiB", goal).with_note(note)])
}

/// Restarts a follower, after SIGTERM and after SIGKILL. Measures the time until it is ready.
pub async fn restarts(cluster: &mut Cluster, scale: Scale) -> anyhow::Result<Vec<Row>> {
    let mut rows = Vec::new();
    let mut resident = 0;
    for kill in [false, true] {
        let mut times = Vec::new();
        for _ in 0..scale.restarts {
            let follower = cluster.follower().await?;
            let server = cluster.server_mut(follower);
            if kill {
                server.kill().await?;
            } else {
                server.terminate(TIMEOUT).await?;
            }
            let start = Instant::now();
            server.start()?;
            let deadline = start + TIMEOUT * 4;
            while !server.health("/readyz").await.is_ok_and(|(status, _)| status == 200) {
                if Instant::now() > deadline {
                    bail!("{} is not ready after {:?}", server.name(), TIMEOUT * 4);
                }
                tokio::time::sleep(POLL_INTERVAL).await;
            }
            times.push(u32::try_from(start.elapsed().as_millis()).unwrap_or(u32::MAX));
            resident = procfs::resident(server.pid().context("the server has ended")?)?;
        }
        let signal = if kill { "kill -9" } else { "SIGTERM" };
        let name = format!("restart after {signal} to ready");
        let (median, note) = summarize(times, "ms");
        let goal = Some(Goal::Below(1.0));
        rows.push(Row::new(name, median / 1_000.0, "s", goal).with_note(note));
    }
    let mib = resident as f64 / f64::from(1 << 20);
    rows.push(Row::new("memory of that server, restarted", mib, "MiB", Some(Goal::Below(400.0))));
    Ok(rows)
}

/// Kills the leader. Measures the time until a write is acknowledged.
pub async fn failover(cluster: &mut Cluster, scale: Scale) -> anyhow::Result<Row> {
    let mut times = Vec::new();
    for round in 0..scale.failovers {
        let leader = cluster.leader().await?;
        let others = cluster
            .servers()
            .iter()
            .enumerate()
            .filter(|(index, _)| *index != leader)
            .map(|(_, server)| server.webhdfs_address());
        let mut client = webhdfs::Client::new(others.collect(), USER);
        client.timeout = Duration::from_secs(2);
        let start = Instant::now();
        cluster.server_mut(leader).kill().await?;
        let path = format!("/failover/{round}");
        while client.attempt("PUT", &path, "op=CREATE&data=true&overwrite=true", b"").await.is_err()
        {
            if start.elapsed() > TIMEOUT {
                bail!("no write succeeded within {TIMEOUT:?} after the leader was killed");
            }
            client.next_server();
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        times.push(u32::try_from(start.elapsed().as_millis()).unwrap_or(u32::MAX));
        cluster.server_mut(leader).start()?;
        cluster.server_mut(leader).wait_for_admin_api(TIMEOUT).await?;
        cluster.wait_until_ready().await?;
    }
    let name = "kill -9 of the leader to the next write";
    let (median, note) = summarize(times, "ms");
    Ok(Row::new(name, median / 1_000.0, "s", Some(Goal::Below(1.0))).with_note(note))
}

/// Returns the median, and a note with the smallest and the largest value.
fn summarize(mut values: Vec<u32>, unit: &str) -> (f64, String) {
    values.sort_unstable();
    let note = format!(
        "median of {}; {} to {} {unit}",
        values.len(),
        values.first().copied().unwrap_or(0),
        values.last().copied().unwrap_or(0)
    );
    (f64::from(percentile(&values, 50)), note)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_in_flight_are_distributed_over_connections() {
        assert_eq!(distribute(1, 8), (1, 1));
        assert_eq!(distribute(256, 1), (256, 1));
        assert_eq!(distribute(256, 4), (64, 4));
    }

    #[test]
    fn a_summary_has_the_median_and_the_extremes() {
        assert_eq!(summarize(vec![5, 1, 9], "ms"), (5.0, "median of 3; 1 to 9 ms".to_owned()));
    }
}
