//! The state of the way back to HDFS, the requests that advance it, and what prevents them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

pub use metafs_namespace::move_out::Loss;
use metafs_namespace::move_out::{Confirmed, MoveOutPhase, Tally};
use serde::{Deserialize, Serialize};

use crate::Txid;

/// A number of things.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counted {
    /// How many there are.
    pub count: u64,
    /// Some of their paths. Orphans have their names here, and tokens their owners.
    pub examples: Vec<String>,
}

impl From<Tally> for Counted {
    fn from(Tally { count, examples }: Tally) -> Self {
        Self { count, examples }
    }
}

/// The blocks that a NameNode would not find on the DataNodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct MoveOutBlocks {
    /// The object store has these.
    pub only_in_store: Counted,
    /// Evictions that were ordered already, blocks that are being cut back after a restore, and
    /// groups that are on too few different DataNodes.
    pub unsettled: u64,
    /// Only dead or stale DataNodes have these, or none. They include blocks that are being written.
    pub missing: Counted,
}

/// The answer of `GET /v1/move-out`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct MoveOutStatus {
    /// How far the way back is.
    pub phase: MoveOutPhase,
    /// The transaction id of the image, from the stop on.
    pub txid: Option<Txid>,
    /// Files whose content must go to DataNodes.
    pub inline_files: Counted,
    /// Why the leader has last failed to move one of them, or to load a block.
    pub problem: Option<String>,
    /// Files whose last block DataNodes have not cut yet.
    pub truncations: Counted,
    /// `None`: they are not counted yet.
    pub blocks: Option<MoveOutBlocks>,
    /// DataNodes have blocks that are newer than the namespace.
    pub newer_blocks: bool,
    /// A rolling upgrade of the DataNodes is not finalized.
    pub rolling_upgrade: bool,
    /// What cannot go back.
    pub losses: BTreeMap<Loss, Counted>,
    /// Those of `losses` that no stop has confirmed.
    pub unconfirmed: BTreeSet<Loss>,
    /// What prevents the stop or the hand-over, as sentences with their remedies.
    pub obstacles: Vec<String>,
}

/// The body of `POST /v1/move-out/stop`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct StopRequest {
    /// The kinds of losses that an administrator has confirmed.
    pub losses: BTreeSet<Loss>,
    /// So many blocks may have no replica on a DataNode that answers.
    pub missing_blocks: u64,
}

/// The answer of `POST /v1/move-out/stop`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stopped {
    /// The transaction id that the image must have.
    pub txid: Txid,
}

/// The body of `POST /v1/move-out/hand-over`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct HandOverRequest {
    /// The transaction id of the image.
    pub txid: Txid,
    /// The id of its block pool.
    pub block_pool: String,
    /// No NameNode has run on it yet.
    pub sealed: bool,
    /// A random number that its directory keeps. A repetition has the same.
    pub mark: u32,
    /// No NameNode has served from the directory of an earlier hand-over.
    #[serde(default)]
    pub replace_lost_image: bool,
    /// So many blocks may have no replica, if that is more than the stop has accepted.
    #[serde(default)]
    pub missing_blocks: u64,
}

/// The body of `POST /v1/move-out/cancel`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct CancelRequest {
    /// The cluster from whose export or backup this one comes has not handed over.
    pub never_handed_over: bool,
    /// That cluster has served again. The blocks that it has written become orphans.
    pub orphan_newer_blocks: bool,
}

/// What prevents the stop or the hand-over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MoveOutObstacle {
    /// `metactl move-out prepare` has not run.
    NotPrepared,
    /// See [`MoveOutStatus::inline_files`].
    InlineFiles(u64),
    /// See [`MoveOutStatus::truncations`].
    Truncations(u64),
    /// The leader has not compared all blocks with the reports yet.
    Counting,
    /// See [`MoveOutBlocks::only_in_store`].
    OnlyInStore(u64),
    /// See [`MoveOutBlocks::unsettled`].
    Unsettled(u64),
    /// Likewise after the stop, when the leader cannot settle them.
    UnsettledAfterStop(u64),
    /// The number of blocks without a replica, and how many are accepted.
    MissingBlocks(u64, u64),
    /// See [`MoveOutStatus::newer_blocks`].
    NewerBlocks,
    /// See [`MoveOutStatus::rolling_upgrade`].
    RollingUpgrade,
    /// No administrator has agreed to this loss.
    Unconfirmed(Loss),
}

