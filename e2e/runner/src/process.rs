//! Runs one command of the table.

use std::fs::File;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, anyhow, ensure};
use rustix::process::{Pid, Signal, kill_process_group};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout_at};

/// The files in the directory of a row.
pub const OUTPUT: &str = "output.log";
pub const CHECKS: &str = "checks";

/// Time for a script to save its evidence and to clean up.
const GRACE: Duration = Duration::from_secs(60);

/// A command of the table, which can use the functions of `e2e/cluster`.
pub fn shell(root: &Path, script: &str, arguments: &[String]) -> Command {
    let mut command = Command::new("bash");
    let script = format!("source \"$PWD/e2e/cluster/steps.sh\"\n{script}");
    command.args(["-euo", "pipefail", "-c", &script, "suites.yaml"]).args(arguments);
    command.current_dir(root);
    command
}

/// Runs the command with its output in `dir`. Fails unless it succeeds in time.
pub async fn run(
    mut command: Command,
    dir: &Path,
    limit: Duration,
    mut interrupted: watch::Receiver<bool>,
) -> anyhow::Result<()> {
    std::fs::create_dir_all(dir)?;
    let open = |name| File::options().create(true).append(true).open(dir.join(name));
    let (output, _) = (open(OUTPUT)?, open(CHECKS)?);
    command.env("METAFS_EVIDENCE", dir).env("METAFS_E2E_RESULTS", dir.join(CHECKS));
    command.stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output).process_group(0);
    let mut child = tokio::process::Command::from(command).spawn().context("cannot run bash")?;
    let group = child.id().and_then(|id| Pid::from_raw(id.cast_signed())).context("no process")?;
    let ended = tokio::select! {
        status = child.wait() => status.map_err(Into::into),
        () = sleep(limit) => Err(anyhow!("it did not end within {limit:?}")),
        Ok(_) = interrupted.wait_for(|is| *is) => Err(anyhow!("it was interrupted")),
    };
    // These signals fail if no process of the group is left.
    let _ = kill_process_group(group, Signal::TERM);
    if ended.is_err() {
        let all_ended = async {
            let _ = child.wait().await;
            while has_live_process(group) {
                sleep(Duration::from_millis(100)).await;
            }
        };
        if timeout_at(Instant::now() + GRACE, all_ended).await.is_err() {
            let _ = kill_process_group(group, Signal::KILL);
        }
    }
    let status = ended?;
    ensure!(status.success(), "it ended with {status}");
    Ok(())
}

/// A signal would also find zombies, which some containers never reap.
fn has_live_process(group: Pid) -> bool {
    let group = group.as_raw_nonzero().to_string();
    std::fs::read_dir("/proc").into_iter().flatten().flatten().any(|process| {
        let stat = read(&process.path(), "stat");
        let mut fields = stat.rsplit(") ").next().unwrap_or_default().split(' ');
        fields.next() != Some("Z") && fields.nth(1) == Some(&group)
    })
}

/// The text of a file; empty if it is missing.
pub fn read(dir: &Path, name: &str) -> String {
    String::from_utf8_lossy(&std::fs::read(dir.join(name)).unwrap_or_default()).into_owned()
}
