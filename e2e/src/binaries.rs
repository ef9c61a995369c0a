//! Finds the project's programs. They are in `METAFS_BIN_DIR`, or near the running executable:
//! tests run from `target/debug/deps`, benchmarks from `target/debug`.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail, ensure};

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
    let configured = std::env::var_os("METAFS_BIN_DIR").map(PathBuf::from);
    let near = executable.ancestors().skip(1).take(2).map(Path::to_owned);
    let mut searched = Vec::new();
    for directory in configured.into_iter().chain(near) {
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
        let error = super::find("no-such-binary").expect_err("does not exist").to_string();
        assert!(error.contains("cargo build --bins"), "{error}");
    }
}
