"""Renders the chart, runs programs, and asks servers."""

import json
import os
import subprocess
import time
import urllib.error
import urllib.parse
import urllib.request
from pathlib import Path
from xml.etree import ElementTree

import yaml

REPO = Path(__file__).resolve().parents[4]
BEAN = "Hadoop:service=NameNode,name="
MONITORING = [f"{n}.enabled=true" for n in ("podMonitor", "grafanaDashboard", "prometheusRules")]
OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def run(*command, **options):
    done = subprocess.run(
        command, check=False, capture_output=True, text=True, timeout=300, **options
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def chart(*values):
    """Returns the chart's objects by their kind."""
    options = [f"--set={value}" for value in ("crds.install=false", *values)]
    options.append("--namespace=default")
    source = REPO / "charts/metafs-operator"
    text = run("helm", "template", "test", source, "--kube-version=1.34.0", *options)
    kinds = {}
    for document in filter(None, yaml.safe_load_all(text)):
        kinds.setdefault(document["kind"], []).append(document)
    return kinds


def http(url, method="GET", data=None, accept="*/*", **query):
    """Returns the status and the body."""
    url += "?" + urllib.parse.urlencode(query) if query else ""
    request = urllib.request.Request(url, data, {"Accept": accept}, method=method)
    try:
        response = OPENER.open(request, timeout=60)
    except urllib.error.HTTPError as error:
        response = error
    with response:
        return response.status, response.read().decode()


def get_json(url, **options):
    status, body = http(url, **options)
    assert status == 200, body
    return json.loads(body)


def eventually(attempt):
    """Repeats a function until its assertions hold."""
    deadline = time.monotonic() + 90
    while True:
        try:
            return attempt()
        except (AssertionError, OSError):
            if time.monotonic() > deadline:
                raise
            time.sleep(0.5)


def properties(xml):
    return {p.findtext("name"): p.findtext("value") for p in ElementTree.fromstring(xml)}


def servers(directory="."):
    """Returns the URLs of the servers that metafs-cluster runs."""
    site = properties(Path(os.environ["METAFS_CLUSTER"], directory, "hdfs-site.xml").read_text())
    return [f"http://{site[name]}" for name in site if name.startswith("dfs.namenode.http-address")]


def active(urls):
    found = [url for url in urls if http(f"{url}/isActive")[0] == 200]
    assert len(found) == 1, found
    return found[0]


def beans(url):
    return {bean["name"].removeprefix(BEAN): bean for bean in get_json(f"{url}/jmx")["beans"]}
