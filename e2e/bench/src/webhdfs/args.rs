//! The options of `metafs-bench`, and the size of a run.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Parser, ValueEnum};
use metafs_e2e::server::Timings;

/// Measures three metafs servers on this machine, and compares the results with their targets.
#[derive(Clone, Debug, Parser)]
#[command(name = "metafs-bench", version, max_term_width = 110)]
pub struct Args {
    /// Runs everything briefly, to check that it works. The figures mean nothing.
    #[arg(long)]
    pub quick: bool,
    /// Seconds for which each rate is measured, after two seconds of warm-up.
    #[arg(long, default_value_t = 10)]
    pub seconds: u64,
    /// Number of files in the large trees. The default is 1 to 1.5 million.
    #[arg(long, value_parser = clap::value_parser!(u64).range(10_000..))]
    pub files: Option<u64>,
    /// Number of failovers.
    #[arg(long, default_value_t = 20)]
    pub failovers: usize,
    /// Seconds for which the lag of the backup is measured.
    #[arg(long, default_value_t = BackupSize::FULL.lag_duration.as_secs())]
    pub lag_seconds: u64,
    /// Uses the servers' default election timeout, instead of 200 to 400 ms.
    #[arg(long)]
    pub default_timings: bool,
    /// Groups of rows to measure. The default is all but backup-tenfold.
    #[arg(long, value_enum, value_delimiter = ',')]
    pub only: Vec<Group>,
    /// Stores with which the backup is measured.
    #[arg(long, value_enum, value_delimiter = ',', default_value = "tablestore")]
    pub store: Vec<StoreKind>,
    /// File for the JSON. The default is metafs-bench.json beside this program.
    #[arg(long)]
    pub out: Option<PathBuf>,
    /// Directory for the servers' volumes, on a real disk. The default is that of this program.
    #[arg(long)]
    pub data_dir: Option<PathBuf>,
    /// Whether the servers write their audit log, as they do by default.
    #[arg(long, default_value_t = true, action = clap::ArgAction::Set)]
    pub audit: bool,
    /// Requests in flight on each connection, in the rows with 64 or 256 in flight. Hadoop's
    /// clients have 1.
    #[arg(long, default_value_t = 1)]
    pub pipeline: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum StoreKind {
    /// The Tablestore emulator.
    Tablestore,
    /// MinIO.
    S3,
}

/// Groups of rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Group {
    /// Creates with 1, 64 and 256 in flight.
    Creates,
    /// MKDIRS with 64 clients.
    Mkdirs,
    /// GETFILESTATUS in a large namespace.
    Status,
    /// GETCONTENTSUMMARY of a large and a small tree.
    Count,
    /// Memory with a large tree.
    Memory,
    /// Restarts with a large tree.
    Restart,
    /// Failovers after kill -9 of the leader.
    Failover,
    /// Lag of the backup.
    #[value(alias = "copy-lag")]
    BackupLag,
    /// CPU time and rate that backup and undelete cost.
    #[value(alias = "copy-cost")]
    BackupCost,
    /// Base backup, verification, restore and undelete of a large tree.
    #[value(alias = "copy-large")]
    BackupLarge,
    /// Like backup-large, and again with ten times the files.
    BackupTenfold,
}

impl Group {
    /// Groups that use the same cluster.
    pub const SHARED: [Self; 7] = [
        Self::Creates,
        Self::Mkdirs,
        Self::Status,
        Self::Count,
        Self::Memory,
        Self::Restart,
        Self::Failover,
    ];
}

/// The size of a run.
#[derive(Clone, Copy, Debug)]
pub struct Scale {
    /// Time before a rate is measured.
    pub warm_up: Duration,
    /// Time for which a rate is measured.
    pub duration: Duration,
    /// Number of files in the tree for GETFILESTATUS.
    pub files: u64,
    /// Number of files in the large tree.
    pub files_large: u64,
    /// Number of GETCONTENTSUMMARY calls.
    pub counts: usize,
    /// Number of restarts after each signal.
    pub restarts: usize,
    /// Number of failovers.
    pub failovers: usize,
    /// Number of requests in flight on each connection.
    pub pipeline: usize,
    pub backup: BackupSize,
}

impl Args {
    pub fn scale(&self) -> Scale {
        let pipeline = self.pipeline.max(1);
        if self.quick {
            Scale {
                warm_up: Duration::from_millis(200),
                duration: Duration::from_millis(800),
                files: 4_000,
                files_large: 6_000,
                counts: 50,
                restarts: 1,
                failovers: 2,
                pipeline,
                backup: BackupSize::QUICK,
            }
        } else {
            Scale {
                warm_up: Duration::from_secs(2),
                duration: Duration::from_secs(self.seconds.max(1)),
                files: self.files.unwrap_or(1_000_000),
                files_large: self.files.unwrap_or(1_500_000),
                counts: 2_000,
                restarts: 5,
                failovers: self.failovers.max(1),
                pipeline,
                backup: BackupSize {
                    files: self.files.unwrap_or(BackupSize::FULL.files),
                    lag_duration: Duration::from_secs(self.lag_seconds.max(1)),
                    ..BackupSize::FULL
                },
            }
        }
    }

    pub fn timings(&self) -> Timings {
        if self.default_timings {
            Timings::PRODUCTION
        } else {
            Timings { heartbeat_ms: 50, election_min_ms: 200, election_max_ms: 400 }
        }
    }

    pub fn includes(&self, group: Group) -> bool {
        (self.only.is_empty() && group != Group::BackupTenfold) || self.only.contains(&group)
    }
}

/// The size of the measurements of the backup.
#[derive(Clone, Copy, Debug)]
pub struct BackupSize {
    /// Creates per second during the measurement of the lag.
    pub rate: f64,
    /// Duration of the measurement of the lag.
    pub lag_duration: Duration,
    /// Number of single writes on an idle cluster.
    pub single_writes: usize,
    /// Number of measurements of each mode.
    pub rounds: usize,
    /// Number of directories in the large tree, including the root.
    pub directories: u64,
    /// Number of files in the large tree.
    pub files: u64,
}

impl BackupSize {
    pub const FULL: Self = Self {
        rate: 5_000.0,
        lag_duration: Duration::from_secs(60),
        single_writes: 10,
        rounds: 11,
        directories: 1_596,
        files: 1_482_809,
    };
    /// The size for `--quick`.
    pub const QUICK: Self = Self {
        rate: 500.0,
        lag_duration: Duration::from_secs(3),
        single_writes: 3,
        rounds: 1,
        directories: 40,
        files: 4_000,
    };
}
