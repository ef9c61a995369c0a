//! Finds the commit of the sources: in `METAFS_COMMIT`, or with git.

use std::env;
use std::path::Path;
use std::process::Command;

fn main() {
    println!("cargo::rerun-if-env-changed=METAFS_COMMIT");
    let given = env::var("METAFS_COMMIT").ok().filter(|commit| !commit.is_empty());
    let commit = given.or_else(checked_out).unwrap_or_else(|| "unknown".into());
    println!("cargo::rustc-env=METAFS_BUILT_FROM={commit}");
}

fn checked_out() -> Option<String> {
    // Sources that were unpacked inside another repository do not have its commit.
    rev_parse(&["--show-prefix"]).filter(|prefix| prefix == "metaserver/version/")?;
    for file in ["HEAD", "logs/HEAD"] {
        let path = rev_parse(&["--git-path", file])?;
        if Path::new(&path).exists() {
            println!("cargo::rerun-if-changed={path}");
        }
    }
    Some(rev_parse(&["HEAD"])?.get(..7)?.to_owned())
}

fn rev_parse(arguments: &[&str]) -> Option<String> {
    let mut git = Command::new("git");
    git.current_dir(env::var_os("CARGO_MANIFEST_DIR")?).arg("rev-parse").args(arguments);
    let output = git.output().ok().filter(|output| output.status.success())?;
    Some(String::from_utf8(output.stdout).ok()?.trim().to_owned())
}
