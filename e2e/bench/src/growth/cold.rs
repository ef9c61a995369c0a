//! Listings and changes whose rows are on a slow disk, and another user beside the listings.

use std::time::Duration;

use metafs_e2e::load::percentile;
use metafs_e2e::paths::scatter;
use metafs_e2e::slow_disk::SlowDisk;
use metafs_rpc::proto::hdfs::{FsPermissionProto, SetPermissionRequestProto};

use super::figures::Figures;
use super::subject::{Plan, Subject};
use super::{Args, calls};
use crate::move_in::Goal;
use crate::rpc::compare::flood::call_as_neighbour;
use crate::rpc::connection::{OperationSource, run_load};
use crate::rpc::load::Until;
use crate::rpc::requests::Method;
use crate::rpc::target::System;
use crate::rpc::warehouse::{Read, Reader, Tree, USERS};

/// Number of files in each directory.
pub const WIDTH: u64 = 1000;

const CALLS: [&str; 2] = ["a cached read", "mkdirs"];
const ALONE: &str = "alone";
const BESIDE: &str = "beside cold listings";
const CHANGES: &str = "cold changes, /s";

pub async fn measure(args: &Args, figures: &mut Figures) -> anyhow::Result<()> {
    let disk = SlowDisk::new().await?;
    let tree = Tree { directories: args.files / WIDTH, width: WIDTH };
    let plan = Plan { tree, disk: Some(&disk), ..Plan::new(args, args.files, 1) };
    let subjects = Subject::start_all(args, plan).await?;
    disk.set_delay(Duration::from_millis(1))?;
    let row = |call: &str, when: &str| format!("p99 of {call} {when}, ms");
    for turn in 0..args.turns {
        for subject in &subjects {
            let neighbour = || call_as_neighbour(subject.active, args.duration());
            let alone = neighbour().await?;
            // The neighbour is the first user.
            let lister = vec![Reader::new(tree, Read::Listing, 1 + turn * USERS.len() as u64)];
            let listings = load(subject, &disk, lister, args.until());
            let ((rate, reads), beside) = tokio::try_join!(listings, neighbour())?;
            figures.add("cold listings, /s", subject.system, rate);
            figures.add("a cold listing, disk reads", subject.system, reads);
            for (when, latencies) in [(ALONE, alone), (BESIDE, beside)] {
                for (call, mut times) in std::iter::zip(CALLS, latencies) {
                    times.sort_unstable();
                    let p99 = f64::from(percentile(&times, 99)) / 1e3;
                    figures.add(&row(call, when), subject.system, p99);
                }
            }
        }
    }
    // The changes come last, as their compactions would disturb the neighbour.
    for turn in 0..args.turns {
        for subject in &subjects {
            let permission = FsPermissionProto { perm: 0o400 + turn as u32 };
            let request = SetPermissionRequestProto { src: String::new(), permission };
            let method = Method::new("setPermission", &request);
            let clients = calls::clients(method, u64::MAX, move |number, out| {
                tree.put_path(scatter(1000 + turn, number) % tree.files(), out);
            });
            let (rate, reads) = load(subject, &disk, clients, args.until()).await?;
            figures.add(CHANGES, subject.system, rate);
            figures.add("a cold change, disk reads", subject.system, reads);
            subject.rest().await?;
        }
    }
    println!("{} files, {}\n", args.files, disk.reads()?);
    figures.print();
    for call in CALLS {
        figures.compare_rows(&row(call, BESIDE), &row(call, ALONE), Goal::AtMost(3.0));
    }
    figures.compare_systems(CHANGES, &[System::Baseline], Goal::AtLeast(10.0));
    Ok(())
}

/// Returns the rate, and the disk reads for each operation.
async fn load<S: OperationSource + 'static>(
    subject: &Subject,
    disk: &SlowDisk,
    clients: Vec<S>,
    until: Until,
) -> anyhow::Result<(f64, f64)> {
    let before = disk.reads()?.all;
    let outcome = run_load(subject.config(), clients, until, &[]).await?;
    let operations: u64 = outcome.operations.iter().sum();
    Ok((outcome.measurement.rate, (disk.reads()?.all - before) as f64 / operations as f64))
}
