"""Tests each alert of the chart with promtool."""

import json

from support import MONITORING, REPO, chart, run

RULES = chart(*MONITORING)["PrometheusRule"][0]["spec"]
ALERTS = {rule["alert"]: rule for group in RULES["groups"] for rule in group["rules"]}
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
    "upload_synced": 1,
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


def series(metric, value, namespace, end, cluster="demo"):
    metric, _, ordinal = metric.partition("@")
    pod = f"{cluster}-{ordinal or 0}"
    name, _, own = metric.rstrip("}").partition("{")
    labels = f'metafs_component="server",metafs_cluster="{cluster}",pod="{pod}",{own}'
    if name.startswith("operator"):
        labels = f'metafs_component="operator",name="{cluster}"'
    name = name if name == "up" else f"metafs_{name}"
    steps = value if isinstance(value, str) else f"{value:.0f}+0"
    return {"series": f'{name}{{namespace="{namespace}",{labels}}}', "values": f"{steps}x{end}"}


def firing(minute, alerts, namespace):
    names = [f'{{alertname="Metafs{name}"}}' for name, after in alerts.items() if after <= minute]
    return {
        "expr": f'count by (alertname) (ALERTS{{alertstate="firing",namespace="{namespace}"}})',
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
    test = {"interval": "1m", "input_series": inputs, "promql_expr_test": expected}
    (tmp_path / "rules").write_text(json.dumps(RULES))
    (tmp_path / "tests").write_text(json.dumps({"rule_files": ["rules"], "tests": [test]}))
    run("promtool", "check", "rules", tmp_path / "rules")
    run("promtool", "test", "rules", tmp_path / "tests")


def test_each_alert_has_a_case_and_a_runbook():
    assert {f"Metafs{name}" for _, alerts in CASES for name in alerts} == set(ALERTS)
    index = (REPO / "docs/runbooks/README.md").read_text()
    for name, rule in ALERTS.items():
        assert (REPO / rule["annotations"]["runbook_url"]).is_file()
        assert f"| {name} | {rule['labels']['severity']} |" in index


def test_without_the_pod_monitor_alerts_keep_the_label_of_their_pod():
    groups = chart("prometheusRules.enabled=true")["PrometheusRule"][0]["spec"]["groups"]
    rules = {rule["alert"]: rule["expr"] for group in groups for rule in group["rules"]}
    assert rules["MetafsBlocksMissing"] == "(metafs_blocks_missing) > 0"
