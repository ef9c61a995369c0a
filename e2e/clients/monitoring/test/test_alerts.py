"""Tests each alert of the chart, and of the file for standalone servers, with promtool."""

import json
import re

import yaml
from support import MONITORING, REPO, chart, run

RULES = chart(*MONITORING)["PrometheusRule"][0]["spec"]
ALERTS = {rule["alert"]: rule for group in RULES["groups"] for rule in group["rules"]}
STANDALONE = REPO / "metaserver/dist/alerts.yaml"
SYNCS = 'raft_log_sync_seconds_bucket{le="%s"}'

# The leader of a healthy cluster, close to the limits. A text is a series in promtool's notation.
HEALTHY = {
    "up": 1,
    "ready": 1,
    "raft_is_leader": 1,
    'raft_follower_lag{member="demo-1"}': 10000,
    'raft_follower_reachable{member="demo-1"}': 1,
    SYNCS % "0.0512": "0+91",
    SYNCS % "0.2048": "0+100",
    SYNCS % "+Inf": "0+100",
    "volume_size_bytes": 100e9,
    "volume_free_bytes": 21e9,
    "tls_expiry_timestamp_seconds": 8 * 86400,
    "clock_ahead_seconds": 300,
    "clock_timestamp_seconds": "300+60",
    "upload_synced": 1,
    "block_backup_enabled": 1,
    "block_backup_lag_seconds": 600,
    "block_backup_complete_age_seconds": 600,
    'health_problems{reason="BlocksNotSynced"}': 1,
    # The clock of promtool starts at 0.
    "backup_verified_timestamp_seconds": "-172800+60",
    "backup_verify_interval_seconds": 86400,
    "undelete_kept_deletions": 0,
    "undelete_kept_space_bytes": 0,
    "datanodes_capacity_bytes": 100,
    "datanodes_remaining_bytes": 16,
}
# Metrics that are 0 in a healthy cluster, with their alert and the minutes until it fires.
COUNTS = {
    "rocksdb_write_stopped": ("SlowDisk", 10),
    "store_damaged": ("StoreDamaged", 5),
    "set_aside_bytes": ("FilesSetAside", 5),
    'recovery_state{state="Failed"}': ("RecoveryFailed", 1),
    "upload_fenced": ("RemoteFenced", 1),
    "upload_backup_exists": ("BackupExists", 1),
    "backup_damaged": ("BackupDamaged", 1),
    "block_backup_damaged_blocks": ("BackupDamaged", 1),
    "blocks_missing": ("BlocksMissing", 5),
    "blocks_corrupt": ("BlocksCorrupt", 30),
    "blocks_under_replicated": ("BlocksUnderReplicated", 60),
    'datanodes{state="decommissioning"}': ("DecommissionSlow", 360),
    'datanodes{state="dead"}': ("DataNodeDead", 5),
    "datanodes_failed_volumes": ("DataNodeDiskFailed", 5),
    "blocks_deleting_ahead_of_backup": ("DeletingAheadOfBackup", 1),
    "blocks_orphaned": ("OrphanedBlocks", 60),
    "blocks_from_future": ("BlocksFromFuture", 5),
}
REASONS = {
    "RestoredFilesLost": 5,
    "RestoredFilesSuspect": 5,
    "AuthenticationDiffers": 5,
    "UsersLockedOut": 2,
    "RangerTagsOld": 2,
    "AwaitingDataNodes": 2,
    "BackupUnusable": 1,
    "RecoveryHeldUp": 10,
    "BackupFailing": 10,
    "BackupUnreadable": 30,
    "TooManyConnections": 10,
    "SecurityProblem": 5,
    "SafeMode": 30,
    "DataNodeLimitExceeded": 15,
    "HostFilesFailing": 15,
    "DataNodeStale": 15,
    "ErasureCodingTooWide": 15,
    "StoredBlocksUnreadable": 1,
    "BlockTransferFailing": 10,
    "BlocksBorrowed": 60,
    "FilesNotBackedUp": 10,
    "CompleteTimeBehind": 10,
    "Draining": 30,
    "ZoneKeyMissing": 5,
    "KmsFailing": 5,
    "SnapshotScheduleFailing": 15,
    "UserLimitExceeded": 15,
    "FollowingStopped": 15,
    "NameNodeRunning": 1,
}
COUNTS |= {f'health_problems{{reason="{name}"}}': (name, wait) for name, wait in REASONS.items()}
HEALTHY |= dict.fromkeys(COUNTS, 0)
GONE = dict.fromkeys(HEALTHY)
KEEPS = {"undelete_kept_deletions": 1, "datanodes_remaining_bytes": 20}
NEVER_VERIFIED = {"backup_verified_timestamp_seconds": 0}
LAGS = {'raft_follower_lag{member="demo-1"}': 10001}

