//! Tests of conditions, status and events for all reports of the servers.

use k8s_openapi::jiff::Timestamp;
use metafs_admin_api::{
    Backup, BackupDamage, BackupOwner, BackupStatus, BackupVerification, CompleteTime, Format,
    Problem, ProblemReport, Progress, RecoveryState, RecoveryStatus, RestoreChoice, RestoreTimes,
    RestoreWindow, RestoredBlocks, UploadPhase, UploadStatus,
};
use metafs_crds::{
    CredentialsSecret, ExistingBackup, MetadataClusterSpec, MetadataClusterStatus, OnRecovered,
    Tablestore, TablestoreMode,
};
use metafs_namespace::settings;
use serde_json::json;

use crate::decide::simulator::Simulator;
use crate::decide::{Decision, Reason, decide};
use crate::status::backup::conditions::problems::{PROBLEMS, problem_reason};
use crate::status::events::changes;
use crate::status::tests::{condition_of, event_reasons, ready_cluster, status_of};
use crate::status::{Blockers, invalid_spec, must_write, status};
use crate::validate::invalid::Invalid;
use crate::validate::tests::valid;
use crate::view::backup::TriggerState;

/// Returns a spec that uploads.
pub(crate) fn upload_spec() -> Tablestore {
    Tablestore {
        mode: TablestoreMode::AsyncUpload,
        instance: "inst".into(),
        endpoint: "https://inst.example.com".into(),
        region: None,
        credentials_secret: CredentialsSecret::named("keys"),
        table_prefix: Some("demo".into()),
        on_recovered: OnRecovered::default(),
        takeover: false,
        existing_backup: ExistingBackup::default(),
        replace_backup_of: None,
        replaced_backup_retention_hours: 24,
    }
}

fn spec(mode: TablestoreMode) -> MetadataClusterSpec {
    MetadataClusterSpec {
        tablestore: Some(Tablestore { mode, ..upload_spec() }),
        ..MetadataClusterSpec::default()
    }
}

pub(crate) fn uploading(phase: UploadPhase) -> BackupStatus {
    BackupStatus {
        mode: settings::TablestoreMode::AsyncUpload,
        read_only: false,
        closed: false,
        awaits_decision: false,
        location: String::new(),
        window: None,
        verification: None,
        blocks: None,
        upload: Some(UploadStatus {
            phase,
            synced: false,
            problem: None,
            existing_backup: None,
            owner: None,
            checkpoint_index: 40,
            checkpoint_time_ms: 1_700_000_000_123,
            lag_entries: 2,
            lag_ms: 1500,
            backfill: None,
        }),
        recovery: None,
    }
}

pub(crate) fn recovering(state: RecoveryState) -> BackupStatus {
    BackupStatus {
        mode: settings::TablestoreMode::Recovery,
        read_only: true,
        closed: false,
        awaits_decision: false,
        location: String::new(),
        window: None,
        verification: None,
        blocks: None,
        upload: None,
        recovery: Some(RecoveryStatus {
            state,
            problem: None,
            source: None,
            progress: Progress {
                rows_done: 42,
                rows_total: 100,
                percent: 42,
                rows_per_second: 7,
                eta_seconds: Some(8),
            },
            recovered_index: Some(900),
            recovered_time_ms: Some(1_700_000_000_000),
            not_uploaded_entries: Some(3),
            started_ms: Some(1),
            finished_ms: None,
            target_time_ms: None,
            target_applied_before: false,
            target_is_complete: None,
            choice: None,
            lost_time_ms: None,
            settings_differences: None,
            moved_to: None,
            incomplete_files: Vec::new(),
            complete: None,
            blocks: None,
        }),
    }
}

fn other_cluster() -> BackupOwner {
    BackupOwner { cluster_id: "c-old".into(), name: "MetadataCluster default/old".into(), epoch: 4 }
}

pub(super) fn report(kind: Problem, seconds: u64) -> ProblemReport {
    ProblemReport::new(kind, "Repair it.", seconds)
}

/// Returns a ready cluster whose servers report this, and have applied the present spec.
pub(crate) fn reporting(backup: BackupStatus) -> Simulator {
    let mut simulator = ready_cluster();
    simulator.backup = Some(backup);
    simulator.settings_generation = 7;
    simulator
}

pub(super) fn now() -> Timestamp {
    Timestamp::from_second(500).unwrap()
}

/// Status and reason of a condition.
pub(super) fn state_of<'a>(status: &'a MetadataClusterStatus, type_: &str) -> (&'a str, &'a str) {
    let condition = condition_of(status, type_);
    (condition.status.as_str(), condition.reason.as_str())
}

fn with_upload(change: impl FnOnce(&mut UploadStatus)) -> MetadataClusterStatus {
    let mut backup = uploading(UploadPhase::Tailing);
    if let Some(upload) = &mut backup.upload {
        change(upload);
    }
    status_of(&reporting(backup), spec(TablestoreMode::AsyncUpload), None, 100)
}

