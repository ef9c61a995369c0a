"""Watches a real cluster with Prometheus and /jmx. The last test kills two of its servers."""

import json
import os
import re
import subprocess
from contextlib import ExitStack
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from scraping import scrape_config
from support import MONITORING, active, beans, chart, eventually, get_json, http, run, servers

WORK = Path(os.environ["METAFS_CLUSTER"])
CHART = chart(*MONITORING)
RULES = CHART["PrometheusRule"][0]["spec"]
SERVERS = servers()
HOSTS = [urlsplit(url).hostname for url in SERVERS]
# The cluster has this loopback address for itself.
EMULATOR, OPERATOR, PROMETHEUS = (f"{HOSTS[0]}:{port}" for port in (18087, 18080, 19090))


def write(name, value):
    (WORK / name).write_text(json.dumps(value))
    return str(WORK / name)


def pods():
    name = {"app.kubernetes.io/name": "metafs"}
    for host in HOSTS:
        yield host, name | {"metafs.dev/cluster": "demo"}, {"health": f"{host}:9872"}
    [datanode] = json.loads(beans(SERVERS[0])["NameNodeInfo"]["LiveNodes"]).values()
    yield "datanode", name | {"metafs.dev/datanodes": "demo"}, {"web": datanode["infoAddr"]}
    pod = CHART["Deployment"][0]["spec"]["template"]
    [port] = pod["spec"]["containers"][0]["ports"]
    yield "operator", pod["metadata"]["labels"], {port["name"]: OPERATOR}


@pytest.fixture(scope="module", autouse=True)
def programs():
    def start(*command, **variables):
        log = stack.enter_context((WORK / f"{command[0]}.log").open("w"))
        variables["PATH"] = os.environ["PATH"]
        process = subprocess.Popen(command, stdout=log, stderr=log, env=variables)
        stack.callback(stack.enter_context(process).kill)

    # The operator serves its metrics while it waits for Kubernetes, which the emulator is not.
    kubeconfig = {
        "current-context": "none",
        "contexts": [{"name": "none", "context": {"cluster": "none"}}],
        "clusters": [{"name": "none", "cluster": {"server": f"http://{EMULATOR}"}}],
    }
    prometheus = {
        "global": {"scrape_interval": "2s", "evaluation_interval": "1s"},
        "rule_files": [write("rules.json", RULES)],
        "scrape_configs": [scrape_config(monitor, pods()) for monitor in CHART["PodMonitor"]],
    }
    backup = {"mode": "AsyncUpload", "prefix": "watched", "retentionHours": 1}
    backup["tablestore"] = {"endpoint": f"http://{EMULATOR}", "instance": "local"}
    with ExitStack() as stack:
        start("tablestore-emulator", "--listen", EMULATOR)
        options = ("--image=none", f"--listen={OPERATOR}")
        start("metafs-operator", *options, KUBECONFIG=write("kubeconfig", kubeconfig))
        options = (f"--web.listen-address={PROMETHEUS}", f"--storage.tsdb.path={WORK}/prometheus")
        start("prometheus", *options, "--config.file", write("prometheus.json", prometheus))
        settings = write("backup.json", {"backup": backup, "undelete": {"retentionHours": 1}})
        eventually(lambda: run("metactl", "settings", "--set", settings))
        yield


def api(path, **query):
    return get_json(f"http://{PROMETHEUS}/api/v1/{path}", **query)["data"]


def values(query):
    return [sample["value"][1] for sample in api("query", query=query)["result"]]


def await_values(query, expected):
    def check():
        assert values(query) == expected, (query, api("query", query="up == 0 or ALERTS"))

    eventually(check)


def put(path, op, **query):
    url = f"{active(SERVERS)}/webhdfs/v1{path}"
    return get_json(url, method="PUT", op=op, **query, **{"user.name": "hdfs"})


def test_each_server_shows_its_state_and_a_new_file():
    def upload():
        location = put("/a/file", "CREATE", noredirect="true", overwrite="true")["Location"]
        assert http(location, "PUT", b"x" * 1000)[0] == 201

    def check():
        for url in SERVERS:
            state, shown = "active" if url == active(SERVERS) else "standby", beans(url)
            assert shown["NameNodeStatus"]["State"] == state
            expected = {"tag.HAState": state, "FilesTotal": 3, "BlocksTotal": 1, "MissingBlocks": 0}
            assert {name: shown["FSNamesystem"].get(name) for name in expected} == expected
            # Exporters fail without these.
            usage = json.loads(shown["NameNodeInfo"]["NodeUsage"])["nodeUsage"]
            assert usage == dict.fromkeys(("min", "median", "max", "stdDev"), "0.00%")
            [datanode] = json.loads(shown["NameNodeInfo"]["LiveNodes"]).values()
            assert re.fullmatch(r"3\.\d+\.\d+", datanode["version"])

    eventually(upload)
    eventually(check)
    await_values("metafs_namespace_bytes", ["1000"] * 3)