# What differs from a healthy leader, and the minutes after which each alert fires.
CASES = [
    ({}, {}),
    *(({metric: 1}, dict([alert])) for metric, alert in COUNTS.items()),
    ({"raft_is_leader": 0}, {"NoLeader": 2}),
    (GONE | {"up": 0}, {"NoLeader": 2, "ServerNotReady": 15}),
    (GONE | {"operator_cluster_ready": 0}, {"NoLeader": 2}),
    ({"operator_cluster_ready": 0}, {}),
    ({'operator_cluster_problem{reason="Stalled"}': 1}, {"Stalled": 5}),
    ({'operator_cluster_problem{reason="NotAsDeclared"}': 1}, {"NotAsDeclared": 30}),
    ({'operator_cluster_problem{reason="SpecWarning"}': 1}, {"SpecWarning": 30}),
    (
        {'operator_cluster_problem{reason="RestoredWithoutAuthentication"}': 1},
        {"RestoredWithoutAuthentication": 5},
    ),
    ({'operator_cluster_problem{reason="BackupModeMissing"}': 1}, {"BackupModeMissing": 30}),
    ({'operator_cluster_problem{reason="NotInManifest"}': 1}, {"NotInManifest": 30}),
    ({'operator_cluster_problem{reason="NotSpread"}': 1}, {"NotSpread": 30}),
    ({"clock_ahead_seconds": -301}, {"ClockWrong": 2}),
    ({"clock_timestamp_seconds": "301+60"}, {"ClockWrong": 2}),
    ({"ready": 0}, {"ServerNotReady": 15}),
    (LAGS, {"MemberBehind": 10}),
    (LAGS | {'raft_follower_reachable{member="demo-1"}': 0}, {"MemberUnreachable": 5}),
    # A rate needs a second sample.
    ({SYNCS % "0.0512": "0+80"}, {"SlowDisk": 11}),
    ({"volume_free_bytes": 19e9}, {"DiskFillingUp": 10}),
    ({"volume_free_bytes": 2e9}, {"DiskFillingUp": 10, "DiskFull": 1}),
    ({"volume_size_bytes": 1e9, "volume_free_bytes": 15e7}, {"DiskFillingUp": 10, "DiskFull": 1}),
    ({"tls_expiry_timestamp_seconds": 6 * 86400}, {"CertificateExpiring": 10}),
    ({"upload_synced": 0}, {"NotSynced": 10}),
    ({"block_backup_lag_seconds": 601}, {"BlocksNotSynced": 5}),
    ({"block_backup_lag_seconds": 601, "block_backup_enabled": 0}, {}),
    ({"datanodes_remaining_bytes": 14}, {"DataNodesFull": 10}),
    ({"backup_verified_timestamp_seconds": "-172801+60"}, {"BackupNotVerified": 60}),
    (NEVER_VERIFIED, {"BackupNotVerified": 60}),
    # A failover.
    ({"backup_verified_timestamp_seconds": "0+0x29 stale 0+0"}, {"BackupNotVerified": 60}),
    (NEVER_VERIFIED | {"backup_verify_interval_seconds": 0}, {}),
    (KEEPS, {}),
    (KEEPS | {"datanodes_remaining_bytes": 19}, {"KeptSpaceNeeded": 5}),
    (KEEPS | {"volume_free_bytes": 19e9}, {"KeptSpaceNeeded": 5, "DiskFillingUp": 10}),
    # Only the leader reports DataNodes, also before it has checked the blocks.
    ({'datanodes{state="dead"}': 1, "raft_is_leader": 0}, {"NoLeader": 2}),
    ({'datanodes{state="dead"}': 1, "blocks_missing": None}, {"DataNodeDead": 5}),
    ({"datanodes_capacity_bytes": 0, "datanodes_remaining_bytes": 0}, {}),
    # Another pod leads after a gap, and finds the same problem, or none.
    ({"blocks_missing": "1+0x2 stale _", "blocks_missing@1": "_x9 1+0"}, {"BlocksMissing": 5}),
    ({"blocks_missing": "1+0x2 stale _", "blocks_missing@1": "_x4 0+0"}, {}),
    ({"upload_synced": "0+0x4 stale _", "upload_synced@1": "_x6 0+0"}, {"NotSynced": 10}),
]

