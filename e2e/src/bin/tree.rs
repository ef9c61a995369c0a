//! Prints a tree of a given size as an export; see [`metafs_e2e::tree`]:
//! `metafs-tree --directories 1596 --files 1482809 | metactl import -`.

use std::io::BufWriter;

use clap::Parser;
use metafs_e2e::tree::Tree;

/// Prints a tree of directories and empty files as an export for `metactl import`.
#[derive(Parser, Debug)]
#[command(name = "metafs-tree", version)]
struct Cli {
    /// Number of directories, including the root.
    #[arg(long, visible_alias = "folders")]
    directories: u64,
    /// Number of files.
    #[arg(long)]
    files: u64,
}

fn main() -> anyhow::Result<()> {
    let Cli { directories, files } = Cli::parse();
    Tree::new(directories, files)?.export(&mut BufWriter::new(std::io::stdout().lock()))
}
