"""Mail to root leaves an alert to Proxmox VE only while its reports show the same failure."""

from __future__ import annotations

from collections.abc import Collection
from typing import Any

import pytest
from msgspec.structs import replace

from pathfleet.core.alerts import record
from pathfleet.core.alerts.conditions import heir, of_problems
from pathfleet.core.alerts.decision import follow
from pathfleet.core.alerts.proxmox_notifications import is_notified
from pathfleet.core.alerts.routes import LOCAL_ROOT, PROXMOX, Route
from pathfleet.core.alerts.situation import Now
from pathfleet.core.doctor.problems.outputs import Concerned
from pathfleet.core.report import report
from pathfleet.core.view.view import View
from pathfleet.lab.fabric import san_file
from tests.core.fabric.san import TOPOLOGIES, Fault, San
from tests.proxmox import status

SAN = san_file.load(TOPOLOGIES["one-switch"])
NODES = tuple(host.name for host in SAN.hosts)
ROUTES = {"root": Route(LOCAL_ROOT), "chat": Route("json://chat.example.com")}
WWID = San(SAN).fabric.lun("lun1").wwid
EVERYWHERE = [Fault("unmap", node, "lun1") for node in NODES]


class Cluster:
    """Three nodes with Proxmox VE 9.3. It manages the LUN on the nodes `managed`; `more` is in all its reports."""

    def __init__(self) -> None:
        self.managed: Collection[str] = NODES
        self.upgraded: Collection[str] = NODES
        self.more: dict[str, Any] = {}
        self.as_state: str | None = None
        self.hangs = False
        self.record = record.Record()
        self._view, self._time, self._theirs = View(), 1_797_487_200, dict[str, bytes]()
        self._view.online = dict.fromkeys(NODES, True)
        self.run(10)

    def run(self, seconds: int, faults: Collection[Fault] = ()) -> dict[str, list[str]]:
        """Return the events of the messages that each route gets in this time."""
        san, view, known = San(SAN, faults), self._view, len(self.record.messages)
        for self._time in range(self._time + 10, self._time + seconds + 1, 10):  # noqa: B020 - the clock goes on
            view.take({node: self._values(san, node) for node in NODES})
            view.update(self._time)
            found = of_problems(view.problems(self._time), view.examined(self._time))
            now = Now(self._time, found, ROUTES, heir=lambda name, of=found: heir(name, of, view.fabric.successor))
            now = replace(now, notifying=frozenset(self.upgraded))
            self.record = record.decode(record.encode(follow(self.record, now)))
        return {name: [each.event for each in self.record.messages[known:] if name in each.to] for name in ROUTES}

    def _values(self, san: San, node: str) -> dict[str, bytes]:
        values = san.values(node, self._time)
        if node not in self.upgraded:
            return values
        own = report.decode(values, report.KEY)
        assert own
        lun = {"wwid": WWID, "state": self.as_state or own.maps[WWID].state}
        if not self.hangs:
            self._theirs[node] = status.value(self._time, [lun] if node in self.managed else [], **self.more)
        return {**values, report.OWN_KEY: values[report.KEY], report.KEY: self._theirs[node]}


def test_a_failure_that_proxmox_shows_on_each_node_is_left_to_it() -> None:
    cluster = Cluster()
    assert cluster.run(300, EVERYWHERE) == {"root": [], "chat": ["begin"]}
    assert cluster.run(200) == {"root": [], "chat": ["end"]}


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("managed", ()),
        ("managed", NODES[1:]),
        ("upgraded", NODES[1:]),
        ("more", {"scope_unknown": 1}),
        ("more", {"error": "multipathd is not running or does not respond"}),
        ("as_state", "degraded"),
        ("as_state", "missing"),
        ("hangs", True),
    ],
)
def test_a_failure_that_proxmox_does_not_notify_about_is_sent(name: str, value: object) -> None:
    cluster = Cluster()
    setattr(cluster, name, value)
    assert cluster.run(60, EVERYWHERE) == {"root": ["begin"], "chat": ["begin"]}
    assert cluster.run(200) == {"root": ["end"], "chat": ["end"]}


def test_a_failure_that_spreads_beyond_the_reports_is_sent_with_its_end() -> None:
    cluster = Cluster()
    cluster.managed = NODES[:2]
    assert cluster.run(200, EVERYWHERE[:2])["root"] == []
    assert cluster.run(200, EVERYWHERE)["root"] == ["begin"]
    assert cluster.run(200)["root"] == ["end"]