# The same for the alerts about the operator itself, which belong to no cluster.
OK, ERRORS = (f'operator_passes_total{{result="{result}"}}' for result in ("ok", "error"))
OPERATOR = {"operator_leading": 1, "operator_cluster_ready": 1, OK: "0+2"}
OPERATOR_CASES = [
    (OPERATOR, {}),
    ({"operator_leading": 1}, {}),
    ({}, {"OperatorAbsent": 5}),
    ({"operator_leading": 0}, {"OperatorAbsent": 5}),
    (OPERATOR | {ERRORS: "0 1 2 3+0"}, {}),
    (OPERATOR | {ERRORS: "0+1"}, {"OperatorStalled": 15}),
    (OPERATOR | {OK: 9}, {"OperatorStalled": 15}),
]


def series(metric, value, namespace, end, cluster="demo"):
    metric, _, ordinal = metric.partition("@")
    pod = f"{cluster}-{ordinal or 0}"
    name, _, own = metric.rstrip("}").partition("{")
    labels = f'metafs_component="server",metafs_cluster="{cluster}",pod="{pod}",{own}'
    if name.startswith("operator"):
        labels = f'metafs_component="operator",name="{cluster}",{own}'
    name = name if name == "up" else f"metafs_{name}"
    steps = value if isinstance(value, str) else f"{value:.0f}+0"
    return {"series": f'{name}{{namespace="{namespace}",{labels}}}', "values": f"{steps}x{end}"}


def plain_series(metric, value, job, end):
    """As a job scrapes it that adds no label."""
    metric, _, ordinal = metric.partition("@")
    name, _, own = metric.rstrip("}").partition("{")
    name = name if name == "up" else f"metafs_{name}"
    labels = f'job="{job}",instance="meta{ordinal or 0}:9872",{own}'
    steps = value if isinstance(value, str) else f"{value:.0f}+0"
    return {"series": f"{name}{{{labels}}}", "values": f"{steps}x{end}"}


def firing(minute, alerts, case, label="namespace"):
    names = [f'{{alertname="Metafs{name}"}}' for name, after in alerts.items() if after <= minute]
    return {
        "expr": f'count by (alertname) (ALERTS{{alertstate="firing",{label}="{case}"}})',
        "eval_time": f"{minute}m",
        "exp_samples": [{"labels": labels, "value": 1} for labels in names],
    }


def test_each_problem_fires_its_alerts_in_time_and_no_others(tmp_path):
    inputs, expected = [], []
    for number, (changes, alerts) in enumerate(CASES):
        namespace, metrics = f"case-{number}", (HEALTHY | changes).items()
        end = max([20 if alerts else 60, *alerts.values()]) if changes else 360
        inputs += [series(m, v, namespace, end) for m, v in metrics if v is not None]
        inputs.append(series("raft_is_leader", 1, namespace, end, cluster="neighbour"))
        minutes = {end, *alerts.values(), *(after - 1 for after in alerts.values())}
        expected += [firing(minute, alerts, namespace) for minute in minutes]
    check(tmp_path, RULES, [(inputs, expected)])