#[test]
fn without_a_backup_there_are_no_conditions_about_it() {
    let status = status_of(&ready_cluster(), MetadataClusterSpec::default(), None, 100);
    assert_eq!(status.conditions.len(), 10);
    assert_eq!((status.tablestore, status.recovery), (None, None));
}

#[test]
fn every_phase_of_the_upload_has_its_reasons() {
    for (phase, synced, uploads) in [
        (UploadPhase::Starting, ("False", "Starting"), ("False", "Starting")),
        (UploadPhase::WaitingForOwner, ("False", "WaitingForOwner"), ("False", "WaitingForOwner")),
        (UploadPhase::TakingOver, ("False", "Starting"), ("False", "TakingOver")),
        (UploadPhase::Backfill, ("False", "Backfilling"), ("True", "Backfilling")),
        (UploadPhase::Tailing, ("False", "CatchingUp"), ("True", "Tailing")),
        (UploadPhase::Fenced, ("False", "Fenced"), ("False", "Fenced")),
    ] {
        let status = with_upload(|upload| {
            upload.phase = phase;
            upload.owner = Some(other_cluster());
        });
        assert_eq!(state_of(&status, "Synced"), synced, "{phase:?}");
        assert_eq!(state_of(&status, "Uploading"), uploads, "{phase:?}");
        let fenced = phase == UploadPhase::Fenced;
        let want = if fenced { ("True", "TakenOver") } else { ("False", "NotFenced") };
        assert_eq!(state_of(&status, "RemoteFenced"), want, "{phase:?}");
        if fenced || phase == UploadPhase::WaitingForOwner {
            let message = &condition_of(&status, "Uploading").message;
            assert!(message.contains("MetadataCluster default/old"), "{message}");
        }
        assert_eq!(state_of(&status, "ReadOnly"), ("False", "Writable"));
        assert_eq!(state_of(&status, "Recovered"), ("False", "NotRecovered"));
        assert_eq!(
            state_of(&status, "Ready"),
            ("True", "Ready"),
            "the backup does not affect the cluster"
        );
    }
}

#[test]
fn the_status_shows_whether_the_backup_is_synced() {
    let status = with_upload(|upload| upload.synced = true);
    assert_eq!(state_of(&status, "Synced"), ("True", "Synced"));
    let tablestore = status.tablestore.unwrap();
    assert_eq!(tablestore.table_prefix, "demo");
    assert_eq!(tablestore.checkpoint_index, Some(40));
    assert_eq!((tablestore.lag_entries, tablestore.lag_seconds), (Some(2), Some(1)));
    assert_eq!(tablestore.checkpoint_time.unwrap().0.as_second(), 1_700_000_000);
    let behind = with_upload(|upload| upload.lag_ms = 61_000);
    assert_eq!(state_of(&behind, "Synced"), ("False", "FarBehind"));
    // A short lag and its end are not worth events. The first time that the backup is synced is.
    let synced = with_upload(|upload| upload.synced = true);
    let simulator = reporting(uploading(UploadPhase::Tailing));
    let lagging = status_of(&simulator, spec(TablestoreMode::AsyncUpload), Some(&synced), 200);
    assert_eq!(state_of(&lagging, "Synced"), ("False", "Lagging"));
    assert_eq!(event_reasons(&synced, &lagging).len(), 0);
    assert_eq!(event_reasons(&lagging, &synced).len(), 0);
    let catching_up = with_upload(|_| {});
    assert_eq!(event_reasons(&catching_up, &synced), ["Synced"]);
}

#[test]
fn every_problem_has_its_reason() {
    let kinds = [
        Problem::CredentialsMissing,
        Problem::CredentialsRefused,
        Problem::PermissionDenied,
        Problem::InstanceMissing,
        Problem::QuotaExceeded,
        Problem::Unreachable,
        Problem::Throttled,
        Problem::ForeignTables,
        Problem::NoCopy,
        Problem::Damaged,
        Problem::Mismatch,
        Problem::NewerFormat,
        Problem::BucketMissing,
        Problem::UnsafeStore,
        Problem::TargetTimeRefused,
        Problem::Other,
    ];
    assert_eq!(kinds.map(problem_reason), PROBLEMS);
    for kind in kinds {
        let status = with_upload(|upload| upload.problem = Some(report(kind, 60)));
        assert_eq!(state_of(&status, "Uploading"), ("False", problem_reason(kind)));
        assert_eq!(state_of(&status, "Synced"), ("False", problem_reason(kind)));
        assert_eq!(condition_of(&status, "Synced").message, "Repair it.");
        let mut failed = recovering(RecoveryState::Failed);
        if let Some(recovery) = &mut failed.recovery {
            recovery.problem = Some(report(kind, 0));
        }
        let status = status_of(&reporting(failed), spec(TablestoreMode::Recovery), None, 100);
        assert_eq!(state_of(&status, "Recovered"), ("False", problem_reason(kind)));
        assert_eq!(state_of(&status, "ReadOnly"), ("True", "RecoveryFailed"));
        let (ready, reason) = match kind {
            Problem::TargetTimeRefused => ("False", "TargetTimeRefused"),
            _ => ("True", "RecoveryFailed"),
        };
        assert_eq!(state_of(&status, "Stalled"), ("True", reason));
        assert_eq!(state_of(&status, "Ready").0, ready);
        let recovery = status.recovery.unwrap();
        assert_eq!(recovery.state, metafs_crds::RecoveryState::Failed);
        assert_eq!(recovery.reason.as_deref(), Some(problem_reason(kind)));
    }
    // A recent problem that usually passes is not reported.
    let status = with_upload(|upload| upload.problem = Some(report(Problem::Throttled, 1)));
    assert_eq!(state_of(&status, "Uploading"), ("True", "Tailing"));
}

