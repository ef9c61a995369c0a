//! Packs and unpacks the data directories of stopped programs, with `tar`.

use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, ensure};

/// Leaves out the text logs of RocksDB, which describe the machine.
pub fn pack(directory: &Path, archive: &Path) -> anyhow::Result<()> {
    pack_entries(directory, &["."], archive)
}

/// Like [`pack`], for some entries of the directory.
pub fn pack_entries(directory: &Path, entries: &[&str], archive: &Path) -> anyhow::Result<()> {
    let options = ["--create", "--exclude=LOG*", "--sort=name", "--numeric-owner"];
    tar(archive, directory, &[&options, entries].concat())
}

pub fn unpack(archive: &Path, directory: &Path) -> anyhow::Result<()> {
    std::fs::create_dir_all(directory)?;
    tar(archive, directory, &["--extract", "--no-same-owner", "--touch"])
}

fn tar(archive: &Path, directory: &Path, args: &[&str]) -> anyhow::Result<()> {
    let mut command = Command::new("tar");
    command.args(["--gzip", "--file"]).arg(archive).arg("--directory").arg(directory).args(args);
    let output = command.output().context("cannot run tar")?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}
