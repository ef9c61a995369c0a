//! The phases of the way back to HDFS.

use super::{Facts, Found, Reason};
use crate::MoveOutPhase;

pub(super) fn phase(facts: &Facts<'_>) -> MoveOutPhase {
    facts.best().and_then(|best| best.vitals.as_ref()?.move_out).unwrap_or_default()
}

pub(super) fn check(facts: &Facts<'_>, found: &mut Found) {
    let (reason, text) = match phase(facts) {
        MoveOutPhase::Serving => return,
        MoveOutPhase::Preparing => (
            Reason::PreparingMoveOut,
            "All bytes go to DataNodes, for the way back to HDFS. See `metactl move-out status`.",
        ),
        MoveOutPhase::Stopped => (
            Reason::StoppedForMoveOut,
            "Clients wait for `metactl move-out hand-over`, or for `metactl move-out cancel`.",
        ),
        MoveOutPhase::StoppedCopy => (
            Reason::StoppedForMoveOut,
            "The namespace comes from a cluster that had stopped. See `metactl move-out status`.",
        ),
        MoveOutPhase::HandedOver => (
            Reason::HandedOver,
            "Once a NameNode serves, remove the servers from the configuration of DataNodes and \
             clients, and delete them.",
        ),
    };
    found.add(reason, text);
}
