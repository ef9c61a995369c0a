//! Which figures the page shows, and how.

use std::collections::BTreeSet;

use super::chart;
use super::markdown::number;
use super::results::Results;
use crate::rpc::report::{Row, Sample, cpu, value};
use crate::rpc::target::System;

/// The part of `e2e/bench/run` that measures a row, the start of its name in the results, and its
/// label in the page.
type Line = (&'static str, &'static str, &'static str);

const RATES: &[Line] = &[
    ("writes", "create + complete, 64", "create + complete"),
    ("writes", "mkdirs, 64", "mkdirs"),
    ("writes", "rename, 64", "rename"),
    ("writes", "delete, 64", "delete"),
    ("blocks", "create + addBlock", "create + addBlock + complete"),
    ("reads", "getFileInfo", "getFileInfo"),
    ("reads", "getListing", "getListing of 10 entries"),
    ("reads", "getBlockLocations", "getBlockLocations"),
    ("single", "create + complete, 1", "one client: create + complete"),
    ("single", "mkdirs, 1", "one client: mkdirs"),
    ("single", "rename, 1", "one client: rename"),
    ("single", "delete, 1", "one client: delete"),
    ("throughput", "NNThroughputBenchmark create", "`NNThroughputBenchmark` create"),
    ("throughput", "NNThroughputBenchmark mkdirs", "`NNThroughputBenchmark` mkdirs"),
    ("throughput", "NNThroughputBenchmark fileStatus", "`NNThroughputBenchmark` fileStatus"),
];

const RPC: &[Line] = &[
    ("reads", "a server that does no work", "RPC: a server that does no work"),
    ("observer", "90% getFileInfo", "RPC: 90% getFileInfo and 10% create, at the leader"),
    ("observer", "the same, reads at", "RPC: the same, with the reads at an observer"),
];

const WEBHDFS: &[Line] = &[
    ("webhdfs", "create, 1 in", "WebHDFS: create, one client"),
    ("webhdfs", "create, 64 in", "WebHDFS: create"),
    ("webhdfs", "mkdirs, 64", "WebHDFS: mkdirs"),
    ("large", "getfilestatus", "WebHDFS: status of a random file among a million"),
    ("large", "count of", "WebHDFS: content summary of a million files, one client"),
    ("large", "restart after kill", "start of a follower with a million files, after `kill -9`"),
];

const FAILOVER: &[Line] =
    &[("failover", "kill -9 of the leader", "`kill -9` of the leader to the next write")];

const FLOOD: &[Line] = &[
    ("flood", "flood of 200 x 4: read", "200 × 4: p99 of the other user's reads, ms"),
    ("flood", "flood of 200 x 4: write", "200 × 4: p99 of the other user's writes, ms"),
    ("flood", "flood of 200 x 4: listings", "200 × 4: listings per second"),
    ("flood", "flood of 1000 x 8: read", "1,000 × 8: p99 of the other user's reads, ms"),
    ("flood", "flood of 1000 x 8: write", "1,000 × 8: p99 of the other user's writes, ms"),
    ("flood", "flood of 1000 x 8: listings", "1,000 × 8: listings per second"),
];

const FLOOD_COUNTS: &[Line] = &[
    ("flood", "flood of 200 x 4: failures", "200 × 4: failed calls in all turns"),
    ("flood", "flood of 1000 x 8: failures", "1,000 × 8: failed calls in all turns"),
    ("flood", "flood of 200 x 4: new terms", "200 × 4: elections (new terms) in all turns"),
    ("flood", "flood of 1000 x 8: new terms", "1,000 × 8: elections (new terms) in all turns"),
];

pub(super) const ENGINES: &[Line] = &[
    ("engines", "engines: listing", "listing of 1,000 files"),
    ("engines", "engines: located listing", "listing of 1,000 files with locations, 8 clients"),
    ("engines", "engines: getBlockLocations", "getBlockLocations of a file with a block"),
];

const MEMORY: &[Line] =
    &[("large", "memory of a server with", "memory of the largest server with a million files")];

const BACKUP: &[Line] = &[
    ("backup", "create at", "steady load of creates"),
    ("backup", "largest lag", "largest lag of the backup under that load"),
    ("backup", "requests to", "requests to the store under that load"),
    ("backup", "lag of a single write", "largest lag of a single write"),
    ("backup", "backup: additional", "additional CPU of the servers, with backup and undelete"),
    ("backup", "base backup", "base backup of 1,482,809 files"),
    ("backup", "restore and verification", "restore and verification of them"),
    ("backup", "memory of a server during", "memory of the largest server during both"),
    ("backup", "metactl backup verify", "`metactl backup verify` of them"),
    ("backup", "memory of metactl", "memory of `metactl` meanwhile"),
    ("backup", "undelete of", "`metactl undelete` of them"),
];

/// Parts with a region of the same name. The other regions and the chart change only together.
const SEPARATE: [&str; 3] = ["failover", "flood", "engines"];

const RATES_HEADER: &str = "\
| operations per second | NameNode | lock | metafs | ratio | in turns | p50 ms | p99 ms | CPU µs |
|---|--:|---|--:|--:|--:|--:|--:|--:|
";
const ALONE_HEADER: &str = "| measurement | figure | spread |\n|---|--:|---|\n";
const BACKUP_HEADER: &str = "| measurement | Tablestore | S3 |\n|---|--:|--:|\n";

pub struct Tables {
    /// The name and the text of each marked region.
    pub regions: [(&'static str, String); 7],
    /// The regions that have all their figures, and may go into the page.
    pub complete: Vec<(&'static str, String)>,
    /// The parts that lack a result.
    pub missing: BTreeSet<&'static str>,
}

impl Tables {
    pub fn of(results: &Results) -> Self {
        let mut missing = BTreeSet::new();
        let mut lines = |lines: &[Line], cells: &dyn Fn(&str) -> Option<String>| {
            let mut text = String::new();
            for (part, name, label) in lines {
                if let Some(cells) = cells(name) {
                    text += &format!("| {label} | {cells} |\n");
                } else {
                    missing.insert(*part);
                }
            }
            text
        };
        let figure = |name: &str| {
            results.figure(name).map(|figure| format!("{} {}", number(figure.value), figure.unit))
        };
        let rates = lines(RATES, &|name| compared(results.row(name)?));
        let rpc = lines(RPC, &|name| alone(results.row(name)?));
        let noted = |name: &str| Some(figure(name)? + " | " + &results.figure(name)?.note);
        let webhdfs = lines(WEBHDFS, &noted);
        let memory = lines(MEMORY, &|name| Some(figure(name)? + " |"));
        let backup = lines(BACKUP, &|name| {
            let cells = [figure(name), figure(&format!("S3: {name}"))];
            (cells != [None, None]).then(|| cells.map(Option::unwrap_or_default).join(" | "))
        });
        let failover = lines(FAILOVER, &noted);
        let flood = lines(FLOOD, &|name| compared(results.row(name)?))
            + &lines(FLOOD_COUNTS, &|name| counted(results.row(name)?));
        let engines = lines(ENGINES, &|name| compared(results.row(name)?));
        let turns = |lines: &[Line]| {
            let samples = results.row(lines[0].1).and_then(|row| row.samples.get(&System::Metafs));
            format!("\nTurns of each system: {}.\n", samples.map_or(0, Vec::len))
        };
        let flood_header = RATES_HEADER.replace("operations per second", "connections × calls");
        let regions = [
            ("machine", format!("![{}]({})\n\n{}", chart::TITLE, chart::FILE, results.machine)),
            ("namenode", format!("{RATES_HEADER}{rates}")),
            ("alone", format!("{ALONE_HEADER}{rpc}{webhdfs}{memory}")),
            ("backup", format!("{BACKUP_HEADER}{backup}")),
            ("failover", format!("{ALONE_HEADER}{failover}")),
            ("flood", format!("{flood_header}{flood}{}", turns(FLOOD))),
            ("engines", format!("{RATES_HEADER}{engines}{}", turns(ENGINES))),
        ];
        let has_common = missing.iter().all(|part| SEPARATE.contains(part));
        // The top of the page may describe another machine or version.
        let machine = if has_common { String::new() } else { format!("\n{}", results.machine) };
        let complete = regions
            .iter()
            .filter(|(name, _)| !missing.contains(name) && (has_common || SEPARATE.contains(name)))
            .map(|(name, text)| (*name, format!("{text}{machine}")))
            .collect();
        Self { regions, complete, missing }
    }
}

/// Adds up the turns.
fn counted(row: &Row) -> Option<String> {
    let sum = |system| {
        Some(row.samples.get(&system)?.iter().map(|sample| sample.value).sum::<f64>().to_string())
    };
    Some(format!("{} | | {} | | | | |", sum(row.peer()).unwrap_or_default(), sum(System::Metafs)?))
}

fn p50_ms(sample: &Sample) -> Option<f64> {
    Some(f64::from(sample.p50_us?) / 1_000.0)
}

fn p99_ms(sample: &Sample) -> Option<f64> {
    Some(f64::from(sample.p99_us?) / 1_000.0)
}

fn alone(row: &Row) -> Option<String> {
    let of = |figure: fn(&Sample) -> Option<f64>| row.median(System::Metafs, figure).map(number);
    Some(format!("{} /s | p50 {} ms, p99 {} ms", of(value)?, of(p50_ms)?, of(p99_ms)?))
}

fn compared(row: &Row) -> Option<String> {
    let peer = row.peer();
    let of = |system, figure: fn(&Sample) -> Option<f64>| row.median(system, figure).map(number);
    let both = |figure| Some(format!("{} / {}", of(peer, figure)?, of(System::Metafs, figure)?));
    let turns = std::iter::zip(row.samples.get(&peer)?, row.samples.get(&System::Metafs)?);
    let mut ratios: Vec<_> = turns.map(|(peer, metafs)| metafs.value / peer.value).collect();
    ratios.sort_by(f64::total_cmp);
    let cells = [
        of(peer, value)?,
        if peer == System::NameNodeFine { "fine" } else { "global" }.to_owned(),
        of(System::Metafs, value)?,
        row.ratio(value).map(|ratio| format!("**{ratio:.2}**")).unwrap_or_default(),
        match ratios[..] {
            [lowest, .., highest] => format!("{lowest:.1} to {highest:.1}"),
            _ => String::new(),
        },
        both(p50_ms).unwrap_or_default(),
        both(p99_ms).unwrap_or_default(),
        both(cpu).unwrap_or_default(),
    ];
    Some(cells.join(" | "))
}