#[test]
fn outdated_reports_make_conditions_unknown() {
    let synced = with_upload(|upload| upload.synced = true);
    let mut backup = uploading(UploadPhase::Tailing);
    backup.upload.iter_mut().for_each(|upload| upload.synced = true);
    let spec = || spec(TablestoreMode::AsyncUpload);

    let mut pending =
        reporting(BackupStatus { mode: settings::TablestoreMode::Disabled, ..backup.clone() });
    pending.settings_generation = 6;
    let status = status_of(&pending, spec(), Some(&synced), 200);
    assert_eq!(state_of(&status, "Synced"), ("Unknown", "SettingsPending"));
    assert_eq!(state_of(&status, "Uploading"), ("Unknown", "SettingsPending"));
    assert!(event_reasons(&status, &synced).contains(&"Synced"), "the upload has started");

    // The pending change does not affect the upload.
    let mut other_change = reporting(backup.clone());
    other_change.settings_generation = 6;
    let status = status_of(&other_change, spec(), Some(&synced), 200);
    assert_eq!(state_of(&status, "Synced"), ("True", "Synced"));

    let mut leaderless = reporting(backup);
    leaderless.leader = None;
    let status = status_of(&leaderless, spec(), Some(&synced), 200);
    for type_ in ["Synced", "Uploading", "RemoteFenced"] {
        assert_eq!(state_of(&status, type_), ("Unknown", "NoLeader"), "{type_}");
    }
    let tablestore = status.tablestore.clone().unwrap();
    assert_eq!((tablestore.checkpoint_index, tablestore.phase), (Some(40), None));
    // An election is not worth events about the backup.
    assert!(!event_reasons(&synced, &status).contains(&"UploadStarted"));
    assert!(!event_reasons(&status, &synced).contains(&"Synced"));
    assert!(!event_reasons(&status, &synced).contains(&"UploadStarted"));
    // With an invalid spec, the operator does not ask the servers.
    let error = Invalid::field("spec.replicas", "odd");
    let status = invalid_spec(9, &error, Some(&synced), now());
    assert_eq!(state_of(&status, "Synced"), ("Unknown", "InvalidSpec"));
    assert_eq!(state_of(&status, "ReadOnly"), ("False", "Writable"));
}

#[test]
fn missing_credentials_are_reported_and_do_not_affect_the_cluster() {
    let mut backup = uploading(UploadPhase::Starting);
    backup.upload = None;
    let simulator = reporting(backup);
    let view = simulator.view();
    let credentials_error = Some("Secret keys does not exist".into());
    let blockers = Blockers { credentials_error, ..Blockers::default() };
    let cluster = valid(spec(TablestoreMode::AsyncUpload));
    let missing = status(&cluster, &view, &decide(&view), &blockers, None, now());
    assert_eq!(state_of(&missing, "Uploading"), ("False", "CredentialsMissing"));
    assert_eq!(condition_of(&missing, "Synced").message, "Secret keys does not exist.");
    assert_eq!(state_of(&missing, "Ready"), ("True", "Ready"));
    let synced = with_upload(|upload| upload.synced = true);
    let reasons = event_reasons(&missing, &synced);
    for reason in ["TablestoreProblemEnded", "UploadStarted", "Synced"] {
        assert!(reasons.contains(&reason), "{reason} not in {reasons:?}");
    }
    assert!(event_reasons(&synced, &missing).contains(&"TablestoreProblem"));
}

