//! The results of a comparison.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use metafs_e2e::load::Measurement;
use serde::{Deserialize, Serialize};

use super::target::System;
use crate::printer::{self, Conditions, figure, milliseconds, outcome};

/// The result of one turn for one system.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Sample {
    /// The figure in the unit of the row.
    pub value: f64,
    /// CPU time of all servers per operation, in microseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub server_cpu_us: Option<f64>,
    /// CPU time of the load generator per operation, in microseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub generator_cpu_us: Option<f64>,
    /// Median latency in microseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub p50_us: Option<u32>,
    /// 99th percentile of the latency in microseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub p99_us: Option<u32>,
    /// Number of retried calls.
    #[serde(rename = "refused")]
    pub retried: u64,
}

impl Sample {
    /// A figure that is not the result of a load.
    pub fn new(value: f64) -> Self {
        Self {
            value,
            server_cpu_us: None,
            generator_cpu_us: None,
            p50_us: None,
            p99_us: None,
            retried: 0,
        }
    }

    /// The rate of a load.
    pub fn rate(measurement: &Measurement) -> Self {
        Self {
            value: measurement.rate,
            server_cpu_us: Some(measurement.server_cpu_us),
            generator_cpu_us: Some(measurement.generator_cpu_us),
            p50_us: Some(measurement.p50_us),
            p99_us: Some(measurement.p99_us),
            retried: measurement.retried,
        }
    }

    /// The median latency of a load in milliseconds.
    pub fn latency(measurement: &Measurement) -> Self {
        Self { value: f64::from(measurement.p50_us) / 1_000.0, ..Self::rate(measurement) }
    }

    /// Formats the sample as one line.
    pub fn describe(&self, unit: &str) -> String {
        let mut out = format!("{} {unit}", figure(self.value));
        if let (Some(p50), Some(p99)) = (self.p50_us, self.p99_us) {
            let _ = write!(out, ", p50 {}, p99 {}", milliseconds(p50), milliseconds(p99));
        }
        if let (Some(servers), Some(generator)) = (self.server_cpu_us, self.generator_cpu_us) {
            let _ = write!(out, ", CPU/op {servers:.0} us, generator {generator:.1} us");
        }
        if self.retried > 0 {
            let _ = write!(out, "; {} retries", self.retried);
        }
        out
    }
}

/// Targets for metafs, as ratios to the NameNode.
#[derive(Clone, Copy, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Goals {
    /// Minimum ratio of the figures.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub at_least: Option<f64>,
    /// Maximum ratio of the figures.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub at_most: Option<f64>,
    /// Maximum ratio of the CPU times.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cpu_at_most: Option<f64>,
}

impl Goals {
    /// The targets for a rate.
    pub const fn rate(at_least: f64, cpu_at_most: Option<f64>) -> Self {
        Self { at_least: Some(at_least), at_most: None, cpu_at_most }
    }
}

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Row {
    pub name: String,
    pub unit: String,
    #[serde(rename = "reach", skip_deserializing)]
    pub goals: Goals,
    /// The results of each turn.
    pub samples: BTreeMap<System, Vec<Sample>>,
}

impl Row {
    /// The NameNode with the better figure: the higher rate, or less of any other unit.
    pub fn peer(&self) -> System {
        let sign = if self.unit == "/s" { 1.0 } else { -1.0 };
        let merit = |system| self.median(system, value).map(|median| sign * median);
        if merit(System::NameNodeFine) > merit(System::NameNode) {
            System::NameNodeFine
        } else {
            System::NameNode
        }
    }

    pub fn median(&self, system: System, figure: impl Fn(&Sample) -> Option<f64>) -> Option<f64> {
        let mut values: Vec<f64> = self.samples.get(&system)?.iter().filter_map(figure).collect();
        values.sort_by(f64::total_cmp);
        let middle = values.len() / 2;
        match values.len() {
            0 => None,
            count if count % 2 == 1 => values.get(middle).copied(),
            _ => Some(f64::midpoint(values[middle - 1], values[middle])),
        }
    }

    /// The figure of metafs, divided by that of the NameNode.
    pub fn ratio(&self, figure: impl Fn(&Sample) -> Option<f64>) -> Option<f64> {
        let namenode = self.median(self.peer(), &figure).filter(|value| *value > 0.0)?;
        Some(self.median(System::Metafs, &figure)? / namenode)
    }

    /// Whether all targets are reached. `None` if there is no target, or no result of a system.
    pub fn reached(&self) -> Option<bool> {
        let Goals { at_least, at_most, cpu_at_most } = self.goals;
        let mut checks = Vec::new();
        if let Some(minimum) = at_least {
            checks.push(self.ratio(value)? >= minimum);
        }
        if let Some(maximum) = at_most {
            checks.push(self.ratio(value)? <= maximum);
        }
        if let Some(maximum) = cpu_at_most {
            checks.push(self.ratio(cpu)? <= maximum);
        }
        (!checks.is_empty()).then(|| checks.into_iter().all(|is_reached| is_reached))
    }
}

pub fn value(sample: &Sample) -> Option<f64> {
    Some(sample.value)
}

pub fn cpu(sample: &Sample) -> Option<f64> {
    sample.server_cpu_us
}

/// The results of a comparison, and its conditions.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    #[serde(flatten)]
    conditions: Conditions,
    rounds: u32,
    turns: u32,
    seconds: f64,
    window: u32,
    /// Of RPC, if the systems have Kerberos.
    pub protection: Option<&'static str>,
    rows: Vec<Row>,
}

