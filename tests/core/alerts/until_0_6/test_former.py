"""The ids and mutes that releases 0.3 and 0.4 have for a problem, so that a mixed cluster sends it once."""

import pytest
from msgspec.structs import replace

from pathfleet.core.alerts.conditions import Condition
from pathfleet.core.alerts.until_0_6.former import Former
from pathfleet.core.doctor.mutes import Affected, Mute
from pathfleet.core.fabric.san import Fabric
from pathfleet.core.facts.boot import left_out
from pathfleet.core.facts.boot.facts import Session
from pathfleet.core.facts.boot.outlook import Fate, Fault
from pathfleet.core.maps.health import Flag
from pathfleet.core.report.detail import MapDetail
from pathfleet.core.report.examination import Examination, marks
from pathfleet.core.report.fabric import Outage, digest
from tests.core.alerts.harmed import OFFLINE, cluster, node, report
from tests.core.examined import NOW
from tests.core.fabric import reports

GONE = "nvme-controller-gone"


def finding(name, nodes="a", luns=()):
    return Condition(name, name.partition(":")[0], "error", "Title", "", "", nodes=tuple(nodes), luns=tuple(luns))


def twins(minor, condition, *columns, others=(), mutes=()):
    return [*Former((0, minor), [condition, *others], cluster(*columns, mutes=mutes), Fabric()).twins(condition)]


@pytest.mark.parametrize(
    ("minor", "name", "nodes", "ids"),
    [
        pytest.param(3, f"{GONE}:cluster", "ab", [f"{GONE}:a", f"{GONE}:b"], id="0.3 has one for each node"),
        pytest.param(4, f"{GONE}:cluster-fc", "ab", [f"{GONE}:cluster"], id="0.4 has one for all transports"),
        pytest.param(4, f"{GONE}:cluster", "ab", [], id="0.4 agrees on several nodes"),
        pytest.param(4, f"{GONE}:a", "a", [], id="0.4 agrees on one node"),
        pytest.param(3, "size-differs:w", "a", ["size-differs:w"], id="0.3 ignores the acceptance"),
        pytest.param(4, "size-differs:w", "a", [], id="0.4 knows the acceptance"),
        pytest.param(3, "luns-failed:w", "a", [], id="0.3 agrees on a failed LUN"),
    ],
)
def test_a_finding_has_twins_only_if_the_release_treats_it_differently(minor, name, nodes, ids):
    found = twins(minor, finding(name, nodes, "w"), others=[finding("luns-failed:x", "cd")])
    assert [twin.id for twin in found] == ids


def test_in_0_3_the_lost_controller_of_each_node_has_its_own_title_and_mute():
    found = twins(3, finding(f"{GONE}:cluster", ["pve1", "pve2"]), mutes=(Mute(GONE, NOW + 9, "", "pve1"),))
    assert [("pve1" in twin.title, twin.muted) for twin in found] == [(True, True), (False, False)]


@pytest.mark.parametrize(("count", "alerts"), [(50, 50), (51, 0)], ids=["fifty", "one more"])
def test_0_3_has_an_alert_for_each_of_up_to_fifty_luns_on_slower_paths(count, alerts):
    assert len(twins(3, finding("luns-non-optimal:cluster", luns=map(str, range(count))))) == alerts


def test_the_alert_of_0_3_about_slower_paths_has_only_the_nodes_that_use_them():
    columns = node(details={"w": MapDetail((Flag.NON_PREFERRED_GROUP,))}), node(name="b", w=0)
    (twin,) = twins(3, finding("luns-non-optimal:cluster", "ab", "w"), *columns)
    assert (twin.id, twin.nodes) == ("luns-non-optimal:w", ("a",))


@pytest.mark.parametrize(
    ("columns", "found"),
    [
        pytest.param([node(had=report(w=4))], [("luns-missing:w", "error")], id="multipathd runs"),
        pytest.param([], [("luns-missing:w", "error")], id="an unknown node"),
        pytest.param([replace(node(had=report(w=4)), daemon="not-running")], [("daemon:a", "warning")], id="stopped"),
        pytest.param([replace(node(), daemon="not-running")], [], id="stopped before it had a map"),
    ],
)
def test_for_0_3_a_lun_without_a_map_is_missing_unless_multipathd_is_stopped(columns, found):
    assert [(twin.id, twin.severity) for twin in twins(3, finding("luns-without-map:w", luns="w"), *columns)] == found


@pytest.mark.parametrize(
    ("code", "nodes", "is_muted"),
    [("luns-missing", "ab", True), ("luns-missing", "a", False), ("luns-without-map", "ab", False)],
    ids=["on all nodes", "on one node", "by a code that it does not know"],
)
def test_0_3_mutes_a_lun_without_a_map_as_a_missing_one(code, nodes, is_muted):
    mute = Mute(code, NOW + 9, "", affected=(Affected(frozenset(nodes), frozenset("w")),))
    (twin,) = twins(3, finding("luns-without-map:w", "ab", "w"), mutes=(mute,))
    assert twin.muted is is_muted