impl MoveOutObstacle {
    /// Whether it usually ends within seconds.
    pub fn is_brief(self) -> bool {
        matches!(self, Self::Truncations(_) | Self::Counting | Self::Unsettled(_))
    }

    /// Whether the leader's work in the phase `Preparing` ends it.
    pub fn is_work(self) -> bool {
        self.is_brief() || matches!(self, Self::InlineFiles(_) | Self::OnlyInStore(_))
    }
}

impl MoveOutStatus {
    /// Returns all that prevents the next step: the stop, or else the release of an image.
    pub fn find_obstacles(&self, confirmed: &Confirmed) -> Vec<MoveOutObstacle> {
        use MoveOutObstacle::*;
        let mut found = Vec::from_iter(self.newer_blocks.then_some(NewerBlocks));
        if self.phase == MoveOutPhase::StoppedCopy {
            return found;
        }
        let mut add = |count, obstacle: fn(u64) -> MoveOutObstacle| {
            found.extend((count > 0).then(|| obstacle(count)));
        };
        add(self.inline_files.count, InlineFiles);
        add(self.truncations.count, Truncations);
        let MoveOutBlocks { only_in_store, unsettled, missing } =
            self.blocks.clone().unwrap_or_default();
        let mut missing = missing.count;
        if self.phase.is_stopped() {
            // A stopped cluster loads nothing.
            missing += only_in_store.count;
            add(unsettled, UnsettledAfterStop);
        } else {
            add(only_in_store.count, OnlyInStore);
            add(unsettled, Unsettled);
        }
        found.extend(self.blocks.is_none().then_some(Counting));
        let accepted = confirmed.missing_blocks;
        found.extend((missing > accepted).then_some(MissingBlocks(missing, accepted)));
        found.extend(self.rolling_upgrade.then_some(RollingUpgrade));
        found.extend((self.phase == MoveOutPhase::Serving).then_some(NotPrepared));
        let unconfirmed = self.losses.keys().filter(|loss| !confirmed.losses.contains(loss));
        found.extend(unconfirmed.map(|loss| Unconfirmed(*loss)));
        found
    }

    /// Like [`Self::find_obstacles`], if all of [`Self::losses`] are confirmed.
    pub fn obstacles_besides_losses(&self, missing_blocks: u64) -> Vec<MoveOutObstacle> {
        let losses = self.losses.keys().copied().collect();
        self.find_obstacles(&Confirmed { losses, missing_blocks })
    }
}