#[test]
fn conditions_and_events_follow_a_restore() {
    let recovery = || spec(TablestoreMode::Recovery);
    let mut previous: Option<MetadataClusterStatus> = None;
    let mut reasons = Vec::new();
    for (state, recovered, read_only, available) in [
        (RecoveryState::Waiting, ("False", "Waiting"), "Recovering", "False"),
        (RecoveryState::Loading, ("False", "Loading"), "Recovering", "False"),
        (RecoveryState::Verifying, ("False", "Verifying"), "Recovering", "False"),
        (RecoveryState::Finished, ("True", "Finished"), "RecoveryFinished", "True"),
    ] {
        let status = status_of(&reporting(recovering(state)), recovery(), previous.as_ref(), 100);
        assert_eq!(state_of(&status, "Recovered"), recovered);
        assert_eq!(state_of(&status, "ReadOnly"), ("True", read_only));
        assert_eq!(state_of(&status, "Synced"), ("False", "Recovering"));
        assert_eq!(state_of(&status, "Available").0, available);
        assert_eq!(status.conditions.iter().any(|c| c.type_ == "Reconciling"), available != "True");
        let ready = condition_of(&status, "Ready");
        assert_eq!(ready.status, "True");
        assert!(ready.message.contains("restore"), "{}", ready.message);
        let events = changes(previous.as_ref(), &status);
        reasons.extend(events.into_iter().map(|event| event.reason));
        previous = Some(status);
    }
    assert_eq!(
        reasons,
        ["RecoveryWaiting", "RecoveryLoading", "RecoveryVerifying", "RecoveryFinished"]
    );
    let finished = previous.unwrap();
    let recovery = finished.recovery.clone().unwrap();
    assert_eq!(serde_json::to_value(recovery.state).unwrap(), "FINISH");
    assert_eq!((recovery.recovered_index, recovery.not_uploaded_entries), (Some(900), Some(3)));
    assert_eq!((recovery.directories, recovery.files), (Some(1), Some(0)));

    // The cluster takes writes again. The counts of the restore stay.
    let mut writable = recovering(RecoveryState::Finished);
    writable.read_only = false;
    writable.mode = settings::TablestoreMode::AsyncUpload;
    let mut simulator = reporting(writable);
    simulator.files = 5;
    let status = status_of(&simulator, spec(TablestoreMode::AsyncUpload), Some(&finished), 200);
    assert_eq!(status.recovery.as_ref().unwrap().files, Some(0));
    assert_eq!(state_of(&status, "Recovered"), ("True", "Finished"));
    assert!(event_reasons(&finished, &status).contains(&"Writable"));
    // They also stay while no server answers.
    for ordinal in 0..3 {
        simulator.set_unreachable(ordinal, true);
    }
    let silent = status_of(&simulator, spec(TablestoreMode::AsyncUpload), Some(&status), 300);
    assert_eq!(state_of(&silent, "Recovered"), ("True", "Finished"));
    assert_eq!(state_of(&silent, "ReadOnly"), ("Unknown", "NoLeader"));
    assert_eq!(silent.recovery, status.recovery);
}

#[test]
fn a_waiting_restore_names_the_owner_of_the_backup() {
    let mut backup = recovering(RecoveryState::Waiting);
    if let Some(recovery) = &mut backup.recovery {
        recovery.source = Some(other_cluster());
    }
    let status = status_of(&reporting(backup), spec(TablestoreMode::Recovery), None, 100);
    assert_eq!(state_of(&status, "Recovered"), ("False", "WaitingForOwner"));
    let message = status.recovery.unwrap().message.unwrap();
    assert!(message.contains("MetadataCluster default/old"), "{message}");
    assert!(message.contains("spec.tablestore.takeover"), "{message}");
}

#[test]
fn a_cluster_that_has_seen_the_owner_at_work_is_stalled_with_its_choices() {
    for (backup, type_, choice) in [
        (recovering(RecoveryState::Waiting), "Recovered", "spec.tablestore.mode to Disabled"),
        (recovering(RecoveryState::Loading), "Recovered", "delete this one"),
        (uploading(UploadPhase::WaitingForOwner), "Synced", "spec.tablestore.tablePrefix"),
    ] {
        let shown = |awaits_decision| {
            let simulator = reporting(BackupStatus { awaits_decision, ..backup.clone() });
            status_of(&simulator, spec(TablestoreMode::AsyncUpload), None, 100)
        };
        assert_eq!(state_of(&shown(false), "Stalled"), ("False", "NotStalled"));
        let status = shown(true);
        assert_eq!(state_of(&status, "Stalled"), ("True", "WaitingForOwner"));
        assert_eq!(state_of(&status, type_), ("False", "WaitingForOwner"));
        let message = &condition_of(&status, "Stalled").message;
        assert!(message.contains("spec.tablestore.takeover to true"), "{message}");
        assert!(message.contains(choice), "{message}");
    }
}

fn restore_with_problem(state: RecoveryState, kind: Problem, seconds: u64) -> BackupStatus {
    let mut backup = recovering(state);
    backup.recovery.as_mut().unwrap().problem = Some(report(kind, seconds));
    backup
}

fn search_with_problem(kind: Problem, seconds: u64) -> BackupStatus {
    let mut backup = BackupStatus { closed: true, ..uploading(UploadPhase::Starting) };
    backup.upload.as_mut().unwrap().problem = Some(report(kind, seconds));
    backup
}

