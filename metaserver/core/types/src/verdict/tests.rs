use serde_json::{Value, json};

use super::Reason::*;
use super::*;

const GIB: u64 = 1 << 30;
const IDS: [&str; 2] = ["000000000000000a", "000000000000000b"];

fn merge(target: &mut Value, changes: &Value) {
    match changes.as_object() {
        Some(fields) => fields.iter().for_each(|(name, value)| merge(&mut target[name], value)),
        None => *target = changes.clone(),
    }
}

/// The leader "a" or the follower "b" of a healthy cluster that is close to all limits.
pub fn server(index: usize, changes: &Value) -> Status {
    let own = ["a", "b"].map(|name| json!({"name": name, "raft": "", "admin": "", "web": ""}));
    let role = [Role::Active, Role::Standby][index];
    let mut status = json!({
        "version": "0.2.0", "raftProtocol": 1, "nodeId": IDS[index], "own": own[index],
        "phase": "Member", "role": role, "health": {"ready": true}, "term": 2,
        "lastLogIndex": 10_001, "committedIndex": 10_001, "appliedIndex": 10_001,
        "membershipIndex": 1, "membershipJoint": false,
        "members": {IDS[0]: own[0], IDS[1]: own[1]}, "namespace": crate::NamespaceStats::default(),
        "diskUsedBytes": 80 * GIB, "diskFreeBytes": 20 * GIB, "uptimeSeconds": 1,
    });
    for id in IDS {
        let progress = json!({"voter": true, "matchedIndex": 1, "lastContactMs": 9999});
        merge(&mut status["members"][id], &progress);
    }
    let blocks = crate::BlocksStatus::default();
    status["vitals"] = json!({
        "nowMs": 1000, "clockAheadSeconds": 300, "certificateSecondsLeft": 7 * 24 * 3600,
        "volumeBytes": 100 * GIB,
        "storage": {"hasBlockPool": true, "capacity": 100, "remaining": 15, "blocks": blocks},
    });
    status["remote"] = json!({
        "mode": "AsyncUpload", "readOnly": false,
        "upload": {
            "phase": "Tailing", "synced": true, "checkpointIndex": 1, "checkpointTimeMs": 1,
            "lagEntries": 0, "lagMs": 0,
        },
        "verification": {"intervalMs": 100, "lastSuccessMs": 800},
    });
    merge(&mut status, changes);
    serde_json::from_value(status).unwrap()
}

fn reasons(facts: &Facts<'_>) -> Vec<Reason> {
    assess(facts).problems.iter().map(|problem| problem.reason).collect()
}

fn with_leader(changes: Value) -> Vec<Reason> {
    reasons(&Facts::new(&[server(0, &changes), server(1, &json!({}))]))
}

fn with_follower(changes: Value) -> Vec<Reason> {
    reasons(&Facts::new(&[server(0, &json!({})), server(1, &changes)]))
}

fn error(kind: &str, seconds: u64) -> Value {
    json!({"problem": {"kind": kind, "message": "why", "seconds": seconds}})
}

#[test]
fn a_cluster_within_all_limits_is_healthy() {
    let verdict = assess(&Facts::new(&[0, 1].map(|index| server(index, &json!({})))));
    assert_eq!((verdict.level, verdict.problems), (Level::Good, Vec::new()));
    assert_eq!(verdict.sentence, "The cluster is healthy, and a leads.");
}

#[test]
fn a_closed_cluster_whose_backup_has_moved_is_not_advised_to_wait() {
    let mut upload = error("NoCopy", 0);
    merge(&mut upload, &json!({"phase": "Starting", "synced": false}));
    assert_eq!(
        with_leader(json!({"remote": {"closed": true, "upload": upload}})),
        [BackupUnusable]
    );
}

#[test]
fn a_policy_that_lacks_datanodes_or_racks_is_a_problem() {
    let changes = json!({"vitals": {"policyShortages": ["Too few."]}});
    assert_eq!(with_leader(changes), [ErasureCodingTooWide]);
}