impl fmt::Display for MoveOutObstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const WAIT: &str = "`metactl move-out prepare` waits for them";
        match self {
            Self::NotPrepared => {
                write!(f, "The cluster is not prepared. Run `metactl move-out prepare`")
            }
            Self::InlineFiles(count) => write!(f, "Files that are still inline: {count}. {WAIT}"),
            Self::Truncations(count) => {
                write!(f, "Truncations that DataNodes have not finished: {count}. {WAIT}")
            }
            Self::Counting => {
                write!(f, "The leader is still counting blocks, or no DataNode reports to it")
            }
            Self::UnsettledAfterStop(count) => write!(
                f,
                "Blocks whose replicas must be cut back, or spread over more DataNodes: {count}. \
                 HDFS could not read them. Run `metactl move-out cancel`, and prepare again"
            ),
            Self::OnlyInStore(count) => {
                write!(f, "Blocks that are only in the object store: {count}. {WAIT}")
            }
            Self::Unsettled(count) => {
                write!(
                    f,
                    "Blocks that DataNodes still evict or cut back, and groups that need more \
                 DataNodes: {count}. {WAIT}"
                )
            }
            Self::MissingBlocks(count, accepted) => write!(
                f,
                "Blocks without a replica on a DataNode that answers: {count}, of which {accepted} \
                 are accepted. HDFS would miss them. Bring their DataNodes back, or pass their \
                 number as --missing-blocks"
            ),
            Self::NewerBlocks => write!(
                f,
                "DataNodes have blocks that are newer than this namespace, and a NameNode on its \
                 image would delete them. Another cluster or a NameNode has written them"
            ),
            Self::RollingUpgrade => write!(
                f,
                "A rolling upgrade is in progress. Run `hdfs dfsadmin -rollingUpgrade finalize`"
            ),
            Self::Unconfirmed(loss) => write!(
                f,
                "The cluster has {} now, and their loss is not confirmed. Run `metactl move-out \
                 write` again, with --yes",
                loss.name()
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::MoveOutObstacle::*;
    use super::*;

    fn counted(count: u64) -> Counted {
        Counted { count, examples: Vec::new() }
    }

    fn with_blocks(phase: MoveOutPhase, [stored, unsettled, missing]: [u64; 3]) -> MoveOutStatus {
        let blocks =
            MoveOutBlocks { only_in_store: counted(stored), unsettled, missing: counted(missing) };
        MoveOutStatus { phase, blocks: Some(blocks), ..MoveOutStatus::default() }
    }

    #[test]
    fn each_doubt_prevents_the_stop_unless_it_is_confirmed() {
        let preparing = |blocks| with_blocks(MoveOutPhase::Preparing, blocks);
        let ready = || preparing([0; 3]);
        let (strict, lenient) =
            (Confirmed::default(), Confirmed { losses: [Loss::Orphans].into(), missing_blocks: 2 });
        assert_eq!(ready().find_obstacles(&strict), []);
        let losing = |loss| MoveOutStatus { losses: [(loss, counted(1))].into(), ..ready() };
        for (status, obstacle, can_be_confirmed) in [
            (with_blocks(MoveOutPhase::Serving, [0; 3]), NotPrepared, false),
            (MoveOutStatus { inline_files: counted(1), ..ready() }, InlineFiles(1), false),
            (MoveOutStatus { truncations: counted(1), ..ready() }, Truncations(1), false),
            (MoveOutStatus { blocks: None, ..ready() }, Counting, false),
            (MoveOutStatus { newer_blocks: true, ..ready() }, NewerBlocks, false),
            (MoveOutStatus { rolling_upgrade: true, ..ready() }, RollingUpgrade, false),
            (preparing([1, 0, 0]), OnlyInStore(1), false),
            (preparing([0, 1, 0]), Unsettled(1), false),
            (preparing([0, 0, 2]), MissingBlocks(2, 0), true),
            (preparing([0, 0, 3]), MissingBlocks(3, 0), false),
            (losing(Loss::Orphans), Unconfirmed(Loss::Orphans), true),
            (losing(Loss::Tokens), Unconfirmed(Loss::Tokens), false),
        ] {
            assert_eq!(status.find_obstacles(&strict), [obstacle]);
            assert_eq!(status.find_obstacles(&lenient).is_empty(), can_be_confirmed);
        }
    }

    #[test]
    fn after_the_stop_stored_blocks_count_as_missing_and_newer_ones_outdate_every_image() {
        let stopped = with_blocks(MoveOutPhase::Stopped, [1, 0, 1]);
        assert_eq!(stopped.obstacles_besides_losses(1), [MissingBlocks(2, 1)]);
        assert_eq!(stopped.obstacles_besides_losses(2), []);
        let over = MoveOutStatus { phase: MoveOutPhase::HandedOver, ..MoveOutStatus::default() };
        assert_eq!(over.obstacles_besides_losses(0), [Counting]);
        let uncut = with_blocks(MoveOutPhase::Stopped, [0, 7, 0]);
        assert_eq!(uncut.obstacles_besides_losses(9), [UnsettledAfterStop(7)]);
        let reported = with_blocks(MoveOutPhase::HandedOver, [0; 3]);
        assert_eq!(reported.obstacles_besides_losses(0), []);
        let outdated = MoveOutStatus { newer_blocks: true, ..reported };
        assert_eq!(outdated.obstacles_besides_losses(9), [NewerBlocks]);
    }
}
