"""What `maintenance end` waits for, and how it says so."""

import pytest
from msgspec.structs import replace

from pathfleet.core.maps.health import Flag
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.report.detail import MapDetail
from pathfleet.core.report.examination import mark
from pathfleet.core.report.fabric import Omission
from pathfleet.core.report.report import MapReport
from tests.core.fabric.reports import fc, iscsi, node, nvme
from tests.core.fabric.work import (
    ON_DEMAND,
    bonded,
    host,
    n1,
    n2,
    new_adapter,
    progress,
    silent,
    started,
    with_sessions,
)
from tests.core.tables import table

PATH = "n1 lacks the path from a to array-a1 for lun"
CONNECTION = "n1 lacks the connection from a to array-a1"
NO_REPORT = "n1 does not report all its paths"
PORT = "array-port:array-a1"


def texts(state):
    return [missing.text for missing in state.missing]


@table(
    ("before", "now", "missing"),
    {
        "down before the window": (n1(down=(0,)), n1(down=(0,)), [PATH]),
        "a failed path": (n1(), n1("duuu"), [PATH]),
        "a forgotten path": (n1(), n1("-uuu"), [PATH]),
        "a path of another part": (n1(), n1("u-uu"), []),
        "newly marginal": (n1(), n1("muuu"), [PATH]),
        "marginal as before": (n1("muuu"), n1("muuu"), []),
        "hanging": (n1(), n1(silent=(0,)), [f"{PATH}, because that path does not answer"]),
        "another path hangs": (n1(), n1("duuu", silent=(2,)), [PATH]),
        "rejecting": (
            n1(),
            replace(n1(), rejecting=f"{mark('lun')}=array-a1"),
            [f"{PATH}, because that path may reject requests (see `pathfleet doctor`)"],
        ),
        "a retired LUN": (n1(), node("n1", fc(), {"other": "-uuu"}), []),
        "all LUNs are gone": (n1(), node("n1", fc(), {}), [PATH]),
        "a forgotten node": (n1(), n2(), []),
        "a truncated report": (n1(), n1(cut=1), [NO_REPORT]),
        "an unused connection went down": (n1("-uuu"), n1("-uuu", down=(0,)), [CONNECTION]),
        "an unused connection stays down": (n1("-uuu", down=(0,)), n1("-uuu", down=(0,)), []),
        "a silent node without such paths": (n1("-uuu"), silent(n1("-uuu")), []),
    },
)
def test_every_expected_path_must_be_back(before, now, missing):
    assert texts(progress(started([before], PORT), [now])) == missing


def test_a_silent_node_does_not_hide_what_others_lack():
    window = started([n1(), n2()], PORT)
    broken = host(broken_daemon=Daemon.NOT_RUNNING)
    state = progress(window, [n1(cut=1), n2("duuu")], hosts=[broken])
    assert texts(state) == ["multipathd does not run on n1", PATH.replace("n1", "n2")]
    window = started([n1("-uuu"), n2("-uuu")], PORT)
    assert texts(progress(window, [n1("-uuu", down=(0,)), n2("-uuu", down=(0,), cut=1)])) == [CONNECTION]


def test_a_lun_without_a_map_is_named_once():
    state = progress(started([n1()], PORT), [n1("----")], hosts=[host(maps={})])
    assert texts(state) == [f"{PATH}, because the map is missing"]
    assert texts(progress(started([n1()], PORT), [n1("----", down=(0,))], hosts=[host(maps={})])) == [PATH]
    assert texts(progress(started([n1()], PORT), [n1("----")])) == [PATH]


@pytest.mark.parametrize(("down", "reason"), [((), ", because the map is suspended"), ((0,), "")])
def test_a_suspended_map_is_the_reason_once_the_connection_is_back(down, reason):
    suspended = host(details={"lun": MapDetail((Flag.SUSPENDED,))})
    assert texts(progress(started([n1()], PORT), [n1("duuu", down=down)], hosts=[suspended])) == [PATH + reason]


def test_luns_on_demand_and_luns_without_paths_may_need_any_connection():
    unused = [n1("-uuu", down=(0,))]
    assert texts(progress(started(unused, PORT), unused, notes=ON_DEMAND)) == [CONNECTION]
    assert texts(progress(started(unused, PORT), [n1("----", down=(0,))])) == [CONNECTION]


@table(
    ("link", "peers", "waits"),
    {
        "no sign of a fault": ("up", [n2()], False),
        "its own port has no link": ("down", [n2()], True),
        "a peer cannot reach the target": ("up", [n2("-uuu", down=(0,))], True),
        "that peer has no link": ("up", [node("n2", fc("down"), {}, down=(0, 1))], False),
        "another peer reaches it": ("up", [n2("-uuu", down=(0,)), node("n3", fc())], False),
    },
)
def test_a_vanished_connection_without_luns_is_awaited_only_if_a_port_is_down(link, peers, waits):
    state = progress(started([n1("-uuu")], PORT), [node("n1", fc(link)[1:]), *peers])
    assert (texts(state), list(state.unverified)) == (([CONNECTION], []) if waits else ([], [CONNECTION]))


