"""Decommissioning cannot be undone, so it needs paths that the kernel has removed, and nothing that expects them."""

import pytest
from msgspec.structs import replace

from pathfleet.core.doctor import accepting
from pathfleet.core.doctor.diagnosis import problems
from pathfleet.core.doctor.mutes import LOWERED, Mute
from pathfleet.core.maps.nvme import Association
from pathfleet.core.matrix.column import Published
from pathfleet.core.matrix.expectation import Expected
from pathfleet.core.report.detail import MapDetail
from pathfleet.core.report.examination import marks
from pathfleet.core.report.fabric import Outage
from pathfleet.core.report.nvme import NvmeInfo
from pathfleet.core.report.report import MapReport, Report
from pathfleet.core.storage.storagecfg import Unfit
from tests.core.doctor.logged import with_agents
from tests.core.fabric.reports import NOW, fc
from tests.core.fabric.small_cluster import HAD_LUN, INFO, PORT_A, column, followed, running, unplugged
from tests.core.tables import table

LUN = frozenset(["lun"])
FEWER = {"lun": MapDetail(("below-expected",), expected=4)}


def sessions(*states):
    return {"nexuses": tuple((place // 2, place, state) for place, state in enumerate(states))}


def thinned(name="n1", active=2, **more):
    """Return a node that has two of its four paths left, and tells no ports."""
    report = Report({"lun": MapReport("optimal" if active else "failed", active, 2)}, NOW)
    return column(name, report=report, details=FEWER, fabric=None, **more)


#: The kernel has removed the paths of port `a`.
PORT_GONE = column(
    luns={"lun": "gguu"},
    pairs=fc("down"),
    report=Report({"lun": MapReport("optimal", 2, 2)}, NOW),
    details=FEWER,
    reported=sessions("gone", "gone", "up", "up"),
)
PORT_DOWN = unplugged(reported=sessions("down", "down", "up", "up"))
LUN_GONE = column(luns={}, had=HAD_LUN, fabric=None, users=running("VM 101"))


def cluster(*columns, work_on=(), **more):
    san = followed(*columns, work_on=work_on)
    return with_agents(*columns, causes=san.causes(NOW).causes, planned=san.planned, **more), san


def problem_with(code, examined):
    return next(problem for problem in problems(examined) if problem.code == code)


def planned(code, examined, san, action="decommission"):
    return accepting.plan(problem_with(code, examined), examined, san, None, "", date="", action=action)


@table(
    ("code", "node", "has_paths_left"),
    {
        "paths are gone": ("luns-below-expected", thinned(), True),
        "the paths of a port are gone": ("part-down", PORT_GONE, True),
        "the LUN is gone": ("luns-missing", LUN_GONE, False),
    },
)
def test_what_the_kernel_has_removed_can_be_decommissioned(code, node, has_paths_left):
    examined, san = cluster(node, column("n2"))
    plan = planned(code, examined, san)
    assert (plan.how, plan.luns) == ("baseline", {"n1": LUN})
    assert bool(plan.thinned) == has_paths_left
    acknowledgment = planned(code, examined, san, "acknowledge")
    assert (acknowledgment.how, acknowledgment.luns, acknowledgment.can_decommission) == ("mute", {}, True)


def test_the_plan_names_the_guest_whose_lost_lun_it_forgets():
    assert "VM 101" in " ".join(planned("luns-missing", *cluster(LUN_GONE)).change.changes)


@table(
    ("code", "situation", "reason"),
    {
        "paths have only failed": ("part-down", cluster(PORT_DOWN, column("n2")), "kernel has removed"),
        "a map has only failed": ("luns-failed", cluster(column(luns={"lun": "dddd"}, fabric=None)), "kernel has"),
        "a node is silent": ("node-not-reporting", cluster(column(online=False)), "kernel has removed"),
        "a storage expects the LUN": (
            "luns-missing",
            cluster(LUN_GONE, expectations={"lun": Expected(None, ("san",))}),
            "storage.cfg",
        ),
        "its entry expects the LUN": (
            "luns-missing",
            cluster(LUN_GONE, expectations={"lun": Expected(named=frozenset(["n1"]))}),
            "multipath.cfg",
        ),
        "its entry expects the paths": (
            "luns-below-expected",
            cluster(thinned(), expectations={"lun": Expected(paths=3)}),
            "paths-expected",
        ),
    },
)
def test_anything_else_can_only_be_acknowledged(code, situation, reason):
    with pytest.raises(Unfit, match=reason):
        planned(code, *situation)
    assert not planned(code, *situation, "acknowledge").can_decommission


def test_a_storage_of_other_nodes_is_no_obstacle():
    elsewhere = {"lun": Expected(frozenset(["n2"]), ("san",))}
    assert planned("luns-missing", *cluster(LUN_GONE, expectations=elsewhere)).luns == {"n1": LUN}


@pytest.mark.parametrize(("nodes", "is_refused"), [(["n1"], True), (["n2"], False)])
def test_no_paths_are_decommissioned_on_a_node_in_maintenance(nodes, is_refused):
    examined, san = cluster(thinned())
    problem = problem_with("luns-below-expected", examined)
    in_window = replace(examined, planned=replace(examined.planned, nodes=frozenset(nodes)))
    assert accepting.plan(problem, in_window, san, None, "", date="").can_decommission != is_refused


def test_nothing_is_decommissioned_while_the_windows_cannot_be_read():
    examined, san = cluster(thinned())
    san.plan(b"{")
    with pytest.raises(Unfit, match="windows"):
        planned("luns-below-expected", examined, san)


@table(
    ("named", "lowered_luns"),
    {"the node names its namespaces": (["eui.1"], {"eui.1"}), "they were too many": ([], {"eui.1", "eui.2"})},
)
def test_a_gone_controller_lowers_the_baseline_of_the_namespaces_that_lack_it(named, lowered_luns):
    report = Report(dict.fromkeys(["eui.1", "eui.2", "eui.3"], MapReport("optimal", 2, 2)), NOW)
    namespaces = Published(report, details=dict.fromkeys(["eui.1", "eui.2"], FEWER["lun"]))
    info = replace(INFO, nvme=NvmeInfo(1, given_up=(Association("tcp", "nqn.x", "10.0.0.1"),), lacking=marks(named)))
    node = column(luns={}, fabric=None, info=info, nvme=namespaces)
    assert planned("nvme-controller-gone", *cluster(node)).luns == {"n1": lowered_luns}


def test_a_flapping_component_is_marked_as_replaced():
    losses = tuple(Outage((0, 1), NOW - ago, NOW - ago + 10, unlinked=True) for ago in (300, 200, 100))
    plan = planned("part-unsteady", *cluster(column(reported={"outages": losses}), column("n2")))
    assert (plan.how, plan.problem.cause, plan.luns) == ("replaced", f"unsteady:{PORT_A}", {})


@table(
    ("code", "node", "needs_date"),
    {"a warning": ("luns-below-expected", thinned(), False), "an error": ("luns-missing", LUN_GONE, True)},
)
def test_only_an_error_needs_a_date(code, node, needs_date):
    assert planned(code, *cluster(node), "acknowledge").needs_date == needs_date


THINNED = cluster(thinned())
ACKNOWLEDGED = cluster(thinned(), mutes=(planned("luns-below-expected", *THINNED, "acknowledge").mute,))


@table(
    ("action", "before", "after", "is_done"),
    {
        "decommissioned": ("decommission", THINNED, cluster(column()), True),
        "the node still expects the paths": ("decommission", THINNED, THINNED, False),
        "an earlier acknowledgment completes nothing": ("decommission", ACKNOWLEDGED, ACKNOWLEDGED, False),
        "its LUN is now missing instead": ("decommission", THINNED, cluster(LUN_GONE), False),
        "it is missing on another node": (
            "decommission",
            THINNED,
            cluster(column(), replace(LUN_GONE, node="n2")),
            True,
        ),
        "the node has fallen silent": ("decommission", THINNED, cluster(column(online=False)), False),
        "acknowledged": ("acknowledge", THINNED, ACKNOWLEDGED, True),
        "the acknowledgment has not arrived": ("acknowledge", THINNED, THINNED, False),
    },
)
def test_done_needs_evidence(action, before, after, is_done):
    examined, _ = after
    remaining = accepting.remaining(planned("luns-below-expected", *before, action), problems(examined), examined)
    assert (remaining == []) == is_done


def lowered(known, node, origin):
    return accepting.with_following(known, {node: LUN}, "", None, origin)


def test_a_lower_baseline_acknowledges_what_follows_from_it_and_keeps_other_mutes():
    other = Mute("luns-below-peers", NOW + 600, "")
    kept, *following = lowered(lowered([other], "n1", "part-down:a"), "n2", "part-down:b")
    assert kept == other
    assert {"luns-below-peers", "no-optimized-path", "single-point-of-failure"} <= {mute.code for mute in following}
    assert len({mute.key for mute in following}) == len(following)
    for mute in following:
        assert (mute.subject, mute.accepted, mute.places) == (LOWERED, "warning", {"n1": LUN, "n2": LUN})


def test_an_undo_concerns_only_the_nodes_of_its_own_problem():
    mute = lowered(lowered([], "n1", "part-down:a"), "n2", "part-down:b")[0]
    assert accepting.accepted_as("part-down:a", mute) == {"part-down:a": {"n1": LUN}}
    assert accepting.accepted_as("part-down:c", mute) == {}
    on_n1 = problem_with("luns-below-expected", cluster(thinned())[0])
    assert accepting.withdrawn(mute, on_n1).places == {"n2": LUN}


def with_old_array(name="n1", *, state="down", old_lun=None, **more):
    """Return a node that has connections to a second array besides."""
    luns = {"lun": "uuuu----"} | ({"old": old_lun} if old_lun else {})
    nexuses = tuple((place // 2 % 2, place, "up" if place < 4 else state) for place in range(8))
    pairs = [*fc(), *fc(array="old")]
    report = Report({"lun": MapReport("optimal", 4, 4)} | ({"old": MapReport("failed", 0, 4)} if old_lun else {}), NOW)
    return column(name, luns, pairs=pairs, report=report, reported={"nexuses": nexuses}, **more)


def test_an_array_that_is_down_and_has_no_luns_is_forgotten():
    plan = planned("part-down", *cluster(with_old_array(), with_old_array("n2")))
    assert plan.ports == dict.fromkeys(["n1", "n2"], ("old-a1", "old-a2", "old-b1", "old-b2"))
    assert plan.luns == {}


@table(
    ("other", "reason"),
    {
        "a node has a LUN of it": (with_old_array("n2", old_lun="----dddd"), "still has LUNs"),
        "a node does not report": (with_old_array("n2", online=False), "may still use"),
        "a node still reaches it": (with_old_array("n2", state="up"), "kernel has removed"),
    },
)
def test_an_array_that_may_be_in_use_is_not_forgotten(other, reason):
    with pytest.raises(Unfit, match=reason):
        planned("part-down", *cluster(with_old_array(), other))
