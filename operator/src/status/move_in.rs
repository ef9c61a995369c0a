//! The condition TakenOver.

use metafs_admin_api::{MoveInStatus, MovePhase};
use metafs_crds::{MetadataClusterStatus, condition};

use super::condition::ConditionValue;
use crate::convert::truncate;
use crate::view::View;

/// So many obstacles fit into the message.
const MAX_LISTED: usize = 8;

fn report(view: &View) -> Option<&MoveInStatus> {
    view.leader()?.status.vitals.as_ref()?.move_in.as_ref()
}

/// Whether the leader follows an HDFS, and so serves no client.
pub fn is_following(view: &View) -> bool {
    report(view).is_some_and(|report| report.phase == MovePhase::Following)
}

/// Returns the condition. `None`: no leader reports a move from HDFS.
pub fn condition(view: &View) -> Option<ConditionValue> {
    report(view).map(of_report)
}

fn of_report(report: &MoveInStatus) -> ConditionValue {
    let MoveInStatus { txid, lag, held_blocks, held_bytes, .. } = report;
    match report.phase {
        MovePhase::Following => {
            let reason = match report {
                MoveInStatus { importing: true, .. } => "Importing",
                _ if report.obstacles.is_empty() => "ReadyToTakeOver",
                _ if report.stopped.is_some() || !report.has_follower() => "FollowingStopped",
                _ => "Following",
            };
            let obstacles = report.obstacles.iter().take(MAX_LISTED);
            let obstacles: String =
                obstacles.map(|own| format!(" {}.", truncate(own, 400))).collect();
            let message = format!(
                "The namespace has the edits of HDFS up to {txid}; the lag is {lag}.{obstacles}"
            );
            ConditionValue::new(false, reason, message)
        }
        MovePhase::TakenOver => {
            let message = format!(
                "Blocks of HDFS stay until `metactl move-in finalize`. Deleted blocks: \
                 {held_blocks}, with {held_bytes} bytes."
            );
            ConditionValue::new(true, "NotFinalized", message)
        }
        MovePhase::Finalized => ConditionValue::new(true, "Finalized", "The move is finalized."),
    }
}

/// Removes the lag and the counts, so that two statuses can be compared.
pub fn remove_volatile_numbers(status: &mut MetadataClusterStatus) {
    for taken_over in status.conditions.iter_mut().filter(|c| c.type_ == condition::TAKEN_OVER) {
        taken_over.message.retain(|character| !character.is_ascii_digit());
    }
}

#[cfg(test)]
mod tests {
    use k8s_openapi::jiff::Timestamp;
    use metafs_crds::MetadataClusterSpec;
    use serde_json::json;

    use super::*;
    use crate::decide::decide;
    use crate::status::tests::{condition_of, ready_cluster};
    use crate::status::{Blockers, status};
    use crate::validate::tests::valid;

    #[test]
    fn a_following_cluster_is_ready_but_not_available_and_shows_what_is_missing() {
        let report = json!({
            "phase": "Following", "importing": false, "blockPool": "BP", "txid": 9, "lag": 3,
            "followedSecondsAgo": 1, "nameNodes": {}, "dataNodes": 0, "underReplicatedBlocks": 0,
            "obstacles": ["No NameNode is sealed"], "heldBlocks": 2, "heldBytes": 70,
        });
        let report: MoveInStatus = serde_json::from_value(report).unwrap();
        for (phase, is_served, reason, text) in [
            (MovePhase::Following, "False", "Following", "the lag is 3. No NameNode is sealed."),
            (MovePhase::TakenOver, "True", "NotFinalized", "2, with 70 bytes."),
        ] {
            let mut view = ready_cluster().view();
            for server in view.members.iter_mut().filter_map(|member| member.server.as_mut()) {
                let move_in = MoveInStatus { phase, ..report.clone() };
                server.vitals.get_or_insert_default().move_in = Some(move_in);
            }
            let (cluster, decision) = (valid(MetadataClusterSpec::default()), decide(&view));
            let now = Timestamp::UNIX_EPOCH;
            let status = status(&cluster, &view, &decision, &Blockers::default(), None, now);
            assert!(decision.step.is_none());
            assert_eq!(condition_of(&status, "Ready").status, "True");
            assert_eq!(condition_of(&status, "Available").status, is_served);
            let taken_over = condition_of(&status, "TakenOver");
            assert_eq!((&*taken_over.status, &*taken_over.reason), (is_served, reason));
            assert!(taken_over.message.ends_with(text), "{}", taken_over.message);
        }
    }
}
