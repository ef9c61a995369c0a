//! Finds the project's programs. They are in `METAFS_BIN_DIR`, or near the running executable:
//! tests run from `target/debug/build/PACKAGE/HASH/out`, benchmarks from `target/debug`.
//!
//! Without the variable, a test first lets cargo bring the programs up to date.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

use anyhow::{Context as _, anyhow, bail, ensure};

/// The programs of one version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Programs {
    /// Those under test.
    Current,
    /// Those in a directory, such as the one that `e2e/release` prints.
    In(PathBuf),
}

impl Programs {
    pub fn find(&self, name: &str) -> anyhow::Result<PathBuf> {
        let Self::In(directory) = self else { return find(name) };
        let path = directory.join(name);
        ensure!(path.is_file(), "the program {name} is missing in {}", directory.display());
        Ok(path)
    }
}

/// Returns the path of `metaserver`, `metactl` or `tablestore-emulator`.
pub fn find(name: &str) -> anyhow::Result<PathBuf> {
    let executable = std::env::current_exe().context("cannot find the running executable")?;
    let own = executable.parent().context("the running executable has no directory")?;
    let configured = std::env::var_os("METAFS_BIN_DIR").filter(|value| !value.is_empty());
    match output_of_test(own) {
        Some(output) if configured.is_none() => {
            static BUILT: OnceLock<anyhow::Result<()>> = OnceLock::new();
            BUILT.get_or_init(|| build(output)).as_ref().map_err(|error| anyhow!("{error:#}"))?;
            search(name, [output])
        }
        _ => search(name, configured.iter().map(Path::new).chain([own])),
    }
}

/// Returns a directory such as `target/debug`, if `own` is where Cargo puts a test.
fn output_of_test(own: &Path) -> Option<&Path> {
    let build = own.ancestors().nth(3)?;
    build.parent().filter(|_| own.ends_with("out") && build.ends_with("build"))
}

/// Builds the programs into a directory such as `target/debug`. After `cargo test` for the whole
/// workspace, this compiles nothing.
fn build(output: &Path) -> anyhow::Result<()> {
    let (target, profile) =
        output.parent().zip(output.file_name()).context("no target directory")?;
    let mut cargo = Command::new(env!("CARGO"));
    cargo.current_dir(env!("CARGO_MANIFEST_DIR"));
    cargo.args(["build", "--workspace", "--target-dir"]).arg(target);
    cargo.args(["--bin=metaserver", "--bin=metactl", "--bin=tablestore-emulator"]);
    // With a test among the targets, the dependencies have the same features as in `cargo test`.
    cargo.arg("--test=latency");
    if profile != "debug" {
        cargo.arg("--profile").arg(profile);
    }
    // Cargo has set these for the running test. Build scripts that watch them would run again.
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
            cargo.env_remove(&name);
        }
    }
    let status = cargo.status().context("cannot run cargo: set METAFS_BIN_DIR")?;
    ensure!(status.success(), "cargo cannot build the programs that the tests start");
    Ok(())
}

fn search<'a>(
    name: &str,
    directories: impl IntoIterator<Item = &'a Path>,
) -> anyhow::Result<PathBuf> {
    let mut searched = Vec::new();
    for directory in directories {
        let path = directory.join(name);
        if path.is_file() {
            return Ok(path);
        }
        searched.push(path.display().to_string());
    }
    bail!(
        "the program {name} is missing (searched: {}). Build it with `cargo build --bins`, or set \
         METAFS_BIN_DIR to its directory",
        searched.join(", ")
    )
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_error_for_a_missing_program_explains_how_to_build_it() {
        let error = super::search("no-such-binary", [".".as_ref()])
            .expect_err("does not exist")
            .to_string();
        assert!(error.contains("cargo build --bins"), "{error}");
    }
}