#[test]
fn the_worst_problem_comes_first_in_any_order_of_the_servers() {
    let changes = json!({
        "diskFreeBytes": 19 * GIB, "vitals": {"storage": {"dead": 1, "blocks": {"missing": 2}}},
    });
    let [a, b] = [0, 1].map(|index| server(index, &changes));
    let verdict = assess(&Facts::new([&b, &a]));
    assert_eq!(verdict, assess(&Facts::new([&a, &b])));
    assert_eq!(
        (verdict.level, &*verdict.sentence),
        (Level::Critical, "Some files cannot be read.")
    );
    let texts = Vec::from_iter(verdict.problems.iter().map(|problem| &problem.text));
    let full = ["a", "b"].map(|name| format!("The volume of {name} is nearly full."));
    assert_eq!(texts, ["2 blocks are missing.", "1 DataNode is dead.", &full[0], &full[1]]);
    assert!(Reason::ALL.is_sorted_by_key(|reason| reason.level()));
}

#[test]
fn without_a_leader_the_survivors_are_not_blamed() {
    let survivor = server(1, &json!({"health": {"ready": false, "reason": "no leader is known"}}));
    assert_eq!(reasons(&Facts::new([&survivor])), [NoLeader, MemberUnreachable]);
    assert_eq!(reasons(&Facts::default()), [NoLeader]);
    let unused = Status { phase: Phase::Pristine, members: Default::default(), ..survivor };
    assert_eq!(reasons(&Facts::new([&unused])), [NotFormed]);
}

#[test]
fn a_former_leader_does_not_hide_what_its_successor_knows() {
    let vitals = json!({"storage": {"blocks": {"missing": 1}}});
    let successor = json!({"role": "Active", "term": 3, "vitals": vitals});
    assert_eq!(with_follower(successor), [BlocksMissing]);
}

#[test]
fn the_problems_of_a_follower_are_those_of_the_cluster() {
    let security = |reason| json!([{"reason": reason, "message": "why", "blocking": false}]);
    let differs = security("AuthenticationDiffers");
    let skewed = json!({"clockAheadSeconds": 301, "securityProblems": security("ClockSkew")});
    for (changes, reason) in [
        (json!({"health": {"ready": false}}), ServerNotReady),
        (json!({"integrity": {"damage": "why"}}), StoreDamaged),
        (json!({"integrity": {"setAsideBytes": 1}}), FilesSetAside),
        (json!({"diskFreeBytes": 2 * GIB}), DiskFull),
        (json!({"diskUsedBytes": 1, "diskFreeBytes": GIB / 10}), DiskFull),
        (json!({"vitals": {"clockAheadSeconds": i64::MIN}}), ClockWrong),
        (json!({"vitals": skewed}), ClockWrong),
        (json!({"vitals": {"reachedConnectionLimit": 2048}}), TooManyConnections),
        (json!({"vitals": {"hostFilesError": "cannot use exclude"}}), HostFilesFailing),
        (json!({"vitals": {"certificateSecondsLeft": 7 * 24 * 3600 - 1}}), CertificateExpiring),
        (json!({"vitals": {"securityProblems": security("KeytabInvalid")}}), SecurityProblem),
        (json!({"vitals": {"securityProblems": security("OfANewerServer")}}), SecurityProblem),
        (json!({"vitals": {"securityProblems": differs}}), AuthenticationDiffers),
    ] {
        assert_eq!(with_follower(changes.clone()), [reason], "{changes}");
    }
}

#[test]
fn a_member_that_calls_itself_ready_is_judged_by_what_the_leader_sees() {
    let seen = |progress| with_leader(json!({"members": {IDS[1]: progress}}));
    assert_eq!(seen(json!({"lastContactMs": 10_000})), [MemberUnreachable]);
    let elected_without_it = json!({"term": 3, "members": {IDS[1]: {"lastContactMs": null}}});
    assert_eq!(with_leader(elected_without_it), [MemberUnreachable]);
    assert_eq!(seen(json!({"matchedIndex": 0})), [MemberBehind]);
}

