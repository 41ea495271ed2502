from __future__ import annotations

import json
from pathlib import Path

import pytest
import yaml

from tests.cli.commands import run, spawn
from tests.replies import group, help_text, map_, path, reply

WWID = "3600a098038314c6c6e3f4b6f4c6c5a30"
OPTIMAL = reply(map_(WWID, group(path("sda", host_adapter="192.0.2.1"), path("sdb", host_adapter="192.0.2.2"))))
DEGRADED = reply(map_(WWID, group(path("sda"), path("sdb", "failed", "faulty")), name="data", vend="ACME", prod="X  "))
FAILED = reply(map_(WWID, group(path("sda", "failed", "faulty")), queueing="12 sec"), map_("2", group(path("sdb"))))


@pytest.fixture
def saved(tmp_path: Path) -> Path:
    return tmp_path / "maps.json"


@pytest.mark.parametrize(
    ("text", "code", "answer"),
    [
        pytest.param(OPTIMAL, 0, "maps", id="optimal"),
        pytest.param(DEGRADED, 1, "maps", id="degraded"),
        pytest.param(FAILED, 2, "maps", id="failed"),
        pytest.param(reply(), 0, "no-maps", id="no maps"),
        pytest.param(b"", 3, "not-responding", id="empty"),
        pytest.param(b"timeout\n", 3, "not-responding", id="timeout"),
        pytest.param(b"fail\n", 3, "not-responding", id="fail"),
        pytest.param(help_text(), 3, "not-responding", id="help"),
        pytest.param(OPTIMAL[:300], 3, "not-responding", id="cut"),
        pytest.param(b"multipathd> " + OPTIMAL + b"multipathd> ", 0, "maps", id="interactive"),
        pytest.param(bytes(range(256)) * 40, 3, "not-responding", id="binary"),
        pytest.param(b"[" * 100_000, 3, "not-responding", id="deep"),
    ],
)
@pytest.mark.parametrize("output", ["table", "json", "yaml", "wire"])
def test_each_result_has_its_exit_code_in_every_format(
    saved: Path, text: bytes, code: int, answer: str, output: str
) -> None:
    saved.write_bytes(text)
    ran = run("inspect", str(saved), "-o", output)
    assert ran.code == code
    if output == "json":
        found = json.loads(ran.out)
        assert list(found) == ["answer", "reason", "maps"]
        assert found["answer"] == answer
        assert (found["reason"] is None) == bool(found["maps"]) == (answer == "maps")
    elif output == "table" and answer != "maps":
        assert ran.out.startswith(f"{answer}: ")
    elif output == "wire":
        assert (ran.out == "") == (answer == "not-responding")
        assert ("nothing would be published" in ran.err) == (answer == "not-responding")


def test_json_has_everything_about_a_map(saved: Path) -> None:
    saved.write_bytes(DEGRADED)
    (found,) = json.loads(run("inspect", str(saved), "-o", "json").out)["maps"]
    (groups,) = [found.pop("path-groups")]
    assert found == {
        "wwid": WWID,
        "alias": "data",
        "health": "degraded",
        "flags": ["single-domain"],
        "paths-active": 1,
        "paths-total": 2,
        "paths-standby": 0,
        "paths-expected": None,
        "nvme": None,
        "queueing": None,
        "size": None,
        "transport": None,
        "device": "dm-0",
        "vendor": "ACME",
        "product": "X",
        "other-lun": False,
        "hold": None,
        "io-errors": False,
        "stalled": False,
        "size-zero": False,
        "label": None,
        "name": None,
    }
    assert [group["state"] for group in groups] == ["active"]
    assert groups[0]["paths"][1] == {
        "path": "sdb",
        "state": "down",
        "dm": "failed",
        "checker": "faulty",
        "device": "running",
        "priority": 50,
        "initiator": "192.0.2.1",
        "target": None,
        "hctl": None,
        "marginal": False,
        "meaning": "the device does not respond to the path checker",
        "remedy": groups[0]["paths"][1]["remedy"],
        "initiator-name": None,
        "target-name": None,
    }


