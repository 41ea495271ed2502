"""The commands of a simulated multipathd, with the replies of each release."""

from __future__ import annotations

from pathlib import Path

import pytest

from pathfleet.core.maps import maps
from pathfleet.errors import CannotTell
from tests.lab.bench import SMALL, Bench

VERSIONS = ("0.8.5", "0.9.4", "0.11.1", "0.14.3")


def of(version: str, more: str = "", files: Path | None = None) -> Bench:
    return Bench(SMALL.replace("0.9.4", version) + more, files)


@pytest.mark.parametrize("version", VERSIONS)
def test_each_release_reports_its_version_and_lists_its_maps(version: str) -> None:
    bench = of(version)
    assert maps.version_in(bench.ask("help")) == version
    assert len(bench.maps()) == 3
    assert (b"lun_hex" in bench.ask("show maps json")) is (version != "0.8.5")
    wwid = bench.map().uuid
    assert maps.decode(bench.ask(f"show map {wwid} json"))[0].uuid == wwid


@pytest.mark.parametrize(
    ("version", "failed", "denied"),
    [
        ("0.8.5", b"fail\n", b"permission deny: need to be root"),
        ("0.9.4", b"fail\n", b"permission deny: need to be root\n"),
        ("0.11.1", b"fail\ndevice not found\n", b"fail\npermission deny: need to be root\n"),
        ("0.14.3", b"fail\ndevice not found\n", b"fail\npermission deny: need to be root\n"),
    ],
)
def test_error_replies_depend_on_the_release(version: str, failed: bytes, denied: bytes) -> None:
    bench = of(version)
    assert bench.ask("show map nosuch json") == failed
    assert bench.ask("fail path sda", uid=1000) == denied
    assert (bench.ask("help", uid=1000) == denied) == (version == "0.8.5")
    assert maps.version_in(bench.ask("show help", uid=1000)) == version
    assert bench.ask("show daemon", uid=1000) == b"pid 1000 idle\n"
    prefix = b"fail\n" if denied.startswith(b"fail") else b""
    complaint = b"" if version == "0.8.5" else b"nonsense: not found\n"
    assert bench.ask("nonsense").startswith(prefix + complaint + b"multipath-tools v")


@pytest.mark.parametrize(
    ("failback", "old", "new"),
    [("immediate", "immediate", "immediate"), ("manual", "-", "manual"), ("10", ".......... 0/10", "deferred:10")],
)
def test_the_failback_text_depends_on_the_release(failback: str, old: str, new: str) -> None:
    for version, word in (("0.9.4", old), ("0.11.1", new)):
        bench = Bench(SMALL.replace("0.9.4", version).replace("no_path_retry = 6", f'failback = "{failback}"'))
        assert bench.ask("show maps json").count(f'"failback" : "{word}"'.encode()) == 3


def test_a_map_without_paths_counts_down_and_stops_queueing() -> None:
    bench = Bench()
    assert bench.map().queueing == "6 chk"
    bench.inflict("break", "array1", seconds=5)
    words = []
    for _ in range(4):
        words.append(bench.map().queueing)
        bench.passes(10)
    assert words == ["26 sec", "16 sec", "6 sec", "off"]
    assert bench.map().features == "0"
    bench.relieve("break", "array1")
    assert (bench.map().queueing, bench.map().features) == ("6 chk", "1 queue_if_no_path")


@pytest.mark.parametrize(("setting", "word"), [("fail", "off"), ("queue", "on")])
def test_a_map_can_queue_indefinitely_or_fail_at_once(setting: str, word: str) -> None:
    bench = Bench(SMALL.replace("no_path_retry = 6", f'no_path_retry = "{setting}"'))
    assert bench.map().queueing == word
    bench.inflict("break", "array1")
    assert bench.map().queueing == word


def test_without_no_path_retry_the_queueing_is_a_dash() -> None:
    assert Bench(SMALL.replace("no_path_retry = 6", "")).map().queueing == "-"


def test_queueing_is_disabled_and_restored_by_command() -> None:
    bench = Bench(SMALL.replace("no_path_retry = 6", 'no_path_retry = "queue"'))
    wwid = bench.map().uuid
    assert bench.ask(f"disablequeueing map {wwid}") == b"ok\n"
    assert (bench.map().queueing, bench.map().features) == ("off", "0")
    assert bench.ask("restorequeueing maps") == b"ok\n"
    assert (bench.map().queueing, bench.map().features) == ("on", "1 queue_if_no_path")


def test_a_path_failed_by_command_stays_failed_until_it_is_reinstated() -> None:
    bench = Bench()
    assert bench.ask("fail path sda") == b"ok\n"
    bench.passes(60)
    assert bench.verdict().active == 3
    assert bench.ask("reinstate path sda") == b"ok\n"
    bench.passes(30)
    assert bench.verdict().active == 4


def test_a_command_marks_a_path_as_marginal() -> None:
    bench = Bench()
    bench.ask("setmarginal path sda")
    bench.passes(60)
    assert b'"marginal_st" : "marginal"' in bench.ask("show maps json")
    bench.ask("unsetmarginal path sda")
    assert b'"marginal_st" : "marginal"' not in bench.ask("show maps json")


def test_only_a_closed_map_can_be_removed_and_added_again() -> None:
    bench = of("0.11.1")
    wwid = bench.map().uuid
    assert bench.ask(f"del map {wwid}") == b"fail\nmap or partition in use\n"
    bench.inflict("unused", "vm1", seconds=0)
    assert bench.ask(f"del map {wwid}") == b"ok\n"
    assert len(bench.maps()) == 2
    assert bench.ask(f"add map {wwid}") == b"ok\n"
    assert len(bench.maps()) == 3


def test_a_path_can_be_removed_and_added_again() -> None:
    bench = Bench()
    bench.ask("del path sda")
    assert bench.verdict().total == 3
    bench.ask("add path sda")
    assert bench.verdict().total == 4


def test_strings_are_printed_raw() -> None:
    bench = Bench(SMALL.replace('name = "array1"', """name = "array1", vendor = 'A"B\\C'"""))
    assert b'"vend" : "A"B\\C",' in bench.ask("show maps json")
    assert bench.map().vend == 'A"B\\C'


def test_a_rejected_command_does_not_look_like_an_empty_list() -> None:
    with pytest.raises(CannotTell):
        maps.decode(Bench().ask("show mapz json"))
