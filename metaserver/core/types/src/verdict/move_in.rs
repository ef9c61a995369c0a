//! The problems of an import, and of a move from HDFS.

use super::{Facts, Found, Reason};
use crate::{MoveInStatus, MovePhase, Restriction};

fn status<'a>(facts: &Facts<'a>) -> Option<&'a MoveInStatus> {
    facts.best()?.vitals.as_ref()?.move_in.as_ref()
}

/// Whether HDFS still serves the clients, and looks after the blocks.
pub(super) fn is_following(facts: &Facts<'_>) -> bool {
    facts.best().is_some_and(|best| best.restrictions().contains(Restriction::Following))
}

pub(super) fn check(facts: &Facts<'_>, found: &mut Found) {
    if facts.best().is_some_and(|best| best.restrictions().contains(Restriction::AwaitingImport)) {
        found.add(Reason::Following, "The cluster waits for `metactl move-in import`.");
    }
    let Some(status) = status(facts) else {
        let import = Restriction::Importing;
        if facts.best().is_some_and(|best| best.restrictions().contains(import)) {
            found.add(Reason::Importing, format!("{} {}", import.message(), import.remedy()));
        }
        return;
    };
    match status.phase {
        MovePhase::Following if status.importing => {
            found.add(Reason::Following, "The image of HDFS is being imported.");
        }
        MovePhase::Following => {
            let (txid, lag) = (status.txid, status.describe_lag());
            let text = format!("The namespace has the edits of HDFS up to {txid}; {lag}.");
            found.add(Reason::Following, text);
            if status.stopped.is_some() {
                // The reason may name a file.
                let text = "An edit of HDFS cannot be applied. `metactl move-in status` says why.";
                found.add(Reason::FollowingStopped, text);
            } else if !status.has_follower() {
                found.add(Reason::FollowingStopped, "No `metactl move-in follow` reports.");
            }
        }
        MovePhase::TakenOver => {
            for id in &status.running_name_nodes {
                let text = format!(
                    "The NameNode {id} of the former HDFS is running. Stop it: DataNodes that obey \
                     it delete newer blocks."
                );
                found.add(Reason::NameNodeRunning, text);
            }
            let blocks = status.held_blocks;
            let size = crate::human::size(status.held_bytes);
            let text = format!(
                "Blocks of HDFS stay until `metactl move-in finalize`. Deleted blocks: {blocks}, \
                 with {size}."
            );
            found.add(Reason::MoveNotFinalized, text);
        }
        MovePhase::Finalized => {}
    }
}
