//! The parsers that `e2e/soak fuzz` gives damaged input to.
//!
//! Where a checksum would reject nearly all input, the target corrects it first.

mod backups;
mod exports;
mod hdfs;
mod namespace;
mod ranger;
mod rpc;
mod sasl;
mod tablestore;

use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};

/// A parser, with what uses its result.
pub trait Target: Send + Sync {
    /// Inputs to start from.
    fn seeds(&self) -> Vec<Vec<u8>>;

    /// Reads one input. An error means that the input was refused, and a panic is a finding.
    fn read(&self, input: &[u8]) -> anyhow::Result<()>;
}

type Constructor = fn() -> anyhow::Result<Box<dyn Target>>;

pub const TARGETS: [(&str, Constructor); 10] = [
    ("frames", || Ok(Box::new(rpc::Frames::new()?))),
    ("calls", || Ok(Box::new(rpc::Calls::new()?))),
    ("sasl", || Ok(Box::new(sasl::Digest::new()?))),
    ("images", || Ok(Box::new(hdfs::Images::new()?))),
    ("segments", || Ok(Box::new(hdfs::Segments::new()?))),
    ("edits", || Ok(Box::new(hdfs::ChangedEdits::new()?))),
    ("exports", || Ok(Box::new(exports::Exports::new()?))),
    ("backups", || Ok(Box::new(backups::Backups::new()?))),
    ("ranger", || Ok(Box::new(ranger::Policies))),
    ("tablestore", || Ok(Box::new(tablestore::Rows))),
];

/// Creates a target, and writes its seeds into the directory `corpus`.
///
/// # Errors
/// Also if it refuses all of them, as the fuzzer would then test next to nothing.
pub fn prepare(name: &str, corpus: &Path) -> anyhow::Result<Box<dyn Target>> {
    let known = TARGETS.iter().find(|(own, _)| *own == name);
    let target = known.with_context(|| format!("there is no target {name}"))?.1()?;
    let seeds = target.seeds();
    let mut errors = Vec::new();
    for (number, seed) in seeds.iter().enumerate() {
        std::fs::write(corpus.join(format!("seed-{number}")), seed)?;
        errors.extend(target.read(seed).err());
    }
    ensure!(errors.len() < seeds.len(), "{name} refuses all its seeds: {:?}", errors.first());
    Ok(target)
}

fn samples() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../samples")
}

/// Lets the first byte of an input choose from a list. Returns the other bytes too.
fn choose<'l, 'i, T>(list: &'l [T], input: &'i [u8]) -> anyhow::Result<(&'l T, &'i [u8])> {
    let (first, rest) = input.split_first().context("the input is empty")?;
    Ok((&list[usize::from(*first) % list.len()], rest))
}

/// The input with which [`choose`] returns the item at `position`, and `rest`.
fn choice(position: usize, rest: &[u8]) -> Vec<u8> {
    [&[u8::try_from(position).expect("a list has at most 256 items")], rest].concat()
}