#[test]
fn the_wait_for_datanodes_is_a_warning_while_clients_feel_it() {
    let storage = |storage| with_leader(json!({"vitals": {"storage": storage}}));
    let unlocated = json!({"awaited": 1, "live": 1, "blocks": null});
    assert_eq!(storage(unlocated), [AwaitingDataNodes, BlocksUnchecked]);
    assert_eq!(storage(json!({"awaited": 1, "live": 0})), [AwaitingDataNodes]);
    assert_eq!(storage(json!({"awaited": 1, "live": 1})), []);
}

#[test]
fn missing_policies_and_old_tags_are_critical_and_old_policies_are_a_warning() {
    let reporting = |reason| {
        let problems = json!([{"reason": reason, "message": "why", "blocking": false}]);
        with_leader(json!({"vitals": {"securityProblems": problems}}))
    };
    assert_eq!(reporting("RangerPoliciesMissing"), [UsersLockedOut, SecurityProblem]);
    assert_eq!(UsersLockedOut.level(), Level::Critical);
    assert_eq!(reporting("RangerPoliciesOld"), [SecurityProblem]);
    assert_eq!(reporting("RangerTagsOld"), [RangerTagsOld]);
    assert_eq!(RangerTagsOld.level(), Level::Critical);
}

#[test]
fn blocks_that_may_be_lost_are_not_healthy_even_if_no_datanode_is_known() {
    let storage = |storage| with_leader(json!({"vitals": {"storage": storage}}));
    assert_eq!(storage(json!({"blocks": null})), [BlocksUnchecked]);
    assert_eq!(storage(json!({"checking": true})), [BlocksUnchecked]);
    assert_eq!(storage(json!({"stale": 1})), [DataNodeStale]);
    assert_eq!(storage(json!({"blocks": null, "hasBlockPool": false})), []);
}

#[test]
fn rejected_datanodes_and_ignored_disks_are_a_problem() {
    for storage in [json!({"rejectsDataNodes": true}), json!({"ignoredDisks": 1})] {
        assert_eq!(with_leader(json!({"vitals": {"storage": storage}})), [DataNodeLimitExceeded]);
    }
}

#[test]
fn an_older_leader_is_not_called_healthy_and_its_lost_blocks_show() {
    let servers = [0, 1].map(|index| server(index, &json!({"vitals": null})));
    assert_eq!(reasons(&Facts::new(&servers)), [NotReported]);
    let blocks = Some(crate::BlocksStatus { missing: 1, ..Default::default() });
    let older_storage = Some(StorageTotals { blocks, ..Default::default() });
    let facts = Facts { older_storage, ..Facts::new(&servers) };
    assert_eq!(reasons(&facts), [BlocksMissing, NotReported]);
}

#[test]
fn a_store_that_is_full_down_or_missing_shows_while_the_backup_is_synced() {
    let upload = |upload| with_leader(json!({"remote": {"upload": upload}}));
    assert_eq!(upload(error("QuotaExceeded", 0)), [BackupFailing]);
    assert_eq!(upload(error("Unreachable", 5)), [BackupFailing]);
    assert_eq!(upload(error("Unreachable", 4)), []);
    assert_eq!(upload(error("BucketMissing", 0)), [BackupUnusable]);
    assert_eq!(upload(json!({"phase": "Fenced"})), [RemoteFenced]);
    assert_eq!(upload(Value::Null), [NotSynced]);
}

#[test]
fn a_backup_is_healthy_only_while_its_scheduled_verifications_succeed() {
    let verified = |result| with_leader(json!({"remote": {"verification": result}}));
    assert_eq!(verified(json!({"lastSuccessMs": 790})), [BackupNotVerified]);
    assert_eq!(verified(json!({"lastSuccessMs": null})), [VerificationPending]);
    assert_eq!(verified(json!({"lastSuccessMs": null, "intervalMs": null})), []);
    assert_eq!(verified(json!({"damage": {"foundMs": 1, "message": "why"}})), [BackupDamaged]);
    assert_eq!(verified(error("Other", 0)), [BackupUnreadable]);
}