def test_standalone_servers_fire_the_same_alerts_without_further_labels(tmp_path):
    run("promtool", "check", "rules", STANDALONE)
    cases = {
        f"case-{number}": (changes, alerts)
        for number, (changes, alerts) in enumerate(CASES)
        if not any(metric.startswith("operator") for metric in changes) and changes.get("up") != 0
    }
    down = {"NoLeader": 2, "ServerNotReady": 15}
    # A server that was never up is known by the name of its job, any other by its former metrics.
    cases["metafs"] = (GONE | {"up": 0}, down)
    cases["other-name"] = (GONE | {"up": 0, "ready": "0 stale _"}, down)
    cases["other-program"] = (GONE | {"up": 0}, {})
    inputs, expected = [], []
    for job, (changes, alerts) in cases.items():
        end = max([20, *alerts.values()])
        metrics = (HEALTHY | changes).items()
        inputs += [plain_series(m, v, job, end) for m, v in metrics if v is not None]
        minutes = {end, *alerts.values(), *(after - 1 for after in alerts.values())}
        expected += [firing(minute, alerts, job, label="job") for minute in minutes]
    check(tmp_path, yaml.safe_load(STANDALONE.read_text()), [(inputs, expected)])


def operator_case(metrics, alerts):
    inputs = [series(metric, value, "default", 30) for metric, value in metrics.items()]
    minutes = {30, *alerts.values(), *(after - 1 for after in alerts.values())}
    return inputs, [firing(minute, alerts, "") for minute in minutes]


def test_an_absent_failing_or_hanging_operator_fires_its_alert(tmp_path):
    check(tmp_path, RULES, [operator_case(*case) for case in OPERATOR_CASES])


def test_without_the_pod_monitor_only_an_operator_that_was_scraped_is_missed(tmp_path):
    rules = chart("prometheusRules.enabled=true")["PrometheusRule"][0]["spec"]
    gone = operator_case({"operator_leading": "1 stale _"}, {"OperatorAbsent": 6})
    check(tmp_path, rules, [operator_case({}, {}), gone])


def test_each_problem_of_the_verdict_has_an_alert_with_its_level_and_its_runbook():
    source = (REPO / "metaserver/core/types/src/verdict/reason.rs").read_text()
    reasons = re.findall(r'^ +(Critical|Warning) (\w+) "([\w-]*)"', source, re.MULTILINE)
    assert len(reasons) > 30
    # MetafsNoLeader fires for a cluster that is not formed.
    for level, name, runbook in (each for each in reasons if each[1] != "NotFormed"):
        rule = ALERTS[f"Metafs{name}"]
        assert rule["labels"]["severity"] == level.lower(), name
        assert rule["annotations"]["runbook_url"].endswith(f"/{runbook}.md"), name


def check(tmp_path, rules, cases):
    tests = [{"interval": "1m", "input_series": i, "promql_expr_test": e} for i, e in cases]
    (tmp_path / "rules").write_text(json.dumps(rules))
    (tmp_path / "tests").write_text(json.dumps({"rule_files": ["rules"], "tests": tests}))
    run("promtool", "check", "rules", tmp_path / "rules")
    run("promtool", "test", "rules", tmp_path / "tests")


def test_each_alert_has_a_case_and_a_runbook():
    cases = CASES + OPERATOR_CASES
    assert {f"Metafs{name}" for _, alerts in cases for name in alerts} == set(ALERTS)
    index = (REPO / "docs/runbooks/README.md").read_text()
    for name, rule in ALERTS.items():
        assert (REPO / rule["annotations"]["runbook_url"]).is_file()
        level = rule["labels"]["severity"].replace("info", "notice")
        assert f"| {level} | {name} after " in index


def test_without_the_pod_monitor_alerts_keep_the_label_of_their_pod():
    groups = chart("prometheusRules.enabled=true")["PrometheusRule"][0]["spec"]["groups"]
    rules = {rule["alert"]: rule["expr"] for group in groups for rule in group["rules"]}
    assert rules["MetafsBlocksMissing"] == "(metafs_blocks_missing) > 0"
