//! Finds the racks of DataNodes in a table, or with a script.

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process_group};
use tokio::io::AsyncReadExt;
use tokio::process::{Child, Command};

const MAX_OUTPUT_BYTES: u64 = 4096;
const MAX_RACK_BYTES: usize = 300;

fn rack(text: &str) -> Option<String> {
    let rack = text.trim().trim_end_matches('/');
    let is_rack = rack.starts_with('/')
        && rack.len() <= MAX_RACK_BYTES
        && rack.bytes().all(|byte| byte.is_ascii_graphic());
    is_rack.then(|| rack.to_owned())
}

/// Reads lines with an IP address and a rack. As in HDFS, other lines match no DataNode.
///
/// # Errors
/// The file is missing or too large, or has an invalid rack.
pub fn read_table(path: &Path) -> Result<BTreeMap<IpAddr, String>, String> {
    crate::read(path, table)
}

pub(crate) fn table(text: &str) -> Result<BTreeMap<IpAddr, String>, String> {
    let mut racks = BTreeMap::new();
    for (line, number) in text.lines().zip(1_u32..) {
        if let [host, place] = Vec::from_iter(line.split_whitespace().take(3))[..]
            && let Ok(ip) = host.parse()
        {
            let invalid = || format!("line {number} has no rack such as /rack-1");
            racks.insert(ip, rack(place).ok_or_else(invalid)?);
        }
    }
    Ok(racks)
}

/// Runs a script with one address. HDFS does so for a DataNode, and some scripts can do no more.
///
/// # Errors
/// The script fails, takes longer than `limit`, or prints anything but one rack.
pub async fn ask_script(script: &Path, ip: IpAddr, limit: Duration) -> Result<String, String> {
    let answer = match tokio::time::timeout(limit, run(script, ip)).await {
        Ok(answer) => answer.map_err(|error| error.to_string()),
        Err(_) => Err(format!("it did not exit within {limit:?}")),
    };
    answer.map_err(|error| format!("{} gave no rack for {ip}: {error}", script.display()))
}

/// Kills a script that was not awaited, and the processes that it has started.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        if let Some(group) = self.0.id().and_then(|id| Pid::from_raw(id.try_into().ok()?)) {
            let _ = kill_process_group(group, Signal::KILL);
        }
    }
}

async fn run(script: &Path, ip: IpAddr) -> io::Result<String> {
    let mut command = Command::new(script);
    command.arg(ip.to_string()).process_group(0);
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null());
    // The start waits for the script's file system.
    let mut child = tokio::task::spawn_blocking(move || command.spawn().map(Running)).await??;
    let mut output = Vec::new();
    if let Some(stdout) = child.0.stdout.take() {
        stdout.take(MAX_OUTPUT_BYTES + 1).read_to_end(&mut output).await?;
    }
    if output.len() as u64 > MAX_OUTPUT_BYTES {
        return Err(io::Error::other(format!("it printed more than {MAX_OUTPUT_BYTES} bytes")));
    }
    let status = child.0.wait().await?;
    if !status.success() {
        return Err(io::Error::other(status.to_string()));
    }
    rack(&String::from_utf8_lossy(&output))
        .ok_or_else(|| io::Error::other("it must print one rack, such as /rack-1"))
}
