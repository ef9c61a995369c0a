//! The texts at the end of a run.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::plan::State;
use crate::process::{self, OUTPUT};
use crate::results::Results;
use crate::run::Run;
use crate::table::{Row, Tier};

/// Most lines of a suite's output, and of its failed tests, that the report repeats.
const MAX_LINES: usize = 40;

/// The file in `$METAFS_EVIDENCE` that the report repeats, also if the row has passed.
const FIGURES: &str = "figures";

#[derive(Debug, Default)]
pub struct Outcome {
    pub start: Duration,
    pub time: Duration,
    pub results: Results,
}

pub fn minutes(time: Duration) -> String {
    format!("{}:{:02}", time.as_secs() / 60, time.as_secs() % 60)
}

pub fn list(rows: &[Row]) -> String {
    let line = |row: &Row| {
        let tier = format!("{:?}", row.tier?).to_lowercase();
        Some(format!("  {:<19} {tier:<8}{}\n", row.name, row.about))
    };
    rows.iter().filter_map(line).collect()
}

pub fn times(rows: &[Row], outcomes: &[Outcome]) -> String {
    let mut text = String::from("\n start   time passed failed  lane      suite\n");
    for (Row { name, lane, .. }, Outcome { start, time, results }) in rows.iter().zip(outcomes) {
        if !time.is_zero() {
            let (start, time, lane) =
                (minutes(*start), minutes(*time), lane.as_deref().unwrap_or("-"));
            let (passed, failed) = (results.passed, results.failed.len());
            text += &format!("{start:>6} {time:>6} {passed:>6} {failed:>6}  {lane:<9} {name}\n");
        }
    }
    text
}

/// Names the suites that could not run, and those of `others`, which were not chosen.
pub fn left_out(rows: &[Row], states: &[State], others: &[Row]) -> String {
    let mut by_reason = BTreeMap::<&str, Vec<&str>>::new();
    for (row, state) in rows.iter().zip(states) {
        if let State::LeftOut(reason) = state {
            by_reason.entry(reason).or_default().push(&row.name);
        }
    }
    for row in others {
        let reason = match row.tier {
            None => continue,
            Some(Tier::Local) => "e2e/test --local runs them",
            Some(Tier::Linter) => "e2e/test --linters runs them",
            Some(Tier::Ci) => {
                "e2e/test runs them, as root on Debian 12; those with numbers use Kubernetes"
            }
            Some(Tier::Full) => "only e2e/test --full runs them",
            // The dozens of campaigns would hide the rest.
            Some(Tier::Release) => continue,
        };
        by_reason.entry(reason).or_default().push(&row.name);
    }
    let explain = |(reason, names): (_, Vec<_>)| paragraph(&format!("Left out ({reason})"), &names);
    by_reason.into_iter().map(explain).collect()
}

fn paragraph(title: &str, names: &[&str]) -> String {
    let lines = Vec::from_iter(names.chunks(6).map(|names| names.join(", ")));
    let text = if lines.is_empty() { "none".to_owned() } else { lines.join(",\n  ") };
    format!("\n{title}:\n  {text}\n")
}

/// Says which suites of a release have passed, failed and not run, and how to continue.
///
/// `all` are the rows of the table, of which `rows` were chosen.
pub fn verdict(all: &[Row], rows: &[Row], states: &[State]) -> String {
    let state = |row: &Row| rows.iter().position(|it| it.name == row.name).map(|at| &states[at]);
    let (mut passed, mut failed, mut not_run) = (Vec::new(), Vec::new(), Vec::new());
    for row in all {
        match (state(row), row.tier) {
            (Some(State::Failed), _) => failed.push(row.name.as_str()),
            (_, None) => {}
            (Some(State::Passed), _) => passed.push(row.name.as_str()),
            _ => not_run.push(row.name.as_str()),
        }
    }
    let lists = [("Passed", passed), ("Failed", failed), ("Not run", not_run)];
    let mut text: String = lists.iter().map(|(title, names)| paragraph(title, names)).collect();
    let mut open =
        rows.iter().filter(|row| row.tier.is_some() && state(row) != Some(&State::Passed));
    if let Some(row) = open.next() {
        text += &format!("\nTo continue: e2e/test --release --from {}\n", row.name);
    }
    text
}

/// Returns the figures that rows have measured.
pub fn figures(run: &Run, rows: &[Row]) -> String {
    let of_row = |row: &Row| {
        let figures = process::read(&run.dir(row), FIGURES);
        (!figures.is_empty()).then(|| format!("\n{}: {}\n{figures}", row.name, row.about))
    };
    rows.iter().filter_map(of_row).collect()
}

/// What has failed in a row, where its logs are, and the commands that repeat it.
pub fn failure(run: &Run, row: &Row, results: &Results, is_unoptimised: bool) -> String {
    let output = process::read(&run.dir(row), OUTPUT);
    let mut text = format!("\n{} has FAILED:\n", row.name);
    text.extend(excerpt(&output).iter().map(|line| format!("  | {line:.300}\n")));
    text.extend(results.failed.iter().take(MAX_LINES).map(|name| format!("  failed: {name}\n")));
    text += &format!("  logs:   {}\n", run.dir(row).display());

    let mut command = format!("e2e/test --seed {} {}", run.seed, row.name);
    if run.release {
        command += " --release";
    } else if run.full {
        command += " --full";
    }
    if is_unoptimised {
        command += " --unoptimised";
    }
    if row.takes_arguments() && !results.selectors.is_empty() {
        for selector in results.selectors.iter().take(MAX_LINES) {
            text += &format!("  repeat: {}\n", with_arguments(&command, selector));
        }
    } else {
        text += &format!("  repeat: {}\n", with_arguments(&command, run.arguments_of(row)));
    }
    text
}

/// Appends a suite's arguments to a command, quoted for the shell.
fn with_arguments(command: &str, arguments: &[String]) -> String {
    let mut command = command.to_owned();
    if !arguments.is_empty() {
        command += " --";
    }
    for argument in arguments {
        command += &format!(" '{}'", argument.replace('\'', r"'\''"));
    }
    command
}

/// The panics of cargo's tests and the output of failed checks, or else the last lines.
fn excerpt(output: &str) -> Vec<&str> {
    let lines = Vec::from_iter(output.lines());
    let explains = |at: &usize| {
        lines[*at].starts_with("           | ")
            || lines[at.saturating_sub(3)..=*at].iter().any(|line| line.contains(" panicked at "))
    };
    let found =
        Vec::from_iter((0..lines.len()).filter(explains).map(|at| lines[at]).take(MAX_LINES));
    if found.is_empty() { lines[lines.len().saturating_sub(MAX_LINES)..].to_vec() } else { found }
}