@pytest.mark.parametrize("by_release_0_3", [False, True])
def test_a_failure_is_sent_with_its_end_once_the_reports_are_stale(*, by_release_0_3: bool) -> None:
    cluster = Cluster()
    assert cluster.run(60, EVERYWHERE) == {"root": [], "chat": ["begin"]}
    if by_release_0_3:
        alerts = {name: replace(each, is_left=False) for name, each in cluster.record.alerts.items()}
        cluster.record = replace(cluster.record, alerts=alerts)
    cluster.hangs = True
    assert cluster.run(400, EVERYWHERE) == {"root": ["begin"], "chat": []}
    assert cluster.run(200) == {"root": ["end"], "chat": ["end"]}
    assert len({each.id for each in cluster.record.messages}) == 3


def test_a_report_that_is_one_cycle_behind_causes_no_repetition() -> None:
    cluster = Cluster()
    assert cluster.run(60, EVERYWHERE)["root"] == []
    cluster.as_state = "optimal"
    assert cluster.run(20, EVERYWHERE)["root"] == []
    cluster.as_state = None
    assert cluster.run(200, EVERYWHERE)["root"] == []


def test_a_warning_that_was_sent_and_an_error_that_was_left_out_do_not_hide_what_follows() -> None:
    cluster, path = Cluster(), [Fault("unavailable", "array-ct1", "lun1")]
    cluster.as_state = "optimal"
    assert cluster.run(200, path)["root"] == ["begin"]
    cluster.as_state = None
    assert cluster.run(200, EVERYWHERE) == {"root": [], "chat": ["begin"]}
    cluster.hangs = True
    assert cluster.run(400, EVERYWHERE) == {"root": ["begin"], "chat": []}


@pytest.mark.parametrize("url", [LOCAL_ROOT, PROXMOX])
@pytest.mark.parametrize("between", ["degraded", "optimal"])  # the second, if the kernel has removed the failed paths
@pytest.mark.parametrize(("first", "pause"), [(200, 200), (10, 200), (200, 20)])
def test_only_the_first_failure_since_all_paths_worked_is_left_out(
    url: str, between: str, first: int, pause: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(ROUTES, "root", Route(url))
    cluster = Cluster()
    assert cluster.run(first, EVERYWHERE)["root"] == []
    cluster.as_state = between
    cluster.run(pause, [Fault("unavailable", "array-ct1", "lun1")])
    cluster.as_state = None
    assert cluster.run(200, EVERYWHERE)["root"] == ["begin"]
    assert cluster.run(200)["root"] == ["end"]
    assert (cluster.record.failed, cluster.record.recovering) == ({}, {})
    assert cluster.run(200, EVERYWHERE) == {"root": [], "chat": ["begin"]}


def test_a_failure_that_ends_on_one_node_is_no_second_one_on_the_others() -> None:
    cluster = Cluster()
    assert cluster.run(200, EVERYWHERE)["root"] == []
    assert cluster.run(200, EVERYWHERE[1:])["root"] == []


FAILED, DEGRADED = {"wwid": "W", "state": "failed"}, {"wwid": "W", "state": "degraded"}
NAMESPACE = {**FAILED, "native": 1}


def examined_with(lun, **more):
    view, time = View(), 1_797_487_200
    view.online = {"a": True}
    view.take({"a": {report.KEY: status.value(time, [lun], **more)}})
    view.update(time)
    return view.examined(time)


@pytest.mark.parametrize(
    ("effect", "lun", "more", "is_left"),
    [
        pytest.param("fewer-paths", DEGRADED, {}, True, id="fewer paths of a degraded LUN"),
        pytest.param("fewer-paths", FAILED, {}, True, id="fewer paths of a failed LUN"),
        pytest.param("stalled", FAILED, {}, False, id="an effect that it does not know"),
        pytest.param("no-path", NAMESPACE, {}, True, id="a failed namespace"),
        pytest.param("no-path", NAMESPACE, {"error": "no multipathd"}, True, id="a namespace without multipathd"),
        pytest.param("no-path", NAMESPACE, {"namespaces_unknown": 1}, False, id="it cannot read its namespaces"),
    ],
)
def test_proxmox_notifies_if_it_knows_a_state_that_is_as_bad(effect, lun, more, is_left):
    assert is_notified([(effect, Concerned(("a",), ("W",), ""))], examined_with(lun, **more)) == is_left


@pytest.mark.parametrize(
    "other",
    [
        pytest.param(Concerned(("a",), ("X",), ""), id="another LUN"),
        pytest.param(Concerned(("b",), ("W",), ""), id="an unknown node"),
    ],
)
def test_one_failure_that_proxmox_does_not_show_is_enough_for_a_message(other):
    assert not is_notified([("no-path", other), ("no-path", Concerned(("a",), ("W",), ""))], examined_with(FAILED))