@table(
    ("before", "now", "unverified"),
    {
        "after one that exists": (n1("u-uu"), node("n1", [fc()[0], *fc()[2:]]), 1),
        "with a missing path": (n1(), node("n1", fc()[1:]), 0),
        "on a silent node": (n1("-uuu"), silent(node("n1", fc()[1:])), 0),
    },
)
def test_which_vanished_connections_are_not_verified(before, now, unverified):
    assert len(progress(started([before], "fabric:A"), [now]).unverified) == unverified


@table(
    ("now", "missing"),
    {
        "it reaches the same targets": ([node("n1", new_adapter())], []),
        "a zone is wrong": ([node("n1", new_adapter()[1:])], [PATH]),
        "its connection is down": ([node("n1", new_adapter(), down=(0,))], [PATH]),
        "a LUN is not mapped to it": (
            [node("n1", new_adapter(), {"lun": "-uuu"})],
            [PATH.replace("from a", "from new")],
        ),
        "only another node has one": ([node("n1", fc()[1:]), n2()], [PATH]),
    },
)
def test_a_new_port_replaces_the_former_one(now, missing):
    assert texts(progress(started([n1()], "host-port:n1/a"), now)) == missing


@table(
    ("now", "waits"),
    {
        "up": (bonded(), False),
        "down": (bonded("down"), True),
        "not reported": (silent(bonded()), True),
        "no longer used": (node("n1", iscsi()), False),
    },
)
def test_a_member_of_a_bond_needs_its_link(now, waits):
    state = progress(started([bonded()], "interface:n1/eth0"), [now])
    assert [missing.initiator for missing in state.missing] == (["eth0"] if waits else [])


UNNAMED = (Omission("unnamed", 1),)
BELOW = {"lun": MapDetail((Flag.BELOW_EXPECTED,))}


@table(
    ("part", "report", "fields", "back", "expected"),
    {
        "all work": ("fabric:A", n1(omitted=UNNAMED), {"maps": {"lun": MapReport("optimal", 6, 6)}}, 4, 4),
        "one failed": ("fabric:A", n1(omitted=UNNAMED), {"maps": {"lun": MapReport("degraded", 5, 6)}}, 3, 4),
        "only a named one failed": (
            "fabric:A",
            n1("duuu", omitted=UNNAMED),
            {"maps": {"lun": MapReport("degraded", 5, 6)}, "details": BELOW},
            3,
            4,
        ),
        "the port of another node": ("host-port:n2/a", n1(omitted=UNNAMED), {"details": BELOW}, 0, 0),
        "too few after a reboot": ("node:n1", n1(), {"details": BELOW}, 4, 5),
        "no map after a reboot": ("node:n1", n1(), {"maps": {}}, 4, 5),
        "a map with only a name": ("node:n1", n1(), {"details": {"lun": MapDetail(name="data")}}, 4, 4),
        "too few for another reason": ("fabric:A", n1(), {"details": BELOW}, 2, 2),
    },
)
def test_the_counts_of_maps_show_paths_without_a_connection(part, report, fields, back, expected):
    nodes = [node("n0", fc(), {"lun": "--uu"}, cut=1), report, n2("--uu")]
    state = progress(started(nodes, part), nodes, hosts=[host(**fields)])
    assert (state.paths_back, state.paths) == (back, expected)
    assert sum(missing.paths for missing in state.missing) == expected - back


@pytest.mark.parametrize(("pattern", "waits"), [("uuuu", False), ("uu--", True), ("--uu", False), ("----", False)])
def test_a_node_waits_for_the_window_that_has_its_last_paths(pattern, waits):
    nodes = [n1(pattern)]
    state = progress(started(nodes, "node:n1"), nodes, others=[started(nodes, "fabric:A", id=2)])
    assert texts(state) == (
        ["n1 reaches lun only through components in another window, which must end first"] if waits else []
    )


@pytest.mark.parametrize(("has_window", "missing"), [(False, 1), (True, 0)])
def test_a_path_that_may_need_the_part_is_awaited_unless_another_window_takes_it(has_window, missing):
    pairs = fc(groups=(1, 2, None))
    nodes = [node("n1", pairs)]
    others = [started(nodes, "array-port:array-a3", id=2)] if has_window else []
    state = progress(started(nodes, "controller:array/1"), [node("n1", pairs, down=(2,))], others=others)
    assert len(state.missing) == missing


@pytest.mark.parametrize(
    ("pairs", "session", "reconnect"),
    [(nvme(), "gone", True), (nvme("iscsi"), "gone", True), (nvme(), "down", False), (iscsi(), "gone", False)],
)
def test_waiting_does_not_bring_back_an_nvme_controller(pairs, session, reconnect):
    before = node("n1", pairs)
    state = progress(started([before], "fabric:A"), [with_sessions(before, session, "up")])
    assert ("nvme connect" in state.summary) == reconnect


@pytest.mark.parametrize(("luns", "words"), [("xyz", "for x, y and z"), ("wxyz", "for 4 LUNs")])
def test_many_luns_are_counted(luns, words):
    nodes = [node("n1", fc(), dict.fromkeys(luns, "duuu"))]
    assert progress(started(nodes, PORT), nodes).progress.endswith(words)