#[test]
fn a_restore_that_cannot_continue_stalls_also_while_datanodes_wait_for_it() {
    use Problem::{CredentialsRefused, NoCopy, TargetTimeRefused, Throttled};
    use RecoveryState::{Failed, Loading, Waiting};
    for (backup, expected) in [
        (restore_with_problem(Waiting, CredentialsRefused, 59), "NotStalled"),
        (restore_with_problem(Waiting, CredentialsRefused, 60), "CredentialsRefused"),
        (restore_with_problem(Loading, Throttled, 600), "NotStalled"),
        (restore_with_problem(Waiting, TargetTimeRefused, 0), "TargetTimeRefused"),
        (restore_with_problem(Failed, NoCopy, 0), "RecoveryFailed"),
        (search_with_problem(CredentialsRefused, 59), "NotStalled"),
        (search_with_problem(CredentialsRefused, 60), "CredentialsRefused"),
    ] {
        let cluster = valid(spec(TablestoreMode::AsyncUpload));
        let view = reporting(backup).view();
        for decision in [decide(&view), Decision::wait(Reason::Degraded, "A DataNode waits.")] {
            let shown = status(&cluster, &view, &decision, &Blockers::default(), None, now());
            assert_eq!(state_of(&shown, "Stalled").1, expected);
            let reconciles = shown.conditions.iter().any(|own| own.type_ == "Reconciling");
            assert_eq!(reconciles, expected == "NotStalled", "{expected}");
            assert_eq!(shown.columns.unwrap().clients, "NotServed");
        }
    }
}

#[test]
fn a_spec_that_may_end_the_wait_for_the_backup_is_not_stalled_before_it_applies() {
    for backup in [
        BackupStatus { awaits_decision: true, ..recovering(RecoveryState::Waiting) },
        restore_with_problem(RecoveryState::Waiting, Problem::BucketMissing, 600),
        finding_backup(true),
    ] {
        let mut simulator = reporting(backup);
        simulator.settings_generation = 6;
        let shown = status_of(&simulator, spec(TablestoreMode::AsyncUpload), None, 100);
        assert_eq!(state_of(&shown, "Stalled").0, "False");
        assert_eq!(state_of(&shown, "Reconciling").0, "True");
    }
}

#[test]
fn a_declared_restore_is_in_the_status_before_the_servers_run() {
    let status = status_of(&Simulator::new(3), spec(TablestoreMode::Recovery), None, 100);
    assert_eq!(state_of(&status, "Recovered"), ("Unknown", "NoLeader"));
    let recovery = status.recovery.unwrap();
    assert_eq!(recovery.state, metafs_crds::RecoveryState::Waiting);
}

#[test]
fn rejected_settings_are_reported() {
    let rejected_during = |state| {
        let mut simulator = reporting(recovering(state));
        simulator.settings_generation = 6;
        let view = simulator.view();
        let blockers =
            Blockers { settings_error: Some("not finished".into()), ..Default::default() };
        let cluster = valid(spec(TablestoreMode::AsyncUpload));
        status(&cluster, &view, &decide(&view), &blockers, None, now())
    };
    let loading = rejected_during(RecoveryState::Loading);
    assert_eq!(state_of(&loading, "Ready"), ("False", "SettingsRefused"));
    assert!(condition_of(&loading, "Ready").message.contains("not finished"));
    assert_eq!(state_of(&loading, "Uploading"), ("False", "SettingsRefused"));
    assert_eq!(state_of(&loading, "Recovered"), ("False", "Loading"));
    assert_eq!(state_of(&loading, "Progressing").0, "True");
    assert_eq!(state_of(&loading, "Stalled").0, "False");
    assert_eq!(state_of(&rejected_during(RecoveryState::Failed), "Stalled").0, "True");
    let before = status_of(&ready_cluster(), MetadataClusterSpec::default(), None, 100);
    assert!(event_reasons(&before, &loading).contains(&"SettingsRefused"));
}

#[test]
fn events_report_changes_of_the_upload() {
    let tailing = with_upload(|_| {});
    let fenced = with_upload(|upload| {
        upload.phase = UploadPhase::Fenced;
        upload.owner = Some(other_cluster());
    });
    assert!(event_reasons(&tailing, &fenced).contains(&"RemoteFenced"));
    assert!(event_reasons(&fenced, &tailing).contains(&"RemoteFenceLifted"));
    let behind = with_upload(|upload| upload.lag_ms = 61_000);
    assert!(event_reasons(&tailing, &behind).contains(&"SyncLost"));
    let backfill = with_upload(|upload| upload.phase = UploadPhase::Backfill);
    assert!(event_reasons(&fenced, &backfill).contains(&"BackfillStarted"));
    assert!(event_reasons(&backfill, &tailing).contains(&"BackfillFinished"));
}

/// Returns the status of a cluster that finds the backup of another one. `closed`: it is new, and
/// serves no client.
fn finding_backup(closed: bool) -> BackupStatus {
    let mut backup = uploading(UploadPhase::BackupExists);
    backup.closed = closed;
    if let Some(upload) = &mut backup.upload {
        upload.existing_backup = Some(Backup {
            cluster_id: "c-old".into(),
            cluster_name: "MetadataCluster default/old".into(),
            directories: 3,
            files: 5000,
            bytes: 7,
            last_write_ms: 1_700_000_000_000,
        });
    }
    backup
}

