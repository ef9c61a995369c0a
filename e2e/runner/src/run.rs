//! Runs rows side by side, as the plan allows.

use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

use crate::plan::{self, State};
use crate::process::{self, CHECKS, OUTPUT};
use crate::report::{Outcome, minutes};
use crate::results::Results;
use crate::table::{Row, Tier};

const DEFAULT_MINUTES: f64 = 30.0;
const STOP_LIMIT: Duration = Duration::from_secs(600);
/// After this time without a line, the running rows show their last ones.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(30);

#[derive(Default)]
pub struct Run {
    /// The checkout.
    pub root: PathBuf,
    /// Has a directory for each row.
    pub logs: PathBuf,
    pub seed: u32,
    pub full: bool,
    /// Whether the programs are those of a release.
    pub release: bool,
    /// Whether the steps' `stop` is left out.
    pub keep: bool,
    /// Whether the failure of an optional step only leaves suites out.
    pub is_lenient: bool,
    /// The suite that gets `arguments`.
    pub named: Option<String>,
    pub arguments: Vec<String>,
}

impl Run {
    pub async fn all(
        &self,
        rows: &[Row],
        interrupted: watch::Receiver<bool>,
    ) -> anyhow::Result<(Vec<State>, Vec<Outcome>)> {
        let begin = Instant::now();
        let log = |at: usize, text: &str| {
            println!("{:>6}  {}: {text}", minutes(begin.elapsed()), rows[at].name);
        };
        let mut states = vec![State::Waiting; rows.len()];
        let mut outcomes = Vec::from_iter(rows.iter().map(|_| Outcome::default()));
        let (mut running, mut to_stop) = (JoinSet::new(), Vec::new());
        loop {
            while let Some((at, state)) = plan::next(rows, &states) {
                states[at] = match *interrupted.borrow() {
                    true => State::LeftOut("the run was interrupted".into()),
                    false => state,
                };
                if states[at] == State::Running {
                    log(at, &format!("{} ...", rows[at].about));
                    outcomes[at].start = begin.elapsed();
                    let ended = self.start(rows, &rows[at], interrupted.clone());
                    running.spawn(async move { (at, ended.await) });
                    to_stop.extend(rows[at].stop.iter().filter(|_| !self.keep).map(|it| (at, it)));
                }
            }
            let is_unused =
                |(at, _): &mut (usize, _)| !plan::is_in_use(rows, &states, &rows[*at].name);
            for (at, stop) in Vec::from_iter(to_stop.extract_if(.., is_unused)) {
                log(at, "stopping");
                let (dir, never) = (self.dir(&rows[at]), watch::channel(false).1);
                if let Err(error) =
                    process::run(self.command(stop, &[]), &dir, STOP_LIMIT, never).await
                {
                    outcomes[at].results.failed.push(format!("its stop failed: {error:#}"));
                    states[at] = State::Failed;
                }
            }
            let (at, ended) = match timeout(PROGRESS_INTERVAL, running.join_next()).await {
                Ok(Some(joined)) => joined?,
                Ok(None) => return Ok((states, outcomes)),
                Err(_) => {
                    for at in (0..rows.len()).filter(|at| states[*at] == State::Running) {
                        log(at, &format!("... {:.80}", self.last_line(&rows[at])));
                    }
                    continue;
                }
            };
            let outcome = &mut outcomes[at];
            outcome.time = begin.elapsed() - outcome.start;
            (states[at], outcome.results) = self.judge(&rows[at], ended);
            let verdict = match &states[at] {
                State::LeftOut(reason) => format!("left out: {reason}"),
                State::Passed => format!("ok after {}", minutes(outcome.time)),
                _ => format!("FAILED; see {}", self.dir(&rows[at]).join(OUTPUT).display()),
            };
            log(at, &verdict);
        }
    }

    pub fn dir(&self, row: &Row) -> PathBuf {
        self.logs.join(&row.name)
    }

    pub fn arguments_of(&self, row: &Row) -> &[String] {
        if self.named.as_ref() == Some(&row.name) { &self.arguments } else { &[] }
    }

    fn command(&self, script: &str, arguments: &[String]) -> Command {
        let mut command = process::shell(&self.root, script, arguments);
        command.envs(self.full.then_some(("METAFS_FULL", "1")));
        command
    }

    fn start(
        &self,
        rows: &[Row],
        row: &Row,
        interrupted: watch::Receiver<bool>,
    ) -> impl Future<Output = anyhow::Result<()>> + use<> {
        let (mut command, dir) = (self.command(&row.run, self.arguments_of(row)), self.dir(row));
        // The campaigns of a release draw their own seeds.
        let tier = row.tier.filter(|tier| *tier != Tier::Release);
        command.envs(tier.map(|_| ("METAFS_SEED", self.seed.to_string())));
        command.env("TARGETS", plan::targets(rows, row));
        let limit = Duration::from_secs_f64(row.minutes.unwrap_or(DEFAULT_MINUTES) * 60.0);
        let limit = if self.full { limit * 3 } else { limit };
        async move { process::run(command, &dir, limit, interrupted).await }
    }

    fn last_line(&self, row: &Row) -> String {
        let output = process::read(&self.dir(row), OUTPUT);
        output.trim_end().lines().next_back().unwrap_or_default().trim().to_owned()
    }

    /// A row fails by its exit status, or by a failed check.
    fn judge(&self, row: &Row, ended: anyhow::Result<()>) -> (State, Results) {
        let [checks, output] = [CHECKS, OUTPUT].map(|name| process::read(&self.dir(row), name));
        let mut results = Results::count(&checks, &output);
        match ended {
            Err(_) if row.optional && self.is_lenient => {
                let reason = self.last_line(row).trim_start_matches("error: ").to_owned();
                return (State::LeftOut(reason), Results::default());
            }
            _ if !results.failed.is_empty() => {}
            Err(error) => results.failed.push(format!("{error:#}")),
            Ok(()) if results.passed == 0 && output.contains("\ntest result: ") => {
                results.failed.push("no test has run".into());
            }
            // A suite of one command, such as a linter.
            Ok(()) if results.passed == 0 && row.tier.is_some() => results.passed = 1,
            Ok(()) => {}
        }
        (if results.failed.is_empty() { State::Passed } else { State::Failed }, results)
    }
}
