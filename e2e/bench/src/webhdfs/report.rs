//! The results of the benchmark.

use std::fmt::Write as _;
use std::path::Path;

use metafs_e2e::load::Measurement;
use metafs_e2e::server::Timings;
use rustix::fs::statfs;
use serde::Serialize;

use super::args::Args;
use crate::printer::{self, Conditions, figure, milliseconds, outcome};

/// The file system type of tmpfs in statfs(2).
const TMPFS_MAGIC: i128 = 0x0102_1994;

/// The target of a figure.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase", tag = "kind", content = "value")]
pub enum Goal {
    AtLeast(f64),
    Below(f64),
}

/// A figure with its target.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Row {
    pub name: String,
    pub value: f64,
    pub unit: &'static str,
    #[serde(rename = "reach", skip_serializing_if = "Option::is_none")]
    pub goal: Option<Goal>,
    /// Whether the figure reaches its target.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reached: Option<bool>,
    /// CPU time of all servers per operation, in microseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub server_cpu_us: Option<f64>,
    /// CPU time of the load generator per operation, in microseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub generator_cpu_us: Option<f64>,
    /// Latencies and other details.
    pub note: String,
}

impl Row {
    pub fn new(
        name: impl Into<String>,
        value: f64,
        unit: &'static str,
        goal: Option<Goal>,
    ) -> Self {
        let reached = goal.map(|goal| match goal {
            Goal::AtLeast(minimum) => value >= minimum,
            Goal::Below(limit) => value < limit,
        });
        Self {
            name: name.into(),
            value,
            unit,
            goal,
            reached,
            server_cpu_us: None,
            generator_cpu_us: None,
            note: String::new(),
        }
    }

    /// Creates a row for a rate. `minimum` is its target.
    pub fn rate(name: impl Into<String>, measurement: &Measurement, minimum: Option<f64>) -> Self {
        let Measurement { rate, server_cpu_us, generator_cpu_us, p50_us, p99_us, retried, .. } =
            measurement;
        let mut note = format!("p50 {}, p99 {}", milliseconds(*p50_us), milliseconds(*p99_us));
        if *retried > 0 {
            let _ = write!(note, "; {retried} retries");
        }
        Self {
            server_cpu_us: Some(*server_cpu_us),
            generator_cpu_us: Some(*generator_cpu_us),
            note,
            ..Self::new(name, *rate, "/s", minimum.map(Goal::AtLeast))
        }
    }

    /// Replaces the note.
    pub fn with_note(mut self, note: impl Into<String>) -> Self {
        self.note = note.into();
        self
    }
}

/// The results of a run, and its conditions.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    /// Precedes the names of the next rows.
    #[serde(skip)]
    pub prefix: &'static str,
    #[serde(flatten)]
    conditions: Conditions,
    audit_log: bool,
    pipeline: usize,
    disk_in_memory: bool,
    heartbeat_ms: u64,
    election_ms: [u64; 2],
    rows: Vec<Row>,
}

impl Report {
    /// Creates a report without rows. `data_dir` is the parent of the servers' volumes.
    pub fn new(args: &Args, data_dir: &Path, timings: Timings) -> anyhow::Result<Self> {
        Ok(Self {
            prefix: "",
            conditions: Conditions::now(args.quick),
            audit_log: args.audit,
            pipeline: args.pipeline.max(1),
            disk_in_memory: i128::from(statfs(data_dir)?.f_type) == TMPFS_MAGIC,
            heartbeat_ms: timings.heartbeat_ms,
            election_ms: [timings.election_min_ms, timings.election_max_ms],
            rows: Vec::new(),
        })
    }

    /// Adds a row, and prints it as progress.
    pub fn add(&mut self, mut row: Row) {
        row.name.insert_str(0, self.prefix);
        eprintln!("{}", cells(&row).join("  "));
        self.rows.push(row);
    }

    /// Describes the conditions of the run.
    pub fn heading(&self) -> String {
        let mut out = self.conditions.heading(&format!(
            "three servers on loopback; heartbeat {} ms, election {}-{} ms; \
             audit log {}; {} in flight per connection",
            self.heartbeat_ms,
            self.election_ms[0],
            self.election_ms[1],
            if self.audit_log { "on" } else { "off" },
            self.pipeline,
        ));
        if self.disk_in_memory {
            out.push_str(
                "WARNING: the volumes are in memory, where fsync costs nothing. Set --data-dir to \
                 a directory on a disk.\n",
            );
        }
        out
    }

    /// Formats all rows as a table.
    pub fn table(&self) -> String {
        let header = ["what", "figure", "target", "", "servers' CPU", "generator's CPU", "note"];
        self.heading() + &printer::table(header, self.rows.iter().map(cells))
    }

    pub fn json(&self) -> anyhow::Result<String> {
        Ok(serde_json::to_string_pretty(self)? + "\n")
    }
}

fn cells(row: &Row) -> [String; 7] {
    let goal = match row.goal {
        Some(Goal::AtLeast(minimum)) => format!(">= {}", figure(minimum)),
        Some(Goal::Below(limit)) => format!("< {}", figure(limit)),
        None => String::new(),
    };
    let cpu = |us: Option<f64>| us.map_or_else(String::new, |us| format!("{us:.1} us"));
    [
        row.name.clone(),
        format!("{} {}", figure(row.value), row.unit),
        goal,
        outcome(row.reached),
        cpu(row.server_cpu_us),
        cpu(row.generator_cpu_us),
        row.note.clone(),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_shows_whether_its_target_is_reached() {
        assert_eq!(Row::new("a", 10.0, "/s", Some(Goal::AtLeast(10.0))).reached, Some(true));
        assert_eq!(Row::new("a", 9.9, "/s", Some(Goal::AtLeast(10.0))).reached, Some(false));
        assert_eq!(Row::new("a", 2.0, "ms", Some(Goal::Below(2.0))).reached, Some(false));
        assert_eq!(Row::new("a", 2.0, "ms", None).reached, None);
        assert_eq!(
            cells(&Row::new("a", 1999.6, "/s", Some(Goal::AtLeast(2000.0))))[1..4],
            ["2000 /s", ">= 2000", "MISSED"]
        );
    }
}