impl Report {
    /// Creates a report without rows.
    pub fn new(quick: bool, rounds: u32, turns: u32, seconds: f64, window: u32) -> Self {
        Self {
            conditions: Conditions::now(quick),
            rounds,
            turns,
            seconds,
            window,
            protection: None,
            rows: Vec::new(),
        }
    }

    /// Adds a result to its row, and prints it as progress.
    pub fn add(
        &mut self,
        name: &str,
        unit: &'static str,
        goals: Goals,
        system: System,
        sample: Sample,
    ) {
        eprintln!("{system:?}: {name}: {}", sample.describe(unit));
        let index = match self.rows.iter().position(|row| row.name == name) {
            Some(index) => index,
            None => {
                let samples = BTreeMap::new();
                self.rows.push(Row {
                    name: name.to_owned(),
                    unit: unit.to_owned(),
                    goals,
                    samples,
                });
                self.rows.len() - 1
            }
        };
        self.rows[index].samples.entry(system).or_default().push(sample);
    }

    /// Describes the conditions of the comparison.
    pub fn heading(&self) -> String {
        let mut out = self.conditions.heading(&format!(
            "three servers, compared with a NameNode and three JournalNodes, all on one machine \
             with the load generator; medians of {} turns of {} s; {} in flight per client",
            self.rounds * self.turns,
            self.seconds,
            self.window
        ));
        if let Some(protection) = self.protection {
            let _ = writeln!(out, "with Kerberos, TLS and the protection {protection}");
        }
        out
    }

    /// Formats all rows as a Markdown table.
    pub fn table(&self) -> String {
        let header = [
            "operation",
            "NameNode",
            "metafs",
            "ratio",
            "NameNode CPU",
            "metafs CPU",
            "ratio",
            "target",
            "",
        ];
        let mut out = self.heading() + &printer::table(header, self.rows.iter().map(cells));
        for row in &self.rows {
            let times = [System::Metafs, System::MetafsOpen].map(|system| row.median(system, cpu));
            if let [Some(secure), Some(open)] = times {
                let ratio = figure(secure / open);
                let _ = write!(out, "\n{}: {ratio}x the CPU of an open cluster", row.name);
            }
        }
        out
    }

    pub fn json(&self) -> anyhow::Result<String> {
        Ok(serde_json::to_string_pretty(self)? + "\n")
    }
}

fn cells(row: &Row) -> [String; 9] {
    let result = |system| {
        let Some(median) = row.median(system, value) else { return "-".to_owned() };
        let mut out = format!("{} {}", figure(median), row.unit);
        let ms = |us: fn(&Sample) -> Option<u32>| {
            row.median(system, |sample| us(sample).map(f64::from)).map(|us| us / 1_000.0)
        };
        if let (Some(p50), Some(p99)) = (ms(|sample| sample.p50_us), ms(|sample| sample.p99_us)) {
            let _ = write!(out, " ({} / {} ms)", figure(p50), figure(p99));
        }
        out
    };
    let ratio = |of: fn(&Sample) -> Option<f64>| {
        row.ratio(of).map_or_else(String::new, |ratio| format!("{}x", figure(ratio)))
    };
    let cpu_time = |system| {
        let Some(us) = row.median(system, cpu) else { return String::new() };
        match row.median(system, |sample| Some(sample.server_cpu_us? / sample.generator_cpu_us?)) {
            Some(relative) => format!("{} us ({}x generator)", figure(us), figure(relative)),
            None => format!("{} us", figure(us)),
        }
    };
    let Goals { at_least, at_most, cpu_at_most } = row.goals;
    let goals: Vec<String> = [
        at_least.map(|minimum| format!(">= {minimum}x")),
        at_most.map(|maximum| format!("<= {maximum}x")),
        cpu_at_most.map(|maximum| format!("CPU <= {maximum}x")),
    ]
    .into_iter()
    .flatten()
    .collect();
    [
        row.name.clone(),
        result(row.peer()),
        result(System::Metafs),
        ratio(value),
        cpu_time(row.peer()),
        cpu_time(System::Metafs),
        ratio(cpu),
        goals.join(", "),
        outcome(row.reached()),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_namenode_with_the_higher_rate_or_the_shorter_time_counts() {
        let mut report = Report::new(true, 1, 1, 1.0, 1);
        for unit in ["/s", "ms"] {
            for (system, value) in
                [(System::NameNode, 1.0), (System::NameNodeFine, 2.0), (System::Metafs, 4.0)]
            {
                report.add(unit, unit, Goals::default(), system, Sample::new(value));
            }
        }
        assert_eq!(report.rows[0].ratio(value), Some(2.0));
        assert_eq!(report.rows[1].ratio(value), Some(4.0));
    }

    #[test]
    fn targets_are_checked_with_the_medians_of_both_systems() {
        let mut report = Report::new(true, 3, 1, 1.0, 1);
        let goals = Goals::rate(2.0, Some(0.5));
        let mut add = |system, rate, us| {
            let sample = Sample { server_cpu_us: Some(us), ..Sample::new(rate) };
            report.add("a", "/s", goals, system, sample);
            report.rows[0].reached()
        };
        for rate in [10.0, 1.0, 11.0] {
            assert_eq!(add(System::NameNode, rate, 100.0), None, "metafs has no result yet");
        }
        assert_eq!(add(System::Metafs, 20.0, 50.0), Some(true));
        assert_eq!(add(System::Metafs, 22.0, 60.0), Some(false), "the CPU time is too high");
        assert_eq!(report.rows[0].ratio(value), Some(2.1));
        assert!(report.table().contains("| 2.10x |"), "{}", report.table());
    }
}
