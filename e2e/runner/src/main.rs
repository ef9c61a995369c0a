//! Runs the suites and campaigns of `e2e/suites.yaml`. `e2e/test` and `e2e/soak` build this
//! program, and start it in the root of the checkout. They also have the help for its options.

#[cfg(test)]
mod layers;
mod plan;
mod process;
mod report;
mod results;
mod run;
mod table;
#[cfg(test)]
mod tests;

use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context as _, bail, ensure};
use clap::{Args, Parser};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;

use crate::plan::{Choice, State};
use crate::run::Run;
use crate::table::Table;

#[derive(Parser)]
#[command(bin_name = "e2e")]
enum Program {
    /// Runs suites of tests
    #[command(override_usage = "e2e/test [OPTIONS] [SUITE]... [-- ARGUMENTS...]")]
    Test(Test),
    /// Runs a campaign
    #[command(disable_help_flag = true)]
    Soak {
        #[arg(allow_hyphen_values = true)]
        words: Vec<String>,
    },
    /// Prints a line for each test in reports of JUnit
    Junit { label: String, reports: Vec<PathBuf> },
}

#[derive(Args, Default)]
struct Test {
    #[command(flatten)]
    choice: Choice,
    /// For `e2e/test`, which has chosen the build already
    #[arg(long, alias = "fast")]
    unoptimised: bool,
    /// Does not stop the Kubernetes that the tests have started
    #[arg(long)]
    keep: bool,
    /// The seed of random inputs and faults
    #[arg(long, default_value_t = 1)]
    seed: u32,
    /// Only lists the suites
    #[arg(long)]
    list: bool,
    /// For the one named suite, such as a part of the names of its tests
    #[arg(last = true)]
    arguments: Vec<String>,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let outcome = match Program::parse() {
        Program::Test(options) => test(options).await,
        Program::Soak { words } => soak(&words).await,
        Program::Junit { label, reports } => junit(&label, &reports),
    };
    outcome.unwrap_or_else(|error| {
        eprintln!("error: {error:#}");
        ExitCode::from(2)
    })
}

async fn test(options: Test) -> anyhow::Result<ExitCode> {
    let Test { choice, unoptimised: _, keep, seed, list, arguments } = options;
    let root = std::env::current_dir()?;
    let mut table = Table::read(&root)?;
    table.add_short_campaigns(true);
    table.add_release_campaigns();
    let rows = choice.select(&table.suites)?;
    if list {
        print!("{}", report::list(&rows));
        return Ok(ExitCode::SUCCESS);
    }
    if !arguments.is_empty() {
        let [name] = &choice.names[..] else { bail!("arguments after -- need one named suite") };
        let takes_some = rows.iter().any(|row| row.name == *name && row.takes_arguments());
        ensure!(takes_some, "the suite {name} takes no arguments");
    }
    let all_logs = std::env::var_os("METAFS_LOGS").context("run this program through e2e/test")?;
    std::fs::create_dir_all(&all_logs)?;
    let logs = tempfile::TempDir::with_prefix_in("run-", all_logs)?.keep();
    println!("The output of each suite goes to {}, and stays after a failure.", logs.display());
    let is_lenient = choice.local && std::env::var_os("CI").is_none();
    let named = choice.names.first().cloned();
    let (full, release) = (choice.is_full(), choice.release);
    let run = Run { root, logs, seed, full, release, keep, is_lenient, named, arguments };
    let interrupted = interruption()?;
    let (states, outcomes) = run.all(&rows, interrupted.clone()).await?;

    let is_unoptimised = std::env::var("METAFS_PROFILE").is_ok_and(|name| name == "dev");
    // The verdict of a release names them.
    let shows_others = choice.names.is_empty() && choice.from.is_none() && !release;
    let mut others = table.suites.clone();
    others.retain(|other| shows_others && rows.iter().all(|row| row.name != other.name));
    print!("{}{}", report::times(&rows, &outcomes), report::left_out(&rows, &states, &others));
    for at in (0..rows.len()).filter(|at| states[*at] == State::Failed) {
        print!("{}", report::failure(&run, &rows[at], &outcomes[at].results, is_unoptimised));
    }
    print!("{}", report::figures(&run, &rows));
    if release {
        print!("{}", report::verdict(&table.suites, &rows, &states));
    }
    let passed: usize = outcomes.iter().map(|outcome| outcome.results.passed).sum();
    let failed: usize = outcomes.iter().map(|outcome| outcome.results.failed.len()).sum();
    println!("\n{passed} passed, {failed} failed");
    if failed > 0 || *interrupted.borrow() {
        return Ok(ExitCode::FAILURE);
    }
    // Logs that stay are no failure of the tests.
    let _ = std::fs::remove_dir_all(&run.logs);
    Ok(ExitCode::SUCCESS)
}

async fn soak(words: &[String]) -> anyhow::Result<ExitCode> {
    let root = Path::new(".");
    let mut table = Table::read(root)?;
    match Vec::from_iter(words.iter().map(String::as_str))[..] {
        [] => bail!("name a campaign; e2e/soak --help lists all"),
        ["all"] | ["all", "--no-kubernetes"] => {
            let names = table.add_short_campaigns(words.len() == 1);
            let choice = Choice { names, ..Choice::default() };
            test(Test { choice, seed: 1, ..Test::default() }).await
        }
        ["all", ..] => bail!("usage: e2e/soak all [--no-kubernetes]"),
        [name, ..] => {
            let campaign = table.campaigns.iter().find(|campaign| campaign.name == name);
            let missing = || format!("there is no campaign {name}; e2e/soak --help lists all");
            let script = &campaign.with_context(missing)?.run;
            Err(process::shell(root, script, &words[1..]).exec().into())
        }
    }
}

fn junit(label: &str, reports: &[PathBuf]) -> anyhow::Result<ExitCode> {
    for path in reports {
        let report = std::fs::read(path).with_context(|| path.display().to_string())?;
        print!("{}", results::from_junit(label, &String::from_utf8_lossy(&report))?);
    }
    Ok(ExitCode::SUCCESS)
}

/// Returns a channel that becomes true on SIGINT, SIGTERM or SIGHUP.
fn interruption() -> anyhow::Result<watch::Receiver<bool>> {
    let (interrupt, interrupted) = watch::channel(false);
    for kind in [SignalKind::interrupt(), SignalKind::terminate(), SignalKind::hangup()] {
        let (mut signal, interrupt) = (signal(kind)?, interrupt.clone());
        tokio::spawn(async move {
            signal.recv().await;
            interrupt.send_replace(true);
        });
    }
    Ok(interrupted)
}
