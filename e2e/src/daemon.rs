//! Other people's programs beside a cluster.

use std::fs::OpenOptions;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, anyhow, ensure};
use rustix::process::{Pid, Signal, kill_process};
use tokio::process::{Child, Command};

use crate::cleanup;
use crate::wait::eventually;

/// Timeout for the start of a JVM on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(180);

/// Runs a command that must succeed.
pub async fn run(command: &mut Command) -> anyhow::Result<()> {
    output(command).await.map(drop)
}

/// Runs a command that must succeed, and returns what it prints.
pub async fn output(command: &mut Command) -> anyhow::Result<String> {
    let output = command.output().await;
    let command = command.as_std();
    let output =
        output.with_context(|| format!("cannot run {}", command.get_program().display()))?;
    ensure!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// The path of a program that `ensure_NAME` of `e2e/cluster/tools.sh` installs once.
pub async fn install(name: &str) -> anyhow::Result<PathBuf> {
    let script = r#"source "$0/common.sh"; source "$0/tools.sh"; "ensure_$1" >&2; echo -n "${!2}""#;
    let scripts = concat!(env!("CARGO_MANIFEST_DIR"), "/cluster");
    let arguments = ["-ec", script, scripts, name, &name.to_uppercase()];
    Ok(output(Command::new("bash").args(arguments)).await?.into())
}

/// A process with a log. It ends when this is dropped, or with this process.
#[derive(Debug)]
pub struct Daemon {
    pub name: String,
    pub pid: u32,
    process: Child,
    log_file: PathBuf,
    /// Length of what earlier processes have logged.
    log_start: usize,
}

impl Daemon {
    /// Starts a command, which appends its output to `NAME.log` in `dir`.
    pub fn spawn(dir: &Path, name: &str, command: &mut Command) -> anyhow::Result<Self> {
        let log_file = dir.join(format!("{name}.log"));
        let log = OpenOptions::new().create(true).append(true).open(&log_file)?;
        let log_start = usize::try_from(log.metadata()?.len())?;
        // By the mark, the cleanup tells this process from a later one with the same id.
        let mark = uuid::Uuid::new_v4().to_string();
        command.env("METAFS_DAEMON", &mark).stdout(log.try_clone()?).stderr(log);
        let process = command.spawn().with_context(|| format!("cannot start {name}"))?;
        let pid = process.id().with_context(|| format!("{name} has ended"))?;
        cleanup::at_exit(&format!("grep -q {mark} /proc/{pid}/environ && kill -9 {pid}"))?;
        Ok(Self { name: name.to_owned(), pid, process, log_file, log_start })
    }

    /// Waits for a condition, which gets the log. Fails at once if the process ends.
    pub async fn wait_until(
        &mut self,
        what: &str,
        holds: impl Fn(&str) -> bool,
    ) -> anyhow::Result<()> {
        self.wait_within(what, TIMEOUT, holds).await
    }

    /// Like [`Self::wait_until`], with another timeout.
    pub async fn wait_within(
        &mut self,
        what: &str,
        timeout: Duration,
        holds: impl Fn(&str) -> bool,
    ) -> anyhow::Result<()> {
        let result = eventually(what, timeout, async || {
            if let Some(status) = self.process.try_wait()? {
                return Ok(Some(Err(anyhow!("it ended with {status}"))));
            }
            Ok(holds(&self.log()).then_some(Ok(())))
        });
        result.await.flatten().with_context(|| self.failure())
    }

    /// Sends SIGTERM and waits until the process has ended. Fails if it has ended by itself.
    pub async fn terminate(&mut self) -> anyhow::Result<()> {
        ensure!(self.process.try_wait()?.is_none(), self.failure());
        kill_process(Pid::from_raw(self.pid.try_into()?).context("no process")?, Signal::TERM)?;
        tokio::time::timeout(TIMEOUT, self.process.wait()).await.context("it does not end")??;
        Ok(())
    }

    /// Sends SIGKILL and waits until the process has ended. Fails if it has ended by itself.
    pub async fn kill(mut self) -> anyhow::Result<()> {
        ensure!(self.process.try_wait()?.is_none(), self.failure());
        Ok(self.process.kill().await?)
    }

    fn log(&self) -> String {
        let bytes = std::fs::read(&self.log_file).unwrap_or_default();
        String::from_utf8_lossy(bytes.get(self.log_start..).unwrap_or_default()).into_owned()
    }

    fn failure(&self) -> String {
        let log = self.log();
        let lines: Vec<_> = log.lines().filter(|line| !line.starts_with("\tat ")).collect();
        let tail = lines[lines.len().saturating_sub(15)..].join("\n");
        format!("{} has failed. The end of its log:\n{tail}\n", self.name)
    }
}
