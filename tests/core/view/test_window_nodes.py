"""What stands against work on a node. `impact`, the list of all components and `maintenance start` agree."""

import pytest

from pathfleet.core.fabric.ha.plan import Obstacle
from pathfleet.core.fabric.impact.answer import AfterReboot, Impact
from pathfleet.core.fabric.windows import Window
from pathfleet.core.report import users
from pathfleet.core.report.users import GUEST, MOUNT, User, Users
from pathfleet.core.view.window_nodes import NodeCheck, document_with_answers, judged, unready, with_obstacles
from pathfleet.core.view.window_start import Work, check_work
from tests.core.fabric.published import NOW, values
from tests.core.fabric.san import Fault
from tests.core.tables import table
from tests.core.views import view_of

LUN = min(view_of(values(), NOW).fabric.columns["pve1"].maps)
VM = User(GUEST, "VM 100", frozenset([LUN]))
SRV = User(MOUNT, "/srv", frozenset([LUN]))


def unplugged(*nodes, ports=(0, 1)):
    return [Fault("break", f"{node}-hba{port}") for node in nodes for port in ports]


def cluster(faults=(), *, in_maintenance=(), off=(), **running):
    """Return the view of four nodes. `running` has the users of a node, or None if they are unknown."""
    published = values(faults)
    for node, of_node in published.items():
        listed = running.get(node, ())
        unseen = users.HIDEPID if listed is None else None
        of_node[users.KEY] = users.encode_report(Users(0, tuple(listed or ()), unseen=unseen, by_open_devices=True))
    view = view_of(published, NOW)
    view.online = {node: node not in off for node in published}
    windows = (Window(1, (f"node:{node}",), "", NOW, NOW + 600, "work") for node in in_maintenance)
    view.fabric.windows = tuple(map(view.fabric.completed, windows))
    view.update(NOW)
    return view


@table(
    ("faults", "state", "answer", "verdict"),
    {
        "empty": ((), {}, "yes", "yes"),
        "a mount": ((), {"pve1": [SRV]}, "yes", "stop-mounts"),
        "a guest": ((), {"pve1": [VM]}, "no", "move-guests"),
        "a guest elsewhere": ((), {"pve2": [VM]}, "yes", "yes"),
        "unknown guests": ((), {"pve1": None}, "cannot-tell", "check-guests"),
        "silent with a guest": ((), {"pve1": [VM], "off": ["pve1"]}, "cannot-tell", "check-guests"),
        "off, and its guest has moved": ((), {"pve1": [VM], "pve2": [VM], "off": ["pve1"]}, "yes", "yes"),
        "a peer without LUNs": (unplugged("pve2"), {"pve3": [VM]}, "no", "no"),
        "that and a guest": (unplugged("pve2"), {"pve1": [VM]}, "no", "no"),
        "a peer with fewer paths": (unplugged("pve2", ports=[0]), {"pve3": [VM]}, "yes", "yes"),
        "such a peer in a window": (unplugged("pve2"), {"pve3": [VM], "in_maintenance": ["pve2"]}, "yes", "yes"),
        "a peer that is off in a window": ((), {"off": ["pve2"], "in_maintenance": ["pve2"]}, "yes", "yes"),
        "both without LUNs": (unplugged("pve1", "pve2"), {"pve3": [VM]}, "yes", "yes"),
        "off beside a peer without LUNs": (unplugged("pve2"), {"pve3": [VM], "off": ["pve1"]}, "yes", "yes"),
    },
)
def test_all_outputs_give_one_answer_for_a_node(faults, state, answer, verdict):
    view = cluster(faults, **state)
    document = document_with_answers(view, NOW)
    checked = check_work(view, view.fabric, Work(("pve1",), 600, "work"), NOW)
    assert judged(view.fabric.impact(["pve1"]), view, NOW).answer == answer
    assert (document.answers["node:pve1"], document.verdicts["node:pve1"]) == (answer, verdict)
    assert (checked.answer.answer, bool(checked.obstacles)) == (answer, answer != "yes")


def test_guests_do_not_change_the_grade_of_a_switch():
    view = cluster(pve1=[VM], pve2=None)
    assert judged(view.fabric.impact(["switch:A/1"]), view, NOW).answer == "without-spare"


@table(
    ("fields", "state", "is_refused"),
    {
        "a LUN that it needs": ({"luns": (LUN,), "is_total": True}, {"pve2": [VM]}, True),
        "a LUN that nothing needs": ({"luns": (LUN,), "is_total": True}, {}, False),
        "a mount": ({"is_total": True}, {}, True),
        "some paths": ({"luns": (LUN,)}, {"pve2": [VM]}, False),
        "on a node that is off": ({"is_total": True}, {"off": ["pve1"]}, False),
    },
)
def test_a_loss_by_a_reboot(fields, state, is_refused):
    view = cluster(**state)
    loss = AfterReboot("pve1", "after a reboot, it is gone", "Repair it.", **fields)
    check = NodeCheck(view, view.fabric, NOW)
    assert bool(check.obstacles(["node:pve1"], [loss]).of_reboot) == is_refused
    assert not check.obstacles(["node:pve3"], [loss]).of_reboot


@pytest.mark.parametrize(
    ("by_paths", "obstacles", "summary"),
    [
        ("yes", [], "Paths."),
        ("without-spare", ["cannot-tell"], "Cannot tell: cannot-tell."),
        ("yes", ["cannot-tell", "no"], "No, because no."),
        ("cannot-tell", ["no"], "No, because no."),
        ("no", ["cannot-tell"], "Paths."),
    ],
)
def test_the_worst_reason_decides(by_paths, obstacles, summary):
    impact = Impact(("node:pve1",), by_paths, summary="Paths.")
    assert with_obstacles(impact, [Obstacle(answer, f"{answer}. Remedy") for answer in obstacles]).summary == summary


@table(
    ("faults", "state", "is_known"),
    {
        "ready": ((), {}, set()),
        "a dead port": (unplugged("pve1", ports=[0]), {}, {True}),
        "silent": ((), {"off": ["pve1"]}, {False}),
    },
)
def test_a_window_waits_for_all_that_keeps_its_node_from_being_ready(faults, state, is_known):
    view = cluster(faults, **state)
    assert {bool(missing.paths) for missing in unready(view, ["node:pve1", "fabric:A"], NOW)} == is_known