#[test]
fn a_new_cluster_that_finds_a_backup_is_not_ready_and_explains_what_to_do() {
    let uploads = || spec(TablestoreMode::AsyncUpload);
    let status = status_of(&reporting(finding_backup(true)), uploads(), None, 100);
    for type_ in ["Ready", "Available", "Uploading", "Synced"] {
        assert_eq!(state_of(&status, type_), ("False", "BackupExists"), "{type_}");
    }
    assert_eq!(state_of(&status, "Stalled"), ("True", "BackupExists"));
    let message = &condition_of(&status, "Ready").message;
    for text in
        ["MetadataCluster default/old", "existingBackup to Restore", "replaceBackupOf to c-old"]
    {
        assert!(message.contains(text), "{text} is not in {message}");
    }
    let found = status.tablestore.clone().unwrap().existing_backup.unwrap();
    assert_eq!((found.cluster_id.as_str(), found.files), ("c-old", 5000));
    assert_eq!(found.last_write_time.unwrap().0.as_second(), 1_700_000_000);
    let before = status_of(&ready_cluster(), uploads(), None, 100);
    assert!(event_reasons(&before, &status).contains(&"BackupExists"));

    // After the restore, the cluster is ready.
    let mut restored = recovering(RecoveryState::Finished);
    restored.mode = settings::TablestoreMode::AsyncUpload;
    restored.read_only = false;
    restored.upload = uploading(UploadPhase::Tailing).upload;
    let after = status_of(&reporting(restored), uploads(), Some(&status), 200);
    assert_eq!(state_of(&after, "Ready"), ("True", "Ready"));
    assert_eq!(state_of(&after, "Recovered"), ("True", "Finished"));
    assert_eq!(after.tablestore.unwrap().existing_backup, None);
}

#[test]
fn a_cluster_with_files_is_ready_although_it_must_not_replace_a_backup() {
    let status =
        status_of(&reporting(finding_backup(false)), spec(TablestoreMode::AsyncUpload), None, 100);
    assert_eq!(state_of(&status, "Ready"), ("True", "Ready"));
    assert_eq!(state_of(&status, "Available").0, "True");
    assert_eq!(state_of(&status, "Uploading"), ("False", "BackupExists"));
    let message = &condition_of(&status, "Uploading").message;
    assert!(message.contains("replaceBackupOf to c-old"), "{message}");
}

#[test]
fn a_new_cluster_that_cannot_look_for_a_backup_reports_why() {
    let closed = |problem: Option<ProblemReport>| {
        let mut backup = uploading(UploadPhase::Starting);
        backup.closed = true;
        backup.upload.iter_mut().for_each(|upload| upload.problem = problem.clone());
        status_of(&reporting(backup), spec(TablestoreMode::AsyncUpload), None, 100)
    };
    let searching = closed(None);
    assert_eq!(state_of(&searching, "Ready"), ("False", "LookingForBackup"));
    assert_eq!(state_of(&searching, "Progressing").0, "True");
    let failing = closed(Some(report(Problem::Unreachable, 60)));
    assert_eq!(state_of(&failing, "Ready"), ("False", "Unreachable"));
    assert_eq!(state_of(&failing, "Available"), ("False", "Unreachable"));
    let message = &condition_of(&failing, "Ready").message;
    assert!(message.contains("Repair it.") && message.contains("mode Disabled"), "{message}");
}

#[test]
fn changed_numbers_are_written_later_and_other_changes_at_once() {
    let first = with_upload(|upload| upload.synced = true);
    let moved = with_upload(|upload| {
        upload.synced = true;
        upload.checkpoint_index = 99;
        upload.lag_ms = 3000;
    });
    assert!(!must_write(Some(&first), &moved, false));
    assert!(must_write(Some(&first), &moved, true));
    let not_synced = with_upload(|_| {});
    assert!(must_write(Some(&first), &not_synced, false));

    let at = |percent: u8, rows: u64| {
        let mut backup = recovering(RecoveryState::Loading);
        if let Some(recovery) = &mut backup.recovery {
            recovery.progress.percent = percent;
            recovery.progress.rows_done = rows;
        }
        backup
    };
    let loading = |backup| status_of(&reporting(backup), spec(TablestoreMode::Recovery), None, 100);
    let first = loading(at(40, 1000));
    assert!(!must_write(Some(&first), &loading(at(43, 2000)), false));
    assert!(must_write(Some(&first), &loading(at(45, 3000)), false));

    // The same changes trigger a reconcile.
    let trigger_state = |backup: BackupStatus| {
        let simulator = reporting(backup);
        let view = simulator.view();
        TriggerState::new(view.leader().unwrap().status)
    };
    assert_eq!(trigger_state(at(40, 1000)), trigger_state(at(43, 2000)));
    assert_ne!(trigger_state(at(40, 1000)), trigger_state(at(45, 3000)));
    let mut synced = uploading(UploadPhase::Tailing);
    let lagging = trigger_state(synced.clone());
    synced.upload.iter_mut().for_each(|upload| upload.lag_entries += 10);
    assert_eq!(trigger_state(synced.clone()), lagging);
    synced.upload.iter_mut().for_each(|upload| upload.synced = true);
    assert_ne!(trigger_state(synced), lagging);
}