fn with_blocks(changes: Value) -> Vec<Reason> {
    let mut blocks = json!({"enabled": true, "synced": true, "waitingBlocks": 1, "openFiles": 1});
    merge(&mut blocks, &changes);
    with_leader(json!({"remote": {"blocks": blocks}}))
}

#[test]
fn a_block_backup_is_healthy_if_it_is_off_or_has_its_own_objects() {
    assert_eq!(with_blocks(json!({})), []);
    assert_eq!(with_blocks(json!({"enabled": false, "synced": false, "counting": true})), []);
    for (changes, reason) in [
        (json!({"synced": false}), BlocksNotSynced),
        (json!({"synced": false, "waitingBlocks": 0}), BlocksNotSynced),
        (json!({"synced": false, "waitingBlocks": 0, "counting": true}), BlocksUnchecked),
        (json!({"damagedBlocks": 1}), BackupDamaged),
        (json!({"enabled": false, "borrowedBlocks": 1}), BlocksBorrowed),
        (json!({"locationOwner": "s3://original/demo"}), BackupUnusable),
        (json!({"drain": "Draining"}), Draining),
        (json!({"enabled": false, "drain": "Drained"}), Draining),
    ] {
        assert_eq!(with_blocks(changes.clone()), [reason], "{changes}");
    }
}

#[test]
fn the_complete_time_is_a_problem_only_when_it_is_overdue_or_withdrawn() {
    let with = |complete: Value| with_blocks(json!({"complete": complete}));
    assert_eq!(with(json!({"ageMs": 30_000})), []);
    assert_eq!(with(json!({"ageMs": 30_001})), [CompleteTimeBehind]);
    assert_eq!(with(json!({"ageMs": 150_000, "intervalSeconds": 60})), []);
    assert_eq!(with(json!({"ageMs": 150_001, "intervalSeconds": 60})), [CompleteTimeBehind]);
    assert_eq!(with(json!({"withdrawn": "why"})), [CompleteTimeBehind]);
}

#[test]
fn an_exception_is_a_problem_at_once_and_does_not_hide_an_old_complete_time() {
    let with = |exceptions: u64, age_ms: u64| {
        with_blocks(json!({"complete": {"ageMs": age_ms, "newest": {"exceptions": exceptions}}}))
    };
    assert_eq!(with(0, 0), []);
    assert_eq!(with(1, 0), [FilesNotBackedUp]);
    assert_eq!(with(1, 30_001), [FilesNotBackedUp, CompleteTimeBehind]);
}

#[test]
fn a_lasting_error_of_the_store_is_critical_for_blocks_without_replicas() {
    assert_eq!(with_blocks(error("Unreachable", 5)), [BackupFailing]);
    assert_eq!(with_blocks(error("BucketMissing", 0)), [BackupUnusable]);
    let only_stored = |seconds| {
        let problem = &error("Unreachable", seconds)["problem"];
        with_blocks(json!({"enabled": false, "onlyInStore": 1, "problem": problem}))
    };
    assert_eq!(only_stored(4), []);
    assert_eq!(only_stored(5), [StoredBlocksUnreadable, BackupFailing]);
    let transfer = |age| with_blocks(json!({"transferProblem": error("Other", age)["problem"]}));
    assert_eq!(transfer(4), []);
    assert_eq!(transfer(5), [BlockTransferFailing]);
}

