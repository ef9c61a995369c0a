//! Decides which rows run, and when.

use std::collections::BTreeSet;

use anyhow::ensure;
use clap::Args;

use crate::table::{Row, Tier, depends_on};

/// The step that all suites on Kubernetes need.
const KUBERNETES: &str = "kubernetes";

#[derive(Args, Debug, Default)]
pub struct Choice {
    /// The first tier, which needs no root
    #[arg(long, group = "part")]
    pub local: bool,
    /// All that --local leaves out
    #[arg(long, group = "part")]
    pub skip_local: bool,
    /// The checks that need no compiled product: format, scripts, words, dependencies
    #[arg(long, alias = "quick", group = "part")]
    pub linters: bool,
    /// All that needs no Kubernetes nodes
    #[arg(long, alias = "unit", group = "part")]
    pub no_kubernetes: bool,
    /// The tests on a Kubernetes of three nodes; on your own with KUBECONFIG and METAFS_IMAGE
    #[arg(long, group = "part")]
    pub k8s: bool,
    /// Adds the suites of the tier "full", and runs the long forms
    #[arg(long)]
    pub full: bool,
    /// All that a release must pass, with its programs: --full, and the tier "release"
    #[arg(long)]
    pub release: bool,
    /// Leaves out the suites above this one
    #[arg(long, value_name = "SUITE")]
    pub from: Option<String>,
    /// Only these suites, and the steps that they need
    #[arg(value_name = "SUITE")]
    pub names: Vec<String>,
}

impl Choice {
    /// The chosen rows and those that they need, in the order of the table.
    pub fn select(&self, rows: &[Row]) -> anyhow::Result<Vec<Row>> {
        for name in self.names.iter().chain(&self.from) {
            let exists = rows.iter().any(|row| row.name == *name);
            ensure!(exists, "there is no suite {name}; e2e/test --release --list shows all");
        }
        let is_above = |row: &&Row| self.from.as_ref().is_some_and(|from| row.name != *from);
        let chosen = rows.iter().skip_while(is_above).filter(|row| self.includes(rows, row));
        let chosen = Vec::from_iter(chosen);
        let is_needed = |row: &&Row| {
            chosen.iter().any(|it| it.name == row.name || depends_on(rows, it, &row.name))
        };
        Ok(rows.iter().filter(is_needed).cloned().collect())
    }

    /// Whether the suites run in their long forms.
    pub fn is_full(&self) -> bool {
        self.full || self.release
    }

    fn includes(&self, rows: &[Row], row: &Row) -> bool {
        match row.tier {
            _ if !self.names.is_empty() => self.names.contains(&row.name),
            None => false,
            Some(Tier::Full) if !self.is_full() => false,
            Some(Tier::Release) if !self.release => false,
            Some(tier) if self.local || self.skip_local => (tier == Tier::Local) == self.local,
            Some(tier) if self.linters => tier == Tier::Linter,
            Some(_) if self.no_kubernetes || self.k8s => {
                (depends_on(rows, row, KUBERNETES) || row.starts_kubernetes()) == self.k8s
            }
            Some(_) => true,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum State {
    Waiting,
    Running,
    Passed,
    Failed,
    /// With the reason.
    LeftOut(String),
}

impl State {
    fn is_over(&self) -> bool {
        !matches!(self, Self::Waiting | Self::Running)
    }
}

/// The first waiting row that can start or never will, with its new state.
pub fn next(rows: &[Row], states: &[State]) -> Option<(usize, State)> {
    (0..rows.len()).filter(|at| states[*at] == State::Waiting).find_map(|at| {
        let (row, mut must_wait) = (&rows[at], false);
        for (above, state) in rows[..at].iter().zip(states) {
            let is_needed = row.needs.contains(&above.name);
            let shares_lane = row.lane.is_none() || above.lane.is_none() || row.lane == above.lane;
            match state {
                State::LeftOut(_) if is_needed => return Some((at, state.clone())),
                State::Failed if is_needed => {
                    return Some((at, State::LeftOut(format!("\"{}\" has failed", above.name))));
                }
                _ => must_wait |= (is_needed || shares_lane) && !state.is_over(),
            }
        }
        (!must_wait).then_some((at, State::Running))
    })
}

/// The targets of Cargo that `row` names, and those of the `rows` that need it.
pub fn targets(rows: &[Row], row: &Row) -> String {
    let users = rows.iter().filter(|it| it.name == row.name || depends_on(rows, it, &row.name));
    let targets = BTreeSet::from_iter(users.flat_map(|it| it.builds.split_whitespace()));
    Vec::from_iter(targets).join(" ")
}

/// Whether the row `name`, or one that needs it, runs or will run.
pub fn is_in_use(rows: &[Row], states: &[State], name: &str) -> bool {
    let mut open = rows.iter().zip(states).filter(|(_, state)| !state.is_over());
    open.any(|(row, _)| row.name == name || depends_on(rows, row, name))
}
