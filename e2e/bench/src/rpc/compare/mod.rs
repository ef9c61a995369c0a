//! The comparison of metafs with the NameNode: which systems run, and in which order.
//!
//! The speed of a machine drifts. So the systems run side by side and get the load in short turns.

mod args;
mod engines;
pub(crate) mod flood;
mod groups;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use metafs_e2e::sasl::{Kerberos, Protection};

pub use self::args::Args;
use self::args::Group;
use self::groups::{Turn, WARM_UP_TURNS};
use super::report::Report;
use super::target::{Setup, System, Target};
use crate::idle;

/// Groups that need no observer.
const WITHOUT_OBSERVER: &[Group] =
    &[Group::Writes, Group::Reads, Group::Single, Group::Throughput, Group::Blocks];
/// Groups that need an observer.
const WITH_OBSERVER: &[Group] = &[Group::Observer];
/// Groups that need a system without any other files.
const LARGE: &[Group] = &[Group::Large];
/// Groups that share a tree of large directories.
const ENGINES: &[Group] = &[Group::Listings, Group::LocatedListings, Group::Locations];

/// Maximum time after a turn for the compactions and garbage collections that it has caused.
const IDLE_TIMEOUT: Duration = Duration::from_secs(1);

/// Runs the comparison, prints the table and writes the JSON.
pub async fn run(args: Args) -> anyhow::Result<()> {
    let has_users = args.only.iter().any(|group| *group > Group::Large);
    ensure!(!has_users || args.protection.is_none(), "these groups do not work with --protection");
    let executable = std::env::current_exe().context("cannot find the running executable")?;
    let directory = executable.parent().context("the executable is in no directory")?;
    let mut comparison = Comparison {
        data_dir: args.data_dir.clone().unwrap_or_else(|| directory.to_owned()),
        out: args.out.clone().unwrap_or_else(|| directory.join("metafs-rpc-bench.json")),
        report: Report::new(args.quick, args.rounds(), args.turns, args.seconds, args.window),
        failed: Vec::new(),
        kerberos: args.protection.map(Kerberos::new).transpose()?,
        args,
    };
    comparison.report.protection = comparison.args.protection.map(Protection::name);
    eprint!("{}", comparison.report.heading());
    comparison.save()?;
    let result = comparison.run_rounds().await;
    println!("\n{}\nwritten to {}", comparison.report.table(), comparison.out.display());
    result
}

struct Comparison {
    args: Args,
    data_dir: PathBuf,
    out: PathBuf,
    report: Report,
    failed: Vec<Group>,
    kerberos: Option<Kerberos>,
}

impl Comparison {
    async fn run_rounds(&mut self) -> anyhow::Result<()> {
        let mut systems = self.args.system.clone();
        systems.sort();
        systems.dedup();
        for round in 0..self.args.rounds() {
            self.start_and_measure(&systems, Setup::Plain, WITHOUT_OBSERVER).await?;
            self.start_and_measure(&systems, Setup::Fair, &[Group::Flood]).await?;
            self.start_and_measure(&systems, Setup::Blocks, ENGINES).await?;
            self.start_and_measure(&systems, Setup::Production, &[Group::Mix]).await?;
            for system in &systems {
                // Hadoop's observer is never idle, so no other system may run beside it.
                self.start_and_measure(&[*system], Setup::Observer, WITH_OBSERVER).await?;
                if round == 0 {
                    self.start_and_measure(&[*system], Setup::Plain, LARGE).await?;
                }
            }
            systems.rotate_left(1);
        }
        ensure!(self.failed.is_empty(), "these groups failed: {:?}", self.failed);
        Ok(())
    }

    async fn start_and_measure(
        &mut self,
        systems: &[System],
        setup: Setup,
        groups: &[Group],
    ) -> anyhow::Result<()> {
        let selected: Vec<_> = groups.iter().filter(|group| self.args.includes(**group)).collect();
        if selected.is_empty() {
            return Ok(());
        }
        let mut targets = Vec::new();
        for system in systems {
            eprintln!("{system:?}: starting");
            let target =
                Target::start(*system, setup, self.kerberos.clone(), &self.data_dir).await?;
            eprintln!("{system:?}: process ids, the active server first: {:?}", target.pids());
            targets.push(target);
        }
        // Creating a tree is a warm-up itself.
        if setup.has_datanodes() {
            self.take_turns(&targets, 1, async |turn| turn.fill_warehouse().await).await?;
        } else if groups != LARGE {
            self.take_turns(&targets, WARM_UP_TURNS, async |turn| turn.warm_up().await)
                .await
                .context("warm-up")?;
        }
        for group in selected {
            self.measure(&targets, *group).await;
            self.save()?;
        }
        futures::future::try_join_all(targets.into_iter().map(Target::stop)).await?;
        Ok(())
    }

    /// A group that fails leaves no samples, and does not stop the other groups.
    async fn measure(&mut self, targets: &[Target], group: Group) {
        let before = self.report.clone();
        let turns = match group {
            Group::Large => 1,
            // Each turn starts a JVM for each operation.
            Group::Throughput => (self.args.turns / 2).max(1),
            _ => self.args.turns,
        };
        let result = self.take_turns(targets, turns, async |turn| turn.measure(group).await).await;
        if let Err(error) = result {
            eprintln!("{group:?} FAILED: {error:#}");
            self.report = before;
            self.failed.push(group);
        }
    }

    async fn take_turns(
        &mut self,
        targets: &[Target],
        turns: u32,
        work: impl AsyncFn(&mut Turn<'_>) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        for number in 0..turns {
            for target in targets.iter().cycle().skip(number as usize).take(targets.len()) {
                let result =
                    work(&mut Turn::new(&self.args, target, number, &mut self.report)).await;
                result.with_context(|| format!("{:?}", target.system))?;
                if targets.len() > 1 && !self.args.quick {
                    idle::wait(&target.pids(), IDLE_TIMEOUT).await?;
                }
            }
        }
        Ok(())
    }

    fn save(&self) -> anyhow::Result<()> {
        std::fs::write(&self.out, self.report.json()?)
            .with_context(|| format!("cannot write {}", self.out.display()))
    }
}