def connected(pairs, profiles, examination=None, **more):
    """Return the node `a` with these connections, and the states of the paths of `w` and `x` over them."""
    told = reports.node("a", pairs, dict(zip("wx", profiles, strict=True)), of=digest(("w", "x")), **more)
    return node(fabric=replace(told.report, time=NOW), examination=examination)


def twins_of_causes(minor, column, *mutes):
    """Return by the id of each cause the ids of its twins, with whether they are muted."""
    fabric = Fabric()
    fabric.follow({"a": column}, NOW)
    found = [replace(finding(cause.id), kind=cause.kind, cause=cause.id) for cause in fabric.causes(NOW).causes]
    former = Former((0, minor), found, cluster(column, mutes=mutes), fabric)
    return {own.id: {twin.id: twin.muted for twin in former.twins(own)} for own in found}


def not_logged_in():
    session = Session("iscsi", "iqn.x", "10.1.0.1", "3260")
    fate = Fate(False, (Fault("manual", session=session),))
    had = left_out.Had(session, ("w",), awaited=True, faults=fate.faults)
    return Examination(1, not_logged_in=left_out.not_logged_in([had], lambda _: fate, marks))


def test_a_missing_login_is_a_lost_path_only_for_0_3():
    column = connected(reports.iscsi(), ("gu", "uu"), not_logged_in())
    assert twins_of_causes(3, column) == {"login:a": {"path:w@connection:a/10.1.0.9>iqn.x@10.1.0.1:3260": False}}
    assert twins_of_causes(4, column) == {"login:a": {}}


A1, A2, B2 = (f"array-port:array-{port}" for port in ("a1", "a2", "b2"))


@pytest.mark.parametrize("minor", [3, 4], ids=["0.3", "0.4"])
@pytest.mark.parametrize(
    ("paths", "found"),
    [
        pytest.param("uuuu", [], id="no path has failed"),
        pytest.param("duuu", [f"lun:w@{A1}"], id="its paths have failed"),
        pytest.param("uduu", [f"lun:w@{A2}"], id="it holds up other paths of the adapter"),
    ],
)
def test_of_a_port_that_hangs_older_releases_see_only_the_failed_paths(minor, paths, found):
    pairs = [(replace(port, host=f"host-{port.name}"), target) for port, target in reports.fc()]
    column = connected(pairs, (paths, paths), stalled=(0,), silent=(0,))
    assert [*twins_of_causes(minor, column)[f"stalled:{A1}"]] == found


def test_each_port_that_hangs_has_only_its_own_failed_paths():
    found = twins_of_causes(4, connected(reports.fc(), ("duuu", "uuud"), silent=(0, 3)))
    assert {name: [twin.partition("@")[0] for twin in own] for name, own in found.items()} == {
        f"stalled:{A1}": ["path:w"],
        f"stalled:{B2}": ["path:x"],
    }


def test_a_dead_port_keeps_its_id_and_its_mute_beside_one_that_hangs():
    column = connected(reports.fc(), ("duud", "duud"), silent=(0,), down=(3,))
    found = twins_of_causes(4, column, Mute("part-down", NOW + 9, "", B2))
    assert found == {B2: {B2: True}, f"stalled:{A1}": {f"lun:w@{A1}": False}}


def with_port(name, link, **more):
    """Return a node whose first port has this link since long before its report."""
    down = (0, 1) if link == "down" else ()
    luns = dict.fromkeys("wx", "dduu" if down else "uuuu")
    outages = (Outage(down, NOW - 100),) if down else ()
    testimony = reports.node(name, reports.fc(link), luns, down=down, of=digest(("w", "x")), outages=outages)
    return node(name=name, fabric=replace(testimony.report, time=NOW, watched=NOW - 900), **more)


@pytest.mark.parametrize(
    ("reporting", "last_link", "ours", "theirs"),
    [("a", "down", ["switch:A/1"], "host-port:a/a"), ("ab", "up", ["host-port:a/a", "host-port:b/a"], "switch:A/1")],
)
def test_0_5_chooses_a_cause_without_the_last_reports(reporting, last_link, ours, theirs):
    columns = [*(with_port(name, "down") for name in reporting), with_port("c", last_link, **OFFLINE)]
    fabric = Fabric()
    fabric.follow({column.node: column for column in columns}, NOW)
    causes = [cause for cause in fabric.causes(NOW).causes if cause.id in ours]
    conditions = [replace(finding(cause.id), kind=cause.kind, cause=cause.id) for cause in causes]
    former = Former((0, 5), conditions, cluster(*columns, *causes), fabric)
    assert [twin.id for condition in conditions for twin in former.twins(condition)] == [theirs] * len(ours)
