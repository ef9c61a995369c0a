"""Compares /jmx, /conf and /isActive with those of a NameNode. Both have one DataNode."""

import json
from datetime import datetime

import pytest
from support import BEAN, active, beans, eventually, get_json, http, properties, servers

[HDFS] = servers("namenode")
METAFS = eventually(lambda: active(servers()))
# Beginnings of the attributes whose values are equal in two new clusters.
EQUAL = (
    *("modelerType", "tag.Context", "tag.HAState", "tag.port", "State", "NNRole", "Security"),
    *("FSState", "Safemode", "FilesTotal", "BlocksTotal", "CapacityTotal", "NumLive", "NumDe"),
    *("Missing", "Corrupt", "DeadNodes", "DecomNodes", "adminState", "location", "capacity"),
)


def differences(own, real):
    return [
        (name, value, real.get(name))
        for name, value in own.items()
        if type(value) is not type(real.get(name))
        or (name.startswith(EQUAL) and value != real[name])
    ]


def test_a_namenode_has_each_attribute_with_the_same_type():
    def with_counts():
        own = beans(active(servers()))
        assert "MissingBlocks" in own["FSNamesystem"]
        return own

    def compare():
        own, real = eventually(with_counts), beans(HDFS)
        found = [(name, *d) for name in own for d in differences(own[name], real[name])]
        [[a], [b]] = (json.loads(s["NameNodeInfo"]["LiveNodes"]).values() for s in (own, real))
        assert not found + differences(a, b), str(found + differences(a, b))

    # A NameNode keeps the values of its metrics for ten seconds.
    eventually(compare)


def test_the_top_users_have_the_form_and_the_counts_of_a_namenode():
    def counts(url):
        for _ in range(3):
            get_json(f"{url}/webhdfs/v1/?op=LISTSTATUS&user.name=topper")
        top = json.loads(beans(url)["FSNamesystemState"]["TopUserOpCounts"])
        datetime.strptime(top["timestamp"], "%Y-%m-%dT%H:%M:%S%z")
        return sorted(
            (window["windowLenMs"], op["opType"], sorted([*top, *window, *op]), user)
            for window in top["windows"]
            for op in window["ops"]
            for user in op["topUsers"] + op["allUsers"]
            if user["user"] == "topper"
        )

    assert counts(active(servers())) == counts(HDFS) != []


@pytest.mark.parametrize(
    "query",
    [
        *(f"qry={BEAN}{name}" for name in ("FSNamesystem", "FSN*", "*Stat??", "None", "a,name=b")),
        *(f"qry={name}" for name in ("", "*:*", "H?d*:*", "hadoop:*", ":*", "Hadoop", "Hadoop:")),
        *(f"qry=Hadoop:{keys}" for keys in ("name=*", "*,name=NameNodeInfo", "*,*", "n*=a", "a")),
        "qry=Hadoop:name=NameNodeStatus,service=NameNode",
        *(f"get={BEAN}NameNodeStatus{end}" for end in ("::State", "::None", "", "::", "::a::b")),
        f"get={BEAN}FSNamesystem::tag.HAState&qry=ignored",
        f"get={BEAN}None::State",
    ],
)
def test_a_query_has_the_same_result(query):
    (status, own), (expected, real) = (http(f"{url}/jmx?{query}") for url in (METAFS, HDFS))
    # A NameNode has sent the status 200 by the time it finds an error.
    if '"ERROR"' in real or "beans" not in real:
        assert status == (404 if "No attribute" in real else 400) and '"ERROR"' in own
        assert expected in (200, status)
        return
    assert status == expected
    names = [{bean["name"] for bean in json.loads(text)["beans"]} for text in (own, real)]
    assert names[0] == names[1] & {BEAN + name for name in beans(METAFS)}


@pytest.mark.parametrize(
    "path", ["isActive", f"jmx?get={BEAN}NameNodeStatus::State", f"jmx?qry={BEAN}None"]
)
def test_what_scripts_search_is_the_same_text(path):
    def compare():
        assert http(f"{active(servers())}/{path}") == http(f"{HDFS}/{path}")

    eventually(compare)


def test_a_namenode_knows_each_property():
    own, real = (properties(http(f"{url}/conf")[1]) for url in (METAFS, HDFS))
    assert {name for name in own if ".test" not in name} - set(real) == set()
    for name in ("dfs.replication", "dfs.blocksize", "dfs.permissions.enabled"):
        assert own[name] == real[name]


@pytest.mark.parametrize("url", [METAFS, HDFS])
def test_one_property_is_selected_in_xml_and_json(url):
    name = "dfs.blocksize"
    assert properties(http(f"{url}/conf", name=name)[1]) == {name: "1024"}
    one = get_json(f"{url}/conf", accept="application/json", name=name)["property"]
    assert one == {"key": name, "value": "1024", "isFinal": False, "resource": one["resource"]}
    assert one in get_json(f"{url}/conf", accept="application/json")["properties"]
    assert http(f"{url}/conf", name="none")[0] == 404
