//! Decides how a truncation continues that copies a block of a snapshot. Pure.
//!
//! No DataNode may make that copy twice. It would overwrite the data, but keep both files of
//! checksums, whose names contain the generation stamps. After a restart it takes the older stamp,
//! so the replica is outdated. If that happens on all DataNodes, the block is lost.

use metafs_namespace::blocks::FileBlock;

use super::{Condition, Holder};
use crate::ReplicaState;

/// Whether a replica of the new block is what an attempt has copied, so that it needs only a stamp.
fn is_intact_copy(copy: &FileBlock, holder: &Holder) -> bool {
    let stamp = copy.recovery.and_then(|recovery| recovery.stamp);
    let is_of_last_attempt = stamp == Some(holder.replica.generation_stamp);
    (is_of_last_attempt || holder.replica.length == copy.block.length)
        && holder.condition(&copy.block) != Condition::Outdated
        && holder.replica.state != ReplicaState::Damaged
        && !holder.is_deleting
}

/// The replicas from which the recovery of a source chooses. It prefers the newest, so one that a
/// lost cluster has changed would outdate the good ones if it were reported during a fence.
pub(crate) fn to_fence(source: &FileBlock, holders: &[Holder]) -> Vec<Holder> {
    let fits = |own: &Holder| {
        own.standing.is_live
            && own.replica.length == source.block.length
            && matches!(own.condition(&source.block), Condition::Good | Condition::Newer)
    };
    let has_fitting = holders.iter().any(fits);
    holders.iter().filter(|own| !has_fitting || fits(own)).cloned().collect()
}

/// What the next attempt does.
#[derive(Debug)]
pub(crate) enum Step {
    /// It recovers these replicas of the new block in place.
    Finish(Vec<Holder>),
    /// It copies these replicas of the source.
    Copy(Vec<Holder>),
    /// It waits until these replicas of the new block are deleted. They are damaged, or a lost
    /// cluster has changed them, and each one is beside a good replica of the source.
    MakeRoom(Vec<Holder>),
}

pub(crate) fn next_step(
    (copy, copies): (&FileBlock, &[Holder]),
    (source, sources): (&FileBlock, &[Holder]),
    share_datanode: impl Fn(&Holder, &Holder) -> bool,
) -> Step {
    let answering = || copies.iter().filter(|own| !own.standing.is_stale);
    let intact = Vec::from_iter(answering().filter(|own| is_intact_copy(copy, own)).cloned());
    if !intact.is_empty() {
        return Step::Finish(intact);
    }
    let is_free = |own: &Holder| !copies.iter().any(|other| share_datanode(own, other));
    let usable = super::recoverable(&source.block, sources);
    if usable.iter().any(|own| is_free(own)) {
        return Step::Copy(sources.iter().filter(|own| is_free(own)).cloned().collect());
    }
    let is_beside_source = |own: &&Holder| {
        usable.iter().any(|other| other.is_good(&source.block) && share_datanode(own, other))
    };
    Step::MakeRoom(answering().filter(is_beside_source).cloned().collect())
}
