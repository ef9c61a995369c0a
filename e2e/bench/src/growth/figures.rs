//! Collects the figures of all turns, and prints medians and ratios. Names end with ", UNIT".

use crate::move_in::{Goal, print_header, print_ratio};
use crate::printer::figure;
use crate::rpc::snapshots::table::Table;
use crate::rpc::target::System;

pub const NAMENODES: &[System] = &[System::NameNode, System::NameNodeFine];

#[derive(Default)]
pub struct Figures(Table);

impl Figures {
    pub fn add(&mut self, row: &str, system: System, value: f64) {
        eprintln!("{system:?}: {row}: {}", figure(value));
        self.0.add(row, system, value);
    }

    /// Prints all medians, and starts the table of ratios.
    pub fn print(&self) {
        println!("{}", self.0);
        print_header();
    }

    /// Compares metafs with those of `others` that have run.
    pub fn compare_systems(&self, row: &str, others: &[System], goal: Goal) {
        for other in others {
            self.compare(row, &format!("{other:?}"), self.0.median(row, *other), goal);
        }
    }

    /// Compares two rows of metafs.
    pub fn compare_rows(&self, row: &str, other: &str, goal: Goal) {
        self.compare(row, split(other).0, self.0.median(other, System::Metafs), goal);
    }

    fn compare(&self, row: &str, with: &str, other: Option<f64>, goal: Goal) {
        if let Some((own, other)) = self.0.median(row, System::Metafs).zip(other) {
            let (name, unit) = split(row);
            print_ratio(&format!("{name}, and {with}"), own, other, unit, goal);
        }
    }
}

fn split(row: &str) -> (&str, &str) {
    row.rsplit_once(", ").unwrap_or((row, ""))
}
