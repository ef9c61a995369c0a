//! The condition TakenOver, and `status.hdfsMove`.

use metafs_admin_api::{MoveInStatus, MoveOutPhase, MovePhase, Restriction, Status};
use metafs_crds::status::MAX_LISTED_OBSTACLES;
use metafs_crds::{HdfsMoveStatus, MetadataClusterStatus, condition};

use super::condition::ConditionValue;
use crate::convert::{int, truncate};
use crate::view::{View, passive};

fn report(leader: &Status) -> Option<&MoveInStatus> {
    leader.vitals.as_ref()?.move_in.as_ref()
}

/// Returns the condition. `None`: no leader reports a move from HDFS.
pub fn condition(view: &View) -> Option<ConditionValue> {
    let report = report(view.leader()?.status);
    match view.passive() {
        None | Some(Restriction::Following) => report.map(of_report),
        Some(passive) => (report.is_some() || passive == Restriction::AwaitingImport)
            .then(|| ConditionValue::new(false, passive.name(), passive.message())),
    }
}

fn reason(report: &MoveInStatus) -> &'static str {
    match report.phase {
        MovePhase::Following if report.importing => "Importing",
        MovePhase::Following if report.obstacles.is_empty() => "ReadyToTakeOver",
        MovePhase::Following if report.stopped.is_some() || !report.has_follower() => {
            "FollowingStopped"
        }
        MovePhase::Following => "Following",
        MovePhase::TakenOver => "NotFinalized",
        MovePhase::Finalized => "Finalized",
    }
}

fn obstacles(report: &MoveInStatus) -> impl Iterator<Item = String> {
    report.obstacles.iter().take(MAX_LISTED_OBSTACLES).map(|own| truncate(own, 400))
}

fn of_report(report: &MoveInStatus) -> ConditionValue {
    let MoveInStatus { txid, held_blocks, held_bytes, .. } = report;
    let message = match report.phase {
        MovePhase::Following => {
            let lag = report.describe_lag();
            let obstacles: String = obstacles(report).map(|own| format!(" {own}.")).collect();
            format!("The namespace has the edits of HDFS up to {txid}; {lag}.{obstacles}")
        }
        MovePhase::TakenOver => format!(
            "Blocks of HDFS stay until `metactl move-in finalize`. Deleted blocks: {held_blocks}, \
             with {held_bytes} bytes."
        ),
        MovePhase::Finalized => "The move is finalized.".to_owned(),
    };
    ConditionValue::new(report.phase != MovePhase::Following, reason(report), message)
}

/// Returns `status.hdfsMove`. `None`: no move is under way.
pub fn status(leader: &Status) -> Option<HdfsMoveStatus> {
    let mut status = HdfsMoveStatus::default();
    if let Some(passive) = passive::cause(leader).filter(|own| *own != Restriction::Following) {
        status.summary = passive.name().to_owned();
        return Some(status);
    }
    if leader.vitals.as_ref()?.move_out == Some(MoveOutPhase::Preparing) {
        status.summary = "PreparingMoveOut".to_owned();
        return Some(status);
    }
    let report = report(leader)?;
    let numbers = match report.phase {
        MovePhase::Following if report.importing => String::new(),
        MovePhase::Following => {
            status.lag_edits = report.current_lag().map(int);
            status.obstacles = obstacles(report).collect();
            let lag = status.lag_edits.map_or("unknown".to_owned(), |lag| lag.to_string());
            format!(" (lag {lag}, obstacles {})", report.obstacles.len())
        }
        MovePhase::TakenOver => {
            status.held_bytes = Some(int(report.held_bytes));
            format!(" (holds {} MiB)", report.held_bytes.div_ceil(1 << 20))
        }
        MovePhase::Finalized => return None,
    };
    status.summary = format!("{}{numbers}", reason(report));
    Some(status)
}

/// Returns what stays of the last status while no server leads. HDFS goes on meanwhile.
pub fn without_leader(mut last: HdfsMoveStatus) -> HdfsMoveStatus {
    if last.lag_edits.take().is_some() {
        last.summary = "FollowingStopped (lag unknown)".to_owned();
    }
    last
}

/// Removes the lag and the counts, so that two statuses can be compared.
pub fn remove_volatile_numbers(status: &mut MetadataClusterStatus) {
    let remove_digits = |text: &mut String| text.retain(|character| !character.is_ascii_digit());
    for taken_over in status.conditions.iter_mut().filter(|c| c.type_ == condition::TAKEN_OVER) {
        remove_digits(&mut taken_over.message);
    }
    if let Some(own) = &mut status.hdfs_move {
        (own.lag_edits, own.held_bytes) = (None, None);
        own.obstacles.iter_mut().chain([&mut own.summary]).for_each(remove_digits);
    }
}

