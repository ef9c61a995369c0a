//! Compares the rate at which a NameNode writes edits with that at which the servers apply them.

use std::time::{Duration, Instant};

use super::hdfs::Hdfs;
use super::pair::Pair;
use super::{Args, Goal, import, print_detail, print_ratio};
use crate::printer::figure;
use crate::rpc::blocks;
use crate::rpc::connection::{ConnectionConfig, run_load};
use crate::rpc::load::{Outcome, Until};
use crate::rpc::workloads::{FileNames, Operation, Workload};

const CLIENTS: usize = 64;
/// Operations in flight on each connection.
const WINDOW: u32 = 4;
/// For each second of a load, all loads together make fewer files.
const FILES_PER_SECOND: u64 = 1_000_000;

/// `None`: files with a block.
const LOADS: [(&str, Option<Operation>); 3] = [
    ("create + complete", Some(Operation::Create)),
    ("mkdirs", Some(Operation::Mkdirs)),
    ("create + addBlock + complete", None),
];

pub async fn measure(args: &Args) -> anyhow::Result<()> {
    let hdfs = Hdfs::start(args.few_files, FILES_PER_SECOND * args.seconds, &args.data_dir).await?;
    let (cluster, _) = import::run(&hdfs, args.last_servers()).await?;
    let pair = Pair::new(hdfs, cluster).await?;
    let duration = Duration::from_secs(args.seconds);
    for (number, (name, operation)) in LOADS.into_iter().enumerate() {
        // The first load also warms up what all calls have in common.
        let warm_up = if number == 0 && !args.quick { 4 * duration } else { duration };
        let until = Until::Time { warm_up, duration };
        let first = pair.hdfs.roll_edits().await?;
        let alone = write(&pair, operation, format!("/alone-{number}"), until).await?;
        let last = pair.hdfs.roll_edits().await?;
        let (edits, operations) = ((last - first) as f64, alone.operations.iter().sum::<u64>());
        let written = alone.measurement.rate * edits / operations as f64;

        let (start, follower) = (Instant::now(), pair.start_follower()?);
        pair.await_edit(last).await?;
        let applied = edits / start.elapsed().as_secs_f64();
        let what = format!("following {name}: edits applied, and written by the NameNode alone");
        print_ratio(&what, applied, written, "/s", Goal::AtLeast(1.0));

        let until = until.with_warm_up(Duration::ZERO);
        let together = write(&pair, operation, format!("/together-{number}"), until).await?;
        let start = Instant::now();
        pair.await_edit(pair.hdfs.roll_edits().await?).await?;
        let [rate, lag] = [together.measurement.rate, start.elapsed().as_secs_f64()].map(figure);
        let what = format!("following {name}: operations with both at once, lag at the end");
        print_detail(&what, &format!("{rate} /s, {lag} s"));
        follower.kill().await?;
    }
    Ok(())
}

async fn write(
    pair: &Pair,
    operation: Option<Operation>,
    root: String,
    until: Until,
) -> anyhow::Result<Outcome> {
    let active = pair.hdfs.address;
    let Some(operation) = operation else {
        return blocks::write(active, None, &pair.datanodes(), &root, CLIENTS, until, &[]).await;
    };
    let config =
        ConnectionConfig { login: None, active, observer: None, window: WINDOW, interval: None };
    let workload = Workload { operation, root, names: FileNames::PerClient, count: None };
    run_load(config, workload.clients(CLIENTS), until, &[]).await
}
