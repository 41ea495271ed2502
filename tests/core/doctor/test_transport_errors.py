"""Which transport errors keep coming, and which belong to another problem."""

import pytest
from msgspec.structs import replace

from pathfleet.core.doctor.transport_errors import matches
from pathfleet.core.report.fabric import Outage
from tests.core.doctor.logged import audit, in_minutes, log, with_agents
from tests.core.doctor.published import cause
from tests.core.fabric.reports import NOW
from tests.core.fabric.small_cluster import column
from tests.core.tables import table

#: The first connection of a node.
CONNECTION = {"initiator": "a", "target": "array-a1", "luns": ("lun",)}
TIMEOUTS = in_minutes("command-timeout", range(6), **CONNECTION)
PORT_DOWN = cause("host-port:n1/a", "lun", nodes=("n1",), ports=("a",))
STALL = replace(PORT_DOWN, id="stalled:host-port:n1/a")


def kinds(examined):
    return [match.key for match in matches(examined)]


def logging(*events, name="n1", **reported):
    return column(name, log=log(*events), reported=reported)


@pytest.mark.parametrize(
    ("kind", "minutes"),
    [("frames-damaged", 3), ("nvme-digest-error", 3), ("link-down", 5), ("command-timeout", 6), ("device-reset", 6)],
)
def test_each_kind_warns_from_its_number_of_minutes(kind, minutes):
    assert kinds(with_agents(logging(in_minutes(kind, range(minutes), **CONNECTION)))) == [kind]
    assert kinds(with_agents(logging(in_minutes(kind, range(minutes - 1), count=5000, **CONNECTION)))) == []


@table(
    ("minutes_ago", "warns"),
    {
        "three within a quarter of an hour": ([0, 7, 14], True),
        "three within a longer time": ([0, 7, 15], False),
        "six within an hour": ([0, 10, 20, 30, 40, 50], True),
        "five within an hour": ([0, 10, 20, 30, 40], False),
        "six with a long pause": ([0, 10, 20, 36, 46, 56], False),
        "the last was 15 minutes ago": ([15, 16, 17], True),
        "the last was 16 minutes ago": ([16, 17, 18], False),
    },
)
def test_when_damaged_frames_keep_coming(minutes_ago, warns):
    assert bool(kinds(with_agents(logging(in_minutes("frames-damaged", minutes_ago, **CONNECTION))))) == warns


@table(
    "events",
    {
        "a local disk": [in_minutes("command-timeout", range(6))],
        "a device that had the name earlier": [replace(TIMEOUTS, is_former=True)],
        "half of the minutes at each port": [
            in_minutes("command-timeout", range(3), initiator="a"),
            in_minutes("command-timeout", range(3, 6), initiator="b"),
        ],
        "one reset of each new disk": [in_minutes("device-reset", [n], f"sd{n}", **CONNECTION) for n in range(9)],
        "paths of a detached LUN": [in_minutes("path-failed", range(6), **CONNECTION)],
    },
)
def test_errors_that_never_count(events):
    assert kinds(audit(logging(*events))) == []


@table(
    ("other", "warns"),
    {
        "its port is down": (PORT_DOWN, False),
        "its target port is down": (replace(PORT_DOWN, ports=("array-a1",)), False),
        "another port is down": (replace(PORT_DOWN, ports=("b",)), True),
        "a port of another node": (replace(PORT_DOWN, nodes=("n2",)), True),
        "that is only information": (replace(PORT_DOWN, severity="info"), True),
        "its port is in maintenance": (replace(PORT_DOWN, severity="info", maintenance=1), False),
        "its LUN is not served": (cause("lun:lun", "lun", nodes=("n1",)), False),
        "another LUN is not served": (cause("lun:other", "other", nodes=("n1",)), True),
        "a stall that may end before its alert": (replace(STALL, since=NOW - 119), True),
        "a long stall": (replace(STALL, since=NOW - 120), False),
    },
)
def test_errors_do_not_count_if_another_problem_covers_them(other, warns):
    assert bool(kinds(with_agents(logging(TIMEOUTS), causes=(other,)))) == warns


@table(
    ("reported", "warns"),
    {
        "an outage of the connection": ({"outages": (Outage((0,), NOW - 240, NOW - 200),)}, False),
        "an outage of another connection": ({"outages": (Outage((1, 2), NOW - 240, NOW - 200),)}, True),
        "an earlier outage": ({"outages": (Outage((0,), NOW - 900, NOW - 420),)}, True),
        "a long stall": ({"stalls": (Outage((0,), NOW - 120, NOW),)}, False),
        "a short stall": ({"stalls": (Outage((0,), NOW - 119, NOW),)}, True),
    },
)
def test_an_agent_leaves_out_the_minutes_of_an_outage_or_a_long_stall(reported, warns):
    assert bool(kinds(with_agents(logging(TIMEOUTS, **reported)))) == warns


def test_a_kind_is_one_problem_with_all_its_nodes():
    (match,) = matches(with_agents(logging(TIMEOUTS), logging(TIMEOUTS, name="n2"), logging(name="n3")))
    assert (match.key, match.subject, match.nodes) == ("command-timeout", "cluster", ("n1", "n2"))


def test_a_port_appears_only_under_the_kind_that_explains_it_best():
    damaged = in_minutes("frames-damaged", range(3), **CONNECTION)
    (match,) = matches(with_agents(logging(TIMEOUTS, damaged)))
    assert (match.key, match.subject) == ("frames-damaged", "n1")
    assert [(event.kind, event.count) for event in match.evidence.events] == [
        ("frames-damaged", 3),
        ("command-timeout", 6),
    ]


@pytest.mark.parametrize(("second_target", "is_named"), [("array-a1", True), ("array-a2", False)])
def test_the_title_blames_a_target_port_only_if_all_messages_name_it(second_target, is_named):
    (match,) = matches(with_agents(logging(TIMEOUTS, replace(TIMEOUTS, device="sdb", target=second_target))))
    assert ("array-a" in match.wording.title) == is_named
    assert [event.count for event in match.evidence.events] == [12]
