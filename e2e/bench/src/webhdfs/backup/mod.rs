//! The measurements of the backup.
//!
//! - [`lag`] measures how far the backup is behind.
//! - [`cost`] measures how much slower writes are with a backup and undelete.
//! - [`large`] measures base backup, verification, restore and [`undelete`] of a large tree.
//!
//! Each has its own clusters and its own [`store`], which uses the same cores.

mod cost;
mod lag;
mod large;
mod setup;
mod store;
mod undelete;

use anyhow::Context as _;
use metafs_e2e::cluster::Options;

use self::setup::Setup;
use super::args::{Args, BackupSize, Group, Scale, StoreKind};
use super::report::Report;

/// Measures the selected groups.
pub async fn measure(
    args: &Args,
    scale: Scale,
    options: &Options,
    report: &mut Report,
) -> anyhow::Result<()> {
    for &kind in &args.store {
        report.prefix = if kind == StoreKind::S3 { "S3: " } else { "" };
        let setup = || Setup::new(options, kind);
        if args.includes(Group::BackupLag) {
            lag::measure(scale, &setup().await?, report).await.context("backup-lag")?;
        }
        if args.includes(Group::BackupCost) {
            cost::measure(scale, &setup().await?, report).await.context("backup-cost")?;
        }
        if args.includes(Group::BackupLarge) || args.includes(Group::BackupTenfold) {
            let size = scale.backup;
            let once =
                large::measure(size, &setup().await?, report).await.context("backup-large")?;
            if args.includes(Group::BackupTenfold) {
                let size = BackupSize { files: 10 * size.files, ..size };
                let tenfold = large::measure(size, &setup().await?, report).await;
                large::compare(&once, &tenfold.context("backup-tenfold")?, report);
            }
        }
    }
    Ok(())
}
