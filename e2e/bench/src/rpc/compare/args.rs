//! The options of the comparison, and the size of a run.

use std::path::PathBuf;
use std::time::Duration;

use clap::ValueEnum;
use metafs_e2e::sasl::Protection;

use crate::rpc::load::Until;
use crate::rpc::target::System;
use crate::rpc::throughput::OPERATIONS;
use crate::rpc::workloads::FILES_PER_DIRECTORY;

#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// Runs everything briefly, to check that it works. The figures mean nothing.
    #[arg(long)]
    pub quick: bool,
    /// Number of rounds. Each starts the systems again. The results are medians.
    #[arg(long, default_value_t = 3)]
    pub rounds: u32,
    /// Number of turns that the systems take in each round; half for throughput, one for large.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    pub turns: u32,
    /// Seconds for which each rate is measured.
    #[arg(long, default_value_t = 5.0)]
    pub seconds: f64,
    /// Seconds of mixed work after each start, so that the JVM compiles the code. metafs gets a
    /// quarter of them.
    #[arg(long, default_value_t = 40.0)]
    pub warm_up: f64,
    /// Operations in flight on each connection. One thread of a client has 1.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=64))]
    pub window: u32,
    /// Operations per second of all clients together. The default is as many as are answered.
    #[arg(long)]
    pub rate: Option<f64>,
    /// Groups of rows to measure. The default is all up to large.
    #[arg(long, value_enum, value_delimiter = ',')]
    pub only: Vec<Group>,
    /// The systems to measure. Of two NameNodes, the better one counts in each row.
    #[arg(long, value_enum, visible_alias = "side", value_delimiter = ',')]
    #[arg(default_value = "namenode,metafs")]
    pub system: Vec<System>,
    /// Turns on Kerberos and TLS, with authentication, integrity or privacy for RPC.
    #[arg(long, value_parser = protection)]
    pub protection: Option<Protection>,
    /// The operations of NNThroughputBenchmark.
    #[arg(long, value_delimiter = ',', value_parser = OPERATIONS, default_values = OPERATIONS)]
    pub throughput_ops: Vec<String>,
    /// Number of files for NNThroughputBenchmark. The default is 20000, and 60000 for reads.
    #[arg(long)]
    pub throughput_files: Option<u64>,
    /// Number of files in the large tree, and in that of the mix.
    #[arg(long, default_value_t = 1_000_000)]
    pub files: u64,
    /// File for the JSON. The default is metafs-rpc-bench.json beside this program.
    #[arg(long)]
    pub out: Option<PathBuf>,
    /// Directory for the servers' data, on a real disk. The default is that of this program.
    #[arg(long)]
    pub data_dir: Option<PathBuf>,
}

fn protection(name: &str) -> Result<Protection, &'static str> {
    let all = [Protection::Authentication, Protection::Integrity, Protection::Privacy];
    let found = all.into_iter().find(|protection| protection.name() == name);
    found.ok_or("expected authentication, integrity or privacy")
}

/// Groups of rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, ValueEnum)]
pub enum Group {
    /// Writes by 64 clients.
    Writes,
    /// Reads by 64 clients at the active server.
    Reads,
    /// Writes by a single client.
    Single,
    /// Files of one block, by 64 clients with three simulated DataNodes.
    Blocks,
    /// Hadoop's own NNThroughputBenchmark.
    Throughput,
    /// 90% reads and 10% creates, without and with an observer.
    Observer,
    /// Content summary and memory with a large tree. Only in the first round.
    Large,
    /// One user floods the server with large listings, and another makes small calls.
    Flood,
    /// Listings of 1,000 files with blocks.
    Listings,
    /// Listings of 1,000 files with the locations of their blocks.
    LocatedListings,
    /// getBlockLocations of files with a block.
    Locations,
    /// 95% reads by ordinary users in a large tree with blocks, with the audit log on.
    Mix,
}

/// The size of a run.
#[derive(Clone, Copy, Debug)]
pub struct Scale {
    pub warm_up: Duration,
    pub until: Until,
    /// Number of files for reads.
    pub listed: u64,
    /// Number of files for the operations of NNThroughputBenchmark that write.
    pub throughput_writes: u64,
    /// Number of files for the operations of NNThroughputBenchmark that read.
    pub throughput_reads: u64,
    /// Number of files in the large tree.
    pub large: u64,
}

impl Args {
    pub fn scale(&self, system: System) -> Scale {
        let share =
            if matches!(system, System::NameNode | System::NameNodeFine) { 1.0 } else { 0.25 };
        let seconds = Duration::from_secs_f64;
        if self.quick {
            Scale {
                warm_up: seconds(3.5 * share),
                until: Until::Time { warm_up: seconds(0.1), duration: seconds(0.4) },
                listed: 100 * FILES_PER_DIRECTORY,
                throughput_writes: 640,
                throughput_reads: 640,
                large: self.files.min(10_000),
            }
        } else {
            Scale {
                warm_up: seconds(self.warm_up * share),
                until: Until::Time {
                    warm_up: seconds((self.seconds / 4.0).min(1.0)),
                    duration: seconds(self.seconds),
                },
                listed: 2_000 * FILES_PER_DIRECTORY,
                throughput_writes: self.throughput_files.unwrap_or(20_000),
                throughput_reads: self.throughput_files.unwrap_or(60_000),
                large: self.files,
            }
        }
    }

    pub fn includes(&self, group: Group) -> bool {
        (self.only.is_empty() && group <= Group::Large) || self.only.contains(&group)
    }

    pub fn rounds(&self) -> u32 {
        if self.quick { 1 } else { self.rounds.max(1) }
    }
}
