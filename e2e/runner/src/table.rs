//! The table `e2e/suites.yaml`, whose first lines explain the fields.

use std::path::Path;

use anyhow::{Context as _, ensure};
use serde::Deserialize;

/// The function of `e2e/cluster/steps.sh` with which a campaign claims a Kubernetes of its own.
const NEW_KUBERNETES: &str = "use_new_kubernetes";

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Table {
    pub suites: Vec<Row>,
    #[serde(default)]
    pub campaigns: Vec<Campaign>,
}

#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "lowercase")]
pub enum Tier {
    Local,
    Linter,
    Ci,
    Full,
    Release,
}

/// A suite, or without a tier a step that suites need.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Row {
    pub name: String,
    pub about: String,
    pub run: String,
    pub tier: Option<Tier>,
    #[serde(default)]
    pub needs: Vec<String>,
    #[serde(default)]
    pub builds: String,
    pub lane: Option<String>,
    pub minutes: Option<f64>,
    pub stop: Option<String>,
    #[serde(default)]
    pub optional: bool,
}

impl Row {
    pub fn starts_kubernetes(&self) -> bool {
        self.run.contains(NEW_KUBERNETES)
    }

    pub fn takes_arguments(&self) -> bool {
        self.run.contains("\"$@\"") || self.run.contains("\"${@:-")
    }
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Campaign {
    pub name: String,
    #[serde(default)]
    #[cfg_attr(not(test), expect(dead_code, reason = "e2e/soak reads them for its help"))]
    pub options: String,
    pub run: String,
    pub short: Vec<String>,
    pub release: Vec<String>,
    pub before: Option<String>,
    #[serde(default)]
    pub kubernetes: bool,
}

impl Table {
    pub fn read(root: &Path) -> anyhow::Result<Self> {
        let path = root.join("e2e/suites.yaml");
        let read = || Self::parse(&std::fs::read_to_string(&path)?);
        read().with_context(|| path.display().to_string())
    }

    pub fn parse(text: &str) -> anyhow::Result<Self> {
        let table: Self = serde_yaml::from_str(text)?;
        for (at, Row { name, needs, minutes, .. }) in table.suites.iter().enumerate() {
            let is_above = |name: &str| table.suites[..at].iter().any(|row| row.name == name);
            ensure!(!is_above(name), "two rows have the name {name}");
            ensure!(minutes.is_none_or(|m| m > 0.0 && m < 1e6), "{name} has wrong minutes");
            for need in needs {
                ensure!(is_above(need), "{name} needs {need}, which is no row above it");
            }
        }
        Ok(table)
    }

    /// Adds a row for each short form of a campaign, and returns their names.
    pub fn add_short_campaigns(&mut self, with_kubernetes: bool) -> Vec<String> {
        let first = self.suites.len();
        for campaign in self.campaigns.iter().filter(|it| with_kubernetes || !it.kubernetes) {
            self.suites.extend(campaign.short.iter().map(|options| campaign.row("soak", options)));
        }
        self.suites[first..].iter().map(|row| row.name.clone()).collect()
    }

    /// Adds a suite for each form of a campaign that a release must pass.
    pub fn add_release_campaigns(&mut self) {
        for campaign in &self.campaigns {
            for options in &campaign.release {
                let mut row = Row { tier: Some(Tier::Release), ..campaign.row("long", options) };
                // A run may begin at this row, on a machine that lacks them.
                row.needs.extend(["packages", "java"].map(String::from));
                self.suites.push(row);
            }
        }
    }
}

impl Campaign {
    fn row(&self, prefix: &str, options: &str) -> Row {
        let form = format!("{} {options}", self.name);
        let words = form.split([' ', '-']).filter(|word| !word.is_empty());
        let start = if self.kubernetes { NEW_KUBERNETES } else { "use_api" };
        let before = self.before.as_deref().unwrap_or("true");
        Row {
            name: format!("{prefix}-{}", Vec::from_iter(words).join("-")),
            about: format!("e2e/soak {}", form.trim_end()),
            run: format!("{start}; {before}; e2e/soak {form}"),
            needs: Vec::from_iter((!self.kubernetes).then(|| "control-plane".into())),
            minutes: Some(90.0),
            ..Row::default()
        }
    }
}

/// Whether `row` needs the row `name`, directly or through other `rows`.
pub fn depends_on(rows: &[Row], row: &Row, name: &str) -> bool {
    let mut needs = rows.iter().filter(|other| row.needs.contains(&other.name));
    needs.any(|need| need.name == name || depends_on(rows, need, name))
}
