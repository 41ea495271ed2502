from __future__ import annotations

import msgspec
import pytest

from pathfleet.core.maps import maps
from pathfleet.core.maps.health import Facts, KernelMap, Verdict, judge
from pathfleet.core.maps.listing import Answer, answer_of
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.maps.ports import Port
from tests.replies import Fields, group, map_, path, reply


def verdicts(*reported: Fields) -> tuple[Verdict, ...]:
    return tuple(judge(each, Facts()) for each in maps.decode(reply(*reported)))


GOOD = map_("1", group(path("sda"), path("sdb", "active", "ghost")))
BAD = map_("2", group(path("sdc"), path("sdd", "failed", "faulty"), pri=10), name="data", vend="ACME ", prod="##")
DEAD = map_("3", group(path("sde", "failed", "faulty")))


@pytest.mark.parametrize("daemon", [Daemon.NOT_RUNNING, Daemon.NOT_INSTALLED, Daemon.NOT_RESPONDING])
def test_a_daemon_without_maps_is_reported_with_its_reason(daemon: Daemon) -> None:
    assert answer_of(daemon, "why", (), Facts()) == Answer(daemon.value, "why", [])


def test_a_running_daemon_without_maps_is_reported_as_no_maps() -> None:
    assert answer_of(Daemon.RUNNING, None, (), Facts()) == Answer("no-maps", "multipathd has no maps", [])


def test_maps_are_sorted_by_health_then_by_name() -> None:
    found = answer_of(Daemon.RUNNING, None, verdicts(GOOD, BAD, DEAD, map_("0", group(path("sdx")))), Facts())
    assert [row.wwid for row in found.maps] == ["3", "2", "0", "1"]


def test_an_unknown_map_comes_after_maps_with_known_problems() -> None:
    unmanaged = judge(maps.decode(reply(map_("0")))[0], Facts(kernel={"0": KernelMap(4)}))
    found = answer_of(Daemon.RUNNING, None, [unmanaged, *verdicts(GOOD, BAD, DEAD)], Facts())
    assert [row.health for row in found.maps] == ["failed", "degraded", "unknown", "optimal"]


def test_a_row_has_an_alias_only_if_it_is_not_the_wwid() -> None:
    found = answer_of(Daemon.RUNNING, None, verdicts(GOOD, BAD), Facts())
    assert [(row.wwid, row.alias) for row in found.maps] == [("2", "data"), ("1", None)]


def test_vendor_and_product_have_no_padding_and_no_placeholder() -> None:
    (row,) = answer_of(Daemon.RUNNING, None, verdicts(BAD), Facts()).maps
    assert (row.vendor, row.product) == ("ACME", None)


def test_a_path_has_the_meaning_of_its_states_and_a_remedy() -> None:
    (row,) = answer_of(Daemon.RUNNING, None, verdicts(BAD), Facts()).maps
    usable, down = row.path_groups[0].paths
    assert (usable.state, usable.remedy) == ("usable", None)
    assert (down.state, down.dm, down.checker, down.meaning) == (
        "down",
        "failed",
        "faulty",
        "the device does not respond to the path checker",
    )
    assert down.remedy


def test_a_ghost_path_is_standby() -> None:
    (row,) = answer_of(Daemon.RUNNING, None, verdicts(GOOD), Facts()).maps
    assert [each.state for each in row.path_groups[0].paths] == ["usable", "standby"]
    assert row.paths_standby == 1


def test_a_path_has_the_ports_from_sysfs() -> None:
    facts = Facts(ports={"sda": Port("fc", "0x1", "0x2", "1:0:0:1")})
    (row,) = answer_of(Daemon.RUNNING, None, verdicts(GOOD), facts).maps
    first = row.path_groups[0].paths[0]
    assert (first.initiator, first.target, first.hctl) == ("0x1", "0x2", "1:0:0:1")


def test_an_answer_survives_encoding() -> None:
    found = answer_of(Daemon.RUNNING, None, verdicts(GOOD, BAD, DEAD), Facts())
    assert msgspec.json.decode(msgspec.json.encode(found), type=Answer) == found