#[test]
fn a_restore_shows_its_state_and_its_lost_files() {
    let restore = |state: &str, mut restore: Value| {
        let progress = json!({"rowsDone": 0, "rowsTotal": 0, "percent": 0, "rowsPerSecond": 0});
        merge(&mut restore, &json!({"state": state, "progress": progress}));
        let backup =
            json!({"mode": "Recovery", "readOnly": true, "upload": null, "recovery": restore});
        with_leader(json!({"remote": backup}))
    };
    assert_eq!(restore("Loading", json!({})), [Recovering]);
    assert_eq!(restore("Waiting", error("PermissionDenied", 0)), [RecoveryHeldUp]);
    assert_eq!(restore("Failed", error("Damaged", 0)), [RecoveryFailed]);
    let blocks = crate::RestoredBlocks { files_with_lost_blocks: 1, ..Default::default() };
    assert_eq!(restore("Finished", json!({"blocks": blocks})), [RestoredFilesLost, ReadOnly]);
    let blocks = crate::RestoredBlocks { suspect_files: 1, ..Default::default() };
    assert_eq!(restore("Finished", json!({"blocks": blocks})), [RestoredFilesSuspect, ReadOnly]);
}

#[test]
fn a_full_storage_type_is_a_problem_although_others_have_room() {
    let full = json!({"capacityBytes": 10, "remainingBytes": 1});
    for name in ["disk", "archive"] {
        assert_eq!(with_leader(json!({"vitals": {"storage": {name: full}}})), [DataNodesFull]);
    }
}

#[test]
fn kept_deletions_are_a_problem_only_when_space_is_short() {
    let kept = crate::UndeleteStatus { deletions: 1, ..Default::default() };
    let with_free = |free: u64| {
        with_leader(json!({"undelete": kept, "vitals": {"storage": {"remaining": free}}}))
    };
    assert_eq!(with_free(20), []);
    assert_eq!(with_free(14), [DataNodesFull, KeptSpaceNeeded]);
}

#[test]
fn a_holder_above_a_limit_is_named_with_the_field_and_the_effect() {
    let exceeded = json!({"vitals": {"exceededLimits": [{
        "setting": "maxOpenFilesPerUser", "holder": "user bob", "unit": "open files",
        "used": 3, "allowed": 2,
    }]}});
    let verdict = assess(&Facts::new(&[server(0, &exceeded), server(1, &json!({}))]));
    let text = "The user bob has 3 open files, above the limit of 2 (setting maxOpenFilesPerUser, \
                field spec.limits.maxOpenFilesPerUser). No call is refused until you state the limit";
    assert_eq!(verdict.problems, [super::Problem::new(Reason::UserLimitExceeded, text)]);
}

#[test]
fn a_missing_key_of_a_zone_is_worse_than_a_failing_kms() {
    let problems = json!({"vitals": {"keyProblems": [{"cause": "Down"}, {"isMissing": true}]}});
    assert_eq!(with_leader(problems), [ZoneKeyMissing, KmsFailing]);
}

#[test]
fn failing_schedules_of_the_leader_are_named_with_their_causes() {
    let failing = |schedules: Value| json!({"vitals": {"failingSchedules": schedules}});
    let two = failing(json!({"daily": "Missing", "hourly": "OfANewerServer"}));
    let verdict = assess(&Facts::new(&[server(0, &two), server(1, &json!({}))]));
    assert_eq!(
        Vec::from_iter(verdict.problems.iter().map(|problem| &problem.text)),
        [
            "The snapshot schedule daily fails, because its directory does not exist.",
            "The snapshot schedule hourly fails with an error that the leader has logged."
        ]
    );
    assert_eq!(with_follower(two), []);
    let many = failing((0..100).map(|number| (number.to_string(), "SafeMode")).collect());
    assert_eq!(with_leader(many), [SnapshotScheduleFailing; 9]);
}

