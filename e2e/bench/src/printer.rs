//! Prints the conditions and the results of a benchmark.

use std::fmt::Write as _;

use metafs_e2e::procfs;
use serde::Serialize;

/// The conditions that every report records.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Conditions {
    version: &'static str,
    machine: String,
    load_before: f64,
    quick: bool,
}

impl Conditions {
    pub fn now(quick: bool) -> Self {
        let (machine, load_before) = (procfs::machine(), procfs::load_average());
        Self { version: env!("CARGO_PKG_VERSION"), machine, load_before, quick }
    }

    /// Describes the run, and warns if its figures mislead.
    pub fn heading(&self, setup: &str) -> String {
        let mut out = format!("metafs {} ({}): {setup}\n", self.version, self.machine);
        if self.load_before >= 0.5 {
            let _ = writeln!(
                out,
                "WARNING: other programs were running (load average {}). The rates are too low; \
                 the CPU time per operation is less affected.",
                self.load_before
            );
        }
        if self.quick {
            out.push_str("--quick: these figures mean nothing\n");
        }
        out
    }
}

/// Formats a Markdown table, after an empty line.
pub fn table<const N: usize>(header: [&str; N], rows: impl Iterator<Item = [String; N]>) -> String {
    let mut lines = Vec::from_iter(std::iter::once(header.map(str::to_owned)).chain(rows));
    let widths: [usize; N] = std::array::from_fn(|column| {
        lines.iter().map(|line| line[column].chars().count()).fold(1, usize::max)
    });
    lines.insert(1, widths.map(|width| "-".repeat(width)));
    let mut out = "\n".to_owned();
    for line in lines {
        for (cell, width) in line.iter().zip(widths) {
            let _ = write!(out, "| {cell:<width$} ");
        }
        out.push_str("|\n");
    }
    out
}

pub fn figure(value: f64) -> String {
    match value {
        100.0.. => format!("{value:.0}"),
        10.0.. => format!("{value:.1}"),
        0.05.. => format!("{value:.2}"),
        _ => format!("{value:.4}"),
    }
}

/// Formats a latency.
pub fn milliseconds(us: u32) -> String {
    format!("{:.2} ms", f64::from(us) / 1_000.0)
}

/// The cell that says whether a target is reached.
pub fn outcome(reached: Option<bool>) -> String {
    reached.map_or("", |reached| if reached { "reached" } else { "MISSED" }).to_owned()
}
