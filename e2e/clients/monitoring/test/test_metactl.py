"""Tests the output of metactl for programs and shells."""

import json

import pytest
from support import eventually, run


@pytest.mark.parametrize(
    ("command", "field"),
    [
        ("status", "members"),
        ("status --detail", "members"),
        ("members", "voter"),
        ("count", "directories"),
        ("checksum", "checksum"),
        ("survivors", "members"),
        ("format", "formatVersion"),
        ("format raise", "message"),
        ("settings", "superuser"),
        ("log-level", "filter"),
        ("version", "supportedFormats"),
        ("undelete", "entries"),
        ("undelete status", "spaceBytes"),
        ("datanodes list", "hostName"),
        ("datanodes orphans", "count"),
        ("datanodes recommission mistyped", "hostName"),
    ],
)
def test_each_command_prints_json_only_when_asked(command, field):
    def output(*flags):
        return eventually(lambda: run("metactl", *command.split(), *flags))

    for flags in (["--json"], ["-o", "json"]):
        assert f'"{field}":' in json.dumps(json.loads(output(*flags)))
    assert f'"{field}":' not in output()


def test_bash_completes_a_command_without_a_cluster():
    script = """unset "${!METACTL_@}"; source <(metactl completions bash)
        COMP_WORDS=(metactl datanodes deco) COMP_CWORD=2
        _metactl metactl deco datanodes; echo "${COMPREPLY[@]}" """
    assert run("bash", "-c", script) == "decommission\n"