#[test]
fn a_cluster_that_moves_in_is_neither_healthy_nor_blamed_for_the_blocks_of_hdfs() {
    let with_move = |changes: Value| {
        let mut status = json!({
            "phase": "Following", "importing": false, "blockPool": "BP", "txid": 9, "lag": 0,
            "followedSecondsAgo": 59, "nameNodes": {"a": false}, "dataNodes": 0, "missingBlocks": 7,
            "underReplicatedBlocks": 0, "obstacles": [], "heldBlocks": 0, "heldBytes": 0,
        });
        merge(&mut status, &changes);
        let storage = json!({"hasBlockPool": true, "blocks": null});
        with_leader(json!({"vitals": {"moveIn": status, "storage": storage}}))
    };
    assert_eq!(with_leader(json!({"vitals": {"awaitsImport": true}})), [Following]);
    assert_eq!(with_move(json!({})), [Following]);
    assert_eq!(with_move(json!({"importing": true, "followedSecondsAgo": null})), [Following]);
    for changes in [json!({"followedSecondsAgo": 60}), json!({"stopped": "a gap"})] {
        assert_eq!(with_move(changes), [FollowingStopped, Following]);
    }
    assert_eq!(with_move(json!({"phase": "TakenOver"})), [BlocksUnchecked, MoveNotFinalized]);
    let unsealed = json!({"phase": "TakenOver", "runningNameNodes": ["a"]});
    assert_eq!(with_move(unsealed), [NameNodeRunning, BlocksUnchecked, MoveNotFinalized]);
    assert_eq!(with_move(json!({"phase": "Finalized"})), [BlocksUnchecked]);
}

#[test]
fn a_cluster_with_an_unfinished_import_is_not_healthy() {
    assert_eq!(with_leader(json!({"vitals": {"restrictions": ["Importing"]}})), [Importing]);
}

#[test]
fn a_cluster_that_moves_out_tells_its_phase_and_is_not_blamed_for_the_blocks_of_hdfs() {
    let in_phase = |phase: &str| {
        let storage = json!({"hasBlockPool": true, "blocks": null});
        with_leader(json!({"vitals": {"moveOut": phase, "storage": storage}}))
    };
    assert_eq!(in_phase("Preparing"), [PreparingMoveOut, BlocksUnchecked]);
    for phase in ["Stopped", "StoppedCopy"] {
        assert_eq!(in_phase(phase), [StoppedForMoveOut, BlocksUnchecked]);
    }
    assert_eq!(in_phase("HandedOver"), [HandedOver]);
}

#[test]
fn each_reason_is_in_the_manual_and_its_runbook_exists() {
    let docs = std::path::Path::new("../../../docs");
    let page = std::fs::read_to_string(docs.join("runbooks/README.md")).unwrap();
    for reason in Reason::ALL {
        let row = format!("| `{}` | {} |", reason.name(), reason.level().name());
        assert!(page.contains(&row), "{row}");
        let runbook = docs.join(format!("runbooks/{}.md", reason.runbook()));
        assert!(runbook.exists() || reason.level() == Level::Notice, "{reason:?}");
    }
}

#[test]
fn a_store_that_only_refuses_writes_makes_no_block_unreadable() {
    let with = |kind: &str, message: &str| {
        let problem = json!({"kind": kind, "message": message, "seconds": 5});
        with_blocks(json!({"onlyInStore": 1, "problem": problem}))
    };
    assert_eq!(with("Throttled", "cannot write to s3://b"), [BackupFailing]);
    let both = [StoredBlocksUnreadable, BackupFailing];
    assert_eq!(with("Throttled", "cannot read s3://b"), both);
    assert_eq!(with("Unreachable", "cannot write to s3://b"), both);

    let problem = json!({"kind": "Throttled", "message": "no", "seconds": 5, "operation": "Write"});
    assert_eq!(with_blocks(json!({"onlyInStore": 1, "problem": problem})), [BackupFailing]);
}

#[test]
fn an_older_caller_gets_a_newer_problem_in_a_list_that_it_knows_and_without_the_user() {
    let exceeded = json!({
        "setting": "maxOpenFilesPerUser", "holder": "user bob", "unit": "open files",
        "used": 2, "allowed": 1, "isEnforced": false,
    });
    let status = server(0, &json!({"vitals": {"exceededLimits": [exceeded]}}));
    assert_eq!(for_caller(status.clone(), crate::Format::V6), status);
    let shown = for_caller(status, crate::Format::V5).vitals.unwrap().security_problems;
    let [only] = &shown[..] else { panic!("{shown:?}") };
    assert!(only.message.starts_with("UserLimitExceeded") && !only.message.contains("bob"));
}