#[cfg(test)]
mod tests {
    use k8s_openapi::jiff::Timestamp;
    use serde_json::{Value, from_value, json};

    use super::*;
    use crate::decide::datanodes::tests::simulator::{Simulator, leader};
    use crate::decide::decide;
    use crate::status::tests::{condition_of, ready_cluster};
    use crate::status::{Blockers, must_write, status};
    use crate::validate::tests::valid;

    /// The status of a cluster whose leader counts no blocks.
    fn with_vitals(vitals: Value) -> MetadataClusterStatus {
        let mut datanodes = Simulator::ready(3).view();
        leader(&mut datanodes).blocks = None;
        let mut view = View { datanodes: Some(datanodes), ..ready_cluster().view() };
        for server in view.members.iter_mut().filter_map(|member| member.server.as_mut()) {
            server.vitals = from_value(vitals.clone()).unwrap();
        }
        let (cluster, decision) = (valid(Default::default()), decide(&view));
        assert!(decision.step.is_none());
        status(&cluster, &view, &decision, &Blockers::default(), None, Timestamp::UNIX_EPOCH)
    }

    fn move_in(phase: &str, lag: u64, followed_seconds_ago: u64) -> Value {
        json!({ "moveIn": {
            "phase": phase, "importing": false, "blockPool": "BP", "txid": 9, "lag": lag,
            "followedSecondsAgo": followed_seconds_ago, "nameNodes": {}, "dataNodes": 0,
            "underReplicatedBlocks": 0, "obstacles": ["No NameNode is sealed"], "heldBlocks": 2,
            "heldBytes": 70,
        } })
    }

    #[test]
    fn a_cluster_that_leaves_its_clients_to_hdfs_is_ready_but_not_available() {
        for (vitals, reason) in [
            (json!({ "awaitsImport": true }), "AwaitingImport"),
            (move_in("Following", 3, 1), "Following"),
            (json!({ "moveOut": MoveOutPhase::Stopped }), "StoppedForMoveOut"),
            (json!({ "moveOut": MoveOutPhase::StoppedCopy }), "StoppedForMoveOut"),
            (json!({ "moveOut": MoveOutPhase::HandedOver }), "HandedOver"),
        ] {
            let status = with_vitals(vitals);
            assert_eq!(condition_of(&status, "Ready").status, "True");
            for (type_, value) in [("Available", "False"), ("BlocksHealthy", "Unknown")] {
                let found = condition_of(&status, type_);
                assert_eq!((&*found.status, &*found.reason), (value, reason), "{type_}");
            }
            assert!(status.hdfs_move.unwrap().summary.starts_with(reason));
            assert!(!status.roles.unwrap().contains("active"));
        }
    }

    #[test]
    fn the_status_shows_the_lag_what_is_missing_and_the_held_space() {
        let obstacles = ["No NameNode is sealed"];
        for (vitals, is_served, text, shown) in [
            (
                move_in("Following", 3, 1),
                "False",
                "the lag is 3. No NameNode is sealed.",
                json!({
                    "summary": "Following (lag 3, obstacles 1)", "lagEdits": 3,
                    "obstacles": obstacles,
                }),
            ),
            (
                move_in("Following", 0, 60),
                "False",
                "is sealed.",
                json!({
                    "summary": "FollowingStopped (lag unknown, obstacles 1)",
                    "obstacles": obstacles,
                }),
            ),
            (
                move_in("TakenOver", 0, 1),
                "True",
                "2, with 70 bytes.",
                json!({ "summary": "NotFinalized (holds 1 MiB)", "heldBytes": 70 }),
            ),
            (move_in("Finalized", 0, 1), "True", "is finalized.", Value::Null),
        ] {
            let status = with_vitals(vitals);
            let taken_over = condition_of(&status, "TakenOver");
            assert_eq!(condition_of(&status, "Available").status, is_served);
            assert_eq!(taken_over.status, is_served);
            assert!(taken_over.message.ends_with(text), "{}", taken_over.message);
            assert_eq!(json!(status.hdfs_move), shown);
        }
    }

    #[test]
    fn the_lag_is_unknown_without_a_leader() {
        let shown = |phase| with_vitals(move_in(phase, 0, 1)).hdfs_move.unwrap();
        let following = without_leader(shown("Following"));
        assert_eq!(following.lag_edits, None);
        assert_eq!(following.summary, "FollowingStopped (lag unknown)");
        assert_eq!(without_leader(shown("TakenOver")), shown("TakenOver"));
    }

    #[test]
    fn a_new_phase_is_written_at_once_and_a_new_lag_later() {
        let [before, later, after] = [("Following", 3), ("Following", 20), ("TakenOver", 0)]
            .map(|(phase, lag)| with_vitals(move_in(phase, lag, 1)));
        assert!(!must_write(Some(&before), &later, false));
        assert!(must_write(Some(&later), &after, false));
    }
}