fn s3_spec(mode: TablestoreMode) -> MetadataClusterSpec {
    let backup = json!({ "mode": mode, "s3": { "bucket": "b" }, "prefix": "p", "podIdentity": {} });
    serde_json::from_value(json!({ "backup": backup, "dataNodes": { "replicas": 3 } })).unwrap()
}

/// Returns the status of a cluster at format version 4 with a backup in S3.
fn with_s3(
    backup: BackupStatus,
    previous: Option<&MetadataClusterStatus>,
) -> MetadataClusterStatus {
    let cluster = valid(s3_spec(backup.mode));
    let mut view = reporting(backup).view();
    crate::decide::tests::upgrade::servers(&mut view)
        .for_each(|server| server.format_version = Format::V4);
    status(&cluster, &view, &decide(&view), &Blockers::default(), previous, now())
}

#[test]
fn the_status_of_an_object_store_never_speaks_of_tablestore() {
    let mut failing = uploading(UploadPhase::Tailing);
    let healthy = with_s3(failing.clone(), None);
    failing.upload.as_mut().unwrap().problem = Some(report(Problem::Other, 60));
    assert_eq!(event_reasons(&healthy, &with_s3(failing.clone(), None)), ["BackupProblem"]);
    let others = [UploadPhase::Fenced, UploadPhase::WaitingForOwner].map(uploading);
    for backup in [failing, finding_backup(true), finding_backup(false)].into_iter().chain(others) {
        let text = json!(with_s3(backup, None)).to_string().to_lowercase();
        assert!(text.contains("s3://b/p"), "{text}");
        assert!(!text.contains("tablestore") && !text.contains("tableprefix"), "{text}");
    }
}

#[test]
fn an_object_store_waits_for_the_raise_of_the_format() {
    let status = status_of(&ready_cluster(), s3_spec(TablestoreMode::AsyncUpload), None, 100);
    assert_eq!(state_of(&status, "Synced"), ("False", "FormatTooLow"));
    assert_eq!(state_of(&status, "Ready"), ("True", "Ready"));
}

#[test]
fn damage_outlasts_an_election_and_a_failed_request_is_no_damage() {
    let found = |verification| {
        let window = Some(RestoreWindow { earliest_ms: 1001, latest_ms: 9999 });
        let verification = Some(BackupVerification { last_success_ms: Some(5000), ..verification });
        with_s3(BackupStatus { verification, window, ..uploading(UploadPhase::Tailing) }, None)
    };
    let intact = found(BackupVerification::default());
    assert_eq!(state_of(&intact, "BackupVerified"), ("True", "Verified"));
    let shown = intact.backup.clone().unwrap();
    let times =
        [shown.earliest_restorable_time, shown.last_verified_time, shown.latest_restorable_time];
    assert_eq!(times.map(|time| time.unwrap().0.as_second()), [2, 5, 9]);

    let problem = Some(report(Problem::Unreachable, 60));
    let failing = found(BackupVerification { problem, ..Default::default() });
    assert_eq!(state_of(&failing, "BackupVerified"), ("Unknown", "VerificationFailed"));

    let damage = Some(BackupDamage { found_ms: 6000, message: "a row is missing".into() });
    let damaged = found(BackupVerification { damage, ..Default::default() });
    assert_eq!(event_reasons(&intact, &damaged), ["BackupDamaged"]);
    assert_eq!(event_reasons(&damaged, &intact), ["BackupVerified"]);
    let verification = Some(BackupVerification::default());
    let starting = BackupStatus { verification, ..uploading(UploadPhase::Starting) };
    let elected = with_s3(starting, Some(&damaged));
    assert_eq!(state_of(&elected, "BackupVerified"), ("False", "Damaged"));
    assert!(elected.backup.unwrap().last_verified_time.is_some());
}

#[test]
fn a_refused_target_stalls_and_a_reached_one_shows_what_opening_costs() {
    let mut refused = recovering(RecoveryState::Waiting);
    refused.recovery.as_mut().unwrap().problem = Some(report(Problem::TargetTimeRefused, 0));
    assert_eq!(state_of(&with_s3(refused, None), "Stalled"), ("True", "TargetTimeRefused"));

    let mut reached = recovering(RecoveryState::Finished);
    reached.recovery.as_mut().unwrap().blocks = Some(RestoredBlocks {
        files_with_lost_blocks: 5,
        files_to_cut_back: 6,
        suspect_files: 4,
        open_files: 3,
        open_files_without_replica: 0,
        orphaned_blocks: 7,
        reported_datanodes: 2,
    });
    let status = with_s3(reached, None);
    assert!(condition_of(&status, "ReadOnly").message.contains("7. 2 of 3 DataNodes"));
    let expected = json!({
        "filesWithLostBlocks": 5, "filesToCutBack": 6, "orphanedBlocks": 7, "reportedDataNodes": 2,
        "suspectFiles": 4, "openFiles": 3,
    });
    assert_eq!(json!(status.backup.unwrap().restored), expected);
}