def test_no_answer_has_the_key_or_the_place_of_the_backup():
    for path in ("conf", "conf?format=json", "jmx"):
        status, text = http(f"{SERVERS[0]}/{path}")
        assert status == 200
        assert (WORK / "key").read_text().strip() not in text and EMULATOR not in text


def test_prometheus_scrapes_all_pods_and_no_alert_is_pending():
    await_values("up", ["1"] * 5)
    await_values("metafs_upload_synced", ["1"])
    await_values("metafs_backup_verified_timestamp_seconds > bool 0", ["1"])
    # The disk is that of this machine. The time before the first verification counts for minutes.
    await_values('ALERTS{alertname!~".*(Disk|Full|Space|NotVerified|OperatorAbsent).*"}', [])
    # Without Kubernetes, the operator is not elected.
    await_values('ALERTS{alertname="MetafsOperatorAbsent"}', ["1"])


def test_metactl_the_page_and_the_alerts_show_the_same_problem():
    def check():
        answers = [get_json(f"{url}/ui/api/overview") for url in SERVERS]
        answers.append(json.loads(run("metactl", "status", "-o", "json")))
        lists = [[each["reason"] for each in own["health"]["problems"]] for own in answers]
        assert lists == [lists[0]] * 4 and lists[0][:1] == ["BackupUnusable"], lists

    def configure(backup):
        run("metactl", "settings", "--set", write("changed.json", {"backup": backup}))

    backup = json.loads((WORK / "backup.json").read_text())["backup"]
    configure(backup | {"tablestore": backup["tablestore"] | {"instance": "missing"}})
    try:
        eventually(check)
        await_values('ALERTS{alertname="MetafsBackupUnusable"}', ["1"])
    finally:
        configure(backup)
    await_values('ALERTS{alertname="MetafsBackupUnusable"}', [])


def test_the_charts_of_the_page_do_not_count_the_heartbeats_of_a_datanode():
    def check():
        newest = get_json(f"{SERVERS[0]}/ui/api/overview")["activity"][:3]
        assert [point["rpc"] for point in newest] == [0] * 3

    eventually(check)


def test_a_deleted_file_counts_as_kept_until_it_is_back():
    url = f"{active(SERVERS)}/webhdfs/v1/a"
    before = json.loads(run("metactl", "undelete", "status", "--json"))["spaceBytes"]
    get_json(url, method="DELETE", op="DELETE", recursive="true", **{"user.name": "hdfs"})
    await_values("metafs_undelete_kept_space_bytes", [str(before + 1000)] * 3)
    run("metactl", "undelete", "restore", "/a")
    await_values("metafs_undelete_kept_space_bytes", [str(before)] * 3)
    assert http(f"{url}/file", op="OPEN") == (200, "x" * 1000)


def test_each_query_of_the_dashboard_returns_data():
    text = CHART["ConfigMap"][0]["data"]["metafs.json"].replace("$__rate_interval", "5m")
    for number in (1, 2):
        variable = json.loads(text)["templating"]["list"][number]
        match, label = re.fullmatch(r"label_values\((.*), (\w+)\)", variable["query"]).groups()
        [value] = api(f"label/{label}/values", **{"match[]": match})
        text = text.replace(f"${variable['name']}", value)
    empty = {t["expr"] for panel in json.loads(text)["panels"] for t in panel.get("targets", [])}
    assert len(empty) > 30

    def check():
        put("/a", "MKDIRS")
        empty.difference_update([query for query in empty if set(values(query)) - {"NaN"}])
        assert not empty, str(empty)

    eventually(check)


def test_the_metrics_of_the_alerts_exist():
    await_values('metafs_health_problems{reason="BlocksMissing"}', ["0"])
    expressions = " ".join(rule["expr"] for group in RULES["groups"] for rule in group["rules"])
    known = {*api("label/__name__/values"), *api("labels")}
    # These need a restore, a resource and TLS.
    absent = {"metafs_recovery_state", "metafs_operator_cluster_ready"}
    absent |= {"metafs_operator_cluster_problem", "metafs_operator_passes_total"}
    absent.add("metafs_tls_expiry_timestamp_seconds")
    assert set(re.findall(r"metafs_\w+", expressions)) - known == absent


def test_the_loss_of_one_server_and_then_of_the_majority_is_noticed():
    lost = eventually(lambda: active(SERVERS))
    second, last = (url for url in SERVERS if url != lost)
    host = urlsplit(lost).hostname
    run("metafs-cluster", "kill", host)
    eventually(lambda: active([second, last]))
    await_values(f'ALERTS{{alertname="MetafsMemberUnreachable",member="{host}"}}', ["1"])
    await_values('ALERTS{alertname="MetafsNoLeader"}', [])

    def check():
        assert http(f"{last}/isActive") == (405, "I am not Active!")
        assert beans(last)["FSNamesystem"]["FilesTotal"] == 3

    run("metafs-cluster", "kill", urlsplit(second).hostname)
    await_values('ALERTS{alertname="MetafsNoLeader",metafs_cluster="demo"}', ["1"])
    eventually(check)
