//! The CPU time of a large diff in pages, as a team's `distcp -diff` reads it.

use anyhow::ensure;
use metafs_e2e::flood::create_directories;
use metafs_e2e::procfs;

use super::calls::{Caller, allow, prepare, settle};
use super::table::Table;
use super::tree::{Tree, Work};
use crate::rpc::target::Target;

const NAMES: [&str; 2] = ["before", "after"];

/// Changes a third of the directories of a tree. One further directory has another owner.
pub async fn measure(
    targets: &[Target],
    directories: u64,
    turns: u32,
    table: &mut Table,
) -> anyhow::Result<()> {
    eprintln!("comparing snapshots of many directories");
    let (tree, count) = (&Tree { root: "/team".into(), files: directories }, directories / 3);
    for target in targets {
        prepare(target, tree, Work::Mkdirs).await?;
        create_directories(target.active, &[format!("{}/other", tree.root)]).await?;
        allow(target, tree).await?;
        Caller::connect(target).await?.create(tree, NAMES[0]).await?;
        prepare(target, tree, Work::Chmod { first: 0, count, mode: 0o775 }).await?;
        Caller::connect(target).await?.create(tree, NAMES[1]).await?;
        settle(target).await?;
    }
    let row = format!("owner's paged diff of {count} in {directories} directories, ms of CPU");
    // The first half warms up.
    for turn in 0..2 * turns {
        for target in targets {
            let (mut owner, active) = (Caller::connect(target).await?, target.pids()[0]);
            let before = procfs::cpu_us(active)?;
            let entries = owner.diff_in_pages(tree, NAMES).await?;
            let ms = (procfs::cpu_us(active)? - before) as f64 / 1e3;
            ensure!(entries == count, "{:?}: {entries} entries", target.system);
            if turn >= turns {
                table.add(&row, target.system, ms);
            }
        }
    }
    for target in targets {
        for name in NAMES {
            Caller::connect(target).await?.delete(tree, name).await?;
        }
        settle(target).await?;
    }
    Ok(())
}