#[test]
fn a_restore_that_cannot_open_by_itself_stalls_and_names_a_field_for_each_choice() {
    let complete = Some(CompleteTime { time_ms: 1500, open_files: true });
    let times = RestoreTimes { latest_ms: 4000, complete, ..RestoreTimes::default() };
    let held = |state, stalled: Option<&str>| {
        let mut backup = recovering(state);
        let stalled = stalled.map(Into::into);
        backup.recovery.as_mut().unwrap().choice =
            Some(RestoreChoice { times, opens_by_itself: true, stalled });
        with_s3(backup, None)
    };
    assert_eq!(state_of(&held(RecoveryState::Verifying, None), "Stalled").0, "False");

    let status = held(RecoveryState::Finished, Some("Why."));
    assert_eq!(state_of(&status, "Stalled"), ("True", "RestoreNeedsChoice"));
    assert_eq!(state_of(&status, "Ready").0, "False");
    let expected = "The restored cluster stays read-only. Why. To open it now, set one field in \
                    spec.backup: targetTime: \"1970-01-01T00:00:01.5Z\" for all files, without the \
                    last 3 s; or targetTime: \"1970-01-01T00:00:04Z\" for the latest state.";
    for condition in ["Stalled", "ReadOnly"] {
        assert_eq!(condition_of(&status, condition).message, expected);
    }
}

#[test]
fn a_verification_does_not_vouch_for_another_place_or_owner() {
    let verification =
        Some(BackupVerification { last_success_ms: Some(5000), ..Default::default() });
    let mut intact =
        with_s3(BackupStatus { verification, ..uploading(UploadPhase::Tailing) }, None);
    for phase in [UploadPhase::Fenced, UploadPhase::WaitingForOwner, UploadPhase::BackupExists] {
        let status = with_s3(uploading(phase), Some(&intact));
        assert_eq!(state_of(&status, "BackupVerified"), ("Unknown", "NotUploading"), "{phase:?}");
    }
    intact.backup.as_mut().unwrap().location = "s3://former/p".into();
    let moved = with_s3(uploading(UploadPhase::Starting), Some(&intact));
    assert_eq!(state_of(&moved, "BackupVerified"), ("Unknown", "NotReported"));
}

#[test]
fn an_earlier_restore_on_kept_volumes_does_not_count_for_a_target_time() {
    let mut spec = spec(TablestoreMode::Recovery);
    spec.tablestore_times.target_time = Some("2h ago".into());
    let cluster = valid(spec);
    let mut view = reporting(recovering(RecoveryState::Finished)).view();
    crate::decide::tests::upgrade::servers(&mut view)
        .for_each(|server| server.format_version = Format::V4);
    let reached = status(&cluster, &view, &decide(&view), &Blockers::default(), None, now());
    view.settings_generation += 1;
    for (previous, error, expected) in [
        (None, None, ("Unknown", "SettingsPending")),
        (None, Some("The cluster has been used"), ("False", "SettingsRefused")),
        (Some(&reached), None, ("True", "Finished")),
    ] {
        let blockers = Blockers { settings_error: error.map(Into::into), ..Blockers::default() };
        let status = status(&cluster, &view, &decide(&view), &blockers, previous, now());
        assert_eq!(state_of(&status, "Recovered"), expected);
    }
}

#[test]
fn a_target_that_was_applied_before_is_named_as_skipped() {
    for is_skipped in [false, true] {
        let mut backup = recovering(RecoveryState::Finished);
        backup.recovery.as_mut().unwrap().target_applied_before = is_skipped;
        let status = with_s3(backup, None);
        for type_ in ["Recovered", "ReadOnly"] {
            assert_eq!(condition_of(&status, type_).message.contains("latest state"), is_skipped);
        }
    }
}

#[test]
fn a_default_that_replaces_a_setting_of_the_backup_is_a_warning_until_it_is_accepted() {
    let warning = |name: &str, in_cluster: &str, is_accepted: bool| {
        let mut recovery = recovering(RecoveryState::Finished).recovery.unwrap();
        let (name, in_backup, in_cluster) = (name.into(), "5".into(), in_cluster.into());
        let difference = metafs_admin_api::SettingDifference { name, in_backup, in_cluster };
        recovery.settings_differences = Some(vec![difference]);
        let backup = BackupStatus { recovery: Some(recovery), ..uploading(UploadPhase::Tailing) };
        let view = reporting(backup).view();
        let mut cluster = valid(spec(TablestoreMode::AsyncUpload));
        cluster.accepts_defaults = is_accepted;
        let status = status(&cluster, &view, &decide(&view), &Blockers::default(), None, now());
        let mut problems = status.health.unwrap().problems.into_iter();
        problems.find(|problem| problem.reason == "SpecWarning").map(|problem| problem.message)
    };
    let message = warning("trashIntervalMinutes", "0", false).unwrap();
    assert!(message.contains("spec.trashIntervalMinutes (5 in the backup)"), "{message}");
    assert_eq!(warning("trashIntervalMinutes", "0", true), None);
    assert_eq!(warning("trashIntervalMinutes", "60", false), None);
    assert_eq!(warning("nameservice", "\"metafs\"", false), None);
}
