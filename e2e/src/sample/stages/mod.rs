//! The stages of a sample, from format 5 on: states that one cluster cannot have at the same time.
//!
//! `tiering` and `moves` bring clusters into each [`Stage`], and store it in each [`Medium`].
//! The programs of the release then open all of these, and answer the [`questions`]. Their answers
//! are the [`Record`], with which the tests compare those of the current programs.

mod complete;
mod copies;
mod damage;
mod kms;
mod media;
mod moves;
mod policies;
pub mod questions;
mod surplus;
mod tiering;
mod zones;

use std::collections::BTreeMap;

use anyhow::Context as _;
use metafs_namespace::features::{COMPLETE_TIME, GIVEN_UP};
use serde_json::Value;

pub use self::complete::{restore_complete_time, restore_latest};
pub use self::copies::{continue_backup, continue_changed_backup};
pub use self::damage::recall_damage;
pub use self::media::{Medium, open};
pub(super) use self::moves::{hdfs_sample, take_over};
pub use self::surplus::{recall_damaged_replica, recall_deletions};
use super::Sample;
use super::answers::{Answers, ensure_kept, ensure_same, is_file};
use crate::binaries::Programs;
use crate::cluster::{Cluster, Options};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// All blocks have objects, and the COLD ones are evicted. A rolling upgrade is in progress.
    /// From format 6 on, it has a striped file, encryption zones and policies of Ranger.
    Tiered,
    /// Restored from that backup after a jump of the clock, then drained and put into safe mode.
    Restored,
    /// The cluster has applied the edits of a NameNode, which is sealed.
    Following,
    TakenOver,
    /// The move in is finalized, and the cluster has stopped for the way back.
    Stopped,
    HandedOver,
}

impl Stage {
    const ALL: [Self; 6] = [
        Self::Tiered,
        Self::Restored,
        Self::Following,
        Self::TakenOver,
        Self::Stopped,
        Self::HandedOver,
    ];

    pub(super) fn directory(self) -> &'static str {
        match self {
            Self::Tiered => "tiered",
            Self::Restored => "restored",
            Self::Following => "following",
            Self::TakenOver => "taken-over",
            Self::Stopped => "stopped",
            Self::HandedOver => "handed-over",
        }
    }

    fn has_block_backup(self) -> bool {
        matches!(self, Self::Tiered | Self::Restored)
    }
}

/// What the programs of the release answered about a stage.
#[derive(Debug)]
pub struct Record {
    /// See [`questions::state`].
    pub states: BTreeMap<Medium, Value>,
    /// See [`questions::paths`]. All media give the same.
    pub paths: Answers,
}

pub(super) async fn write(programs: &Programs, sample: &Sample) -> anyhow::Result<()> {
    let options = &Options { programs: programs.clone(), servers: 1, ..Options::default() };
    on_new_server(options, async |it| tiering::write_tiered(it, sample).await).await?;
    if sample.format.has(COMPLETE_TIME) {
        on_new_server(options, async |it| damage::write(it, sample).await).await?;
        record_complete_time(options, sample).await?;
    }
    on_new_server(options, async |it| tiering::write_restored(it, sample).await).await?;
    on_new_server(options, async |it| moves::write(it, sample).await).await?;
    if sample.format.has(GIVEN_UP) {
        on_new_server(options, async |it| surplus::write(it, sample).await).await?;
    }
    for stage in Stage::ALL {
        record(options, sample, stage).await?;
    }
    Ok(())
}

async fn record(options: &Options, sample: &Sample, stage: Stage) -> anyhow::Result<()> {
    let (mut states, mut first) = (BTreeMap::new(), None);
    for medium in Medium::ALL {
        let ask = async |cluster: &mut Cluster| {
            open(cluster, sample, stage, medium).await?;
            states.insert(medium, questions::state(cluster, stage, medium).await?);
            let paths = questions::paths(cluster, sample, stage).await?;
            ensure_same(first.get_or_insert(paths.clone()), &paths)
        };
        on_new_server(options, ask).await.with_context(|| format!("{stage:?}, {medium:?}"))?;
    }
    for (medium, state) in &states {
        let name = format!("{stage:?}: the namespace of {medium:?}");
        ensure_kept(&name, &state["namespace"], &states[&Medium::Flushed]["namespace"])?;
    }
    sample.record_stage(stage, &Record { states, paths: first.unwrap_or_default() })
}

async fn record_complete_time(options: &Options, sample: &Sample) -> anyhow::Result<()> {
    let paths = on_new_server(options, async |it| complete::write(it, sample).await).await?;
    let time = on_new_server(options, async |it| restore_latest(it, sample).await).await?;
    let restore = async |it: &mut Cluster| restore_complete_time(it, sample).await;
    let (_, restored) = on_new_server(options, restore).await?;
    // The late file may have been created, but is still empty then.
    for (path, answer) in paths.iter().filter(|(_, answer)| is_file(answer)) {
        ensure_kept(path, answer, restored.get(path).context("a file is not restored")?)?;
    }
    sample.record_complete_time(time, &restored)
}

async fn on_new_server<T>(
    options: &Options,
    work: impl AsyncFnOnce(&mut Cluster) -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    let mut cluster = Cluster::stopped(options.clone()).await?;
    work(&mut cluster).await.inspect_err(|_| cluster.show_logs())
}
