//! Collects the figures, and prints their medians with a column for each system.

use std::collections::BTreeMap;
use std::fmt;

use crate::rpc::target::System;

#[derive(Debug, Default)]
pub struct Table {
    rows: Vec<(String, BTreeMap<System, Vec<f64>>)>,
}

impl Table {
    pub fn add(&mut self, row: &str, system: System, value: f64) {
        if self.rows.iter().all(|(name, _)| name != row) {
            self.rows.push((row.to_owned(), BTreeMap::new()));
        }
        for (_, cells) in self.rows.iter_mut().filter(|(name, _)| name == row) {
            cells.entry(system).or_default().push(value);
        }
    }

    pub fn median(&self, row: &str, system: System) -> Option<f64> {
        let (_, cells) = self.rows.iter().find(|(name, _)| name == row)?;
        cells.get(&system).map(|all| median(all))
    }
}

impl fmt::Display for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut systems = Vec::from_iter(self.rows.iter().flat_map(|(_, cells)| cells.keys()));
        systems.sort();
        systems.dedup();
        write!(f, "| measurement |")?;
        systems.iter().try_for_each(|system| write!(f, " {system:?} |"))?;
        writeln!(f, "\n|---|{}", "--:|".repeat(systems.len()))?;
        for (name, cells) in &self.rows {
            write!(f, "| {name} |")?;
            for system in &systems {
                write!(
                    f,
                    " {} |",
                    cells.get(system).map_or_else(String::new, |all| cell(median(all)))
                )?;
            }
            writeln!(f)?;
        }
        Ok(())
    }
}

fn median(values: &[f64]) -> f64 {
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    (sorted[(sorted.len() - 1) / 2] + sorted[sorted.len() / 2]) / 2.0
}

fn cell(value: f64) -> String {
    format!("{value:.*}", if value < 100.0 { 2 } else { 0 })
}