def test_the_wire_form_is_exact(saved: Path) -> None:
    saved.write_bytes(FAILED)
    ran = run("inspect", str(saved), "--output", "wire", "--time", "1751546766")
    assert ran.out == (
        '{"maps":{"2":{"paths-active":1,"paths-total":1,"state":"optimal"},'
        f'"{WWID}":{{"paths-active":0,"paths-total":1,"state":"failed"}}}},"time":1751546766}}\n'
    )


def test_the_wire_form_of_no_maps_has_none(saved: Path) -> None:
    saved.write_bytes(reply())
    assert run("inspect", str(saved), "-o", "wire", "--time", "0").out == '{"maps":{},"time":0}\n'


def test_yaml_equals_json(saved: Path) -> None:
    hostile = 'a"b\\c: #\x1b[31m\u2028\U0001f9f1\x85 yes'
    saved.write_bytes(reply(map_(hostile, group(path("sda", "failed", "faulty")), name=hostile), map_("1e5")))
    as_json, as_yaml = (run("inspect", str(saved), "-o", form).out for form in ("json", "yaml"))
    assert yaml.safe_load(as_yaml) == json.loads(as_json)


def test_the_table_has_the_worst_first_and_a_countdown_with_its_flag(saved: Path) -> None:
    saved.write_bytes(FAILED)
    head, first, second = run("inspect", str(saved)).out.splitlines()
    assert head.split() == ["HEALTH", "PATHS", "LUN", "WWID", "SIZE", "TRANSPORT", "PROBLEMS"]
    assert first.split(maxsplit=6) == [
        "failed",
        "0/1",
        "-",
        WWID,
        "?",
        "?",
        "I/O is queued for about 12 s more, then fails",
    ]
    assert second.split(maxsplit=6) == ["optimal", "1/1", "-", "2", "?", "?", "single point of failure"]


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_a_saved_session_reads_like_the_reply(encoding):
    session = f"root@a:~# multipathd show maps json\n{DEGRADED.decode()}\n{{a}} root@a:~# ".replace("\n", "\r\n")
    clean, found = (run("inspect", "-", "-o", "json", stdin=each) for each in (DEGRADED, session.encode(encoding)))
    assert (found.code, found.out) == (1, clean.out)


def test_a_part_of_a_file_is_never_taken_for_all_of_it():
    for text in (OPTIMAL + FAILED, OPTIMAL + FAILED[:300], FAILED[300:] + OPTIMAL, FAILED[:-200]):
        assert run("inspect", "-", stdin=text).code == 3


@pytest.mark.parametrize("limit", [20_000, 100_000])
def test_too_many_maps_are_rejected(limit):
    ran = run("inspect", "-", stdin=b'{"maps":[' + b"{}," * limit + b"{}]}")
    assert (ran.code, f"more than {limit} maps" in ran.out) == (3, True)


def test_a_dash_reads_standard_input() -> None:
    assert run("inspect", "-", stdin=DEGRADED).code == 1


async def test_it_works_as_a_process() -> None:
    ran = await spawn("inspect", "-", "-o", "wire", "--time", "5", stdin=OPTIMAL)
    assert (ran.code, ran.err) == (0, "")
    assert ran.out.endswith('"time":5}\n')


def test_a_missing_file_is_reported(tmp_path: Path) -> None:
    ran = run("inspect", str(tmp_path / "absent"))
    assert (ran.code, ran.out) == (3, f"not-responding: cannot read {tmp_path}/absent: no such file\n")


def test_a_directory_is_a_usage_error(tmp_path: Path) -> None:
    ran = run("inspect", str(tmp_path))
    assert (ran.code, ran.out) == (64, "")
    assert "is a directory" in ran.err


def test_a_file_that_is_too_long_is_rejected(saved: Path) -> None:
    with saved.open("wb") as file:
        file.truncate(33 << 20)
    ran = run("inspect", str(saved))
    assert ran.code == 3
    assert "more than 33554432 bytes" in ran.out


@pytest.mark.parametrize("time", ["-1", "soon", "1.5"])
def test_an_invalid_time_is_a_usage_error(saved: Path, time: str) -> None:
    saved.write_bytes(OPTIMAL)
    assert run("inspect", str(saved), "--time", time).code == 64
