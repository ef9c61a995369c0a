//! Runs Hadoop's own NNThroughputBenchmark against one of the systems.

use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context as _, bail};
use metafs_e2e::hadoop::{self, Hadoop, Site};
use tokio::process::Command;

use super::target::Target;
use crate::user::USER;

/// The operations of the benchmark that are measured.
pub const OPERATIONS: [&str; 6] = ["create", "mkdirs", "open", "fileStatus", "rename", "delete"];

/// Timeout of an operation. Without it, the benchmark never ends after an unexpected response.
const OPERATION_TIMEOUT: Duration = Duration::from_secs(180);

/// Runs an operation with 64 threads. Returns the operations per second.
pub async fn run(target: &Target, operation: &str, files: u64) -> anyhow::Result<f64> {
    let mut command = Command::new(hadoop::script());
    command.env("HADOOP_USER_NAME", USER).env_remove("HADOOP_CONF_DIR");
    if let Some(security) = target.security() {
        let site = security.secure(Site::new("bench", &[target.active.ip()])).await?;
        command = Hadoop::configure(&security.dir().join("client"), site).await?.command_of(USER);
    }
    // With options, the JVM keeps its default compiler and collector.
    command.env("HADOOP_OPTS", "-Xmx4g");
    command.args(["nnthroughput", "-fs", &format!("hdfs://{}", target.active)]);
    command.args(["-op", operation, "-threads", "64", "-nonSuperUser"]);
    command.arg(if operation == "mkdirs" { "-dirs" } else { "-files" }).arg(files.to_string());
    if operation == "create" {
        command.arg("-close");
    }
    command.stdin(Stdio::null()).kill_on_drop(true);
    let output = tokio::time::timeout(OPERATION_TIMEOUT, command.output());
    let output = output.await.with_context(|| format!("{operation} does not end"))??;
    let text = String::from_utf8_lossy(&output.stdout).into_owned()
        + &String::from_utf8_lossy(&output.stderr);
    let Some(rate) = parse_rate(&text) else {
        bail!("NNThroughputBenchmark -op {operation}: {}\n{text}", output.status)
    };
    Ok(rate)
}

fn parse_rate(text: &str) -> Option<f64> {
    let line = text.lines().find_map(|line| line.split_once("Ops per sec:"))?;
    line.1.trim().parse().ok()
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_rate_is_parsed_from_the_output() {
        let text =
            "x INFO y: # operations: 10\nx INFO y:  Ops per sec: 2816.5\nx: Average Time: 3\n";
        assert_eq!(super::parse_rate(text), Some(2816.5));
        assert_eq!(super::parse_rate("nothing"), None);
    }
}
